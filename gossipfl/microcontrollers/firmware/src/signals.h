/* The feature extractor for windows of fast signals, as in gossipfl/kernels/reference/signals.py.
 * Programs call it through window.h.
 *
 * Exported models contain this file and signals.c, so all names begin with gfl_ or GFL_. */
#ifndef GFL_SIGNALS_H
#define GFL_SIGNALS_H

#include "spectrum.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Convolutions with fixed kernels. A tap reads the row position + offset, or the nearest one.
 *
 * kernels: for each dilation.
 * offsets: [dilations][taps].
 * reads: [dilations][kernels], how many channels a kernel reads.
 * channels, weights: for one read after the other, its channel and its `taps` weights.
 * limits: [dilations][kernels][limit_count]. */
struct gfl_patterns {
    uint32_t dilations, kernels, taps, position_count, limit_count;
    const uint16_t *positions;
    const int32_t *offsets;
    const uint8_t *reads;
    const uint16_t *channels;
    const float *weights, *limits;
};

/* See gossipfl/kernels/signal_plan.py. Parts that a plan lacks are 0.
 *
 * pairs: [pair_count][2].  cepstrum: [coefficients][bands].
 * changes: the patterns over the coefficients of the frames. */
struct gfl_signal_plan {
    uint32_t rows, channels, hop, frames, pair_count, block, coefficients, courses;
    const float *gains;
    const uint8_t *pairs;
    const float *cepstrum;
    const struct gfl_spectrum *spectrum, *envelope;
    const struct gfl_patterns *patterns, *changes;
};

/* A window [rows][channels]. The extractor reads it in pieces, so it needs no copy in floats.
 *
 * read: writes `count` readings, at least 1, from number `first` on, in steps of `stride`.
 * unit: the value of an integer reading of 1. */
struct gfl_signal {
    void (*read)(const struct gfl_signal *signal, uint32_t first, uint32_t stride, uint32_t count,
                 float *out);
    const void *readings;
    float unit;
};

/* The `read` of windows of int16_t. */
void gfl_read_int16(const struct gfl_signal *signal, uint32_t first, uint32_t stride,
                    uint32_t count, float *out);

/* Features for each channel, at the beginning. The second is the logarithm of its deviation. */
#define GFL_STATISTICS 5

/* work: room for as many numbers as gossipfl/exports/formats/c_signals.py says. */
void gfl_signal_features(const struct gfl_signal_plan *plan, const struct gfl_signal *signal,
                         float *work, float *features);

#ifdef __cplusplus
}
#endif

#endif
