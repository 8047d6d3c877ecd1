#include "gossipfl_esp.h"

#include <string.h>

#include "framing.h"
#include "lwip/sockets.h"

/* The datagram from which the agent reads, and the bytes that it has taken. */
static int wire = -1;
static uint8_t datagram[GFL_WIRE_MAX];
static size_t length, taken;

static void send_bytes(void *context, const uint8_t *bytes, size_t count)
{
    (void)context;
    /* Errors are ignored, because the device repeats lost requests. */
    (void)!send(wire, bytes, count, 0);
}

static size_t receive_bytes(void *context, uint8_t *bytes, size_t room)
{
    (void)context;
    if (taken == length) {
        ssize_t count = recv(wire, datagram, sizeof datagram, MSG_DONTWAIT);
        length = count > 0 ? (size_t)count : 0;
        taken = 0;
    }
    size_t count = length - taken < room ? length - taken : room;
    memcpy(bytes, datagram + taken, count);
    taken += count;
    return count;
}

bool gossipfl_esp_udp(struct gfl_port *port, const char *gateway, uint16_t number)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(number) };
    if (!gossipfl_esp_port(port, 0) || inet_pton(AF_INET, gateway, &address.sin_addr) != 1)
        return false;
    if (wire >= 0)
        close(wire);
    wire = socket(AF_INET, SOCK_DGRAM, 0);
    length = taken = 0;
    port->send = send_bytes;
    port->receive = receive_bytes;
    return wire >= 0 && !connect(wire, (struct sockaddr *)&address, sizeof address);
}
