/* Like step.c, with integers. During a step, the memory of the parameters contains integers
 * instead of floats. */
#include "model.h"

#if GFL_FIXED_POINT

#include "bytes.h"
#include "fixed.h"

#define STEP_BITS 28
#define STEP_LIMIT 0x7FFFFFFF
#define OUTER_BITS (STEP_BITS + GFL_UNIT_BITS - GFL_PARAMETER_BITS)
/* Limit for the upper words of products that change a parameter by less than half of its range. */
#define NEAR (1u << (29 + OUTER_BITS - 32))

/* May alias, because the same memory contains floats before and after the step. */
typedef int32_t parameter __attribute__((__may_alias__));

static void convert(float *x, uint32_t size)
{
    parameter *fixed = (parameter *)x;
    for (uint32_t i = 0; i < size; i++)
        fixed[i] = gfl_to_fixed(x[i], GFL_PARAMETER_BITS, GFL_PARAMETER_LIMIT);
}

static void convert_back(float *x, uint32_t size)
{
    const parameter *fixed = (const parameter *)x;
    for (uint32_t i = 0; i < size; i++)
        x[i] = gfl_from_fixed(fixed[i], GFL_PARAMETER_BITS);
}

static uint32_t read_row(const struct gfl_samples *samples, uint32_t place,
                         struct gfl_workspace *workspace)
{
    uint32_t truth = gfl_read_sample(samples, place, workspace->features);
    for (uint32_t i = 0; i < gfl_inputs(samples); i++)
        workspace->inputs[i] = gfl_to_fixed(workspace->features[i], GFL_UNIT_BITS, GFL_UNIT_LIMIT);
    return truth;
}

static void dense(const parameter *x, const int32_t *inputs, uint32_t width, int32_t *out,
                  uint32_t units, bool rectified)
{
    const parameter *biases = x + width * units;
    for (uint32_t unit = 0; unit < units; unit++) {
        int64_t total = (int64_t)biases[unit] * (1 << GFL_UNIT_BITS);
        for (uint32_t i = 0; i < width; i++)
            total += (int64_t)*x++ * inputs[i];
        int32_t found = gfl_rescale(total, GFL_PARAMETER_BITS, GFL_UNIT_LIMIT);
        out[unit] = rectified && found < 0 ? 0 : found;
    }
}

/* Computes all layers for one sample. Returns the logits, which are the last of its units. */
static int32_t *forward(const struct gfl_model *model, const parameter *x, const int32_t *inputs,
                        int32_t *units)
{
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

#if GFL_VALUES
/* Like value_loss in step.c. The result has GFL_UNIT_BITS. */
static int32_t value_loss(const int32_t *outputs, const float *targets, int32_t *errors)
{
    int64_t loss = 0;
    for (uint32_t i = 0; i < GFL_VALUES; i++) {
        int32_t error = outputs[i] - gfl_to_fixed(targets[i], GFL_UNIT_BITS, GFL_UNIT_LIMIT);
        int32_t slope = GFL_HUBER ? gfl_held(error, 1 << GFL_UNIT_BITS) : 2 * error;
        loss += GFL_HUBER ? (int64_t)slope * (error - slope / 2) : (int64_t)error * error;
        errors[i] = gfl_held(slope * (1 << (GFL_ERROR_BITS - GFL_UNIT_BITS)) / GFL_VALUES,
                             GFL_ERROR_LIMIT);
    }
    return gfl_rescale(loss / GFL_VALUES, GFL_UNIT_BITS, STEP_LIMIT);
}
#else
/* Writes softmax minus the true class to `errors`. Returns -log softmax of the true class, with
 * GFL_UNIT_BITS. */
static int32_t cross_entropy(const int32_t *logits, uint32_t classes, uint32_t truth,
                             int32_t *errors)
{
    int32_t most = logits[0];
    uint64_t total = 0;
    for (uint32_t i = 1; i < classes; i++)
        most = logits[i] > most ? logits[i] : most;
    for (uint32_t i = 0; i < classes; i++)
        total += (uint32_t)(errors[i] = (int32_t)gfl_fixed_exp(logits[i] - most));
    /* One division per row is enough. The total is at least 2^30, so this has at most 32 bits. */
    uint64_t share = ((uint64_t)1 << 62) / total;
    for (uint32_t i = 0; i < classes; i++)
        errors[i] = gfl_rescale((int64_t)((uint64_t)(uint32_t)errors[i] * share),
                                62 - GFL_ERROR_BITS, GFL_ERROR_LIMIT);
    errors[truth] -= 1 << GFL_ERROR_BITS;
    return gfl_fixed_log(total) - (logits[truth] - most);
}
#endif

/* Errors of the layer below, back through weights and ReLU. */
static void backward(const parameter *weights, const int32_t *errors, uint32_t units,
                     const int32_t *activations, uint32_t width, int32_t *out)
{
    for (uint32_t i = 0; i < width; i++) {
        const parameter *weight = weights + i;
        int64_t total = 0;
        if (activations[i] > 0)
            for (uint32_t unit = 0; unit < units; unit++, weight += width)
                total += (int64_t)errors[unit] * *weight;
        out[i] = gfl_rescale(total, GFL_PARAMETER_BITS, GFL_ERROR_LIMIT);
    }
}

/* Activations and errors of one sample in all layers, before any parameter changes. */
static int32_t look_at(const struct gfl_model *model, const parameter *x, uint32_t truth,
                       struct gfl_workspace *workspace, uint32_t row)
{
    int32_t *units = workspace->layers.units[row], *errors = workspace->errors[row];
    uint32_t layer = model->layers, end = gfl_model_parameters(model);
    int32_t *logits = forward(model, x, workspace->inputs, units);
    uint32_t place = (uint32_t)(logits - units);
#if GFL_VALUES
    int32_t loss = value_loss(logits, workspace->features + GFL_INPUTS_MAX, errors + place);
    (void)truth;
#else
    int32_t loss = cross_entropy(logits, model->widths[layer], truth, errors + place);
#endif
    while (--layer) {
        uint32_t width = model->widths[layer], count = model->widths[layer + 1];
        end -= (width + 1) * count;
        backward(x + end, errors + place, count, units + place - width, width,
                 errors + place - width);
        place -= width;
    }
    return loss;
}

static parameter less(parameter x, int64_t product, unsigned bits)
{
    return gfl_held((int64_t)x - gfl_rescale(product, bits, STEP_LIMIT), GFL_PARAMETER_LIMIT);
}

/* Subtracts error times inputs from the weights of one unit. This is half of all the work, so
 * changes far within the range avoid 64-bit comparisons. */
static void take_outer(parameter *x, int32_t error, const int32_t *inputs, uint32_t width)
{
    for (uint32_t i = 0; i < width; i++) {
        int64_t product = (int64_t)error * inputs[i];
        int64_t rounded = product + (1 << (OUTER_BITS - 1));
        if ((uint32_t)(rounded >> 32) + NEAR < 2 * NEAR) {
            int32_t moved = x[i] - (int32_t)(rounded >> OUTER_BITS);
            int32_t low = moved < -GFL_PARAMETER_LIMIT ? -GFL_PARAMETER_LIMIT : moved;
            x[i] = low > GFL_PARAMETER_LIMIT ? GFL_PARAMETER_LIMIT : low;
        } else {
            x[i] = less(x[i], product, OUTER_BITS);
        }
    }
}

/* Subtracts `rate` times the gradient of one sample from x. */
static void take_gradient(const struct gfl_model *model, parameter *x,
                          const struct gfl_workspace *workspace, uint32_t row,
                          struct gfl_factor rate)
{
    const int32_t *inputs = workspace->inputs, *errors = workspace->errors[row];
    const int32_t *units = workspace->layers.units[row];
    for (uint32_t layer = 0; layer < model->layers; layer++) {
        uint32_t width = model->widths[layer], count = model->widths[layer + 1];
        parameter *biases = x + width * count;
        for (uint32_t unit = 0; unit < count; unit++) {
            int32_t error = gfl_rescale((int64_t)rate.mantissa * errors[unit],
                                        rate.shift + GFL_ERROR_BITS - STEP_BITS, STEP_LIMIT);
            if (error) /* that of an inactive unit is 0 */
                take_outer(x, error, inputs, width);
            x += width;
            biases[unit] = less(biases[unit], error, STEP_BITS - GFL_PARAMETER_BITS);
        }
        x += count;
        inputs = units;
        units += count;
        errors += count;
    }
}

float gfl_model_step(const struct gfl_model *model, float *x, const struct gfl_samples *samples,
                     const uint32_t *places, uint32_t batch, const struct gfl_step *step,
                     struct gfl_workspace *workspace)
{
    uint32_t size = gfl_model_parameters(model);
    parameter *fixed = (parameter *)x;
    int64_t loss = 0;
    convert(x, size);
    for (uint32_t row = 0; row < batch; row++) {
        uint32_t truth = read_row(samples, places[row], workspace);
        if (truth >= model->widths[model->layers])
            return -1.0f - (float)row;
        loss += look_at(model, fixed, truth, workspace, row);
    }
#if GFL_VALUES
    /* A sixteenth of the gradient, because those of values are often beyond the range of parameters. */
    parameter *target = (parameter *)workspace->gradient;
    const float rate = 0x1p-4f;
    gfl_fill(target, 0, sizeof workspace->gradient);
#else
    parameter *target = fixed;
    const float rate = step->learning_rate;
#endif
    for (uint32_t row = 0; row < batch; row++) {
        (void)read_row(samples, places[row], workspace);
        take_gradient(model, target, workspace, row, gfl_factor_of(rate, batch));
    }
    convert_back(x, size);
#if GFL_VALUES
    for (uint32_t i = 0; i < size; i++)
        workspace->gradient[i] = gfl_from_fixed(-target[i], GFL_PARAMETER_BITS - 4);
    gfl_descend(x, size, step, workspace);
#endif
    return gfl_from_fixed(gfl_held(loss / batch, 0x7FFFFFFF), GFL_UNIT_BITS);
}

#endif
