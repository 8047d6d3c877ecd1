#include "answers.h"
#include "arithmetic.h"
#include "bytes.h"
#include "phases.h"
#include "questions.h"
#include "rounds.h"
#include "uploads.h"
#include "window.h"

static bool may_sleep(const struct gfl_agent *agent)
{
    return agent->sleep_s && agent->phase != GFL_FALLING_ASLEEP && agent->phase != GFL_KEYING;
}

static void act(struct gfl_agent *agent)
{
    if (may_sleep(agent)) {
        if (gfl_state_checkpoint(&agent->state))
            gfl_enter(agent, GFL_FALLING_ASLEEP);
        else
            gfl_fail(agent, GFL_FLASH_FAILED);
    } else if (agent->phase == GFL_TRAINING) {
        gfl_train(agent);
    } else if (agent->phase == GFL_RESTING) {
        if (!gfl_left(agent))
            gfl_enter(agent, GFL_UPLOAD || agent->statistics.refusal ? GFL_GREETING : GFL_TRAINING);
    } else {
        gfl_ask(agent);
    }
}

static bool is_idle(const struct gfl_agent *agent)
{
    return agent->phase == GFL_UNENROLLED || agent->phase == GFL_ASLEEP
        || agent->phase == GFL_FAILED;
}

uint32_t gfl_poll(struct gfl_agent *agent)
{
    if (is_idle(agent))
        return GFL_NEVER;
    gfl_hear(agent);
    if (agent->awaiting && gfl_left(agent))
        return gfl_left(agent);
    if (agent->awaiting)
        gfl_retry(agent);
    if (!is_idle(agent))
        act(agent);
    if (is_idle(agent))
        return GFL_NEVER;
    return agent->awaiting || agent->phase == GFL_RESTING ? gfl_left(agent) : 0;
}

static bool suits_header(const struct gfl_samples *samples)
{
#if GFL_VALUES
    return samples->inputs == GFL_FEATURES && samples->classes == GFL_CLASSES;
#else
    (void)samples;
    return true;
#endif
}

void gfl_start(struct gfl_agent *agent, const struct gfl_port *port,
               const struct gfl_samples *samples)
{
    uint32_t seed;
    gfl_fill(agent, 0, sizeof *agent);
    agent->port = port;
    agent->samples = samples;
    agent->battery = GFL_BATTERY_UNKNOWN;
    gfl_state_open(&agent->state, port);
    gfl_draw(agent, &seed, sizeof seed);
    agent->sampling.state = seed; /* gfl_train begins with it */
    if (!gfl_arithmetic_is_exact())
        gfl_fail(agent, GFL_ROUNDS_DIFFERENTLY);
    else if (!samples->inputs || gfl_inputs(samples) > GFL_INPUTS_MAX || samples->classes < 2
             || (GFL_UPLOAD && !gfl_may_upload(samples)) || !suits_header(samples))
        gfl_fail(agent, GFL_SAMPLES_UNFIT);
    else if (!agent->state.enrolled)
        gfl_enter(agent, GFL_UNENROLLED);
    else
        gfl_enter(agent, agent->state.identity.epoch ? GFL_GREETING : GFL_KEYING);
}

bool gfl_enrolled(const struct gfl_agent *agent)
{
    return agent->state.enrolled;
}

bool gfl_enrol(struct gfl_agent *agent, const char *code)
{
    uint8_t bytes[GFL_CODE_BYTES];
    struct gfl_identity identity;
    if (agent->phase == GFL_FAILED || !gfl_read_code(code, bytes))
        return false;
    gfl_first_identity(bytes, &identity);
    gfl_wipe(bytes, sizeof bytes);
    if (gfl_adopt(agent, &identity))
        gfl_enter(agent, GFL_KEYING);
    gfl_wipe(&identity, sizeof identity);
    return true;
}

void gfl_sleep(struct gfl_agent *agent, uint32_t seconds)
{
    agent->sleep_s = seconds ? seconds : 1;
}

void gfl_wake(struct gfl_agent *agent)
{
    agent->sleep_s = 0;
    if (agent->phase == GFL_ASLEEP || agent->phase == GFL_FALLING_ASLEEP)
        gfl_enter(agent, GFL_GREETING);
}

#if !GFL_VALUES
int gfl_classify(struct gfl_agent *agent, const float *features, float *logits)
{
    const struct gfl_state *state = &agent->state;
    const struct gfl_model *model = &state->orders.model;
    if (!state->learning)
        return -1;
    const uint32_t count = model->widths[0] - GFL_PIECES;
    gfl_copy(agent->workspace.features, features, 4 * count);
    gfl_standardise(agent->workspace.features, count);
    const float *found = gfl_model_outputs(model, state->link.anchor, &agent->workspace);
    uint32_t best = 0, classes = model->widths[model->layers];
    for (uint32_t i = 1; i < classes; i++)
        best = found[i] > found[best] ? i : best;
    if (logits)
        gfl_copy(logits, found, 4 * classes);
    return (int)best;
}
#endif
