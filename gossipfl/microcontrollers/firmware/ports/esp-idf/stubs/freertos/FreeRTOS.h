/* Stub, see driver/uart.h. */
#include <stdint.h>
typedef uint32_t TickType_t;
#define pdMS_TO_TICKS(ms) ((ms) / 10)
