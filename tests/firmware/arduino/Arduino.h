/* Arduino's functions that the library and its sketches use, for Linux. */
#pragma once
#include <cmath>
#include <cstddef>
#include <cstdint>

#define RTC_DATA_ATTR
#define INPUT_PULLUP 5
#define LOW 0
typedef uint8_t byte;
static const uint8_t A0 = 36;

struct Stream {
    void begin(unsigned long) {}
    size_t write(const uint8_t *, size_t count) { return count; }
    int available() { return 0; }
    int read() { return -1; }
    void print(const char *text);
    void println(const char *text);
    void printf(const char *format, ...);
};
extern Stream Serial;

uint32_t millis();
void delay(uint32_t ms);
void pinMode(uint8_t pin, uint8_t mode);
int digitalRead(uint8_t pin);
uint16_t analogRead(uint8_t pin);
float temperatureRead();
void setup();
void loop();
extern "C" void esp_deep_sleep_start();
extern "C" int esp_sleep_enable_timer_wakeup(uint64_t us);
