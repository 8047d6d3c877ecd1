/* Learns to predict the temperature of a DS18B20 or of the chip's own sensor, without labels.
 *
 * `idf.py menuconfig` sets the sensor, the network, the gateway, the code and the pause. */
#include <math.h>
#include <stdlib.h>

#include "esp_event.h"
#include "esp_log.h"
#include "esp_netif.h"
#include "esp_sleep.h"
#include "esp_timer.h"
#include "forecast.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossipfl_esp.h"
#include "log.h"
#include "nvs_flash.h"
#include "protocol_examples_common.h"
#if CONFIG_EXAMPLE_CONNECT_WIFI
#include "esp_wifi.h"
#endif

#define READING_MS 60000
#define AWAKE_MS (CONFIG_SENSOR_AWAKE_S * 1000LL)

/* Both survive deep sleep.  read_ms: time of the last reading, which is negative after a pause. */
static RTC_DATA_ATTR struct gfl_forecast forecast;
static RTC_DATA_ATTR int64_t read_ms = -READING_MS;
static struct gfl_agent agent;
static struct gfl_port port;

static int64_t now_ms(void)
{
    return esp_timer_get_time() / 1000;
}

#if CONFIG_SENSOR_DS18B20
#include "ds18b20.h"
#include "onewire_bus.h"

static float read_sensor(void)
{
    static ds18b20_device_handle_t sensor;
    float celsius;
    if (!sensor) {
        onewire_bus_handle_t bus;
        onewire_bus_config_t wire = { .bus_gpio_num = CONFIG_SENSOR_PIN };
        ESP_ERROR_CHECK(onewire_new_bus_rmt(&wire, &(onewire_bus_rmt_config_t){ .max_rx_bytes = 10 }, &bus));
        ESP_ERROR_CHECK(ds18b20_new_device_from_bus(bus, &(ds18b20_config_t){}, &sensor));
    }
    bool failed = ds18b20_trigger_temperature_conversion(sensor) || ds18b20_get_temperature(sensor, &celsius);
    return failed ? NAN : celsius;
}
#else
#include "driver/temperature_sensor.h"

static float read_sensor(void)
{
    static temperature_sensor_handle_t sensor;
    temperature_sensor_config_t config = TEMPERATURE_SENSOR_CONFIG_DEFAULT(-10, 80);
    float celsius;
    if (!sensor) {
        ESP_ERROR_CHECK(temperature_sensor_install(&config, &sensor));
        ESP_ERROR_CHECK(temperature_sensor_enable(sensor));
    }
    return temperature_sensor_get_celsius(sensor, &celsius) == ESP_OK ? celsius : NAN;
}
#endif

static void print_line(void *context, const char *line)
{
    ESP_LOGI("gossipfl", "%s", line);
}

/* One task does everything, because the agent is not for several tasks at once. */
static void learn(void *unused)
{
    if (!gossipfl_esp_udp(&port, CONFIG_SENSOR_GATEWAY, CONFIG_SENSOR_GATEWAY_PORT)) {
        ESP_LOGE("gossipfl", "no partition \"gossipfl\", or no IPv4 address of a gateway");
        abort();
    }
    gfl_start(&agent, &port, gfl_forecast_samples(&forecast));
    if (!gfl_enrolled(&agent) && !gfl_enrol(&agent, CONFIG_SENSOR_CODE))
        ESP_LOGE("gossipfl", "enter the code of `gossipfl gateway enrol` in menuconfig");
    gfl_log_to(&agent, print_line, NULL);
    /* Without a gateway, it sleeps all the same. */
    while (agent.phase != GFL_ASLEEP && !(CONFIG_SENSOR_SLEEP_S && now_ms() > 2 * AWAKE_MS)) {
        int64_t elapsed_ms = now_ms() - read_ms;
        if (elapsed_ms >= READING_MS) {
            float now = read_sensor(), later = gfl_observe(&agent, &forecast, now, (uint32_t)elapsed_ms);
            ESP_LOGI("sensor", "now %.2f, later %.2f", now, later);
            read_ms += elapsed_ms;
        }
        if (CONFIG_SENSOR_SLEEP_S && now_ms() > AWAKE_MS && !agent.sleep_s)
            gfl_sleep(&agent, CONFIG_SENSOR_SLEEP_S);
        gfl_poll(&agent);
        vTaskDelay(1);
    }
#if CONFIG_EXAMPLE_CONNECT_WIFI
    esp_wifi_stop(); /* deep sleep requires it */
#endif
    read_ms -= now_ms() + CONFIG_SENSOR_SLEEP_S * 1000LL;
    esp_deep_sleep(CONFIG_SENSOR_SLEEP_S * 1000000ULL);
}

void app_main(void)
{
    ESP_ERROR_CHECK(nvs_flash_init());
    ESP_ERROR_CHECK(esp_netif_init());
    ESP_ERROR_CHECK(esp_event_loop_create_default());
    if (example_connect() != ESP_OK)
        ESP_LOGW("gossipfl", "no network: the chip predicts with the model that it has");
    xTaskCreate(learn, "gossipfl", 8192, NULL, 5, NULL);
}
