/* Positive numbers in one byte, on a logarithmic scale with eight codes per octave.
 *
 * Code c means 2^((c - 192) / 8). Both ends of a link decode it to the same bits, because the
 * result is a constant times an exact power of two. */
#ifndef GFL_SCALES_H
#define GFL_SCALES_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The number that a code means. */
float gfl_scale(uint8_t code);

/* Bits of the smallest scale. Smaller magnitudes stay in the residual. */
#define GFL_SCALE_MIN_BITS 0x33800000u

/* Bits of 256, which is above the largest scale. */
#define GFL_SCALE_LIMIT_BITS 0x43800000u

/* The magnitude of a number from the smallest scale on, in units of 2^-47, which are exact. So
 * sums need no double precision. */
uint64_t gfl_scale_units(float value);

/* The code with the nearest ratio to the mean of `count` magnitudes. total: their sum in units. */
uint8_t gfl_scale_code(uint64_t total, uint32_t count);

#ifdef __cplusplus
}
#endif

#endif
