/* The state that a device must not lose, and all changes of it.
 *
 * Each change is one record. It is written to the journal first and then applied. After a reset
 * it is applied again. Only checkpoints store unsent results of training. */
#ifndef GFL_STATE_H
#define GFL_STATE_H

#include "link.h"
#include "store.h"

#ifdef __cplusplus
extern "C" {
#endif

/* identity: valid if `enrolled`.
 * learning: anchor and residual are valid.
 * fetched: received bytes of the initial anchor.
 * counter: the next one to use. Counters below `reserved` may be used without another write. */
struct gfl_state {
    struct gfl_store store;
    bool enrolled;
    bool ordered;
    bool learning;
    uint8_t orders_bytes[GFL_ORDERS_BYTES_MAX];
    uint8_t orders_length;
    uint32_t fetched;
    uint32_t counter;
    uint32_t reserved;
    uint32_t exchanges;
    struct gfl_identity identity;
    struct gfl_orders orders;
    struct gfl_link link;
    struct gfl_entries entries;
    uint8_t record[GFL_MESSAGE_MAX];
};

/* Loads the state from flash memory, or starts with an empty one. */
void gfl_state_open(struct gfl_state *state, const struct gfl_port *port);

/* Stores a change, then applies it. `bytes` may point to the state's own `record`. Returns false
 * if the change is invalid or the flash memory has failed. A reset then restores the previous
 * state. */
bool gfl_state_change(struct gfl_state *state, enum gfl_record type, const uint8_t *bytes,
                      uint32_t length);

/* Stores the whole state, including unsent results of training. */
bool gfl_state_checkpoint(struct gfl_state *state);

/* The counter of the next frame, which no other frame ever has. Returns false if that cannot be
 * guaranteed. */
bool gfl_state_take_counter(struct gfl_state *state, uint32_t *counter);

/* Whether the device must fetch the initial anchor first. */
bool gfl_state_lacks_seed(const struct gfl_state *state);

#ifdef __cplusplus
}
#endif

#endif
