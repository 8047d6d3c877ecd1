/* Checksums against accidental errors, not against attackers: for frames on the wire and records in
 * flash memory. */
#ifndef GFL_CHECKSUMS_H
#define GFL_CHECKSUMS_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* CRC-16/CCITT-FALSE: polynomial 0x1021, initial value 0xFFFF, highest bit first. */
uint16_t gfl_crc16(const uint8_t *bytes, size_t count);

/* Adds bytes to a CRC-32, as in Ethernet and zlib. The first call gets 0. */
uint32_t gfl_crc32(uint32_t crc, const uint8_t *bytes, size_t count);

#ifdef __cplusplus
}
#endif

#endif
