/* The port for ESP-IDF: a UART, UDP or MQTT, the data partition "gossipfl", and the chip's random
 * generator. */
#ifndef GOSSIPFL_ESP_H
#define GOSSIPFL_ESP_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Fills in a port for a UART whose driver is installed. Returns false if there is no partition
 * "gossipfl" of at least 2 GFL_SLOT_BYTES.  GFL_SLOT_BYTES must be a multiple of 4096, and
 * GFL_FLASH_WORD of 16 if the partition is encrypted. The random generator is secure only while the radio is
 * on, or after bootloader_random_enable(). */
bool gossipfl_esp_port(struct gfl_port *port, int uart);

/* The same for UDP. Connect to the network before. gateway: its IPv4 address. */
bool gossipfl_esp_udp(struct gfl_port *port, const char *gateway, uint16_t number);

/* A broker. uri: begins with mqtts:// for TLS. name: of the device on the gateway. authority: the
 * PEM text of the certificate that signs the broker's; NULL: a public one. user, password: or NULL. */
struct gossipfl_broker {
    const char *uri;
    const char *name;
    const char *authority;
    const char *user;
    const char *password;
};

/* The same for MQTT. Connect to the network, and set the clock for TLS, before. `broker` must stay
 * valid. */
bool gossipfl_esp_mqtt(struct gfl_port *port, const struct gossipfl_broker *broker);

/* The body of a task: polls the agent forever, and lets other tasks run in between. */
void gossipfl_esp_run(struct gfl_agent *agent);

#ifdef __cplusplus
}
#endif

#endif
