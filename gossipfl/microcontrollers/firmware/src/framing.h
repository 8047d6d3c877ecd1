/* Frames on a wire: COBS encoding between zero bytes, with a CRC-16 at the end of each frame. */
#ifndef GFL_FRAMING_H
#define GFL_FRAMING_H

#include "frame.h"

#ifdef __cplusplus
extern "C" {
#endif

/* A frame is built at this offset in its buffer. The encoded frame is longer, and starts at offset
 * 0. */
#define GFL_HEADROOM (2 + (GFL_FRAME_MAX + 2) / 254)
#define GFL_WIRE_MAX (GFL_HEADROOM + GFL_FRAME_MAX + 2 + 1)

/* Encodes the frame of `length` bytes at buffer + GFL_HEADROOM.  Returns the number of bytes to
 * send, which start at the buffer's beginning and end with the delimiter. */
size_t gfl_enframe(uint8_t buffer[GFL_WIRE_MAX], size_t length);

/* Initialise it with zeros. */
struct gfl_deframer {
    uint8_t bytes[GFL_FRAME_MAX + 2];
    uint16_t filled;
    uint8_t left;
    bool zero_due;
    bool spoilt;
};

/* Processes one received byte. Returns the length of the frame that it completes, which is then in
 * `bytes`, or 0. Invalid and too long frames are dropped up to the next delimiter. */
size_t gfl_deframe(struct gfl_deframer *deframer, uint8_t byte);

#ifdef __cplusplus
}
#endif

#endif
