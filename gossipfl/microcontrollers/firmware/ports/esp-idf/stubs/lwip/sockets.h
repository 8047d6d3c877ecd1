/* Stub, see driver/uart.h. Linux has the same functions. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>
