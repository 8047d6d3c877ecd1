/* Keys of a device. The first is derived from its code, and each further one from its
 * predecessor. */
#ifndef GFL_KEYS_H
#define GFL_KEYS_H

#include "frame.h"

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_CODE_BYTES 16
#define GFL_CHANCE_BYTES 16
#define GFL_EPOCH_MAX 255

/* Reads an enrolment code: 26 letters and digits from 2 to 7. Dashes and spaces are ignored.
 * Returns false if it is invalid. */
bool gfl_read_code(const char *text, uint8_t code[GFL_CODE_BYTES]);

/* Derives the identity of epoch 0 from a code. */
void gfl_first_identity(const uint8_t code[GFL_CODE_BYTES], struct gfl_identity *out);

/* Replaces the key by that of the next epoch, with random bytes of both ends. */
void gfl_next_key(struct gfl_identity *identity, const uint8_t ours[GFL_CHANCE_BYTES],
                  const uint8_t theirs[GFL_CHANCE_BYTES]);

#ifdef __cplusplus
}
#endif

#endif
