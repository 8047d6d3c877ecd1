/* Stub, see driver/uart.h. */
#include <stddef.h>
#include <stdint.h>
typedef struct stream_buffer *StreamBufferHandle_t;
StreamBufferHandle_t xStreamBufferCreate(size_t size, size_t trigger);
size_t xStreamBufferSend(StreamBufferHandle_t buffer, const void *bytes, size_t count, uint32_t ticks);
size_t xStreamBufferReceive(StreamBufferHandle_t buffer, void *bytes, size_t room, uint32_t ticks);
void vStreamBufferDelete(StreamBufferHandle_t buffer);
