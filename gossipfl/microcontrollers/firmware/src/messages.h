/* Messages between device and gateway.  docs/reference/device-protocol.md describes every byte. */
#ifndef GFL_MESSAGES_H
#define GFL_MESSAGES_H

#include "config.h"
#include "keys.h"
#include "model.h"

#ifdef __cplusplus
extern "C" {
#endif

#define GFL_DIGEST_BYTES 8
#define GFL_SHORT_DIGEST_BYTES 2
#define GFL_BATTERY_UNKNOWN 255
/* In place of a battery, a REPLY has the number of the SUMMARY that it requests, or this. */
#define GFL_NO_SUMMARY 255
#define GFL_INTERVAL_S_MAX 604800u

enum gfl_message {
    GFL_KEY = 0x01,
    GFL_HELLO = 0x02,
    GFL_OFFER = 0x03,
    GFL_FETCH = 0x04,
    GFL_SLEEP = 0x05,
    GFL_SAMPLES = 0x06,
    GFL_REPORT = 0x07,
    GFL_SUMMARY = 0x08,
    GFL_GRANT = 0x81,
    GFL_ORDERS = 0x82,
    GFL_REPLY = 0x83,
    GFL_CHUNK = 0x84,
    GFL_GOOD_NIGHT = 0x85,
    GFL_REFUSAL = 0x86,
    GFL_TAKEN = 0x87,
    GFL_NOTED = 0x88,
};

/* Reasons of a GFL_REFUSAL.  Those from GFL_DIVERGED on are never sent, but set by the device
 * itself. */
enum gfl_reason {
    GFL_MODEL_TOO_LARGE = 1,
    GFL_OTHER_INPUTS = 2,
    GFL_OTHER_CLASSES = 3,
    GFL_NOT_NOW = 4,
    GFL_GREET_ME = 5, /* the gateway needs a HELLO first, for example after a restart */
    GFL_NO_UPLOADS = 6, /* the operator does not permit uploads of this device */
    GFL_OTHER_SCALING = 7, /* only one of cluster and firmware standardises, see GFL_MEANS */
    GFL_OTHER_EXTRACTOR = 8, /* only one of cluster and firmware extracts features, see window.h */
    GFL_OTHER_VALUES = 9, /* the cluster predicts values, and the firmware classes or other values */
    GFL_OTHER_HEADER = 10, /* the firmware is for other columns or classes, see GFL_FINGERPRINT */
    GFL_DIVERGED = 249, /* training gave numbers that are not finite */
    GFL_WRONG_CLASS = 250, /* a sample has a class that the cluster lacks: see wrong_sample */
    GFL_SAMPLES_UNFIT = 251, /* no feature, one class, or too many features for this firmware */
    GFL_ROUNDS_DIFFERENTLY = 252, /* see gfl_arithmetic_is_exact */
    GFL_FLASH_FAILED = 253,
    GFL_COUNTERS_USED_UP = 254, /* enrol the device again */
    GFL_CANNOT_OBEY = 255,
};

/* Training settings from the gateway.  seed: id of the initial anchor to fetch first.  seed_bytes:
 * its size; 0: none. */
struct gfl_orders {
    bool rotate;
    struct gfl_model model;
    uint16_t batch;
    uint16_t steps;
    uint32_t interval_s;
    float learning_rate;
    float momentum;
    uint16_t keep;
    uint8_t mark_bits;
    uint8_t seed[GFL_DIGEST_BYTES];
    uint32_t seed_bytes;
};

/* One end's half of an exchange. The payload stays in the message. */
struct gfl_half {
    uint32_t sequence;
    uint8_t digest[GFL_SHORT_DIGEST_BYTES];
    uint8_t battery;
    uint32_t samples;
    const uint8_t *payload;
    uint32_t length;
};

#define GFL_HALF_BYTES 12
#define GFL_CHUNK_HEAD_BYTES 5
/* Added to the number of layers in HELLO. */
#define GFL_TAKES_RUN_ID 0x80
#define GFL_STANDARDISES 0x40
#define GFL_HAS_EXTRACTOR 0x20
#define GFL_PAYLOAD_MAX (GFL_MESSAGE_MAX - GFL_HALF_BYTES)
#define GFL_ORDERS_BYTES_MAX (36 + 2 * GFL_LAYERS_MAX)

/* Each function writes one message and returns its length in bytes. */
size_t gfl_write_key(uint8_t *out, const uint8_t chance[GFL_CHANCE_BYTES]);
size_t gfl_write_hello(uint8_t *out, const struct gfl_samples *samples, uint8_t battery,
                       uint32_t sequence, const uint8_t digest[GFL_DIGEST_BYTES]);
size_t gfl_write_half(uint8_t *out, enum gfl_message type, const struct gfl_half *half);
size_t gfl_write_fetch(uint8_t *out, const uint8_t seed[GFL_DIGEST_BYTES], uint32_t offset);
size_t gfl_write_sleep(uint8_t *out, uint32_t seconds);

/* Each function returns false if the message is invalid, or if this firmware cannot follow it. */
bool gfl_read_orders(const uint8_t *message, size_t length, struct gfl_orders *out);
bool gfl_read_half(const uint8_t *message, size_t length, struct gfl_half *out);

/* Whether two models have the same shape. */
bool gfl_same_model(const struct gfl_model *first, const struct gfl_model *second);

#ifdef __cplusplus
}
#endif

#endif
