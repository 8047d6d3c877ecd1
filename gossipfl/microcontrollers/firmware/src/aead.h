/* ChaCha20-Poly1305 (RFC 8439) in constant time: no branch or address depends on a secret. */
#ifndef GFL_AEAD_H
#define GFL_AEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_KEY_BYTES 32
#define GFL_NONCE_BYTES 12
#define GFL_TAG_BYTES 16

/* Encrypts `length` bytes in place and writes the tag after them. */
void gfl_seal(const uint8_t *key, const uint8_t *nonce, const uint8_t *head, size_t head_bytes,
              uint8_t *text, size_t length);

/* Decrypts in place `length` bytes, which are followed by a tag. Returns false, and decrypts
 * nothing, if the tag is wrong. */
bool gfl_open(const uint8_t *key, const uint8_t *nonce, const uint8_t *head, size_t head_bytes,
              uint8_t *text, size_t length);

#ifdef __cplusplus
}
#endif

#endif
