#include "values.h"

#if GFL_VALUES

#include "arithmetic.h"
#include "bytes.h"

#define ROW (GFL_FEATURES + GFL_VALUES)

static const struct {
    float mean, deviation;
} scales[GFL_VALUES] = { GFL_VALUE_SCALES };

static bool are_finite(const float *features)
{
    for (uint32_t i = 0; i < GFL_FEATURES; i++)
        if (gfl_magnitude(features[i]) >= GFL_INFINITE)
            return false;
    return true;
}

bool gfl_scale_values(const float *features, const float *values, float *targets)
{
    /* Backwards, because `targets` can begin within `values`. */
    for (uint32_t i = GFL_VALUES; i--;) {
        targets[i] = (values[i] - scales[i].mean) / scales[i].deviation;
        if (gfl_magnitude(targets[i]) > gfl_magnitude(GFL_VALUE_REACH))
            return false;
    }
    return are_finite(features);
}

bool gfl_predict(struct gfl_agent *agent, const float *features, float *values)
{
    const struct gfl_state *state = &agent->state;
    const struct gfl_model *model = &state->orders.model;
    /* Flash memory can have the model of earlier firmware. */
    if (!state->learning || model->widths[0] != GFL_FEATURES + GFL_PIECES
        || model->widths[model->layers] != GFL_VALUES || !are_finite(features))
        return false;
    gfl_copy(agent->workspace.features, features, 4 * GFL_FEATURES);
    gfl_standardise(agent->workspace.features, GFL_FEATURES);
    const float *found = gfl_model_outputs(model, state->link.anchor, &agent->workspace);
    for (uint32_t i = 0; i < GFL_VALUES; i++)
        values[i] = found[i] * scales[i].deviation + scales[i].mean;
    return true;
}

static uint16_t read_sample(void *context, uint32_t place, float *row)
{
    const struct gfl_value_ring *ring = context;
    gfl_copy(row, ring->rows + place * ROW, 4 * ROW);
    return 0;
}

void gfl_value_ring_start(struct gfl_value_ring *ring, float *rows, uint32_t room)
{
    ring->samples = (struct gfl_samples){ 0, GFL_FEATURES, GFL_CLASSES, read_sample, ring };
    ring->rows = rows;
    ring->room = room;
    ring->next = 0;
}

bool gfl_learn(struct gfl_agent *agent, struct gfl_value_ring *ring, const float *features,
               const float *values)
{
    float found[GFL_VALUES], squares = 0;
    if (!ring->room || !gfl_scale_values(features, values, found)) {
        agent->score.left_out++;
        return false;
    }
    if (gfl_predict(agent, features, found)) {
        for (uint32_t i = 0; i < GFL_VALUES; i++)
            squares += (found[i] - values[i]) * (found[i] - values[i]);
        gfl_score_add(&agent->score, squares / GFL_VALUES, 0, 0);
    }
    gfl_copy(ring->rows + ring->next * ROW, features, 4 * GFL_FEATURES);
    gfl_copy(ring->rows + ring->next * ROW + GFL_FEATURES, values, 4 * GFL_VALUES);
    ring->next = (ring->next + 1) % ring->room;
    if (ring->samples.count < ring->room)
        ring->samples.count++;
    return true;
}

#endif
