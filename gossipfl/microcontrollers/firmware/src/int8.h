/* Predictions in 8-bit integers. Without a floating-point unit they are many times as fast as
 * gfl_classify. They use the DSP extension of Cortex-M4, M7, M33 and later ones.
 *
 *     static struct gfl_int8 small;
 *
 *     int label = gfl_classify_int8(&agent, &small, features, NULL);
 *
 * Programs that do not call it need neither flash memory nor RAM for it.
 *
 * The arithmetic is that of gossipfl/learning/int8/inference.py. Each unit has its own step between two
 * weights. The step between two activations is a power of two that fits the largest one of the
 * sample. So all calculations use integers. */
#ifndef GFL_INT8_H
#define GFL_INT8_H

#include "messages.h"

#ifdef __cplusplus
extern "C" {
#endif

struct gfl_agent;

#define GFL_WIDTH_MAX (GFL_INPUTS_MAX > GFL_UNITS_MAX ? GFL_INPUTS_MAX : GFL_UNITS_MAX)

/* A copy of a model. It must be zero before its first use.
 *
 * digest: of the model that was copied.
 * exponents, multipliers: the step of a unit's weights is multiplier * 2^(exponent - 31), with the
 * exponent of its layer.
 * biases: in these steps, times 2^GFL_INT8_BITS.
 * weights: [units][width] of each layer. Rows are filled up with zeros to multiples of four, and
 * the second and third weight of each four are exchanged.
 * codes: the inputs of a layer, also filled up. */
struct gfl_int8 {
    struct gfl_model model;
    uint8_t digest[GFL_DIGEST_BYTES];
    int8_t exponents[GFL_LAYERS_MAX];
    int32_t multipliers[GFL_UNITS_MAX];
    int32_t biases[GFL_UNITS_MAX];
    int8_t weights[GFL_PARAMETERS_MAX + 2 * GFL_UNITS_MAX];
    int16_t codes[GFL_WIDTH_MAX + 3];
    union {
        float features[GFL_INPUTS_MAX];
        uint32_t feature_bits[GFL_INPUTS_MAX];
        int32_t sums[GFL_UNITS_MAX];
    } values;
};
#define GFL_INT8_BITS 18

/* Like gfl_classify. Copies the agent's model first if it has changed since the last call. */
int gfl_classify_int8(const struct gfl_agent *agent, struct gfl_int8 *small,
                      const float *features, float *logits);

/* Copies a model. */
void gfl_int8_copy(struct gfl_int8 *small, const struct gfl_model *model, const float *x);

/* The class of the features in `small`, which must be finite. */
int gfl_int8_class(struct gfl_int8 *small, float *logits);

#ifdef __cplusplus
}
#endif

#endif
