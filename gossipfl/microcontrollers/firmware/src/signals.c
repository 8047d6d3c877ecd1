#include "signals.h"

#include "arithmetic.h"
#include "config.h" /* how Arduino rounds */

/* Rows that are read at once. Sums over such pieces keep their digits in long windows. */
#define GFL_PIECE 64u
/* Readings beyond this multiple of the usual deviation are cut off, so that no square overflows. */
#define GFL_SIGNAL_REACH 1e9f

/* One channel of a window. Its values are ((reading - pivot) * gain - mean) * factor.
 *
 * The pivot is its first reading. Without it, floats would lose a small wave on a large constant. */
struct gfl_channel {
    const struct gfl_signal_plan *plan;
    const struct gfl_signal *signal;
    uint32_t number;
    float pivot, mean, factor;
};

static float gfl_size(float x)
{
    union { uint32_t bits; float number; } as = { gfl_magnitude(x) };
    return as.number;
}

/* Of a positive, normal number. Newton's method begins with half the exponent. */
static float gfl_root(float x)
{
    union { uint32_t bits; float number; } as = { gfl_magnitude(x) / 2 + 0x1FBD1DF5u };
    float root = as.number;
    for (int i = 0; i < 3; i++)
        root = 0.5f * (root + x / root);
    return root;
}

static float gfl_arcsinh(float x)
{
    float size = gfl_log(gfl_size(x) + gfl_root(x * x + 1.0f));
    return x < 0 ? -size : size;
}

/* cos(pi x) for x from 0 to 1. */
static float gfl_half_wave(float x)
{
    float angle = 3.14159265f * (0.5f - x), series = 1.0f;
    for (int n = 12; n > 0; n -= 2)
        series = 1.0f - series * angle * angle / (float)(n * (n + 1));
    return angle * series;
}

static float gfl_mean(const float *values, uint32_t stride, uint32_t count)
{
    float total = 0;
    for (uint32_t i = 0; i < count; i++)
        total += values[i * stride];
    return total / (float)count;
}

void gfl_read_int16(const struct gfl_signal *signal, uint32_t first, uint32_t stride,
                    uint32_t count, float *out)
{
    const int16_t *readings = (const int16_t *)signal->readings;
    const float unit = signal->unit;
    do {
        *out++ = (float)readings[first] * unit;
        first += stride;
    } while (--count);
}

/* Writes up to `most` values from a row of the window on. Returns how many the window has. */
static uint32_t gfl_values(const struct gfl_channel *channel, uint32_t row, uint32_t most,
                           float *out)
{
    const struct gfl_signal_plan *plan = channel->plan;
    const uint32_t count = plan->rows - row < most ? plan->rows - row : most;
    const float gain = plan->gains[channel->number], reach = GFL_SIGNAL_REACH / gain;
    const float pivot = channel->pivot, mean = channel->mean, factor = channel->factor;
    const uint32_t reach_bits = gfl_magnitude(reach);
    channel->signal->read(channel->signal, row * plan->channels + channel->number, plan->channels,
                          count, out);
    const float *end = out + count;
    do { /* with -Os, a `for` loop has one more jump */
        float x = *out;
        if (gfl_magnitude(x) > reach_bits)
            x = x < 0 ? -reach : reach;
        *out++ = ((x - pivot) * gain - mean) * factor;
    } while (out < end);
    return count;
}

/* Finds pivot, mean and factor, so that the values have the mean 0 and the deviation 1. Writes the
 * statistics. */
static void gfl_describe(struct gfl_channel *channel, float *out)
{
    const uint32_t rows = channel->plan->rows;
    const float gain = channel->plan->gains[channel->number], reach = GFL_SIGNAL_REACH / gain;
    float values[GFL_PIECE], before = 0, mean = 0, variance = 0, skew = 0, peaks = 0, steps = 0;
    channel->signal->read(channel->signal, channel->number, 1, 1, values);
    channel->pivot = gfl_magnitude(values[0]) < gfl_magnitude(reach) ? values[0] : 0;
    /* Each piece corrects mean and variance of those before (Chan, Golub and LeVeque 1979). */
    for (uint32_t row = 0, count; row < rows; row += count) {
        count = gfl_values(channel, row, GFL_PIECE, values);
        float own = gfl_mean(values, 1, count), share = (float)count / (float)(row + count);
        float squares = (own - mean) * (own - mean) * share * (float)row;
        for (uint32_t i = 0; i < count; i++)
            squares += (values[i] - own) * (values[i] - own);
        variance += squares;
        mean += (own - mean) * share;
    }
    channel->mean = mean;
    variance = variance / (float)rows + 1e-8f;
    channel->factor = 1.0f / gfl_root(variance);
    for (uint32_t row = 0, count; row < rows; row += count) {
        float cubes = 0, fourths = 0, sizes = 0;
        count = gfl_values(channel, row, GFL_PIECE, values);
        before = row ? before : values[0];
        for (uint32_t i = 0; i < count; i++) {
            float x = values[i], square = x * x;
            cubes += square * x;
            fourths += square * square;
            sizes += gfl_size(x - before);
            before = x;
        }
        skew += cubes;
        peaks += fourths;
        steps += sizes;
    }
    out[0] = channel->pivot * gain + channel->mean;
    out[1] = 0.5f * gfl_log(variance);
    out[2] = gfl_arcsinh(skew / (float)rows);
    out[3] = gfl_log(peaks / (float)rows + 0.1f);
    out[4] = gfl_log(steps / (float)(rows - 1) + 1e-3f);
}

/* sums: of a b, a a and b b. */
static void gfl_add_products(float *sums, float a, float b)
{
    sums[0] += a * b;
    sums[1] += a * a;
    sums[2] += b * b;
}

/* Writes the correlations of the values, of the steps, and of the first's values with the second's
 * slope. */
static void gfl_correlate(const struct gfl_channel *first, const struct gfl_channel *second,
                          float *out)
{
    /* Two rows of the last piece stand before each piece. */
    float a[GFL_PIECE + 2], b[GFL_PIECE + 2], totals[9] = { 0 };
    a[0] = a[1] = b[0] = b[1] = 0;
    for (uint32_t row = 0, count; row < first->plan->rows; row += count) {
        float sums[9] = { 0 };
        count = gfl_values(first, row, GFL_PIECE, a + 2);
        gfl_values(second, row, count, b + 2);
        for (uint32_t i = 0; i < count; i++) {
            gfl_add_products(sums, a[i + 2], b[i + 2]);
            if (row + i > 0)
                gfl_add_products(sums + 3, a[i + 2] - a[i + 1], b[i + 2] - b[i + 1]);
            if (row + i > 1)
                gfl_add_products(sums + 6, a[i + 1], b[i + 2] - b[i]);
        }
        for (uint32_t i = 0; i < 9; i++)
            totals[i] += sums[i];
        for (uint32_t i = 0; i < 2; i++) {
            a[i] = a[count + i];
            b[i] = b[count + i];
        }
    }
    for (const float *sums = totals; sums < totals + 9; sums += 3)
        *out++ = sums[0] / (gfl_root(sums[1] + 1e-3f) * gfl_root(sums[2] + 1e-3f));
}

/* The spectrum of the size of the steps, in which repeated knocks show as their rate. */
static void gfl_envelope(const struct gfl_channel *channel, float *envelope, float *out)
{
    const struct gfl_spectrum *spectrum = channel->plan->envelope;
    const uint32_t block = channel->plan->block, length = spectrum->length;
    float values[GFL_PIECE + 1], sizes = 0;
    for (uint32_t row = 0, done = 0, left = block; done < length; row += GFL_PIECE) {
        uint32_t count = gfl_values(channel, row, GFL_PIECE + 1, values);
        for (uint32_t i = 1; i < count && done < length; i++) {
            sizes += gfl_size(values[i] - values[i - 1]);
            if (!--left) {
                envelope[done++] = sizes / (float)block;
                sizes = 0;
                left = block;
            }
        }
    }
    const float mean = gfl_mean(envelope, 1, length), inverse = 1.0f / (mean + 1e-4f);
    for (uint32_t i = 0; i < length; i++)
        envelope[i] = (envelope[i] - mean) * inverse;
    gfl_energies(spectrum, envelope, out);
    for (uint32_t band = 0; band < spectrum->bands; band++)
        out[band] = gfl_log(out[band] + 1e-3f);
}

/* Replaces the energies [frames][bands] by their levels, and writes the deviation of each band.
 *
 * mean: of the energies.  weights: gets each frame's share of a time that passes with loudness. */
static void gfl_levels(const struct gfl_signal_plan *plan, float *levels, float mean,
                       float *weights, float *out)
{
    const uint32_t frames = plan->frames, bands = plan->spectrum->bands;
    const float inverse = 1.0f / (mean + 1e-6f);
    for (uint32_t frame = 0; frame < frames; frame++) {
        float share = gfl_mean(levels + frame * bands, 1, bands) * inverse;
        weights[frame] = gfl_root(gfl_root(share + 1e-8f));
    }
    const float total = gfl_mean(weights, 1, frames) * (float)frames;
    for (uint32_t frame = 0; frame < frames; frame++)
        weights[frame] /= total;
    for (uint32_t i = 0; i < frames * bands; i++)
        levels[i] = gfl_log(levels[i] * inverse + 1e-3f);
    for (uint32_t band = 0; band < bands; band++) {
        float level = gfl_mean(levels + band, bands, frames), squares = 0;
        for (uint32_t i = band; i < frames * bands; i += bands)
            squares += (levels[i] - level) * (levels[i] - level);
        out[band] = gfl_root(squares / (float)frames + 1e-20f);
    }
}

/* Writes cosines over time of the coefficients, [courses][coefficients].
 *
 * changes: gets the coefficients less their means, [coefficients][frames], if the plan needs them. */
static void gfl_course(const struct gfl_signal_plan *plan, const float *levels,
                       const float *weights, float *changes, float *out)
{
    const uint32_t frames = plan->frames, bands = plan->spectrum->bands, count = plan->coefficients;
    float time = 0;
    for (uint32_t i = 0; i < plan->courses * count; i++)
        out[i] = 0;
    for (uint32_t frame = 0; frame < frames; time += weights[frame++], levels += bands) {
        const float turn = gfl_half_wave(time + 0.5f * weights[frame]), *cosine = plan->cepstrum;
        for (uint32_t i = 0; i < count; i++) {
            float coefficient = 0;
            for (uint32_t band = 0; band < bands; band++)
                coefficient += levels[band] * *cosine++;
            if (plan->changes)
                changes[i * frames + frame] = coefficient;
            /* cos((k + 1) a) = 2 cos(a) cos(k a) - cos((k - 1) a). */
            float term = coefficient * weights[frame], before = term * turn;
            for (uint32_t k = 0; k < plan->courses; k++) {
                float next = 2.0f * turn * term - before;
                out[k * count + i] += term;
                before = term;
                term = next;
            }
        }
    }
    for (uint32_t i = 0; plan->changes && i < count; i++, changes += frames) {
        const float mean = gfl_mean(changes, 1, frames);
        for (uint32_t frame = 0; frame < frames; frame++)
            changes[frame] -= mean;
    }
}

/* Adds the outputs of one read of a kernel at all positions. */
static void gfl_convolve(const struct gfl_patterns *patterns, const int32_t *offsets,
                         const float *weights, const float *values, uint32_t rows, float *outputs)
{
    for (uint32_t tap = 0; tap < patterns->taps; tap++) {
        const int32_t offset = offsets[tap], last = (int32_t)rows - 1;
        const float weight = weights[tap];
        for (uint32_t i = 0; i < patterns->position_count; i++) {
            int32_t row = patterns->positions[i] + offset;
            outputs[i] += weight * values[row < 0 ? 0 : row > last ? last : row];
        }
    }
}

/* Writes for each kernel the share of its outputs above each limit, and the largest one. Returns
 * the end of these features.  values: [channels][rows]. */
static float *gfl_pool(const struct gfl_patterns *patterns, const float *values, uint32_t rows,
                       float *outputs, float *out)
{
    const uint32_t count = patterns->position_count, taps = patterns->taps;
    const float *limit = patterns->limits;
    for (uint32_t kernel = 0, read = 0; kernel < patterns->dilations * patterns->kernels; kernel++) {
        for (uint32_t i = 0; i < count; i++)
            outputs[i] = 0;
        for (uint32_t end = read + patterns->reads[kernel]; read < end; read++)
            gfl_convolve(patterns, patterns->offsets + kernel / patterns->kernels * taps,
                         patterns->weights + read * taps, values + patterns->channels[read] * rows,
                         rows, outputs);
        for (const float *end = limit + patterns->limit_count; limit < end; limit++) {
            float total = 0;
            for (uint32_t i = 0; i < count; i++) {
                float above = outputs[i] - *limit;
                total += above < 0 ? 0 : above > 1.0f ? 1.0f : above;
            }
            *out++ = total / (float)count;
        }
        float most = outputs[0];
        for (uint32_t i = 1; i < count; i++)
            most = outputs[i] > most ? outputs[i] : most;
        *out++ = gfl_arcsinh(most);
    }
    return out;
}

/* Writes the energies [frames][bands] to `work`, and the logarithms of their means over time to
 * `out`. Returns the mean of all. */
static float gfl_bands(const struct gfl_channel *channel, float log_variance, float *work,
                       float *out)
{
    const struct gfl_signal_plan *plan = channel->plan;
    const uint32_t bands = plan->spectrum->bands;
    float *segment = work + plan->frames * bands, total = 0;
    for (uint32_t frame = 0; frame < plan->frames; frame++) {
        gfl_values(channel, frame * plan->hop, plan->spectrum->length, segment);
        gfl_energies(plan->spectrum, segment, work + frame * bands);
    }
    for (uint32_t band = 0; band < bands; band++) {
        float mean = gfl_mean(work + band, bands, plan->frames);
        out[band] = gfl_log(mean + 1e-6f) + log_variance;
        total += mean;
    }
    return total / (float)bands;
}

/* kept: pivot, mean and factor of each channel. */
static struct gfl_channel gfl_recall(const struct gfl_signal_plan *plan,
                                     const struct gfl_signal *signal, const float *kept,
                                     uint32_t number)
{
    const float *own = kept + 3 * number;
    struct gfl_channel channel = { plan, signal, number, own[0], own[1], own[2] };
    return channel;
}

void gfl_signal_features(const struct gfl_signal_plan *plan, const struct gfl_signal *signal,
                         float *work, float *features)
{
    const uint32_t channels = plan->channels, bands = plan->spectrum->bands;
    const uint32_t course_size = plan->courses * plan->coefficients;
    const uint32_t change_size = plan->changes ? plan->coefficients * plan->frames : 0;
    const uint32_t envelope_size = plan->envelope ? plan->envelope->bands : 0;
    float *kept = work, *changes = kept + 3 * channels, *scratch = changes + channels * change_size;
    float *energies = features + channels * GFL_STATISTICS;
    float *correlations = energies + channels * bands;
    float *spreads = correlations + 3 * plan->pair_count;
    float *envelopes = spreads + (plan->envelope ? channels * bands : 0);
    float *courses = envelopes + channels * envelope_size, *out = courses + channels * course_size;
    for (uint32_t i = 0; i < channels; i++) {
        struct gfl_channel channel = { plan, signal, i, 0, 0, 1.0f };
        float *statistics = features + i * GFL_STATISTICS, *weights = scratch + plan->frames * bands;
        gfl_describe(&channel, statistics);
        kept[3 * i] = channel.pivot;
        kept[3 * i + 1] = channel.mean;
        kept[3 * i + 2] = channel.factor;
        float mean = gfl_bands(&channel, 2.0f * statistics[1], scratch, energies + i * bands);
        if (plan->envelope) {
            gfl_levels(plan, scratch, mean, weights, spreads + i * bands);
            gfl_course(plan, scratch, weights, changes + i * change_size, courses + i * course_size);
            gfl_envelope(&channel, scratch, envelopes + i * envelope_size);
        }
    }
    for (uint32_t i = 0; i < plan->pair_count; i++) {
        struct gfl_channel first = gfl_recall(plan, signal, kept, plan->pairs[2 * i]);
        struct gfl_channel second = gfl_recall(plan, signal, kept, plan->pairs[2 * i + 1]);
        gfl_correlate(&first, &second, correlations + 3 * i);
    }
    if (plan->patterns) {
        for (uint32_t i = 0; i < channels; i++) {
            struct gfl_channel centred = gfl_recall(plan, signal, kept, i);
            centred.factor = 1.0f;
            gfl_values(&centred, 0, plan->rows, scratch + i * plan->rows);
        }
        out = gfl_pool(plan->patterns, scratch, plan->rows, scratch + channels * plan->rows, out);
    }
    if (plan->changes)
        gfl_pool(plan->changes, changes, plan->frames, scratch, out);
}
