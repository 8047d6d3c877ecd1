/* Stub, see driver/uart.h. */
#include <stdbool.h>
#include <stdint.h>
#define ESP_OK 0
typedef const char *esp_event_base_t;
typedef struct esp_mqtt_client *esp_mqtt_client_handle_t;
enum { MQTT_EVENT_ANY = -1, MQTT_EVENT_ERROR, MQTT_EVENT_CONNECTED, MQTT_EVENT_DISCONNECTED,
       MQTT_EVENT_SUBSCRIBED, MQTT_EVENT_UNSUBSCRIBED, MQTT_EVENT_PUBLISHED, MQTT_EVENT_DATA };
typedef struct { char *data; int data_len; } esp_mqtt_event_t;
typedef struct {
    struct {
        struct { const char *uri; } address;
        struct {
            int (*crt_bundle_attach)(void *conf);
            const char *certificate;
        } verification;
    } broker;
    struct {
        const char *username, *client_id;
        struct { const char *password; } authentication;
    } credentials;
} esp_mqtt_client_config_t;
esp_mqtt_client_handle_t esp_mqtt_client_init(const esp_mqtt_client_config_t *config);
int esp_mqtt_client_start(esp_mqtt_client_handle_t client);
int esp_mqtt_client_destroy(esp_mqtt_client_handle_t client);
int esp_mqtt_client_publish(esp_mqtt_client_handle_t client, const char *topic, const char *data,
                            int length, int qos, int retain);
int esp_mqtt_client_subscribe_single(esp_mqtt_client_handle_t client, const char *topic, int qos);
int esp_mqtt_client_register_event(esp_mqtt_client_handle_t client, int event,
                                   void (*handler)(void *, esp_event_base_t, int32_t, void *),
                                   void *context);
