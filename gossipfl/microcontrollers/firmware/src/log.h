/* Lines for the application's log: what the device does, and why it does not learn.
 *
 *     gfl_start(&agent, &port, &samples);
 *     gfl_log_to(&agent, print_line, NULL);
 *
 * Programs that do not call it contain none of the texts. */
#ifndef GFL_LOG_H
#define GFL_LOG_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Calls `log` now and at changes of the phase, once per exchange. The line is valid during the call. */
void gfl_log_to(struct gfl_agent *agent, void (*log)(void *context, const char *line),
                void *context);

#ifdef __cplusplus
}
#endif

#endif
