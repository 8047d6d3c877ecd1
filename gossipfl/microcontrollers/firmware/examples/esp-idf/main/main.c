/* Learns to tell two states of an analog sensor: "idle", and "busy" while the button is pressed.
 *
 * The features are the mean and the deviation of a second of readings. After ten minutes, the board
 * sleeps. `idf.py menuconfig` sets the network, the gateway, the code and the pause. */
#include <math.h>
#include <stdlib.h>

#include "driver/gpio.h"
#include "esp_adc/adc_oneshot.h"
#include "esp_event.h"
#include "esp_log.h"
#include "esp_netif.h"
#include "esp_sleep.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "classes.h"
#include "gossipfl_esp.h"
#include "log.h"
#include "nvs_flash.h"
#include "protocol_examples_common.h"
#include "ring.h"
#if CONFIG_EXAMPLE_CONNECT_WIFI
#include "esp_wifi.h"
#endif

#define FEATURES 2
#define CLASSES 2
#define ROOM 200
#define READINGS 50
#define AWAKE_US (CONFIG_SENSOR_AWAKE_S * 1000000LL)

#ifndef GFL_FEATURES
#error "write gossipfl_cluster.h: see `gossipfl device library --help`"
#elif GFL_FEATURES != FEATURES || GFL_CLASSES != CLASSES
#error "the cluster has other features or classes: change read_sensor"
#endif

/* The samples are in memory that survives deep sleep. */
static RTC_DATA_ATTR float features[ROOM][FEATURES];
static RTC_DATA_ATTR uint16_t classes[ROOM];
static RTC_DATA_ATTR struct gfl_ring ring;

static struct gfl_agent agent;
static struct gfl_port port;
static adc_oneshot_unit_handle_t adc;

static void print_line(void *context, const char *line)
{
    ESP_LOGI("gossipfl", "%s", line);
}

/* Switches the chip off for a while. It then starts again. */
static void rest(void)
{
#if CONFIG_EXAMPLE_CONNECT_WIFI
    esp_wifi_stop(); /* deep sleep requires it */
#endif
    esp_deep_sleep(CONFIG_SENSOR_SLEEP_S * 1000000ULL);
}

/* Adds a reading to the sums of the present second. Returns true when the second is complete. */
static bool read_sensor(float *sample)
{
    static int64_t sum, squares;
    static int count;
    int reading = 0;
    adc_oneshot_read(adc, CONFIG_SENSOR_CHANNEL, &reading);
    sum += reading;
    squares += (int64_t)reading * reading;
    if (++count < READINGS)
        return false;
    sample[0] = (float)sum / READINGS;
    sample[1] = sqrtf((float)(squares * READINGS - sum * sum)) / READINGS;
    sum = squares = 0;
    count = 0;
    return true;
}

static void start_sensor(void)
{
    adc_oneshot_unit_init_cfg_t unit = { .unit_id = ADC_UNIT_1 };
    adc_oneshot_chan_cfg_t channel = { .atten = ADC_ATTEN_DB_12, .bitwidth = ADC_BITWIDTH_DEFAULT };
    ESP_ERROR_CHECK(adc_oneshot_new_unit(&unit, &adc));
    ESP_ERROR_CHECK(adc_oneshot_config_channel(adc, CONFIG_SENSOR_CHANNEL, &channel));
    gpio_set_direction(CONFIG_SENSOR_BUTTON, GPIO_MODE_INPUT);
    gpio_pullup_en(CONFIG_SENSOR_BUTTON);
}

static void start_agent(void)
{
    if (!ring.samples.read) /* after power-on, but not after deep sleep */
        gfl_ring_start(&ring, FEATURES, CLASSES, features[0], classes, ROOM);
    if (!gossipfl_esp_udp(&port, CONFIG_SENSOR_GATEWAY, CONFIG_SENSOR_GATEWAY_PORT)) {
        ESP_LOGE("gossipfl", "no partition \"gossipfl\", or no IPv4 address of a gateway");
        abort();
    }
    gfl_start(&agent, &port, &ring.samples);
    if (!gfl_enrolled(&agent) && !gfl_enrol(&agent, CONFIG_SENSOR_CODE))
        ESP_LOGE("gossipfl", "enter the code of `gossipfl gateway enrol` in menuconfig");
    gfl_log_to(&agent, print_line, NULL);
}

/* One task does everything, because the agent is not for several tasks at once. */
static void learn(void *unused)
{
    float sample[FEATURES];
    start_sensor();
    start_agent();
    for (int64_t next_us = 0;;) {
        gfl_poll(&agent);
        if (esp_timer_get_time() >= next_us) {
            next_us = esp_timer_get_time() + 1000000 / READINGS;
            if (read_sensor(sample)) {
                const char *state = gpio_get_level(CONFIG_SENSOR_BUTTON) ? "idle" : "busy";
                const char *found = gfl_class_name(gfl_classify(&agent, sample, NULL));
                ESP_LOGI("sensor", "%s, recognised: %s", state, found);
                gfl_ring_add(&ring, sample, gfl_class_number(state));
            }
        }
        if (CONFIG_SENSOR_SLEEP_S && esp_timer_get_time() > AWAKE_US && !agent.sleep_s)
            gfl_sleep(&agent, CONFIG_SENSOR_SLEEP_S);
        /* Without a gateway, it sleeps all the same. */
        if (agent.phase == GFL_ASLEEP
            || (CONFIG_SENSOR_SLEEP_S && esp_timer_get_time() > 2 * AWAKE_US))
            rest();
        vTaskDelay(1);
    }
}

void app_main(void)
{
    ESP_ERROR_CHECK(nvs_flash_init());
    ESP_ERROR_CHECK(esp_netif_init());
    ESP_ERROR_CHECK(esp_event_loop_create_default());
    esp_err_t connected = example_connect();
    if (connected != ESP_OK && CONFIG_SENSOR_SLEEP_S)
        rest();
    ESP_ERROR_CHECK(connected);
    xTaskCreate(learn, "gossipfl", 8192, NULL, 5, NULL);
}
