/* What the sketch Temperature uses of the libraries OneWire and DallasTemperature. */
#pragma once
#include <cstdint>

struct OneWire {
    OneWire(uint8_t pin);
};

struct DallasTemperature {
    DallasTemperature(OneWire *wire);
    void begin();
    void requestTemperatures();
    float getTempCByIndex(uint8_t index);
};
