#include "rounds.h"

#include "bytes.h"
#include "phases.h"
#include "questions.h"

/* Pause until a device without samples looks for the first one. */
#define NO_SAMPLES_MS 1000u

static uint32_t model_bytes(const struct gfl_agent *agent)
{
    return 4 * gfl_model_parameters(&agent->state.orders.model);
}

/* If training gives values that are not finite, residual and velocity are deleted. The next round
 * starts from the anchor again, which is not affected. */
static void recover(struct gfl_agent *agent)
{
    agent->statistics.divergences++;
    gfl_fill(agent->state.link.residual, 0, model_bytes(agent));
#if GFL_MOMENTUM
    gfl_fill(agent->workspace.velocity, 0, model_bytes(agent));
#endif
    gfl_refuse(agent, GFL_DIVERGED);
}

static void begin(struct gfl_agent *agent)
{
    struct gfl_link *link = &agent->state.link;
    gfl_copy(link->x, link->anchor, model_bytes(agent));
    agent->round_ms = gfl_now(agent);
}

/* Momentum makes the steps of the decay longer, like all others. */
static void decay(struct gfl_agent *agent)
{
#ifdef GFL_WEIGHT_DECAY
    const struct gfl_orders *orders = &agent->state.orders;
    const float kept = 1 - GFL_WEIGHT_DECAY * orders->learning_rate / (1 - orders->momentum);
    for (uint32_t i = 0, count = gfl_model_parameters(&orders->model); i < count; i++)
        agent->state.link.x[i] *= kept > 0 ? kept : 0;
#else
    (void)agent;
#endif
}

#if GFL_VALUES
uint32_t gfl_skipped(const struct gfl_agent *agent)
{
    return agent->skipped[agent->skipped[1] > agent->skipped[0]];
}

/* Enters GFL_REPORTING if there is news, at most once before each round. */
static bool reports(struct gfl_agent *agent)
{
    uint32_t seen = agent->score.checked + agent->score.left_out + agent->score.unchanged_s
        + gfl_skipped(agent);
    agent->has_reported = !agent->has_reported && !agent->steps_done && seen != agent->reported;
    if (agent->has_reported) {
        agent->reported = seen;
        gfl_enter(agent, GFL_REPORTING);
    }
    return agent->has_reported;
}

static bool is_usable(struct gfl_agent *agent, uint32_t place)
{
    if (agent->sampling.done == 1) {
        agent->skipped[1] = agent->skipped[0];
        agent->skipped[0] = 0;
    }
    bool is_bad = gfl_read_sample(agent->samples, place, agent->workspace.features);
    agent->skipped[0] += is_bad;
    return !is_bad;
}
#else
#define gfl_skipped(agent) 0u
#define reports(agent) false
#define is_usable(agent, place) true
#endif

/* Writes the places of the next batch, and returns their number. */
static uint32_t choose(struct gfl_agent *agent, uint32_t *places)
{
    uint32_t batch = 0, count = agent->samples->count;
    if (count && count != agent->sampling.count)
        gfl_sampling_start(&agent->sampling, count, agent->sampling.state);
    while (count-- && batch < agent->state.orders.batch) {
        places[batch] = gfl_sampling_next(&agent->sampling);
        batch += is_usable(agent, places[batch]);
    }
    return batch;
}

static void offer(struct gfl_agent *agent)
{
    struct gfl_state *state = &agent->state;
    uint32_t count = agent->samples->count, skipped = gfl_skipped(agent);
    agent->steps_done = 0;
    if (!gfl_link_offer(&state->link, &state->orders, count > skipped ? count - skipped : 1,
                        &state->entries)) {
        recover(agent);
        return;
    }
    size_t length = gfl_write_offer(agent, state->record);
    if (gfl_change(agent, GFL_RECORD_OFFERED, state->record, length))
        gfl_enter(agent, GFL_EXCHANGING);
}

void gfl_train(struct gfl_agent *agent)
{
    const struct gfl_orders *orders = &agent->state.orders;
    uint32_t places[GFL_BATCH_MAX];
    struct gfl_step step = { orders->learning_rate, orders->momentum };
    if (reports(agent))
        return;
    uint32_t batch = choose(agent, places);
    if (!batch) {
#if GFL_VALUES
        agent->reported = UINT32_MAX; /* a report in place of each round shows that the device is alive */
#endif
        gfl_rest(agent, GFL_VALUES && orders->interval_s ? 1000 * orders->interval_s : NO_SAMPLES_MS);
        agent->steps_done = 0;
        return;
    }
    if (agent->steps_done == 0)
        begin(agent);
    decay(agent);
    float loss = gfl_model_step(&orders->model, agent->state.link.x, agent->samples, places, batch,
                                &step, &agent->workspace);
    if (loss <= -1) {
        agent->steps_done = 0;
        agent->wrong_sample = places[(uint32_t)(-1 - loss)];
        gfl_refuse(agent, GFL_WRONG_CLASS);
        return;
    }
    agent->statistics.loss = loss;
    agent->statistics.steps++;
    if (++agent->steps_done == orders->steps)
        offer(agent);
}

void gfl_end_round(struct gfl_agent *agent)
{
    const struct gfl_state *state = &agent->state;
    if (state->exchanges % GFL_EXCHANGES_PER_CHECKPOINT == 0
        && !gfl_state_checkpoint(&agent->state)) {
        gfl_fail(agent, GFL_FLASH_FAILED);
        return;
    }
    uint32_t interval = 1000 * state->orders.interval_s, gone = gfl_now(agent) - agent->round_ms;
    gfl_rest(agent, gone < interval ? interval - gone : 0);
}
