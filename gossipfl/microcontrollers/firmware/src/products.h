/* The loops of a training step and of a prediction that take most of the time. */
#ifndef GFL_PRODUCTS_H
#define GFL_PRODUCTS_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* sums[u] = the sum of weights[u][i] * inputs[i], for the weights [units][width]. The order of i
 * is the same on all processors, and so is each bit of the result. */
void gfl_products(const float *weights, const float *inputs, uint32_t width, float *sums,
                  uint32_t units);

/* weights[i] += factor * inputs[i]. */
void gfl_add_scaled(float *weights, float factor, const float *inputs, uint32_t width);

/* sums[u] += the sum of weights[u][i] * codes[i], with the order of weights in int8.h. width: a
 * multiple of four. */
void gfl_add_int8_products(int32_t *sums, uint32_t units, const int8_t *weights,
                           const int16_t *codes, uint32_t width);

#ifdef __cplusplus
}
#endif

#endif
