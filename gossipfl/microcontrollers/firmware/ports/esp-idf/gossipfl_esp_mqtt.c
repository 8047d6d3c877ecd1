/* Frames as messages of a broker: the device publishes to gossipfl/NAME/up, and subscribes to
 * gossipfl/NAME/down. */
#include "gossipfl_esp.h"

#include <stdio.h>
#include <string.h>

#include "esp_crt_bundle.h"
#include "esp_idf_version.h"
#include "framing.h"
#include "freertos/FreeRTOS.h"
#include "freertos/stream_buffer.h"
#include "mqtt_client.h"

#define NAME_MAX_BYTES 64

static esp_mqtt_client_handle_t client;
static StreamBufferHandle_t received;
static char up[NAME_MAX_BYTES + 16], down[NAME_MAX_BYTES + 16];
static volatile bool connected;

/* Version 4, which PlatformIO's platform espressif32 contains, has other names. */
#if ESP_IDF_VERSION_MAJOR < 5
#define esp_mqtt_client_subscribe_single esp_mqtt_client_subscribe

static esp_mqtt_client_config_t config_for(const struct gossipfl_broker *broker)
{
    return (esp_mqtt_client_config_t){
        .uri = broker->uri,
        .cert_pem = broker->authority,
        .crt_bundle_attach = broker->authority ? NULL : esp_crt_bundle_attach,
        .username = broker->user,
        .client_id = broker->name,
        .password = broker->password,
    };
}
#else
static esp_mqtt_client_config_t config_for(const struct gossipfl_broker *broker)
{
    return (esp_mqtt_client_config_t){
        .broker.address.uri = broker->uri,
        .broker.verification.certificate = broker->authority,
        .broker.verification.crt_bundle_attach = broker->authority ? NULL : esp_crt_bundle_attach,
        .credentials.username = broker->user,
        .credentials.client_id = broker->name,
        .credentials.authentication.password = broker->password,
    };
}
#endif

/* Called in the client's task. Long messages arrive in parts, which the agent joins again. If the
 * buffer is full, the frame is damaged, and the device repeats its request. */
static void handle(void *context, esp_event_base_t base, int32_t id, void *data)
{
    const esp_mqtt_event_t *event = data;
    (void)context;
    (void)base;
    if (id == MQTT_EVENT_CONNECTED)
        esp_mqtt_client_subscribe_single(client, down, 0);
    if (id == MQTT_EVENT_CONNECTED || id == MQTT_EVENT_DISCONNECTED)
        connected = id == MQTT_EVENT_CONNECTED;
    else if (id == MQTT_EVENT_DATA && event->data_len > 0)
        xStreamBufferSend(received, event->data, (size_t)event->data_len, 0);
}

static void send_bytes(void *context, const uint8_t *bytes, size_t count)
{
    (void)context;
    /* Otherwise, the client would write a warning for each request. The device repeats them. */
    if (connected)
        esp_mqtt_client_publish(client, up, (const char *)bytes, (int)count, 0, 0);
}

static size_t receive_bytes(void *context, uint8_t *bytes, size_t room)
{
    (void)context;
    return xStreamBufferReceive(received, bytes, room, 0);
}

static void disconnect(void)
{
    if (client)
        esp_mqtt_client_destroy(client);
    if (received)
        vStreamBufferDelete(received);
    client = NULL;
    received = NULL;
    connected = false;
}

bool gossipfl_esp_mqtt(struct gfl_port *port, const struct gossipfl_broker *broker)
{
    size_t length = strlen(broker->name);
    disconnect();
    if (!length || length > NAME_MAX_BYTES || strpbrk(broker->name, "/+#")
        || !gossipfl_esp_port(port, 0))
        return false;
    snprintf(up, sizeof up, "gossipfl/%s/up", broker->name);
    snprintf(down, sizeof down, "gossipfl/%s/down", broker->name);
    esp_mqtt_client_config_t config = config_for(broker);
    port->send = send_bytes;
    port->receive = receive_bytes;
    received = xStreamBufferCreate(2 * GFL_WIRE_MAX, 1);
    client = esp_mqtt_client_init(&config);
    return received && client
        && esp_mqtt_client_register_event(client, MQTT_EVENT_ANY, handle, NULL) == ESP_OK
        && esp_mqtt_client_start(client) == ESP_OK;
}
