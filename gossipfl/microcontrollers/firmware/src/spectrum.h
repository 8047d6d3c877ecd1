/* Energies of a segment in frequency bands.
 *
 * Exported models contain this file and spectrum.c, so all names begin with gfl_ or GFL_. */
#ifndef GFL_SPECTRUM_H
#define GFL_SPECTRUM_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A segment of `length` values is tapered, padded with zeros to `size`, and transformed.
 *
 * size: a power of two, at least 4.
 * taper: its first half, with the middle.
 * sines: sin(2 pi k / size) for k from 0 to 3 size / 4.
 * spans: for each band, its first frequency and the number of its weights. */
struct gfl_spectrum {
    uint32_t length, size, bands;
    const float *taper, *sines;
    const uint16_t *spans;
    const float *weights;
};

/* values: the segment, with room for size + 1 numbers. They are overwritten. */
void gfl_energies(const struct gfl_spectrum *spectrum, float *values, float *energies);

#ifdef __cplusplus
}
#endif

#endif
