/* What the sketch Temperature uses of the libraries OneWire and DallasTemperature. The sensor's first two
 * readings are its error codes. */
#pragma once
#include <cstdint>

#include "Arduino.h"

struct OneWire {
    OneWire(uint8_t pin) {}
};

struct DallasTemperature {
    int requests = 0;

    DallasTemperature(OneWire *wire) {}
    void begin() {}
    void requestTemperatures() { requests++; }
    float getTempCByIndex(uint8_t index) { return requests > 2 ? temperatureRead() : requests == 2 ? -127 : 85; }
};
