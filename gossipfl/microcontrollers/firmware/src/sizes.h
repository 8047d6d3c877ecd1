/* Refuses to compile if the sizes in config.h do not fit together. */
#ifndef GFL_SIZES_H
#define GFL_SIZES_H

#include "messages.h"

#ifdef __cplusplus
#define GFL_REQUIRE(condition, message) static_assert(condition, message)
#elif defined __GNUC__
#define GFL_REQUIRE(condition, message) __extension__ _Static_assert(condition, message)
#else
#define GFL_REQUIRE(condition, message) _Static_assert(condition, message)
#endif

/* A checkpoint has up to ten records: three vectors, the pending half, and short ones. Each has a
 * head and a checksum, and is filled up to whole words. */
#define GFL_CHECKPOINT_BYTES \
    (12 * GFL_PARAMETERS_MAX + GFL_MESSAGE_MAX + 70 + GFL_ORDERS_BYTES_MAX \
     + 10 * (8 + GFL_FLASH_WORD - 1))

GFL_REQUIRE(GFL_CHECKPOINT_BYTES <= GFL_SLOT_BYTES,
            "raise GFL_SLOT_BYTES: a slot needs 12 * GFL_PARAMETERS_MAX + GFL_MESSAGE_MAX + 400 "
            "bytes, in whole flash pages");
GFL_REQUIRE(GFL_SLOT_BYTES % GFL_FLASH_WORD == 0,
            "GFL_SLOT_BYTES must be a multiple of GFL_FLASH_WORD");
GFL_REQUIRE(GFL_FLASH_WORD >= 1 && GFL_FLASH_WORD <= 128, "GFL_FLASH_WORD must be 1 to 128");
GFL_REQUIRE(GFL_MESSAGE_MAX >= 128 && GFL_MESSAGE_MAX <= 2000,
            "GFL_MESSAGE_MAX must be 128 to 2000");
GFL_REQUIRE(GFL_PARAMETERS_MAX >= 1 && GFL_PARAMETERS_MAX <= 65535,
            "GFL_PARAMETERS_MAX must be 1 to 65535");
GFL_REQUIRE(GFL_LAYERS_MAX >= 1 && GFL_LAYERS_MAX <= 16, "GFL_LAYERS_MAX must be 1 to 16");
GFL_REQUIRE(GFL_INPUTS_MAX >= 1 && GFL_INPUTS_MAX <= 65535, "GFL_INPUTS_MAX must be 1 to 65535");
GFL_REQUIRE(GFL_UNITS_MAX >= 1 && GFL_UNITS_MAX <= 65535, "GFL_UNITS_MAX must be 1 to 65535");
GFL_REQUIRE(GFL_BATCH_MAX >= 1 && GFL_BATCH_MAX <= 65535, "GFL_BATCH_MAX must be 1 to 65535");
GFL_REQUIRE(GFL_ENTRIES_MAX >= 1 && GFL_ENTRIES_MAX <= 65535,
            "GFL_ENTRIES_MAX must be 1 to 65535");
GFL_REQUIRE(GFL_EXCHANGES_PER_CHECKPOINT >= 1, "GFL_EXCHANGES_PER_CHECKPOINT must be at least 1");

#endif
