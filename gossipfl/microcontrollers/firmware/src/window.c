#include "window.h"

#ifdef GFL_WINDOW_ROWS

#include "arithmetic.h"
#include "bytes.h"
#include "signals.h"

/* ln 500. Readings in mg instead of g are beyond it, and so are integers instead of -1 to 1. */
#define LOUD 6.2f

GFL_WINDOW_TABLES

static float work[GFL_WINDOW_WORK];

static void read_floats(const struct gfl_signal *signal, uint32_t first, uint32_t stride,
                        uint32_t count, float *out)
{
    const float *readings = signal->readings;
    for (uint32_t i = 0; i < count; i++)
        out[i] = readings[first + i * stride];
}

static const char *refuse(float *features)
{
    gfl_fill(features, 0xFF, 4 * GFL_FEATURES); /* NaN */
    return "a reading of the window is not finite";
}

static const char *compute(const struct gfl_signal *signal, float *features)
{
    gfl_signal_features(&gfl_plan, signal, work, features);
    for (uint32_t i = 0; i < GFL_WINDOW_CHANNELS; i++)
        if (features[i * GFL_STATISTICS + 1] > LOUD)
            return "the readings vary 500 times as much as the cluster's data: check their unit";
    return NULL;
}

const char *gfl_window_features(const float *window, float *features)
{
    const struct gfl_signal signal = { read_floats, window, 1 };
    for (uint32_t i = 0; i < GFL_WINDOW_READINGS; i++)
        if (gfl_magnitude(window[i]) >= GFL_INFINITE)
            return refuse(features);
    return compute(&signal, features);
}

const char *gfl_window_features_int16(const int16_t *window, float unit, float *features)
{
    const struct gfl_signal signal = { gfl_read_int16, window, unit };
    return gfl_magnitude(unit) < GFL_INFINITE ? compute(&signal, features) : refuse(features);
}

#endif
