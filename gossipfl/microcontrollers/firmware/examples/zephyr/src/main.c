/* Learns to tell two states of an accelerometer: "idle", and "busy" while the button is pressed.
 *
 * The board's devicetree needs the aliases accel0 and sw0, and gossipfl_partition. The features are
 * the three axes in m/s2, once a second. In a cluster with `--front-end small`, they are those of a
 * window of such readings. After ten minutes, the board sleeps for ten. Its memory keeps the
 * samples meanwhile; with CONFIG_PM, the processor stops. On boards with Wi-Fi, connect to the network
 * before gossipfl_zephyr_udp. */
#include <zephyr/device.h>
#include <zephyr/drivers/gpio.h>
#include <zephyr/drivers/sensor.h>
#include <zephyr/kernel.h>
#include <zephyr/logging/log.h>

#include "classes.h"
#include "gossipfl_zephyr.h"
#include "log.h"
#include "ring.h"
#include "window.h"

LOG_MODULE_REGISTER(sensor, LOG_LEVEL_INF);

#define AXES 3
#define CLASSES 2
#define ROOM 200
#define AWAKE_MS (1000LL * CONFIG_SENSOR_AWAKE_S)

#ifdef GFL_WINDOW_ROWS
#define CHANNELS GFL_WINDOW_CHANNELS
#else
#define CHANNELS GFL_FEATURES
#endif

#ifndef GFL_FEATURES
#error "write gossipfl_cluster.h: see `gossipfl device library --help`"
#elif CHANNELS != AXES || GFL_CLASSES != CLASSES
#error "the cluster has other features or classes: change read_sensor"
#endif

static const struct device *const accelerometer = DEVICE_DT_GET(DT_ALIAS(accel0));
static const struct gpio_dt_spec button = GPIO_DT_SPEC_GET(DT_ALIAS(sw0), gpios);

static float features[ROOM][GFL_FEATURES];
static uint16_t classes[ROOM];
static struct gfl_ring ring;
static struct gfl_agent agent;
static struct gfl_port port;

static void print_line(void *context, const char *line)
{
    LOG_INF("%s", line);
}

static bool read_sensor(float *sample)
{
    struct sensor_value axes[AXES];
    if (sensor_sample_fetch(accelerometer)
        || sensor_channel_get(accelerometer, SENSOR_CHAN_ACCEL_XYZ, axes))
        return false;
    for (int i = 0; i < AXES; i++)
        sample[i] = sensor_value_to_float(&axes[i]);
    return true;
}

#ifdef GFL_WINDOW_ROWS
#ifndef GFL_WINDOW_HZ
#error "the cluster does not know the rate of its readings: create it with --rate"
#endif

/* Reads a whole window at the cluster's rate, which the sensor must reach. The agent waits meanwhile,
 * because a training step would delay readings. */
static bool read_sample(float *sample)
{
    static float window[GFL_WINDOW_ROWS][AXES];
    const int64_t first_ms = k_uptime_get();
    for (int row = 0; row < GFL_WINDOW_ROWS; row++) {
        int64_t left_ms = first_ms + (int64_t)(1000.0f * row / GFL_WINDOW_HZ) - k_uptime_get();
        if (left_ms > 0)
            k_msleep((int32_t)left_ms);
        if (!read_sensor(window[row]))
            return false;
    }
    const char *problem = gfl_window_features(window[0], sample);
    if (problem)
        LOG_ERR("%s", problem);
    return true;
}
#else
#define read_sample read_sensor
#endif

/* Without a gateway, the device sleeps all the same. Returns when it is awake again. */
static void sleep_if_due(int64_t *since_ms)
{
    int64_t awake_ms = k_uptime_get() - *since_ms;
    if (!CONFIG_SENSOR_SLEEP_S || awake_ms < AWAKE_MS)
        return;
    if (!agent.sleep_s)
        gfl_sleep(&agent, CONFIG_SENSOR_SLEEP_S);
    if (agent.phase != GFL_ASLEEP && awake_ms < 2 * AWAKE_MS)
        return;
    k_sleep(K_SECONDS(CONFIG_SENSOR_SLEEP_S));
    gfl_wake(&agent);
    *since_ms = k_uptime_get();
}

int main(void)
{
    static float sample[GFL_FEATURES];
    int64_t awake_since_ms = k_uptime_get();
    gpio_pin_configure_dt(&button, GPIO_INPUT);
    gfl_ring_start(&ring, GFL_FEATURES, CLASSES, features[0], classes, ROOM);
    if (!gossipfl_zephyr_udp(&port, CONFIG_SENSOR_GATEWAY, CONFIG_SENSOR_GATEWAY_PORT)) {
        LOG_ERR("gossipfl_partition is too small, or the gateway has no IPv4 address");
        return 1;
    }
    gfl_start(&agent, &port, &ring.samples);
    if (!gfl_enrolled(&agent) && !gfl_enrol(&agent, CONFIG_SENSOR_CODE))
        LOG_ERR("set CONFIG_SENSOR_CODE to the code of `gossipfl gateway enrol`");
    gfl_log_to(&agent, print_line, NULL);
    for (int64_t next_ms = 0;;) {
        gfl_poll(&agent);
        if (k_uptime_get() >= next_ms && read_sample(sample)) {
            next_ms = k_uptime_get() + 1000;
            const char *state = gpio_pin_get_dt(&button) > 0 ? "busy" : "idle";
            LOG_INF("%s, recognised: %s", state, gfl_class_name(gfl_classify(&agent, sample, NULL)));
            gfl_ring_add(&ring, sample, gfl_class_number(state));
        }
        sleep_if_due(&awake_since_ms);
        k_msleep(5);
    }
}
