/* Processes the gateway's replies. */
#ifndef GFL_ANSWERS_H
#define GFL_ANSWERS_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Processes all received bytes. */
void gfl_hear(struct gfl_agent *agent);

#ifdef __cplusplus
}
#endif

#endif
