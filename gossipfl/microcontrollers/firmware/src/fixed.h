/* Fixed-point numbers for training on chips without a floating-point unit.
 *
 * Parameters have 24 fractional bits, features and activations 16, errors 20. Values beyond their
 * range are clipped. So 511 products fit into 64 bits, and no sum overflows. */
#ifndef GFL_FIXED_H
#define GFL_FIXED_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_PARAMETER_BITS 24
#define GFL_PARAMETER_LIMIT (1 << 30)
#define GFL_UNIT_BITS 16
#define GFL_UNIT_LIMIT (1 << 24)
#define GFL_ERROR_BITS 20
#define GFL_ERROR_LIMIT (1 << 24)

/* `number` times 2^bits, rounded half away from zero and clipped to the limit. 0 for NaN. */
int32_t gfl_to_fixed(float number, int bits, int32_t limit);

/* The reverse, rounded half to even like every conversion from integers to floats. */
float gfl_from_fixed(int32_t fixed, int bits);

/* The number, clipped to -limit to limit. */
int32_t gfl_held(int64_t number, int32_t limit);

/* The number divided by 2^bits (1 to 62), rounded half up and clipped to the limit. */
int32_t gfl_rescale(int64_t number, unsigned bits, int32_t limit);

/* A positive, normal number divided by a small one: mantissa / 2^shift. The mantissa is below
 * 2^31. */
struct gfl_factor {
    int32_t mantissa;
    unsigned shift;
};
struct gfl_factor gfl_factor_of(float number, uint32_t divisor);

/* e^(x / 2^16) times 2^30, for x of at most 0. */
uint32_t gfl_fixed_exp(int32_t x);

/* The natural logarithm of x / 2^30, times 2^16, for x of at least 2^30. */
int32_t gfl_fixed_log(uint64_t x);

#ifdef __cplusplus
}
#endif

#endif
