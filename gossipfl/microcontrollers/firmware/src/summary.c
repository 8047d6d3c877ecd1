#include "summary.h"

#include "arithmetic.h"
#include "bytes.h"
#include "phases.h"

#define HEAD_BYTES 4u
#define COLUMNS_MAX ((GFL_MESSAGE_MAX - HEAD_BYTES) / 8)
/* Limits of the distinct samples from which a summary is computed. */
#define ROWS_MIN 10u
#define ROWS_MAX 32u
/* Bounds the time of a search. Its stride is a prime, so it does not follow a period of classes. */
#define SEARCHED_MAX 2048u
#define STRIDE 1000003u
/* Readings that are clipped at each end of a column. */
#define CLIPPED 2u
/* For values: levels of the tree, sweeps of the regression, and its penalty in samples. */
#define DEPTH 3u
#define SWEEPS 6u
#define PENALTY 2.0f

struct division {
    uint32_t column;
    float border;
};

/* number: its class. For values, bit i is its side of division i.
 * count: of all its samples.  rows: the number of the chosen ones, which are at `places`. */
struct group {
    struct gfl_agent *agent;
    uint32_t number;
    uint32_t count;
    uint32_t rows;
    uint32_t places[ROWS_MAX];
    float weights[ROWS_MAX];
#if GFL_VALUES
    uint32_t depth;
    struct division divisions[DEPTH];
#endif
};

/* Leaves the sample in the workspace. */
static bool contains(const struct group *group, uint32_t place)
{
    const struct gfl_samples *samples = group->agent->samples;
    float *row = group->agent->workspace.features;
#if GFL_VALUES
    float targets[GFL_VALUES];
    samples->read(samples->context, place, row);
    for (uint32_t i = 0; i < group->depth; i++) {
        uint32_t side = row[group->divisions[i].column] > group->divisions[i].border;
        if (side != (group->number >> i & 1))
            return false;
    }
    return gfl_scale_values(row, row + samples->inputs, targets);
#else
    if (samples->read(samples->context, place, row) != group->number)
        return false;
    for (uint32_t i = 0; i < samples->inputs; i++)
        if (gfl_magnitude(row[i]) >= GFL_INFINITE)
            return false;
    return true;
#endif
}

/* FNV-1a of the sample in the workspace. */
static uint32_t hash_sample(const struct gfl_agent *agent)
{
    const uint8_t *bytes = (const uint8_t *)agent->workspace.features;
    uint32_t hash = 2166136261u;
    for (uint32_t i = 0; i < 4u * (agent->samples->inputs + GFL_VALUES); i++)
        hash = (hash ^ bytes[i]) * 16777619u;
    return hash;
}

/* Chooses the samples with the lowest hashes, so that equal ones count once. Their weights are
 * equal. Returns whether there are enough. */
static bool choose_rows(struct group *group)
{
    const uint32_t total = group->agent->samples->count;
    uint32_t hashes[ROWS_MAX];
    group->count = 0;
    group->rows = 0;
    for (uint32_t i = 0; i < total && i < SEARCHED_MAX; i++) {
        uint32_t place = i * STRIDE % total;
        if (!contains(group, place))
            continue;
        group->count++;
        uint32_t hash = hash_sample(group->agent);
        uint32_t highest = 0;
        bool is_new = true;
        for (uint32_t row = 0; row < group->rows; row++) {
            is_new &= hashes[row] != hash;
            highest = hashes[row] > hashes[highest] ? row : highest;
        }
        bool is_full = group->rows == ROWS_MAX;
        if (!is_new || (is_full && hash > hashes[highest]))
            continue;
        uint32_t slot = is_full ? highest : group->rows++;
        hashes[slot] = hash;
        group->places[slot] = place;
    }
    for (uint32_t row = 0; row < group->rows; row++)
        group->weights[row] = 1 / (float)group->rows;
    return group->rows >= ROWS_MIN;
}

/* With secret weights, the difference of two summaries consists of all their samples. */
static void draw_weights(struct group *group)
{
    uint8_t secret[ROWS_MAX];
    float total = 0;
    gfl_draw(group->agent, secret, sizeof secret);
    for (uint32_t row = 0; row < group->rows; row++) {
        group->weights[row] = 0.25f + 1.5f / 255 * secret[row];
        total += group->weights[row];
    }
    for (uint32_t row = 0; row < group->rows; row++)
        group->weights[row] /= total;
}

/* Writes the clipped readings of a column, less their mean. Returns that mean. */
static float read_column(const struct group *group, uint32_t column, float *readings)
{
    const struct gfl_samples *samples = group->agent->samples;
    float *sample = group->agent->workspace.features;
    float ordered[ROWS_MAX];
    gfl_fill(ordered, 0, sizeof ordered);
    for (uint32_t row = 0; row < group->rows; row++) {
        samples->read(samples->context, group->places[row], sample);
        readings[row] = sample[column];
        uint32_t rank = row;
        for (; rank && ordered[rank - 1] > readings[row]; rank--)
            ordered[rank] = ordered[rank - 1];
        ordered[rank] = readings[row];
    }
    const float low = ordered[CLIPPED];
    const float high = ordered[group->rows - 1 - CLIPPED];
    float excess = 0; /* over `low`, so that a constant column stays exact */
    for (uint32_t row = 0; row < group->rows; row++) {
        float capped = readings[row] < high ? readings[row] : high;
        readings[row] = capped > low ? capped - low : 0;
        excess += group->weights[row] * readings[row];
    }
    for (uint32_t row = 0; row < group->rows; row++)
        readings[row] -= excess;
    return low + excess;
}

static float covariance(const struct group *group, const float *first, const float *second)
{
    float sum = 0;
    for (uint32_t row = 0; row < group->rows; row++)
        sum += group->weights[row] * first[row] * second[row];
    return sum;
}

#if GFL_VALUES
/* Divides at the mean of the input that explains the first value best. Returns false if no input
 * leaves enough samples on both sides. */
static bool divide(struct group *group)
{
    float values[ROWS_MAX], readings[ROWS_MAX];
    float best = -1;
    read_column(group, GFL_FEATURES, values);
    for (uint32_t column = 0; column < GFL_FEATURES; column++) {
        float mean = read_column(group, column, readings);
        float sum = 0;
        uint32_t upper = 0;
        for (uint32_t row = 0; row < group->rows; row++) {
            upper += readings[row] > 0;
            sum += readings[row] > 0 ? values[row] : 0;
        }
        uint32_t lower = group->rows - upper;
        uint32_t smaller = upper < lower ? upper : lower;
        uint32_t distinct = group->rows < ROWS_MAX ? group->rows : group->count;
        if (smaller * distinct < ROWS_MIN * group->rows)
            continue;
        float gain = sum * sum / (float)(upper * lower);
        if (gain > best) {
            best = gain;
            group->divisions[group->depth] = (struct division){ column, mean };
        }
    }
    return best >= 0;
}

/* Descends the tree. A leaf above the last level belongs to the lowest number that reaches it. */
static bool find_group(struct group *group)
{
    for (group->depth = 0; choose_rows(group); group->depth++)
        if (group->depth == DEPTH || !divide(group))
            return group->number >> group->depth == 0;
    return false;
}

/* Writes the level and the slopes of one value: a ridge regression by coordinate descent. */
static uint8_t *write_law(const struct group *group, uint32_t value, uint8_t *out)
{
    const float penalty = PENALTY / (float)group->rows;
    float errors[ROWS_MAX], readings[ROWS_MAX];
    uint8_t *slopes = out + 4;
    gfl_store_float(out, read_column(group, GFL_FEATURES + value, errors));
    gfl_fill(slopes, 0, 4 * GFL_FEATURES);
    for (uint32_t i = 0; i < SWEEPS * GFL_FEATURES; i++) {
        uint32_t column = i % GFL_FEATURES;
        read_column(group, column, readings);
        float variance = covariance(group, readings, readings);
        float pull = variance > 0 ? covariance(group, readings, errors) / variance : 0;
        float slope = gfl_load_float(slopes + 4 * column);
        float step = (pull - penalty * slope) / (1 + penalty);
        gfl_store_float(slopes + 4 * column, slope + step);
        for (uint32_t row = 0; row < group->rows; row++)
            errors[row] -= step * readings[row];
    }
    return slopes + 4 * GFL_FEATURES;
}
#else
#define find_group choose_rows
#endif

size_t gfl_write_summary(struct gfl_agent *agent, uint8_t number, uint8_t *out)
{
    const uint32_t inputs = agent->samples->inputs;
    const bool is_whole = HEAD_BYTES + 8 * inputs + 4 * GFL_VALUES * (1 + inputs) <= GFL_MESSAGE_MAX;
    if (!GFL_SUMMARIES || number == GFL_NO_SUMMARY || (GFL_VALUES > 0 && !is_whole))
        return 0;
    const uint32_t parts = (inputs + COLUMNS_MAX - 1) / COLUMNS_MAX;
    struct group group;
    group.agent = agent;
    group.number = number / parts;
    const bool exists = find_group(&group);
    out[0] = GFL_SUMMARY;
    out[1] = number;
    gfl_store16(out + 2, exists ? (uint16_t)group.count : 0);
    if (!exists)
        return HEAD_BYTES;

    draw_weights(&group);
    uint8_t *end = out + HEAD_BYTES;
    const uint32_t first = number % parts * COLUMNS_MAX;
    for (uint32_t column = first; column < inputs && column < first + COLUMNS_MAX; column++) {
        float readings[ROWS_MAX];
        gfl_store_float(end, read_column(&group, column, readings));
        gfl_store_float(end + 4, covariance(&group, readings, readings));
        end += 8;
    }
#if GFL_VALUES
    for (uint32_t value = 0; value < GFL_VALUES; value++)
        end = write_law(&group, value, end);
#endif
    return (size_t)(end - out);
}
