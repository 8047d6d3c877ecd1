/* Numerical functions for training and compression, without a C library. */
#ifndef GFL_ARITHMETIC_H
#define GFL_ARITHMETIC_H

#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* e^x, within two units of the last place; 0 below -87, infinite above 88. */
float gfl_exp(float x);

/* The natural logarithm of a positive, normal number, within 2e-7 of its size. */
float gfl_log(float x);

/* 2^exponent, for exponents of normal numbers. */
float gfl_power(int exponent);

/* The bits of |x|, which have the same order as the magnitudes. Values from GFL_INFINITE on are
 * not finite. */
static inline uint32_t gfl_magnitude(float x)
{
    union {
        float number;
        uint32_t bits;
    } as;
    as.number = x;
    return as.bits & 0x7FFFFFFFu;
}
#define GFL_INFINITE 0x7F800000u

/* Whether this processor computes as both ends of a link must: it rounds after each operation and
 * does not flush small numbers to zero. Compile with -ffp-contract=off and without -ffast-math. */
bool gfl_arithmetic_is_exact(void);

#ifdef __cplusplus
}
#endif

#endif
