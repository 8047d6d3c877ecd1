/* Encrypted frames with a readable head.
 *
 * The head is also the nonce, so no two frames of one key may have the same head. The device
 * counts: each of its frames has a higher counter than all before, also after a new key. A reply
 * has the counter of its request. */
#ifndef GFL_FRAME_H
#define GFL_FRAME_H

#include "aead.h"
#include "config.h"

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_PROTOCOL 1
#define GFL_ID_BYTES 4
#define GFL_HEAD_BYTES 10
#define GFL_RUN_ID_BYTES 6 /* at the end of replies only */
#define GFL_FRAME_MAX (GFL_HEAD_BYTES + GFL_MESSAGE_MAX + GFL_TAG_BYTES + GFL_RUN_ID_BYTES)

enum gfl_direction { GFL_TO_GATEWAY, GFL_TO_DEVICE, GFL_TO_DEVICE_IN_RUN = 3 };

/* Only bytes, so that it can be stored as it is. */
struct gfl_identity {
    uint8_t id[GFL_ID_BYTES];
    uint8_t epoch;
    uint8_t key[GFL_KEY_BYTES];
};

/* Encrypts the message of `length` bytes at frame + GFL_HEAD_BYTES.  Returns the frame's length. */
size_t gfl_seal_frame(const struct gfl_identity *identity, enum gfl_direction direction,
                      uint32_t counter, uint8_t *frame, size_t length);

/* Decrypts a frame. Returns the length of the message, which is then at frame + GFL_HEAD_BYTES, or
 * 0 if the head differs or the key is wrong. A reply can contain the gateway's run id, which
 * becomes a part of the nonce. So a gateway that was restored from an older copy repeats no
 * nonce. */
size_t gfl_open_frame(const struct gfl_identity *identity, enum gfl_direction direction,
                      uint32_t counter, uint8_t *frame, size_t length);

#ifdef __cplusplus
}
#endif

#endif
