/* Describes groups of samples, so that the cluster keeps them when this device is gone.
 * docs/reference/device-protocol.md defines the groups and the numbers. */
#ifndef GFL_SUMMARY_H
#define GFL_SUMMARY_H

#include "gossipfl.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Writes the SUMMARY with this number. Returns its length in bytes, or 0 if there is none. */
size_t gfl_write_summary(struct gfl_agent *agent, uint8_t number, uint8_t *out);

#ifdef __cplusplus
}
#endif

#endif
