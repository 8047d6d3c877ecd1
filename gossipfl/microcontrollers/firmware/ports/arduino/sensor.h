/* An analog sensor, such as a microphone, a light sensor or a piezo disc, and a button.
 *
 * A sample is the mean and the deviation of a second of readings. It is "busy" if the button is pressed. */
#pragma once

#include <Arduino.h>

const int SENSOR = A0;  // ESP32: GPIO 36. ESP32-C3: GPIO 0.
#if CONFIG_IDF_TARGET_ESP32C3 || CONFIG_IDF_TARGET_ESP32C6
const int BUTTON = 9;  // BOOT
#else
const int BUTTON = 0;  // BOOT
#endif
const int READINGS = 50;

/* Takes one of the second's readings if it is due. Returns true when the sample is complete. */
inline bool readSensor(float (&sample)[2])
{
    static int64_t sum, squares;
    static int count;
    static uint32_t latest;
    if (millis() - latest < 1000 / READINGS)
        return false;
    latest = millis();
    int64_t reading = analogRead(SENSOR);
    sum += reading;
    squares += reading * reading;
    if (++count < READINGS)
        return false;
    sample[0] = float(sum) / READINGS;
    sample[1] = sqrtf(float(squares * READINGS - sum * sum)) / READINGS;
    sum = squares = count = 0;
    return true;
}

inline const char *state() { return digitalRead(BUTTON) == LOW ? "busy" : "idle"; }
