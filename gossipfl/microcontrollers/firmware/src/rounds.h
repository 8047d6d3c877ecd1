/* A round: training steps, then an exchange, then a pause. */
#ifndef GFL_ROUNDS_H
#define GFL_ROUNDS_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Makes one training step. The last step of a round opens the exchange. */
void gfl_train(struct gfl_agent *agent);

/* Called after a completed exchange. */
void gfl_end_round(struct gfl_agent *agent);

#if GFL_VALUES
/* The number of samples that training has to leave out. */
uint32_t gfl_skipped(const struct gfl_agent *agent);
#endif

#ifdef __cplusplus
}
#endif

#endif
