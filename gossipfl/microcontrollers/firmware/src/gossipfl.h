/* A microcontroller that takes part in a gossipfl cluster through its gateway.
 *
 *     static struct gfl_agent agent;
 *
 *     gfl_start(&agent, &port, &samples);
 *     if (!gfl_enrolled(&agent))
 *         gfl_enrol(&agent, code_that_the_gateway_printed);
 *     for (;;)
 *         wait_for_bytes_or(gfl_poll(&agent));
 *
 * No function allocates memory, blocks, or needs a C library. Only one task may use an agent. */
#ifndef GOSSIPFL_H
#define GOSSIPFL_H

#include "framing.h"
#include "int8.h"
#include "sampling.h"
#include "score.h"
#include "state.h"

#ifdef __cplusplus
extern "C" {
#endif

enum gfl_phase {
    GFL_UNENROLLED, /* until gfl_enrol */
    GFL_GREETING,   /* sends HELLO and waits for ORDERS */
    GFL_KEYING,     /* requests the next key */
    GFL_FETCHING,   /* downloads the initial anchor in pieces */
    GFL_TRAINING,
    GFL_EXCHANGING,
    GFL_UPLOADING, /* sends samples instead of training, only with GFL_UPLOAD */
    GFL_RESTING, /* until the next round, or until the next attempt after a refusal */
    GFL_FALLING_ASLEEP,
    GFL_ASLEEP, /* until gfl_wake */
    GFL_FAILED, /* until gfl_start; `statistics.refusal` has the reason */
#if GFL_VALUES
    GFL_REPORTING, /* sends its score, before a round */
#endif
};

struct gfl_statistics {
    uint32_t messages_sent;
    uint32_t bytes_sent;
    uint32_t bytes_received;
    uint32_t strays; /* frames without an open request, or with another key */
    uint32_t divergences;
    uint32_t steps;
    float loss;
    uint8_t refusal; /* 0, or the enum gfl_reason why the device does not learn */
};

struct gfl_agent {
    enum gfl_phase phase;
    const struct gfl_port *port;
    const struct gfl_samples *samples;
    struct gfl_statistics statistics;
    struct gfl_sampling sampling;
    struct gfl_deframer deframer;
    uint8_t battery; /* percent; set by the application, shown by the gateway */
    bool awaiting;
    uint8_t tries;
    uint8_t logged; /* the phase in the last line of the log */
    uint16_t steps_done;
    uint32_t asked_counter;
    uint32_t since_ms;
    uint32_t wait_ms;
    uint32_t round_ms;
    uint32_t wanted; /* number of the next sample to send */
    uint32_t sleep_s;
    uint8_t chance[GFL_CHANCE_BYTES];
    struct gfl_state state;
    struct gfl_workspace workspace;
    uint8_t wire[GFL_WIRE_MAX];
    uint32_t wrong_sample; /* with the refusal GFL_WRONG_CLASS: the number of the sample */
    void (*watch)(struct gfl_agent *agent); /* called when the phase changes; see log.h */
    void (*log)(void *context, const char *line);
    void *log_context;
#if GFL_VALUES
    struct gfl_score score;
    uint32_t skipped[2]; /* bad samples in this pass through all samples, and in the one before */
    uint32_t reported;   /* checked and left out samples in the last report */
    bool has_reported;   /* in this round */
#endif
};

#define GFL_NEVER 0xFFFFFFFFu

/* Continues with the state in flash memory. `port` and `samples` must stay valid.  ring.h has
 * samples that a program adds while it runs. */
void gfl_start(struct gfl_agent *agent, const struct gfl_port *port,
               const struct gfl_samples *samples);

/* A program that was written for raw windows must not pass them as features. */
#ifdef GFL_WINDOW_ROWS
#define gfl_start(agent, port, samples) \
    _Pragma("GCC error \"samples are features here: use window.h, or a cluster with --front-end none\"") \
    gfl_start_needs_window_h
#endif

bool gfl_enrolled(const struct gfl_agent *agent);

/* Enrols the device with a one-time code of the gateway. Returns false if the code is invalid. */
bool gfl_enrol(struct gfl_agent *agent, const char *code);

/* Does what is due, with at most one training step and one summary. Returns the milliseconds until
 * the next call, if no bytes arrive before: 0 for at once, or GFL_NEVER. */
uint32_t gfl_poll(struct gfl_agent *agent);

/* Announces to the gateway that the device will be unreachable, and stores everything. Power can
 * be switched off when the phase is GFL_ASLEEP. */
void gfl_sleep(struct gfl_agent *agent, uint32_t seconds);
void gfl_wake(struct gfl_agent *agent);

#if !GFL_VALUES /* see gfl_predict in values.h */
/* The class of a sample, or -1 while there is no model. The logits are written to `logits` unless
 * it is NULL. */
int gfl_classify(struct gfl_agent *agent, const float *features, float *logits);
#endif

#ifdef __cplusplus
}
#endif

#endif
