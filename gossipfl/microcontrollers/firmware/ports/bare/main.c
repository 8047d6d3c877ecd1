/* A device without an operating system: the agent runs in a loop and uses the UART.
 *
 * Before enrolment, it reads a line from the UART with the code that the gateway has printed.
 *
 * QEMU's boards have neither flash memory nor a source of random numbers. So the state is in
 * memory that a reset does not clear, and random numbers are derived from the secret code. Real
 * boards must use their flash memory and their random generator.  docs/reference/device-protocol.md
 * explains what depends on them. */
#include "blake2b.h"
#include "board.h"
#include "bytes.h"
#include "forecast.h"
#include "window.h" /* with a feature extractor, `gossipfl device samples` writes features */

#define LINE_MAX 64

static struct gfl_agent agent;
static uint8_t flash[2 * GFL_SLOT_BYTES] __attribute__((section(".noinit")));
static struct { uint32_t drawn; uint8_t secret[64]; } chance __attribute__((section(".noinit")));

/* Debuggers and tests read the model from these addresses. */
float *const board_model = agent.state.link.x;
float *const board_anchor = agent.state.link.anchor;

#ifdef GFL_AHEAD_S
#define READING_MS 1000u

/* QEMU's boards have no sensor, so a debugger writes the reading and reads the prediction. */
volatile float board_reading, board_prediction;
static struct gfl_forecast forecast;
#define OWN_SAMPLES gfl_forecast_samples(&forecast)

static void measure(void)
{
    static uint32_t read_ms;
    if (board_clock_ms() - read_ms < READING_MS)
        return;
    read_ms += READING_MS;
    board_prediction = gfl_observe(&agent, &forecast, board_reading, READING_MS);
}
#else
#include "samples.h"

static uint16_t read_sample(void *context, uint32_t place, float *features)
{
    (void)context;
    gfl_copy(features, sample_features[place], sizeof sample_features[place]);
    return sample_classes[place];
}

static const struct gfl_samples samples = { SAMPLES, SAMPLE_INPUTS, SAMPLE_CLASSES, read_sample, NULL };
#define OWN_SAMPLES &samples
#define measure()
#endif

static void send_bytes(void *context, const uint8_t *bytes, size_t count)
{
    (void)context;
    while (count--)
        board_send(*bytes++);
}

static size_t receive_bytes(void *context, uint8_t *bytes, size_t room)
{
    size_t count = 0;
    int byte;
    (void)context;
    while (count < room && (byte = board_receive()) >= 0)
        bytes[count++] = (uint8_t)byte;
    return count;
}

static uint32_t clock_ms(void *context)
{
    (void)context;
    return board_clock_ms();
}

static void random_bytes(void *context, uint8_t *bytes, size_t count)
{
    uint8_t drawn[32];
    struct gfl_blake2b hash;
    (void)context;
    while (count) {
        size_t part = count < sizeof drawn ? count : sizeof drawn;
        gfl_blake2b_start(&hash, sizeof drawn, chance.secret, sizeof chance.secret);
        chance.drawn++;
        gfl_blake2b_add(&hash, &chance.drawn, sizeof chance.drawn);
        gfl_blake2b_finish(&hash, drawn);
        gfl_copy(bytes, drawn, part);
        bytes += part;
        count -= part;
    }
}

static bool use_flash(void *context, enum gfl_flash what, uint32_t offset, uint8_t *bytes,
                      uint32_t count)
{
    (void)context;
    if (what == GFL_FLASH_READ)
        gfl_copy(bytes, flash + offset, count);
    else if (what == GFL_FLASH_PROGRAM)
        gfl_copy(flash + offset, bytes, count);
    else
        gfl_fill(flash + offset, 0xFF, count);
    return true;
}

static void read_line(char line[LINE_MAX])
{
    size_t length = 0;
    for (int byte = board_receive(); byte != '\n'; byte = board_receive()) {
        if (byte < 0)
            board_wait();
        else if (length < LINE_MAX - 1)
            line[length++] = (char)byte;
    }
    line[length] = 0;
}

static void enrol(void)
{
    char line[LINE_MAX];
    gfl_fill(line, 0, sizeof line);
    read_line(line);
    gfl_copy(chance.secret, line, sizeof chance.secret);
    chance.drawn = 0;
    gfl_enrol(&agent, line);
    gfl_wipe(line, sizeof line);
}

int main(void)
{
    static const struct gfl_port port = { send_bytes, receive_bytes, clock_ms, random_bytes,
                                          use_flash, NULL };
    board_start();
    gfl_start(&agent, &port, OWN_SAMPLES);
    while (!gfl_enrolled(&agent))
        enrol();
    for (;;) {
        measure();
        if (gfl_poll(&agent))
            board_wait();
    }
}
