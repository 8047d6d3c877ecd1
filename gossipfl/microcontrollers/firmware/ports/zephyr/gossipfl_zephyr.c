#include "gossipfl_zephyr.h"

#include <string.h>
#include <zephyr/kernel.h>
#include <zephyr/net/socket.h>
#include <zephyr/random/random.h>
#include <zephyr/storage/flash_map.h>

#include "framing.h"

/* Its name until Zephyr 4.3. */
#ifndef PARTITION_ID
#define PARTITION_ID FIXED_PARTITION_ID
#endif

static const struct flash_area *area;
static int wire = -1;
static uint8_t datagram[GFL_WIRE_MAX];
static size_t length, taken;

static void send_bytes(void *context, const uint8_t *bytes, size_t count)
{
    (void)context;
    /* Errors are ignored, because the device repeats lost requests. */
    (void)zsock_send(wire, bytes, count, 0);
}

static size_t receive_bytes(void *context, uint8_t *bytes, size_t room)
{
    (void)context;
    if (taken == length) {
        ssize_t count = zsock_recv(wire, datagram, sizeof datagram, ZSOCK_MSG_DONTWAIT);
        length = count > 0 ? (size_t)count : 0;
        taken = 0;
    }
    size_t count = length - taken < room ? length - taken : room;
    memcpy(bytes, datagram + taken, count);
    taken += count;
    return count;
}

static uint32_t clock_ms(void *context)
{
    (void)context;
    return k_uptime_get_32();
}

static void random_bytes(void *context, uint8_t *bytes, size_t count)
{
    (void)context;
    if (sys_csrand_get(bytes, count))
        k_panic(); /* the keys depend on these bytes */
}

static bool use_flash(void *context, enum gfl_flash what, uint32_t offset, uint8_t *bytes,
                      uint32_t count)
{
    (void)context;
    if (what == GFL_FLASH_READ)
        return !flash_area_read(area, offset, bytes, count);
    if (what == GFL_FLASH_PROGRAM)
        return !flash_area_write(area, offset, bytes, count);
    return !flash_area_erase(area, offset, count);
}

bool gossipfl_zephyr_udp(struct gfl_port *port, const char *gateway, uint16_t number)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(number) };
    *port = (struct gfl_port){ send_bytes, receive_bytes, clock_ms, random_bytes, use_flash, NULL };
    if (flash_area_open(PARTITION_ID(gossipfl_partition), &area)
        || area->fa_size < 2 * GFL_SLOT_BYTES || GFL_FLASH_WORD % flash_area_align(area)
        || zsock_inet_pton(AF_INET, gateway, &address.sin_addr) != 1)
        return false;
    if (wire >= 0)
        zsock_close(wire);
    length = taken = 0;
    wire = zsock_socket(AF_INET, SOCK_DGRAM, IPPROTO_UDP);
    return wire >= 0 && !zsock_connect(wire, (struct sockaddr *)&address, sizeof address);
}
