/* Encodes and decodes deltas, with the same bits as every other node of the cluster.
 *
 * A delta contains the largest entries, each with a sign or with a sign and a level. The entries
 * of a tensor share one scale, or one for each level. */
#ifndef GFL_CODEC_H
#define GFL_CODEC_H

#include <stddef.h>

#include "entries.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Writes the payload for the selected entries, and replaces their values by the encoded ones.
 * Returns the number of bytes, or 0 if `room` is too small.  mark_bits: 1 (signs) or 2 (signs and
 * levels). */
size_t gfl_encode(const struct gfl_tensors *tensors, unsigned mark_bits,
                  struct gfl_entries *entries, uint8_t *out, size_t room);

/* Reads a payload. Returns false unless it is a delta of this model with at most GFL_ENTRIES_MAX
 * entries. */
bool gfl_decode(const struct gfl_tensors *tensors, const uint8_t *payload, size_t length,
                struct gfl_entries *out);

#ifdef __cplusplus
}
#endif

#endif
