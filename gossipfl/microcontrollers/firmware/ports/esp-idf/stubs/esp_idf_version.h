/* Stub, see driver/uart.h. */
#define ESP_IDF_VERSION_MAJOR 5
