/* What differs between an ESP32 and ESPHome's platform `host`. */
#pragma once

#include "forecast.h"

namespace esphome::gossipfl {

/* It survives deep sleep.  read_ms: the time of the last reading, see `board_ms`. */
struct Readings {
    gfl_forecast forecast;
    int64_t read_ms;
};
extern Readings readings;

/* Returns null, or the reason why the device cannot store its state. */
const char *board_start();
/* Call it before deep sleep. */
void board_stop();
/* Milliseconds since any moment, deep sleep included. */
int64_t board_ms();
/* See `gfl_port`. */
bool board_flash(void *context, gfl_flash what, uint32_t offset, uint8_t *bytes, uint32_t count);

}  // namespace esphome::gossipfl
