/* Memory functions without a C library, and numbers in little-endian bytes. */
#ifndef GFL_BYTES_H
#define GFL_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

void gfl_copy(void *to, const void *from, size_t length);
void gfl_fill(void *to, uint8_t value, size_t length);

/* Takes the same time for all contents, so it can compare secrets. */
bool gfl_equal(const void *first, const void *second, size_t length);

/* Overwrites a secret with zeros. Compilers cannot remove this call. */
void gfl_wipe(void *secret, size_t length);

uint16_t gfl_load16(const uint8_t *from);
uint32_t gfl_load32(const uint8_t *from);
float gfl_load_float(const uint8_t *from);
void gfl_store16(uint8_t *to, uint16_t number);
void gfl_store32(uint8_t *to, uint32_t number);
void gfl_store_float(uint8_t *to, float number);

#ifdef __cplusplus
}
#endif

#endif
