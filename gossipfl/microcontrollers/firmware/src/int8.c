/* Follows the rules of learning/int8/inference.py. The steps of activations are powers of two
 * and fit each row. So no calibration is needed, and all calculations use integers. */
#include "int8.h"

#include "arithmetic.h"
#include "bytes.h"
#include "gossipfl.h"
#include "products.h"

#define WEIGHT_MAX 127 /* also of the model's inputs */
#define ACTIVATION_MAX 255
/* The largest bias in steps of the unit's weights. It leaves half of 32 bits for the products. */
#define BIAS_MAX 4096.0f
#define STEP_MIN 0x1p-64f

static float largest_of(const float *numbers, uint32_t count)
{
    float largest = 0;
    for (uint32_t i = 0; i < count; i++) {
        float size = numbers[i] < 0 ? -numbers[i] : numbers[i];
        largest = size > largest ? size : largest;
    }
    return largest;
}

/* The step between two codes of these weights, with which the bias has a code too. */
static float step_of(const float *weights, uint32_t count, float bias)
{
    float step = largest_of(weights, count) / WEIGHT_MAX, least = bias / BIAS_MAX + STEP_MIN;
    return step > least ? step : least;
}

static int32_t nearest(float number)
{
    return (int32_t)(number + (number < 0 ? -0.5f : 0.5f));
}

static uint32_t filled(uint32_t width)
{
    return (width + 3) / 4 * 4;
}

void gfl_int8_copy(struct gfl_int8 *small, const struct gfl_model *model, const float *x)
{
    int8_t *weights = small->weights;
    uint32_t place = 0;
    small->model = *model;
    gfl_fill(weights, 0, sizeof small->weights);
    for (uint32_t layer = 0; layer < model->layers; layer++) {
        uint32_t width = model->widths[layer], units = model->widths[layer + 1];
        const float *biases = x + width * units;
        float largest = step_of(x, width * units, largest_of(biases, units));
        int exponent = (int)(gfl_magnitude(largest) >> 23) - 126;
        small->exponents[layer] = (int8_t)exponent;
        for (uint32_t unit = 0; unit < units; unit++, place++, x += width) {
            float step = step_of(x, width, largest_of(biases + unit, 1)), factor = 1 / step;
            for (uint32_t i = 0; i < width; i++)
                weights[(i & ~3u) | (i & 1) << 1 | (i >> 1 & 1)] = (int8_t)nearest(x[i] * factor);
            weights += filled(width);
            small->multipliers[place] = (int32_t)(step * gfl_power(31 - exponent));
            small->biases[place] = nearest(biases[unit] * factor * (1 << GFL_INT8_BITS));
        }
        x += units;
    }
}

/* Sets the codes of the model's inputs. Their step is 2^-result. */
static int round_features(struct gfl_int8 *small)
{
    const uint32_t *features = small->values.feature_bits, *end = features + small->model.widths[0];
    int16_t *codes = small->codes;
    uint32_t largest = 0;
    for (const uint32_t *feature = features; feature < end; feature++)
        largest = *feature << 1 > largest ? *feature << 1 : largest;
    int bits = 133 - (int)(largest >> 24);
    bits = bits < GFL_INT8_BITS ? bits : GFL_INT8_BITS;
    for (; features < end; features++) {
        uint32_t shift = (uint32_t)(150 - bits) - (*features << 1 >> 24);
        int32_t code = 0;
        if (shift < 26) { /* otherwise it is less than half a step */
            uint32_t mantissa = (*features & 0x7FFFFF) | 0x800000, odd = mantissa >> shift & 1;
            /* Rounds half to even. */
            code = (int32_t)((mantissa + (1u << (shift - 1)) - 1 + odd) >> shift);
            code = code < WEIGHT_MAX ? code : WEIGHT_MAX;
        }
        *codes++ = (int16_t)(*features >> 31 ? -code : code);
    }
    return bits;
}

/* The same for the inputs of the next layer, which are the sums of this one after a ReLU. */
static int round_sums(struct gfl_int8 *small, const int32_t *multipliers, uint32_t units, int bits)
{
    int32_t *sums = small->values.sums, largest = 0;
    for (uint32_t unit = 0; unit < units; unit++) {
        sums[unit] = (int32_t)((int64_t)sums[unit] * multipliers[unit] >> 32);
        largest = sums[unit] > largest ? sums[unit] : largest;
    }
    int shift = 1;
    while (shift < 30 && (largest >> shift > ACTIVATION_MAX || bits - shift > GFL_INT8_BITS))
        shift++;
    for (uint32_t unit = 0; unit < units; unit++) {
        int32_t code = sums[unit] > 0 ? (sums[unit] + (1 << (shift - 1))) >> shift : 0;
        small->codes[unit] = (int16_t)(code < ACTIVATION_MAX ? code : ACTIVATION_MAX);
    }
    return bits - shift;
}

/* The place of the largest output. Writes all to `logits` unless it is NULL. */
static int finish(const struct gfl_int8 *small, const int32_t *multipliers, uint32_t classes,
                  int bits, float *logits)
{
    const int32_t *sums = small->values.sums;
    int64_t most = 0;
    int best = 0;
    for (uint32_t i = 0; i < classes; i++) {
        int64_t output = (int64_t)sums[i] * multipliers[i];
        if (!i || output > most) {
            most = output;
            best = (int)i;
        }
        if (logits)
            logits[i] = (float)sums[i] * ((float)multipliers[i] * gfl_power(-31 - bits));
    }
    return best;
}

int gfl_int8_class(struct gfl_int8 *small, float *logits)
{
    const struct gfl_model *model = &small->model;
    const int8_t *weights = small->weights;
    const int32_t *multipliers = small->multipliers, *biases = small->biases;
    int bits = round_features(small);
    for (uint32_t layer = 0;; layer++) {
        uint32_t width = model->widths[layer], units = model->widths[layer + 1];
        uint32_t room = filled(width);
        int shift = GFL_INT8_BITS - bits < 31 ? GFL_INT8_BITS - bits : 31;
        gfl_fill(small->codes + width, 0, (room - width) * sizeof *small->codes);
        for (uint32_t unit = 0; unit < units; unit++)
            small->values.sums[unit] = biases[unit] >> shift;
        gfl_add_int8_products(small->values.sums, units, weights, small->codes, room);
        bits -= small->exponents[layer];
        if (layer + 1 == model->layers)
            return finish(small, multipliers, units, bits, logits);
        bits = round_sums(small, multipliers, units, bits - 1);
        weights += units * room;
        multipliers += units;
        biases += units;
    }
}

int gfl_classify_int8(const struct gfl_agent *agent, struct gfl_int8 *small,
                      const float *features, float *logits)
{
    const struct gfl_state *state = &agent->state;
    const struct gfl_model *model = &state->orders.model;
    float *own = small->values.features;
    if (!state->learning)
        return -1;
    if (!gfl_equal(small->digest, state->link.digest, GFL_DIGEST_BYTES)) {
        gfl_int8_copy(small, model, state->link.anchor);
        gfl_copy(small->digest, state->link.digest, GFL_DIGEST_BYTES);
    }
    const uint32_t count = model->widths[0] - GFL_PIECES;
    for (uint32_t i = 0; i < count; i++)
        own[i] = gfl_magnitude(features[i]) < GFL_INFINITE ? features[i] : 0;
    gfl_standardise(own, count);
    return gfl_int8_class(small, logits);
}
