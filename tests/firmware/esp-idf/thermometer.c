/* Runs the example that forecasts as a process, together with ../arduino/board.cpp.
 *
 * The example has a clock of its own, which each turn of its loop advances and deep sleep resets.
 * The room warms by 0.1 degrees in an hour, also during sleep. */
#include <setjmp.h>
#include <unistd.h>

#define esp_timer_get_time since_boot_us
#define vTaskDelay advance_clock
#include <main.c> /* the example, not the file in this folder */

static int64_t boot_us, clock_us;
static jmp_buf reset;

int64_t since_boot_us(void) { return clock_us - boot_us; }

void advance_clock(uint32_t ticks)
{
    clock_us += 5000000;
    usleep(2000);
}

void esp_deep_sleep(uint64_t us)
{
    boot_us = clock_us += (int64_t)us;
    agent = (struct gfl_agent){ 0 };
    longjmp(reset, 1);
}

/* The first reading is the error code of a DS18B20, and the second one fails. */
static int measure(float *celsius)
{
    static int readings;
    *celsius = ++readings == 1 ? 85 : (float)(20 + (double)clock_us / 36e9);
    return readings == 2;
}

#if CONFIG_SENSOR_DS18B20
int onewire_new_bus_rmt(const onewire_bus_config_t *wire, const onewire_bus_rmt_config_t *rmt,
                        onewire_bus_handle_t *bus)
{
    *bus = NULL;
    return wire->bus_gpio_num != CONFIG_SENSOR_PIN;
}
int ds18b20_new_device_from_bus(onewire_bus_handle_t bus, const ds18b20_config_t *config,
                                ds18b20_device_handle_t *sensor)
{
    *sensor = (void *)&clock_us;
    return ESP_OK;
}
int ds18b20_trigger_temperature_conversion(ds18b20_device_handle_t sensor) { return !sensor; }
int ds18b20_get_temperature(ds18b20_device_handle_t sensor, float *celsius) { return measure(celsius); }
#else
int temperature_sensor_install(const temperature_sensor_config_t *config, temperature_sensor_handle_t *sensor)
{
    *sensor = (void *)&clock_us;
    return ESP_OK;
}
int temperature_sensor_enable(temperature_sensor_handle_t sensor) { return !sensor; }
int temperature_sensor_get_celsius(temperature_sensor_handle_t sensor, float *celsius) { return measure(celsius); }
#endif

int nvs_flash_init(void) { return ESP_OK; }
int esp_netif_init(void) { return ESP_OK; }
int esp_event_loop_create_default(void) { return ESP_OK; }
esp_err_t example_connect(void) { return ESP_OK; }

int xTaskCreate(void (*task)(void *), const char *name, unsigned stack, void *context, unsigned priority,
                void *handle)
{
    task(context);
    return 1;
}

void boot(void)
{
    setjmp(reset);
    app_main();
}
