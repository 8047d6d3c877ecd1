/* Regression: the device predicts GFL_VALUES numbers, in the units of the cluster's data.
 *
 *     static float rows[200][GFL_FEATURES + GFL_VALUES];
 *     static struct gfl_value_ring ring;
 *
 *     gfl_value_ring_start(&ring, rows[0], 200);
 *     gfl_start(&agent, &port, &ring.samples);
 *     for (;;) {
 *         if (there_is_a_new_reading)
 *             gfl_learn(&agent, &ring, features, measured_values);
 *         gfl_poll(&agent);
 *     }
 *
 * It needs the header that `gossipfl device header` writes for a cluster that predicts values. */
#ifndef GFL_VALUES_H
#define GFL_VALUES_H

#include "gossipfl.h"

#if GFL_VALUES

#ifdef __cplusplus
extern "C" {
#endif

/* The newest samples, in memory of the application.  samples: for gfl_start. */
struct gfl_value_ring {
    struct gfl_samples samples;
    float *rows;
    uint32_t room;
    uint32_t next;
};

/* Starts without samples.  rows: room * (GFL_FEATURES + GFL_VALUES) numbers. */
void gfl_value_ring_start(struct gfl_value_ring *ring, float *rows, uint32_t room);

/* Tests the model on a new sample, which updates `agent->score`, and then adds the sample in place
 * of the oldest one. Returns false and counts the sample as left out if a number is not finite, or
 * a value is more than GFL_VALUE_REACH deviations from its mean. */
bool gfl_learn(struct gfl_agent *agent, struct gfl_value_ring *ring, const float *features,
               const float *values);

/* Writes GFL_VALUES predictions. Returns false and writes nothing while there is no model, and if
 * a feature is not finite. */
bool gfl_predict(struct gfl_agent *agent, const float *features, float *values);

#ifdef __cplusplus
}
#endif

#endif
#endif
