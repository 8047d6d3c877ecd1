/* The phases of an agent, and the transitions between them. */
#ifndef GFL_PHASES_H
#define GFL_PHASES_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

uint32_t gfl_now(const struct gfl_agent *agent);

/* Unpredictable random bytes. */
void gfl_draw(const struct gfl_agent *agent, void *out, size_t count);

void gfl_enter(struct gfl_agent *agent, enum gfl_phase phase);

/* Enters GFL_FAILED. */
void gfl_fail(struct gfl_agent *agent, enum gfl_reason reason);

void gfl_rest(struct gfl_agent *agent, uint32_t wait_ms);

/* Remaining milliseconds of `wait_ms`. */
uint32_t gfl_left(const struct gfl_agent *agent);

/* Returns to GFL_GREETING: at once for GFL_GREET_ME, and after a minute for other reasons. */
void gfl_refuse(struct gfl_agent *agent, uint8_t reason);

/* Enters the phase that follows from the stored orders and link. */
void gfl_go_on(struct gfl_agent *agent);

/* Like gfl_state_change, but enters GFL_FAILED if the flash memory fails. */
bool gfl_change(struct gfl_agent *agent, enum gfl_record type, const uint8_t *bytes, size_t length);

/* Stores a new key, or the identity of a new code. */
bool gfl_adopt(struct gfl_agent *agent, const struct gfl_identity *identity);

#ifdef __cplusplus
}
#endif

#endif
