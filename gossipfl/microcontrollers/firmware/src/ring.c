#include "ring.h"

#include "arithmetic.h"
#include "bytes.h"

static uint16_t read_sample(void *context, uint32_t place, float *features)
{
    const struct gfl_ring *ring = context;
    uint32_t inputs = ring->samples.inputs;
    gfl_copy(features, ring->features + place * inputs, 4 * inputs);
    return ring->classes[place];
}

void gfl_ring_start(struct gfl_ring *ring, uint16_t inputs, uint16_t classes, float *features,
                    uint16_t *labels, uint32_t room)
{
    ring->samples = (struct gfl_samples){ 0, inputs, classes, read_sample, ring };
    ring->features = features;
    ring->classes = labels;
    ring->room = room;
    ring->next = 0;
}

bool gfl_ring_add(struct gfl_ring *ring, const float *features, int label)
{
    uint32_t inputs = ring->samples.inputs;
    if (!ring->room || label < 0 || label >= ring->samples.classes)
        return false;
    for (uint32_t i = 0; i < inputs; i++)
        if (gfl_magnitude(features[i]) >= GFL_INFINITE)
            return false;
    gfl_copy(ring->features + ring->next * inputs, features, 4 * inputs);
    ring->classes[ring->next] = (uint16_t)label;
    ring->next = (ring->next + 1) % ring->room;
    if (ring->samples.count < ring->room)
        ring->samples.count++;
    return true;
}
