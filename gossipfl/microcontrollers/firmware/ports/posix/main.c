/* A device as a process, to try gateways without a board. It uses UDP, and a file instead of flash
 * memory.
 *
 *     device HOST PORT FLASH-FILE [CODE [ROWS [TEST-ROWS]]]
 *
 * ROWS: a file of `gossipfl device samples`, from which the device learns instead of the rows that were
 * compiled in. TEST-ROWS: such a file, on which the device tests its model after each exchange.
 *
 * A device that forecasts replays ROWS instead, six hours in a second. Each row of that file is the
 * milliseconds since the one before (u32) and a reading (f32). */
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "forecast.h"
#include "log.h"
#include "rows.h"
#include "window.h" /* with a feature extractor, `gossipfl device samples` writes features */

struct host {
    int socket, flash, random;
};

static struct gfl_agent agent;
static struct gfl_samples tests;

static void fail(const char *what)
{
    fprintf(stderr, "%s: %s\n", what, strerror(errno));
    exit(1);
}

static void send_bytes(void *context, const uint8_t *bytes, size_t count)
{
    const struct host *host = context;
    /* Errors are ignored, because the device repeats lost requests. */
    (void)!send(host->socket, bytes, count, 0);
}

static size_t receive_bytes(void *context, uint8_t *bytes, size_t room)
{
    static uint8_t datagram[GFL_WIRE_MAX];
    static size_t length, taken;
    const struct host *host = context;
    if (taken == length) {
        ssize_t count = recv(host->socket, datagram, sizeof datagram, MSG_DONTWAIT);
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
    struct timespec now;
    (void)context;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint32_t)(now.tv_sec * 1000 + now.tv_nsec / 1000000);
}

static void random_bytes(void *context, uint8_t *bytes, size_t count)
{
    const struct host *host = context;
    if (read(host->random, bytes, count) != (ssize_t)count)
        fail("/dev/urandom");
}

static bool use_flash(void *context, enum gfl_flash what, uint32_t offset, uint8_t *bytes,
                      uint32_t count)
{
    const struct host *host = context;
    static uint8_t erased[GFL_SLOT_BYTES];
    if (what == GFL_FLASH_READ)
        return pread(host->flash, bytes, count, offset) == (ssize_t)count;
    if (what == GFL_FLASH_ERASE)
        bytes = memset(erased, 0xFF, sizeof erased);
    return pwrite(host->flash, bytes, count, offset) == (ssize_t)count;
}

static int open_wire(const char *address, const char *port)
{
    struct sockaddr_in gateway = { .sin_family = AF_INET };
    gateway.sin_port = htons((uint16_t)atoi(port));
    int wire = socket(AF_INET, SOCK_DGRAM, 0);
    if (inet_pton(AF_INET, address, &gateway.sin_addr) != 1)
        errno = EINVAL;
    else if (wire >= 0 && !connect(wire, (struct sockaddr *)&gateway, sizeof gateway))
        return wire;
    fail(address);
    return -1;
}

static struct host open_host(char **arguments)
{
    struct host host = { open_wire(arguments[1], arguments[2]),
                         open(arguments[3], O_RDWR | O_CREAT, 0600),
                         open("/dev/urandom", O_RDONLY) };
    if (host.flash < 0 || host.random < 0)
        fail(arguments[3]);
    return host;
}

static void print_problem(void *context, const char *line)
{
    (void)context;
    if (agent.statistics.refusal && (agent.phase == GFL_RESTING || agent.phase == GFL_FAILED))
        fprintf(stderr, "%s\n", line);
}

#if GFL_VALUES
/* Prints the root mean squared error on the test rows. */
static void print_test(void)
{
    float row[GFL_FEATURES + GFL_VALUES], found[GFL_VALUES];
    double squares = 0, count = 0;
    for (uint32_t place = 0; place < tests.count; place++) {
        const float *values = row + GFL_FEATURES;
        tests.read(tests.context, place, row);
        if (!gfl_scale_values(row, values, found) || !gfl_predict(&agent, row, found))
            continue;
        for (uint32_t i = 0; i < GFL_VALUES; i++, count++)
            squares += (found[i] - values[i]) * (found[i] - values[i]);
    }
    printf(", error %.5g", count ? (double)gfl_root((float)(squares / count)) : 0);
}
#else
/* Prints the share of the test rows that the model classifies correctly. */
static void print_test(void)
{
    float features[GFL_INPUTS_MAX];
    uint32_t right = 0;
    for (uint32_t i = 0; i < tests.count; i++) {
        int truth = tests.read(tests.context, i, features);
        right += gfl_classify(&agent, features, NULL) == truth;
    }
    printf(", accuracy %.1f %%", 100.0 * right / tests.count);
}
#endif

static void report(void)
{
    static uint32_t reported;
    static bool started;
    /* With test rows, the first line is about the model that the device has received. */
    bool first = tests.count && !started && agent.state.learning;
    if (agent.state.exchanges == reported && !first)
        return;
    started = true;
    reported = agent.state.exchanges;
    printf("exchange %u, loss %.4f, %u bytes sent", (unsigned)reported,
           (double)agent.statistics.loss, (unsigned)agent.statistics.bytes_sent);
    if (tests.count) {
        print_test();
        printf(", %u bytes of memory", (unsigned)sizeof agent);
    }
    printf("\n");
    fflush(stdout);
}

#ifdef GFL_AHEAD_S
#define REPLAYED_MS (6 * 3600 * 1000u)

static struct gfl_forecast forecast;
static FILE *readings;

static const struct gfl_samples *open_samples(const char *path)
{
    readings = path ? fopen(path, "rb") : NULL;
    return readings ? gfl_forecast_samples(&forecast) : NULL;
}

/* Begins when there is a model. */
static void replay(void)
{
    static uint32_t last_ms;
    struct { uint32_t elapsed_ms; float reading; } row;
    if (!agent.state.learning || clock_ms(NULL) - last_ms < 1000)
        return;
    last_ms = clock_ms(NULL);
    for (uint64_t ms = 0; ms < REPLAYED_MS && fread(&row, sizeof row, 1, readings); ms += row.elapsed_ms)
        gfl_observe(&agent, &forecast, row.reading, row.elapsed_ms);
}
#else
static const struct gfl_samples *open_samples(const char *path)
{
    static struct gfl_samples samples;
    return (path ? read_rows(&samples, path) : compiled_rows(&samples)) ? &samples : NULL;
}

#define replay()
#endif

int main(int count, char **arguments)
{
    if (count < 4) {
        fprintf(stderr, "usage: %s HOST PORT FLASH-FILE [CODE]\n", arguments[0]);
        return 2;
    }
    struct host host = open_host(arguments);
    struct gfl_port port = { send_bytes, receive_bytes, clock_ms, random_bytes, use_flash, &host };
    const struct gfl_samples *samples = open_samples(count > 5 ? arguments[5] : NULL);
    if (!samples || (count > 6 && !read_rows(&tests, arguments[6]))) {
        fprintf(stderr, "no rows: name a file that `gossipfl device samples` has written\n");
        return 2;
    }
    gfl_start(&agent, &port, samples);
    gfl_log_to(&agent, print_problem, NULL);
    if (!gfl_enrolled(&agent) && (count < 5 || !gfl_enrol(&agent, arguments[4]))) {
        fprintf(stderr, "not enrolled: add the code that `gossipfl gateway enrol` printed\n");
        return 2;
    }
    while (agent.phase != GFL_ASLEEP && agent.phase != GFL_FAILED) {
        uint32_t due_ms = gfl_poll(&agent);
        struct pollfd wire = { host.socket, POLLIN, 0 };
        poll(&wire, 1, due_ms > 60000 ? 60000 : (int)due_ms);
        report();
        replay();
    }
    return agent.phase == GFL_FAILED;
}
