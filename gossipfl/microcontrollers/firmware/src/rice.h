/* Rice codes for the gaps between ascending indices, each followed by the entry's mark.
 *
 * With the parameter r, a gap g is written as g >> r ones, a zero and the r low bits of g. If that
 * would be 24 ones or more, it is written as 24 ones and then g, with as many bits as the largest
 * index needs. */
#ifndef GFL_RICE_H
#define GFL_RICE_H

#include "bits.h"
#include "entries.h"

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_RICE_MAX 24

/* The parameter that gives the shortest code. All nodes of the cluster choose the same. */
unsigned gfl_rice_parameter(const struct gfl_entries *entries, uint32_t size);

void gfl_put_entries(struct gfl_bit_writer *writer, const struct gfl_entries *entries,
                     unsigned mark_bits, unsigned rice, uint32_t size);

/* Reads indices and marks of entries->count entries. Returns false if no encoder produces this
 * stream. */
bool gfl_take_entries(struct gfl_bit_reader *reader, struct gfl_entries *entries,
                      unsigned mark_bits, unsigned rice, uint32_t size);

#ifdef __cplusplus
}
#endif

#endif
