/* Samples for clusters with `--front-end small`, which learn from features of windows.
 *
 *     static int16_t window[GFL_WINDOW_ROWS][GFL_WINDOW_CHANNELS];
 *     static float features[GFL_FEATURES];
 *
 *     const char *problem = gfl_window_features_int16(window[0], GFL_WAV_UNIT, features);
 *     if (problem)
 *         puts(problem);
 *     gfl_ring_add(&ring, features, its_class);
 *     int label = gfl_classify(&agent, features, NULL);
 *
 * All other functions of the library take these features, and never a window. A window has the
 * oldest row first, and the rate of the cluster's data. Only one task may call these functions. */
#ifndef GFL_WINDOW_H
#define GFL_WINDOW_H

#include "gossipfl.h"

#undef gfl_start /* see gossipfl.h */

#ifdef __cplusplus
extern "C" {
#endif

/* gossipfl reads the 16-bit samples of WAV files as numbers from -1 to 1. */
#define GFL_WAV_UNIT (1.0f / 32768)

#ifdef GFL_WINDOW_ROWS
#define GFL_WINDOW_READINGS (GFL_WINDOW_ROWS * GFL_WINDOW_CHANNELS)

/* Writes GFL_FEATURES numbers.  window: in the units of the cluster's data.
 *
 * Returns NULL, or a line for the log. If a reading is not finite, neither are the features, and
 * gfl_ring_add refuses them. Readings of an unlikely size get their features all the same. */
const char *gfl_window_features(const float *window, float *features);

/* The same for integers.  unit: what a reading of 1 is in the cluster's data, such as GFL_WAV_UNIT,
 * or 9.81f / 16384 for data in m/s2 and a sensor that counts 16384 for 1 g. */
const char *gfl_window_features_int16(const int16_t *window, float unit, float *features);
#endif

#ifdef __cplusplus
}
#endif

#endif
