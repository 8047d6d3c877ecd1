/* Records in flash memory that survive a reset at any byte.
 *
 * The flash memory has two slots. A slot contains a head, the records of a checkpoint, the record
 * GFL_RECORD_COMPLETE, and then a journal of further records. When a slot is full, a new
 * checkpoint is written to the other slot, with a higher generation. Until it is complete, the old
 * one is valid. The journal ends at the first wrong checksum: a record that a reset has cut off
 * was never confirmed to the gateway.
 *
 * The journals of both slots contain each record GFL_RECORD_COUNTER. So no damage to one slot can
 * make the device repeat a counter. */
#ifndef GFL_STORE_H
#define GFL_STORE_H

#include "config.h"
#include "port.h"

#ifdef __cplusplus
extern "C" {
#endif

enum gfl_record {
    GFL_RECORD_IDENTITY = 1, /* id, epoch, key */
    GFL_RECORD_COUNTER,      /* counters below this one may be used */
    GFL_RECORD_ORDERS,       /* same bytes as the message */
    GFL_RECORD_LINK,         /* in checkpoints: the link without its vectors */
    GFL_RECORD_ANCHOR,
    GFL_RECORD_RESIDUAL,
    GFL_RECORD_SEED,    /* in checkpoints: the received part of the initial anchor */
    GFL_RECORD_OFFERED, /* the device's half, same bytes as the message */
    GFL_RECORD_APPLIED, /* the gateway's half, same bytes as the message */
    GFL_RECORD_CHUNK,   /* part of the initial anchor, same bytes as the message */
    GFL_RECORD_COMPLETE = 0xFE,
};

/* slot: the one with the newest checkpoint, to whose journal records are appended.
 * used: bytes in use of each slot.
 * appendable: both slots are complete and undamaged. Otherwise newer records may be lost, and the next
 * checkpoint has to replace both slots. */
struct gfl_store {
    const struct gfl_port *port;
    uint32_t slot;
    uint32_t generation;
    uint32_t used[2];
    bool appendable;
    bool failed;
    uint8_t filled;
    uint8_t word[GFL_FLASH_WORD];
};

/* Called for the counters of the older slot, then for each record of the newest checkpoint and its
 * journal, in order. `offset` is for gfl_store_read. If it returns false, this record and all later
 * ones are ignored. */
typedef bool gfl_visitor(void *context, uint8_t type, uint32_t offset, uint32_t length);

/* Finds the stored records. `store` contains zeros before. Returns false if there are none. */
bool gfl_store_open(struct gfl_store *store, const struct gfl_port *port, gfl_visitor *visit,
                    void *context);

void gfl_store_read(const struct gfl_store *store, uint32_t offset, void *out, uint32_t length);

/* Whether the journal has space for another record. Otherwise a checkpoint is due. */
bool gfl_store_has_room(const struct gfl_store *store, uint32_t length);

/* Writes one record. If this fails, `failed` is true afterwards. */
void gfl_store_write(struct gfl_store *store, enum gfl_record type, const void *bytes,
                     uint32_t length);

/* Begins a checkpoint in the other slot. Its records follow, and it is valid once it has been
 * ended. */
void gfl_store_begin_checkpoint(struct gfl_store *store);
bool gfl_store_end_checkpoint(struct gfl_store *store);

#ifdef __cplusplus
}
#endif

#endif
