#include "uploads.h"

#include "bytes.h"
#include "phases.h"

#define HEAD_BYTES 5u
#define TAKEN_BYTES 10u

static uint32_t row_bytes(const struct gfl_samples *samples)
{
    return 2 + 4 * gfl_inputs(samples);
}

bool gfl_may_upload(const struct gfl_samples *samples)
{
    return HEAD_BYTES + row_bytes(samples) <= GFL_MESSAGE_MAX;
}

/* Returns false if the sample has a class that does not exist. */
static bool write_row(uint8_t *out, const struct gfl_samples *samples, uint32_t place, float *row)
{
    uint32_t truth = gfl_read_sample(samples, place, row);
    gfl_store16(out, (uint16_t)truth);
    for (uint32_t i = 0; i < gfl_inputs(samples); i++)
        gfl_store_float(out + 2 + 4 * i, row[i]);
    return truth < samples->classes;
}

size_t gfl_write_samples(struct gfl_agent *agent, uint8_t *out)
{
    const struct gfl_samples *samples = agent->samples;
    size_t length = HEAD_BYTES;
    out[0] = GFL_SAMPLES;
    gfl_store32(out + 1, agent->wanted);
    for (uint32_t place = agent->wanted;
         place < samples->count && length + row_bytes(samples) <= GFL_MESSAGE_MAX; place++) {
        if (!write_row(out + length, samples, place, agent->workspace.features))
            break;
        length += row_bytes(samples);
    }
    if (length > HEAD_BYTES)
        return length;
    agent->wrong_sample = agent->wanted;
    gfl_refuse(agent, GFL_WRONG_CLASS);
    return 0;
}

void gfl_on_taken(struct gfl_agent *agent, const uint8_t *message, size_t length)
{
    uint32_t pause_s = length == TAKEN_BYTES ? gfl_load32(message + 6) : 0;
    if (!GFL_UPLOAD || length != TAKEN_BYTES || message[1] > 1 || pause_s > GFL_INTERVAL_S_MAX
        || (agent->phase != GFL_GREETING && agent->phase != GFL_UPLOADING))
        return;
    agent->statistics.refusal = 0;
    agent->wanted = gfl_load32(message + 2);
    if (message[1] && agent->state.identity.epoch < GFL_EPOCH_MAX)
        gfl_enter(agent, GFL_KEYING);
    else if (agent->wanted < agent->samples->count)
        gfl_enter(agent, GFL_UPLOADING);
    else
        gfl_rest(agent, 1000 * pause_s);
}
