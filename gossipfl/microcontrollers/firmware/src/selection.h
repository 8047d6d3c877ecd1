/* Selects the largest entries of the residual. */
#ifndef GFL_SELECTION_H
#define GFL_SELECTION_H

#include "entries.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The `wanted` (1 to GFL_ENTRIES_MAX) entries with the largest magnitudes. Among equal ones, lower
 * indices are preferred. Entries below the smallest scale are left out, because encoding would
 * enlarge them. Returns false if an entry is not finite. */
bool gfl_select(const float *residual, uint32_t size, uint32_t wanted, struct gfl_entries *out);

#ifdef __cplusplus
}
#endif

#endif
