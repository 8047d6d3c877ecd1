/* Learns to predict a temperature, without labels. Create its cluster with
 *     gossipfl device cluster home --sensor temperature --unit °C --range -20 80
 *
 * It reads the chip's own sensor. For a DS18B20, install the library DallasTemperature, and define its pin. */
// #define DS18B20_PIN 4
#include <GossipFLDevice.h>
#include <WiFi.h>

#ifndef GFL_AHEAD_S
#error "write the library with: gossipfl device library arduino gossipfl.zip --cluster home"
#endif

const char *NETWORK = "your Wi-Fi network";
const char *PASSWORD = "its password";
const char *GATEWAY = "192.168.1.10";  // the computer that runs `gossipfl gateway run --udp 0.0.0.0:7412`
const char *CODE = "the code that `gossipfl gateway enrol` printed";
const uint32_t READING_MS = 60000;

#ifdef DS18B20_PIN
#include <DallasTemperature.h>
OneWire wire(DS18B20_PIN);
DallasTemperature sensors(&wire);

float readSensor()
{
    sensors.begin();
    sensors.requestTemperatures();
    return sensors.getTempCByIndex(0);  // the library leaves out its error codes, -127 and 85
}
#else
float readSensor() { return temperatureRead(); }
#endif

GossipFLSamples samples;
GossipFLDevice device(samples);
uint32_t lastMs;

void setup()
{
    Serial.begin(115200);
    WiFi.begin(NETWORK, PASSWORD);
    while (WiFi.status() != WL_CONNECTED)
        delay(100);
    while (!device.begin(GATEWAY, 7412, CODE))
        delay(5000);
}

void loop()
{
    device.poll();
    uint32_t elapsedMs = millis() - lastMs;
    if (elapsedMs >= READING_MS) {
        lastMs += elapsedMs;
        float now = readSensor(), later = device.observe(now, elapsedMs);
        Serial.printf("now %.2f, later %.2f, error %.2f, the same as now %.2f%s\n", now, later,
                      device.error(), device.naiveError(), device.isUnusual() ? ", unusual" : "");
    }
    delay(1);
}
