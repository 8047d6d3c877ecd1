/* The functions that a board provides for bare/main.c. */
#ifndef GFL_BOARD_H
#define GFL_BOARD_H

#include <stddef.h>
#include <stdint.h>

void board_start(void);
void board_send(uint8_t byte);

/* A received byte, or -1 if there is none. */
int board_receive(void);
uint32_t board_clock_ms(void);

/* Waits for an interrupt or for some time. Returning early only costs power. */
void board_wait(void);

#endif
