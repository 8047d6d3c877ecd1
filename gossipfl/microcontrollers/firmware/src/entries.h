/* The entries of a delta, and the tensors that contain them. */
#ifndef GFL_ENTRIES_H
#define GFL_ENTRIES_H

#include <stdbool.h>
#include <stdint.h>

#include "config.h"

/* The end of each tensor in the flat vector, in ascending order. The last one is the length of the
 * vector. */
struct gfl_tensors {
    uint32_t count;
    uint16_t stops[2 * GFL_LAYERS_MAX];
};

/* The indices are in ascending order. Bit 0 of a mark is the sign (1: negative), bit 1 the
 * level. */
struct gfl_entries {
    uint32_t count;
    uint16_t indices[GFL_ENTRIES_MAX];
    float values[GFL_ENTRIES_MAX];
    uint8_t marks[GFL_ENTRIES_MAX];
};

#endif
