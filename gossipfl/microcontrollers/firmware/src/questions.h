/* Sends requests, and repeats them until a reply arrives. */
#ifndef GFL_QUESTIONS_H
#define GFL_QUESTIONS_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sends the request of the present phase. */
void gfl_ask(struct gfl_agent *agent);

/* Sends the SUMMARY with this number, if there is one. It gets no reply. Returns false if the agent
 * has failed. */
bool gfl_send_summary(struct gfl_agent *agent, uint8_t number);

/* Repeats a request without a reply. After the last attempt, the device starts again with
 * HELLO. */
void gfl_retry(struct gfl_agent *agent);

/* Writes this device's half of the open exchange. Returns its length in bytes. */
size_t gfl_write_offer(struct gfl_agent *agent, uint8_t *out);

#ifdef __cplusplus
}
#endif

#endif
