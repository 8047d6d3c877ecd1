/* Step 2: learns over Wi-Fi, and says what it recognises. Hold the BOOT button while the state is "busy". */
#include <GossipFLDevice.h>
#include <WiFi.h>

#include "sensor.h"

const char *NETWORK = "your Wi-Fi network";
const char *PASSWORD = "its password";
const char *GATEWAY = "192.168.1.10";  // the computer that runs `gossipfl gateway run --udp 0.0.0.0:7412`
const char *CODE = "the code that `gossipfl gateway enrol` printed";

GossipFLSamples samples;
GossipFLDevice device(samples);

void setup()
{
    Serial.begin(115200);
    pinMode(BUTTON, INPUT_PULLUP);
    WiFi.begin(NETWORK, PASSWORD);
    while (WiFi.status() != WL_CONNECTED)
        delay(100);
    while (!device.begin(GATEWAY, 7412, CODE))
        delay(5000);
}

void loop()
{
    float sample[2];
    device.poll();
    if (readSensor(sample)) {
        Serial.printf("%s, recognised: %s\n", state(), device.classify(sample));
        device.add(sample, state());
    }
    delay(1);
}
