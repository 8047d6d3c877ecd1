/* Selects the samples of each training step: every sample once per epoch, in a random order that
 * needs no memory. */
#ifndef GFL_SAMPLING_H
#define GFL_SAMPLING_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct gfl_sampling {
    uint32_t count;
    uint32_t done;
    uint32_t place;
    uint32_t stride;
    uint32_t state;
};

/* seed: random seed. */
void gfl_sampling_start(struct gfl_sampling *sampling, uint32_t count, uint32_t seed);
uint32_t gfl_sampling_next(struct gfl_sampling *sampling);

#ifdef __cplusplus
}
#endif

#endif
