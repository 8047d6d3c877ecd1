/* Sends samples from chips that cannot train, if the gateway's operator permits this. Firmware
 * with GFL_UPLOAD 0 never sends samples, even if a gateway requests them. */
#ifndef GFL_UPLOADS_H
#define GFL_UPLOADS_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Writes as many samples as fit into a message, beginning with the requested one. Returns the
 * length in bytes, or 0 if that one has a class that does not exist. Then the device rests. */
size_t gfl_write_samples(struct gfl_agent *agent, uint8_t *out);

/* Whether a sample fits into a message. */
bool gfl_may_upload(const struct gfl_samples *samples);

/* Processes TAKEN, which contains the number of the next sample to send. */
void gfl_on_taken(struct gfl_agent *agent, const uint8_t *message, size_t length);

#ifdef __cplusplus
}
#endif

#endif
