#include "scales.h"

#include "arithmetic.h"
#include "config.h" /* how Arduino rounds */

/* 2^(i / 8). */
static const float eighths[8] = {
    1.0f, 1.0905077f, 1.1892071f, 1.2968396f, 1.4142135f, 1.5422108f, 1.6817929f, 1.8340081f,
};

/* 2^(31 + (2 i + 1) / 16): the borders between the ranges of neighbouring codes. */
static const uint32_t odd_sixteenths[8] = {
    2242560871u, 2445529971u, 2666869344u, 2908241642u,
    3171459999u, 3458501653u, 3771522796u, 4112874773u,
};

float gfl_scale(uint8_t code)
{
    return eighths[code % 8] * gfl_power(code / 8 - 24);
}

/* Larger magnitudes than 2^(24 + SHIFT_MAX) units count as this, so that sums fit into 64 bits. The
 * residual keeps the rest. */
#define SHIFT_MAX (GFL_ENTRIES_MAX < 512 ? 31 : GFL_ENTRIES_MAX < 8192 ? 27 : 24)

uint64_t gfl_scale_units(float value)
{
    uint32_t bits = gfl_magnitude(value), shift = (bits - GFL_SCALE_MIN_BITS) >> 23;
    if (shift > SHIFT_MAX)
        return (uint64_t)1 << (24 + SHIFT_MAX);
    return (uint64_t)((bits & 0x7FFFFFu) | 0x800000u) << shift;
}

uint8_t gfl_scale_code(uint64_t total, uint32_t count)
{
    uint32_t code = 0;
    for (; code < 255; code++) {
        /* The upper end of the code's range, times count. */
        uint64_t border = (uint64_t)odd_sixteenths[code % 8] * count;
        uint32_t octave = code / 8;
        if (octave < 8 ? total <= border >> (8 - octave) : (total - 1) >> (octave - 8) < border)
            break;
    }
    return (uint8_t)code;
}
