#include "arithmetic.h"

#include "config.h" /* how Arduino rounds */

static float from_bits(uint32_t bits)
{
    union { uint32_t bits; float number; } as = { bits };
    return as.number;
}

float gfl_power(int exponent)
{
    return from_bits((uint32_t)(exponent + 127) << 23);
}

float gfl_exp(float x)
{
    if (gfl_magnitude(x) > GFL_INFINITE)
        return x;
    if (x < -87.0f)
        return 0.0f;
    if (x > 88.0f)
        return from_bits(GFL_INFINITE);
    int halves = (int)(x * 1.44269504f + (x < 0 ? -0.5f : 0.5f));
    /* ln 2 is split into two parts. The first one has few bits, so its product is exact. */
    float rest = x - (float)halves * 0.693359375f + (float)halves * 2.12194440e-4f;
    float series = 1.0f / 5040;
    series = series * rest + 1.0f / 720;
    series = series * rest + 1.0f / 120;
    series = series * rest + 1.0f / 24;
    series = series * rest + 1.0f / 6;
    series = series * rest + 0.5f;
    series = series * rest * rest + rest + 1.0f;
    return series * gfl_power(halves);
}

/* Exported models contain this function, so it calls no other. */
float gfl_log(float x)
{
    union { float number; uint32_t bits; } as = { x };
    int exponent = (int)(as.bits >> 23) - 127;
    as.bits = (as.bits & 0x007FFFFFu) | 0x3F800000u;
    float mantissa = as.number;
    if (mantissa > 1.41421356f) {
        mantissa *= 0.5f;
        exponent++;
    }
    /* ln m = 2 artanh((m - 1) / (m + 1)). */
    float ratio = (mantissa - 1.0f) / (mantissa + 1.0f), square = ratio * ratio;
    float series = 2.0f / 9;
    series = series * square + 2.0f / 7;
    series = series * square + 2.0f / 5;
    series = series * square + 2.0f / 3;
    series = series * square + 2.0f;
    return series * ratio + (float)exponent * 0.693147181f;
}

bool gfl_arithmetic_is_exact(void)
{
    /* (1 + u)(1 + u) - (1 + 2 u) is 0 if the product is rounded. It is u squared if the compiler has
     * fused product and subtraction. */
    volatile float factor = 1.0f + 0x1p-12f, product_rounded = 1.0f + 0x1p-11f;
    volatile float least = 0x1p-126f, half = 0.5f;
    float small = least * half;
    return factor * factor - product_rounded == 0.0f && small + small == least;
}
