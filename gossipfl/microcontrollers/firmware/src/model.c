#include "model.h"

#include "arithmetic.h"
#include "products.h"
#include "score.h"

uint32_t gfl_model_parameters(const struct gfl_model *model)
{
    uint32_t total = 0;
    for (uint32_t layer = 0; layer < model->layers; layer++)
        total += (model->widths[layer] + 1u) * model->widths[layer + 1];
    return total;
}

bool gfl_model_fits(const struct gfl_model *model)
{
    uint32_t units = 0;
    if (model->layers < 1 || model->layers > GFL_LAYERS_MAX || model->widths[0] < 1
        || model->widths[0] > GFL_INPUTS_MAX || model->widths[model->layers] < (GFL_VALUES ? 1 : 2))
        return false;
    for (uint32_t layer = 1; layer <= model->layers; layer++) {
        if (model->widths[layer] < 1 || model->widths[layer] > GFL_UNITS_MAX)
            return false;
        units += model->widths[layer];
    }
    return units <= GFL_UNITS_MAX && gfl_model_parameters(model) <= GFL_PARAMETERS_MAX;
}

void gfl_model_tensors(const struct gfl_model *model, struct gfl_tensors *out)
{
    uint32_t stop = 0;
    out->count = 2 * model->layers;
    for (uint32_t layer = 0; layer < model->layers; layer++) {
        stop += (uint32_t)model->widths[layer] * model->widths[layer + 1];
        out->stops[2 * layer] = (uint16_t)stop;
        stop += model->widths[layer + 1];
        out->stops[2 * layer + 1] = (uint16_t)stop;
    }
}

#ifdef GFL_MEANS
/* Standardised values beyond this limit are faults of a sensor. They are mirrored, so that they
 * count like ordinary ones. */
#define REACH 20.0f
#define REACH_BITS 0x41A00000u

static void standardise(float *features, uint32_t count)
{
    static const float means[] = { GFL_MEANS }, inverses[] = { GFL_INVERSE_DEVIATIONS };
    const uint32_t groups = sizeof means / sizeof *means;
    for (uint32_t i = 0, group = 0; i < count; i++) {
        float found = (features[i] - means[group]) * inverses[group];
        features[i] = gfl_magnitude(found) > REACH_BITS ? REACH * REACH / found : found;
        group = group + 1 < groups ? group + 1 : 0;
    }
}
#else
static void standardise(float *features, uint32_t count)
{
    (void)features;
    (void)count;
}
#endif

#if GFL_PIECES
/* Adds the share of each piece that lies below its feature, less its mean. */
static void add_pieces(const float *features, float *pieces)
{
    static const uint16_t columns[] = { GFL_PIECE_COLUMNS };
    static const struct {
        float low, slope, least, most, mean;
    } sizes[] = { GFL_PIECE_SIZES };
    for (uint32_t i = 0; i < GFL_PIECES; i++) {
        float share = (features[columns[i]] - sizes[i].low) * sizes[i].slope;
        share = share < sizes[i].least ? sizes[i].least : share > sizes[i].most ? sizes[i].most : share;
        pieces[i] = share - sizes[i].mean;
    }
}
#endif

uint32_t gfl_inputs(const struct gfl_samples *samples)
{
    return samples->inputs + GFL_PIECES;
}

void gfl_standardise(float *features, uint32_t count)
{
    standardise(features, count);
#if GFL_PIECES
    add_pieces(features, features + count);
#endif
}

uint32_t gfl_read_sample(const struct gfl_samples *samples, uint32_t place, float *features)
{
    uint32_t truth = samples->read(samples->context, place, features);
#if GFL_VALUES
    bool is_good = gfl_scale_values(features, features + samples->inputs, features + GFL_INPUTS_MAX);
    truth = is_good ? 0 : GFL_BAD_SAMPLE;
#endif
    gfl_standardise(features, samples->inputs);
    return truth;
}

#if GFL_VALUES
void gfl_descend(float *x, uint32_t size, const struct gfl_step *step, struct gfl_workspace *workspace)
{
    float squares = 0, share = 1;
    for (uint32_t i = 0; i < size; i++)
        squares += workspace->gradient[i] * workspace->gradient[i];
    if (GFL_CLIP_NORM > 0 && squares > GFL_CLIP_NORM * GFL_CLIP_NORM)
        share = GFL_CLIP_NORM / gfl_root(squares);
    for (uint32_t i = 0; i < size; i++) {
        float slope = share * workspace->gradient[i];
#if GFL_MOMENTUM
        slope = workspace->velocity[i] = step->momentum * workspace->velocity[i] + slope;
#endif
        x[i] -= step->learning_rate * slope;
    }
}
#endif

static void dense(const float *x, const float *inputs, uint32_t width, float *out, uint32_t units,
                  bool rectified)
{
    gfl_products(x, inputs, width, out, units);
    x += width * units;
    for (uint32_t unit = 0; unit < units; unit++) {
        float total = out[unit] + x[unit];
        out[unit] = rectified && total < 0 ? 0 : total;
    }
}

float *gfl_model_forward(const struct gfl_model *model, const float *x, const float *features,
                         float *units)
{
    const float *inputs = features;
    for (uint32_t layer = 0;; layer++) {
        uint32_t width = model->widths[layer], count = model->widths[layer + 1];
        bool last = layer + 1 == model->layers;
        dense(x, inputs, width, units, count, !last);
        if (last)
            return units;
        x += (width + 1) * count;
        inputs = units;
        units += count;
    }
}

const float *gfl_model_outputs(const struct gfl_model *model, const float *x,
                               struct gfl_workspace *workspace)
{
    return gfl_model_forward(model, x, workspace->features, workspace->layers.outputs);
}
