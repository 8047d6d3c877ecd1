/* Step 3: learns for two minutes, then sleeps for ten. The samples survive deep sleep, and the model is in
 * flash memory. While the device sleeps, its gateway takes part for it. */
#include <GossipFLDevice.h>
#include <WiFi.h>

#include "sensor.h"

const char *NETWORK = "your Wi-Fi network";
const char *PASSWORD = "its password";
const char *GATEWAY = "192.168.1.10";
const char *CODE = "the code that `gossipfl gateway enrol` printed";
const uint32_t AWAKE_MS = 120000, SLEEP_S = 600;

RTC_DATA_ATTR GossipFLSamples samples;
GossipFLDevice device(samples);
bool tired = false;

void rest()
{
    WiFi.mode(WIFI_OFF);
    esp_sleep_enable_timer_wakeup(SLEEP_S * 1000000ULL);
    esp_deep_sleep_start();
}

void setup()
{
    Serial.begin(115200);
    pinMode(BUTTON, INPUT_PULLUP);
    WiFi.begin(NETWORK, PASSWORD);
    while (WiFi.status() != WL_CONNECTED && millis() < AWAKE_MS)
        delay(100);
    if (WiFi.status() != WL_CONNECTED || !device.begin(GATEWAY, 7412, CODE))
        rest();
}

void loop()
{
    float sample[2];
    device.poll();
    if (readSensor(sample)) {
        Serial.printf("%s, recognised: %s\n", state(), device.classify(sample));
        device.add(sample, state());
    }
    if (!tired && millis() > AWAKE_MS) {
        tired = true;
        device.sleep(SLEEP_S);
    }
    // Without a gateway, the device sleeps all the same.
    if (device.asleep() || millis() > 2 * AWAKE_MS)
        rest();
    delay(1);
}
