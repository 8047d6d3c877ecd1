/* The newest samples of a sensor, in memory of the application.
 *
 *     static float features[200][3];
 *     static uint16_t classes[200];
 *     static struct gfl_ring ring;
 *
 *     gfl_ring_start(&ring, 3, 4, features[0], classes, 200);
 *     gfl_start(&agent, &port, &ring.samples);
 *     for (;;) {
 *         if (there_is_a_new_reading)
 *             gfl_ring_add(&ring, reading, its_class);
 *         gfl_poll(&agent);
 *     }
 *
 * Not for GFL_UPLOAD, which sends each sample by its number. To keep the samples during deep sleep,
 * place all three objects into memory that survives it, and start the ring only after power-on. */
#ifndef GFL_RING_H
#define GFL_RING_H

#include "model.h"

#ifdef __cplusplus
extern "C" {
#endif

/* samples: for gfl_start. */
struct gfl_ring {
    struct gfl_samples samples;
    float *features;
    uint16_t *classes;
    uint32_t room;
    uint32_t next;
};

/* Starts without samples.  features: room * inputs numbers.  labels: room numbers. */
void gfl_ring_start(struct gfl_ring *ring, uint16_t inputs, uint16_t classes, float *features,
                    uint16_t *labels, uint32_t room);

/* Adds a sample, in place of the oldest one if there is no room. Returns false and adds nothing if
 * the class is not from 0 to classes - 1, or a feature is not finite. */
bool gfl_ring_add(struct gfl_ring *ring, const float *features, int label);

#ifdef __cplusplus
}
#endif

#endif
