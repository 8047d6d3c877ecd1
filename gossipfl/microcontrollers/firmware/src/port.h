/* The functions that a board provides. */
#ifndef GFL_PORT_H
#define GFL_PORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum gfl_flash { GFL_FLASH_READ, GFL_FLASH_PROGRAM, GFL_FLASH_ERASE };

struct gfl_port {
    /* Sends one encoded frame, delimiter included. The frame may be lost. */
    void (*send)(void *context, const uint8_t *bytes, size_t count);

    /* Returns received bytes, at most `room`, or 0 if there are none. Must not block. */
    size_t (*receive)(void *context, uint8_t *bytes, size_t room);

    /* Milliseconds since any moment. The counter may wrap around. */
    uint32_t (*clock)(void *context);

    /* Unpredictable random bytes. The keys depend on them. */
    void (*random)(void *context, uint8_t *bytes, size_t count);

    /* Accesses the two slots, from offset 0 on. PROGRAM writes whole words of GFL_FLASH_WORD bytes
     * in ascending order within a slot, and each word at most once between two ERASEs. ERASE sets a
     * whole slot to 0xFF. Returns false on failure. */
    bool (*flash)(void *context, enum gfl_flash what, uint32_t offset, uint8_t *bytes,
                  uint32_t count);

    void *context;
};

#endif
