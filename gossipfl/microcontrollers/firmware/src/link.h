/* The link to the gateway: the common anchor, and the number and digest of all exchanges. It
 * equals gossipfl/protocol/gossip/link.py and devices/relay.py. The gateway's half always comes first. */
#ifndef GFL_LINK_H
#define GFL_LINK_H

#include "messages.h"

#ifdef __cplusplus
extern "C" {
#endif

/* This device's half of the open exchange, which is stored until the reply arrives. */
struct gfl_pending {
    uint32_t samples;
    uint32_t length;
    uint8_t payload[GFL_PAYLOAD_MAX];
};

/* anchor: the model that both ends have. Training starts from it, and the device classifies with
 * it.
 * residual: results of training that no message has contained yet.
 * x: the model during the training steps of a round; before the link exists, the received part of
 * the initial anchor.
 * seeded: the link exists. */
struct gfl_link {
    bool seeded;
    bool open;
    uint32_t sequence;
    uint8_t digest[GFL_DIGEST_BYTES];
    struct gfl_pending pending;
    float anchor[GFL_PARAMETERS_MAX];
    float residual[GFL_PARAMETERS_MAX];
    float x[GFL_PARAMETERS_MAX];
};

/* Opens the next exchange: adds x - anchor to the residual, and moves its largest entries to
 * `pending`. Returns false if training has diverged. */
bool gfl_link_offer(struct gfl_link *link, const struct gfl_orders *orders, uint32_t samples,
                    struct gfl_entries *room);

/* The pending half as fields of a message. */
void gfl_link_half(const struct gfl_link *link, struct gfl_half *out);

/* Whether a half answers the pending one and has a valid payload. */
bool gfl_link_suits(const struct gfl_link *link, const struct gfl_model *model,
                    const struct gfl_half *theirs, struct gfl_entries *room);

/* Adds the gateway's half to the anchor. Requires that gfl_link_suits is true. */
void gfl_link_apply(struct gfl_link *link, const struct gfl_model *model,
                    const struct gfl_half *theirs, struct gfl_entries *room);

/* The digest of an initial anchor, which is also its id. */
void gfl_link_seed_digest(const float *anchor, uint32_t size, uint8_t digest[GFL_DIGEST_BYTES]);

/* Starts the link at a new initial anchor. */
void gfl_link_plant(struct gfl_link *link, const uint8_t digest[GFL_DIGEST_BYTES]);

#ifdef __cplusplus
}
#endif

#endif
