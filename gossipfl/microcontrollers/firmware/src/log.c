#include "log.h"

static const char *phase_line(enum gfl_phase phase)
{
    switch (phase) {
    case GFL_UNENROLLED:
        return "not enrolled: gfl_enrol needs the code that `gossipfl gateway enrol` prints";
    case GFL_GREETING:
        return "connecting to the gateway";
    case GFL_KEYING:
        return "requesting a key from the gateway";
    case GFL_FETCHING:
        return "downloading the model";
    case GFL_TRAINING:
        return "training";
    case GFL_EXCHANGING:
        return "exchanging with the gateway";
#if GFL_VALUES
    case GFL_REPORTING:
        return "reporting the error to the gateway";
#endif
    case GFL_UPLOADING:
        return "sending samples to the gateway";
    case GFL_RESTING:
        return "resting";
    case GFL_FALLING_ASLEEP:
        return "announcing sleep to the gateway";
    case GFL_ASLEEP:
        return "asleep";
    default:
        return "failed";
    }
}

static const char *reason_line(uint8_t reason)
{
    switch (reason) {
    case GFL_MODEL_TOO_LARGE:
        return "refused: the cluster's model is too large for this firmware: raise "
               "GFL_PARAMETERS_MAX, GFL_LAYERS_MAX and GFL_UNITS_MAX";
    case GFL_OTHER_INPUTS:
        return "refused: the cluster's samples have another number of features";
    case GFL_OTHER_CLASSES:
        return GFL_VALUES ? "refused: this firmware predicts values, but the cluster classes"
                          : "refused: the cluster has another number of classes";
    case GFL_OTHER_VALUES:
        return "refused: the cluster predicts values that this firmware does not know: build it "
               "with the header of `gossipfl device header`";
    case GFL_OTHER_HEADER:
        return "refused: this firmware is for other columns or classes: see `gossipfl gateway status`";
    case GFL_NOT_NOW:
        return "refused: the gateway is busy";
    case GFL_NO_UPLOADS:
        return "refused: the gateway runs without --allow-sample-upload for this device";
    case GFL_OTHER_SCALING:
        return "refused: either the cluster or this firmware standardises, not both: build it "
               "with the header of `gossipfl device header`";
    case GFL_OTHER_EXTRACTOR:
        return "refused: only one of cluster and firmware extracts features: see `gossipfl gateway "
               "status`";
    case GFL_DIVERGED:
        return "training diverged: samples must be finite and, without GFL_MEANS, of about unit "
               "size";
    case GFL_SAMPLES_UNFIT:
        if (GFL_VALUES)
            return "failed: the inputs and classes of samples must be GFL_FEATURES and GFL_CLASSES";
        return "failed: samples need 2 classes, and 1 to GFL_INPUTS_MAX features: raise it, and with "
               "GFL_UPLOAD also GFL_MESSAGE_MAX";
    case GFL_ROUNDS_DIFFERENTLY:
        return "failed: compile with -ffp-contract=off and without -ffast-math";
    case GFL_FLASH_FAILED:
        return "failed: the flash memory refuses to store the state";
    case GFL_COUNTERS_USED_UP:
        return "failed: the key has no counters left: erase the flash memory and enrol again";
    default:
        return "refused: gateway and firmware do not fit together";
    }
}

static void log_wrong_sample(const struct gfl_agent *agent)
{
    char line[] = "not learning: classes count from 0, and that of this sample does not exist: "
                  "4294967295";
    char *digit = line + sizeof line - sizeof "4294967295";
    uint32_t number = agent->wrong_sample, unit = 1;
    while (number / unit > 9)
        unit *= 10;
    for (; unit; unit /= 10)
        *digit++ = (char)('0' + number / unit % 10);
    *digit = 0;
    agent->log(agent->log_context, line);
}

static uint8_t problem(const struct gfl_agent *agent)
{
    bool halted = agent->phase == GFL_RESTING || agent->phase == GFL_FAILED;
    return halted ? agent->statistics.refusal : 0;
}

static void write_line(struct gfl_agent *agent)
{
    uint8_t reason = problem(agent);
    agent->logged = (uint8_t)agent->phase;
    if (reason == GFL_WRONG_CLASS)
        log_wrong_sample(agent);
    else
        agent->log(agent->log_context, reason ? reason_line(reason) : phase_line(agent->phase));
}

/* Omits the pauses, and the training after the first exchange: each exchange has one line. */
static void watch(struct gfl_agent *agent)
{
    bool trains = agent->logged == GFL_TRAINING || agent->logged == GFL_EXCHANGING;
#if GFL_VALUES
    if (agent->phase == GFL_REPORTING)
        return;
#endif
    if (problem(agent) || (agent->phase != GFL_RESTING && !(agent->phase == GFL_TRAINING && trains)))
        write_line(agent);
}

void gfl_log_to(struct gfl_agent *agent, void (*log)(void *context, const char *line),
                void *context)
{
    agent->log = log;
    agent->log_context = context;
    agent->watch = watch;
    write_line(agent);
}
