/* A stream of bits. The lowest bit of each byte comes first. */
#ifndef GFL_BITS_H
#define GFL_BITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Bits beyond `room` bytes are counted but not written, so the caller checks only once, at the
 * end. */
struct gfl_bit_writer {
    uint8_t *bytes;
    size_t room;
    size_t position;
};

/* Bits beyond `length` bytes are read as zeros, and leave `position` beyond the end. */
struct gfl_bit_reader {
    const uint8_t *bytes;
    size_t length;
    size_t position;
};

void gfl_put_bits(struct gfl_bit_writer *writer, uint32_t bits, unsigned count);
uint32_t gfl_take_bits(struct gfl_bit_reader *reader, unsigned count);

/* Whether all written or read bits are within the buffer. */
bool gfl_bits_fit(const struct gfl_bit_writer *writer);
bool gfl_bits_hold(const struct gfl_bit_reader *reader);

#ifdef __cplusplus
}
#endif

#endif
