#include "spectrum.h"

#include "config.h" /* how Arduino rounds */

/* Brings the size / 2 complex numbers into the order of their places with reversed bits. */
static void gfl_reorder(float *values, uint32_t size)
{
    for (uint32_t i = 0, j = 0; i < size; i += 2) {
        if (i < j) {
            float real = values[i], imaginary = values[i + 1];
            values[i] = values[j];
            values[i + 1] = values[j + 1];
            values[j] = real;
            values[j + 1] = imaginary;
        }
        uint32_t bit = size / 2;
        for (; j & bit; bit /= 2)
            j ^= bit;
        j |= bit;
    }
}

/* The FFT of size / 2 complex numbers (Cooley and Tukey 1965). */
static void gfl_transform(float *values, uint32_t size, const float *sines)
{
    gfl_reorder(values, size);
    for (uint32_t half = 2, step = size / 2; half < size; half *= 2, step /= 2) {
        for (uint32_t first = 0, turn = 0; first < half; first += 2, turn += step) {
            float sine = sines[turn], cosine = sines[turn + size / 4];
            for (uint32_t i = first; i < size; i += 2 * half) {
                float *a = values + i, *b = a + half;
                float real = b[0] * cosine + b[1] * sine, imaginary = b[1] * cosine - b[0] * sine;
                float left = a[0], right = a[1];
                a[0] = left + real;
                a[1] = right + imaginary;
                b[0] = left - real;
                b[1] = right - imaginary;
            }
        }
    }
}

/* The transform has taken even values as real parts, and odd ones as imaginary parts. This
 * separates the two, and writes the power of frequency k to values[2 k]. */
static void gfl_powers(float *values, uint32_t size, const float *sines)
{
    values[size] = (values[0] - values[1]) * (values[0] - values[1]);
    values[0] = (values[0] + values[1]) * (values[0] + values[1]);
    for (uint32_t k = 1; k <= size / 4; k++) {
        float *a = values + 2 * k, *b = values + size - 2 * k;
        float sine = sines[k], cosine = sines[k + size / 4];
        float even[2] = { a[0] + b[0], a[1] - b[1] }, odd[2] = { a[1] + b[1], b[0] - a[0] };
        float real = odd[0] * cosine + odd[1] * sine, imaginary = odd[1] * cosine - odd[0] * sine;
        float low[2] = { even[0] + real, even[1] + imaginary };
        float high[2] = { even[0] - real, even[1] - imaginary };
        a[0] = 0.25f * (low[0] * low[0] + low[1] * low[1]);
        b[0] = 0.25f * (high[0] * high[0] + high[1] * high[1]);
    }
}

void gfl_energies(const struct gfl_spectrum *spectrum, float *values, float *energies)
{
    const uint32_t length = spectrum->length, size = spectrum->size;
    const float *weight = spectrum->weights, *taper = spectrum->taper;
    for (uint32_t i = 0; i < (length + 1) / 2; i++) {
        float early = values[i] * taper[i], late = values[length - 1 - i] * taper[i];
        values[i] = early;
        values[length - 1 - i] = late;
    }
    for (uint32_t i = length; i < size; i++)
        values[i] = 0;
    gfl_transform(values, size, spectrum->sines);
    gfl_powers(values, size, spectrum->sines);
    for (uint32_t band = 0; band < spectrum->bands; band++) {
        const float *powers = values + 2 * spectrum->spans[2 * band];
        float total = 0;
        for (uint32_t i = 0; i < spectrum->spans[2 * band + 1]; i++)
            total += powers[2 * i] * *weight++;
        energies[band] = total;
    }
}
