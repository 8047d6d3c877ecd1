/* A change is written to the journal and then applied. After a reset it is applied again.
 *
 * The limit of the counters is in both slots, so damage to one of them repeats no counter.
 *
 * Only checkpoints store unsent training results. If each message stored them, a reset would
 * withdraw changes that the neighbours have already compensated.
 *
 * Loaded records are checked beyond their checksums, because new firmware can have smaller
 * buffers. It then rejects the stored settings, and every record that depends on them. */
#include "state.h"

#include "arithmetic.h"
#include "bytes.h"
#include "sizes.h"

/* A reset skips at most this number of counters. So only every 64th frame writes to flash memory. */
#define COUNTERS_AHEAD 64u
/* The most counters that lost records can contain, which have 12 bytes each. After damage to both
 * slots, none may be used again. */
#define COUNTERS_LOST (GFL_SLOT_BYTES / 12u * COUNTERS_AHEAD)
#define COUNTER_BYTES 4u
#define COUNTER_MAX 0xFFFFFFFFu
#define LINK_BYTES 18u

static uint32_t model_bytes(const struct gfl_state *state)
{
    return 4 * gfl_model_parameters(&state->orders.model);
}

bool gfl_state_lacks_seed(const struct gfl_state *state)
{
    return !state->link.seeded && state->orders.seed_bytes;
}

static bool take_identity(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    if (length != sizeof state->identity)
        return false;
    gfl_copy(&state->identity, bytes, sizeof state->identity);
    state->enrolled = true;
    return true;
}

static void forget_seed(struct gfl_state *state)
{
    state->fetched = 0;
    state->link.seeded = state->link.open = false;
}

static bool take_orders(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    struct gfl_orders orders;
    if (length > sizeof state->orders_bytes || !gfl_read_orders(bytes, length, &orders))
        return false;
    bool other_model = !state->ordered || !gfl_same_model(&orders.model, &state->orders.model);
    bool other_seed = orders.seed_bytes
        && (state->link.seeded || !gfl_equal(orders.seed, state->orders.seed, GFL_DIGEST_BYTES));
    if (other_model || other_seed)
        forget_seed(state);
    state->learning = state->learning && !other_model;
    state->ordered = true;
    state->orders = orders;
    gfl_copy(state->orders_bytes, bytes, length);
    state->orders_length = (uint8_t)length;
    return true;
}

/* Called when the initial anchor is complete. */
static bool plant(struct gfl_state *state)
{
    struct gfl_link *link = &state->link;
    uint32_t size = gfl_model_parameters(&state->orders.model);
    uint8_t digest[GFL_DIGEST_BYTES];
    gfl_link_seed_digest(link->x, size, digest);
    if (!gfl_equal(digest, state->orders.seed, GFL_DIGEST_BYTES)) {
        state->fetched = 0;
        return false;
    }
    gfl_copy(link->anchor, link->x, 4 * size);
    gfl_link_plant(link, digest);
    if (!state->learning)
        gfl_fill(link->residual, 0, 4 * size);
    state->learning = true;
    return true;
}

static bool take_chunk(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    uint32_t count = length - GFL_CHUNK_HEAD_BYTES;
    if (length <= GFL_CHUNK_HEAD_BYTES || !gfl_state_lacks_seed(state) || count % 4
        || gfl_load32(bytes + 1) != state->fetched || count > model_bytes(state) - state->fetched)
        return false;
    for (uint32_t i = 0; i < count; i += 4) {
        float number = gfl_load_float(bytes + GFL_CHUNK_HEAD_BYTES + i);
        if (gfl_magnitude(number) >= GFL_INFINITE)
            return false;
        state->link.x[(state->fetched + i) / 4] = number;
    }
    state->fetched += count;
    return state->fetched < model_bytes(state) || plant(state);
}

static bool take_offered(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    struct gfl_pending *pending = &state->link.pending;
    struct gfl_half half;
    if (!state->link.seeded || !gfl_read_half(bytes, length, &half)
        || half.length > sizeof pending->payload)
        return false;
    pending->samples = half.samples;
    pending->length = half.length;
    gfl_copy(pending->payload, half.payload, half.length);
    state->link.open = true;
    return true;
}

static bool take_applied(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    struct gfl_half half;
    if (!gfl_read_half(bytes, length, &half)
        || !gfl_link_suits(&state->link, &state->orders.model, &half, &state->entries))
        return false;
    gfl_link_apply(&state->link, &state->orders.model, &half, &state->entries);
    state->exchanges++;
    return true;
}

static bool take_counter(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    if (length != COUNTER_BYTES)
        return false;
    uint32_t reserved = gfl_load32(bytes);
    if (reserved > state->reserved) /* the slots can differ after a power cut */
        state->reserved = reserved;
    return true;
}

static void write_link(const struct gfl_state *state, uint8_t out[LINK_BYTES])
{
    const struct gfl_link *link = &state->link;
    out[0] = link->seeded;
    out[1] = state->learning;
    gfl_store32(out + 2, link->sequence);
    gfl_copy(out + 6, link->digest, GFL_DIGEST_BYTES);
    gfl_store32(out + 14, state->fetched);
}

static bool take_link(struct gfl_state *state, const uint8_t *bytes, uint32_t length)
{
    struct gfl_link *link = &state->link;
    uint32_t fetched = length == LINK_BYTES ? gfl_load32(bytes + 14) : 0;
    if (length != LINK_BYTES || !state->ordered || bytes[0] > 1 || bytes[1] > 1 || fetched % 4
        || fetched > model_bytes(state))
        return false;
    link->seeded = bytes[0];
    state->learning = bytes[1];
    link->sequence = gfl_load32(bytes + 2);
    gfl_copy(link->digest, bytes + 6, GFL_DIGEST_BYTES);
    state->fetched = fetched;
    return true;
}

static bool make(struct gfl_state *state, uint8_t type, const uint8_t *bytes, uint32_t length)
{
    switch (type) {
    case GFL_RECORD_IDENTITY:
        return take_identity(state, bytes, length);
    case GFL_RECORD_COUNTER:
        return take_counter(state, bytes, length);
    case GFL_RECORD_ORDERS:
        return take_orders(state, bytes, length);
    case GFL_RECORD_LINK:
        return take_link(state, bytes, length);
    case GFL_RECORD_OFFERED:
        return take_offered(state, bytes, length);
    case GFL_RECORD_APPLIED:
        return take_applied(state, bytes, length);
    case GFL_RECORD_CHUNK:
        return take_chunk(state, bytes, length);
    default:
        return type == GFL_RECORD_COMPLETE;
    }
}

static float *vector_of(struct gfl_state *state, uint8_t type)
{
    switch (type) {
    case GFL_RECORD_ANCHOR:
        return state->link.anchor;
    case GFL_RECORD_RESIDUAL:
        return state->link.residual;
    case GFL_RECORD_SEED:
        return state->link.x;
    default:
        return NULL;
    }
}

/* Loads one stored record. */
static bool visit(void *context, uint8_t type, uint32_t offset, uint32_t length)
{
    struct gfl_state *state = context;
    float *vector = vector_of(state, type);
    if (vector) {
        /* The vector belongs to another model, or the orders were rejected because this firmware has
         * smaller buffers. Later records depend on it, so loading stops. */
        if (!state->ordered || length != model_bytes(state))
            return false;
        gfl_store_read(&state->store, offset, vector, length);
        return true;
    }
    if (length > sizeof state->record)
        return false;
    gfl_store_read(&state->store, offset, state->record, length);
    /* A record that was invalid when it was written is invalid again, and is ignored. */
    make(state, type, state->record, length);
    /* The offer was taken from a residual that the reset has lost. The residual of the last
     * checkpoint still contains its entries, so it is deleted. */
    if (type == GFL_RECORD_OFFERED)
        gfl_fill(state->link.residual, 0, sizeof state->link.residual);
    return true;
}

static void reserve(struct gfl_state *state, uint32_t count)
{
    uint32_t left = COUNTER_MAX - state->reserved;
    state->reserved += count < left ? count : left;
}

void gfl_state_open(struct gfl_state *state, const struct gfl_port *port)
{
    gfl_fill(state, 0, sizeof *state);
    if (gfl_store_open(&state->store, port, visit, state) && !state->store.appendable)
        reserve(state, COUNTERS_LOST);
    state->counter = state->reserved;
}

bool gfl_state_change(struct gfl_state *state, enum gfl_record type, const uint8_t *bytes,
                      uint32_t length)
{
    struct gfl_store *store = &state->store;
    /* The gateway deletes the old key, so both slots must have the new one. */
    if (type == GFL_RECORD_IDENTITY)
        store->appendable = false;
    bool room = gfl_store_has_room(store, length);
    if (room)
        gfl_store_write(store, type, bytes, length);
    if (!make(state, (uint8_t)type, bytes, length))
        return false;
    return (room && !store->failed) || gfl_state_checkpoint(state);
}

static void write_counter(struct gfl_state *state)
{
    uint8_t bytes[COUNTER_BYTES];
    gfl_store32(bytes, state->reserved);
    gfl_store_write(&state->store, GFL_RECORD_COUNTER, bytes, sizeof bytes);
}

static void write_offered(struct gfl_state *state)
{
    struct gfl_half half = { .battery = GFL_BATTERY_UNKNOWN };
    gfl_link_half(&state->link, &half);
    uint32_t length = (uint32_t)gfl_write_half(state->record, GFL_OFFER, &half);
    gfl_store_write(&state->store, GFL_RECORD_OFFERED, state->record, length);
}

static void write_all(struct gfl_state *state)
{
    struct gfl_store *store = &state->store;
    uint32_t size = model_bytes(state);
    uint8_t link[LINK_BYTES];
    gfl_store_write(store, GFL_RECORD_IDENTITY, &state->identity, sizeof state->identity);
    write_counter(state);
    if (state->ordered) {
        gfl_store_write(store, GFL_RECORD_ORDERS, state->orders_bytes, state->orders_length);
        write_link(state, link);
        gfl_store_write(store, GFL_RECORD_LINK, link, sizeof link);
    }
    if (state->link.open)
        write_offered(state);
    if (state->learning) {
        gfl_store_write(store, GFL_RECORD_ANCHOR, state->link.anchor, size);
        gfl_store_write(store, GFL_RECORD_RESIDUAL, state->link.residual, size);
    }
    if (gfl_state_lacks_seed(state))
        gfl_store_write(store, GFL_RECORD_SEED, state->link.x, size);
}

bool gfl_state_checkpoint(struct gfl_state *state)
{
    struct gfl_store *store = &state->store;
    bool again;
    do {
        again = !store->appendable;
        gfl_store_begin_checkpoint(store);
        write_all(state);
        if (!gfl_store_end_checkpoint(store))
            return false;
    } while (again);
    return true;
}

/* Appends the upper limit of the counters to both journals. If one of them is full, both slots get a new
 * checkpoint. */
static bool store_counter(struct gfl_state *state)
{
    struct gfl_store *store = &state->store;
    for (int i = 0; i < 2; i++) {
        store->appendable = gfl_store_has_room(store, COUNTER_BYTES);
        if (store->appendable)
            write_counter(state);
        store->slot ^= 1;
    }
    return store->appendable || gfl_state_checkpoint(state);
}

bool gfl_state_take_counter(struct gfl_state *state, uint32_t *counter)
{
    if (state->counter == COUNTER_MAX)
        return false;
    if (state->counter == state->reserved) {
        reserve(state, COUNTERS_AHEAD);
        if (!store_counter(state))
            return false;
    }
    *counter = state->counter++;
    return true;
}
