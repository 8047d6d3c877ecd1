/* The port for Zephyr: UDP, the partition gossipfl_partition, and the secure random generator. */
#ifndef GOSSIPFL_ZEPHYR_H
#define GOSSIPFL_ZEPHYR_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* gateway: its IPv4 address. Returns false if the partition has less than 2 GFL_SLOT_BYTES, or the
 * address is invalid. */
bool gossipfl_zephyr_udp(struct gfl_port *port, const char *gateway, uint16_t number);

#ifdef __cplusplus
}
#endif

#endif
