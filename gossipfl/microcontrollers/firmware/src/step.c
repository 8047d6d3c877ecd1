#include "model.h"

#if !GFL_FIXED_POINT

#include "arithmetic.h"
#include "bytes.h"
#include "products.h"

#if GFL_VALUES
/* Writes the slopes of the loss to `errors`. Returns the mean of the squared errors or, with
 * GFL_HUBER, of e^2 / 2 and of |e| - 1/2 beyond 1. */
static float value_loss(const float *outputs, const float *targets, float *errors)
{
    float loss = 0;
    for (uint32_t i = 0; i < GFL_VALUES; i++) {
        float error = outputs[i] - targets[i];
        float slope = !GFL_HUBER ? 2 * error : error > 1 ? 1 : error < -1 ? -1 : error;
        loss += GFL_HUBER ? slope * (error - slope / 2) : error * error;
        errors[i] = slope / GFL_VALUES;
    }
    return loss / GFL_VALUES;
}
#else
/* Writes softmax minus the true class to `errors`. Returns -log softmax of the true class. */
static float cross_entropy(const float *logits, uint32_t classes, uint32_t truth, float *errors)
{
    float most = logits[0], total = 0;
    for (uint32_t i = 1; i < classes; i++)
        most = logits[i] > most ? logits[i] : most;
    for (uint32_t i = 0; i < classes; i++)
        total += errors[i] = gfl_exp(logits[i] - most);
    for (uint32_t i = 0; i < classes; i++)
        errors[i] /= total;
    errors[truth] -= 1.0f;
    return gfl_log(total) - (logits[truth] - most);
}
#endif

/* Errors of the layer below, back through weights and ReLU. */
static void backward(const float *weights, const float *errors, uint32_t units,
                     const float *activations, uint32_t width, float *out)
{
    for (uint32_t i = 0; i < width; i++) {
        const float *weight = weights + i;
        float total = 0;
        if (activations[i] > 0)
            for (uint32_t unit = 0; unit < units; unit++, weight += width)
                total += errors[unit] * *weight;
        out[i] = total;
    }
}

/* Activations and errors of one sample in all layers, before any parameter changes. */
static float look_at(const struct gfl_model *model, const float *x, uint32_t truth,
                     struct gfl_workspace *workspace, uint32_t row)
{
    float *units = workspace->layers.units[row], *errors = workspace->errors[row];
    uint32_t layer = model->layers, end = gfl_model_parameters(model);
    float *logits = gfl_model_forward(model, x, workspace->features, units);
    uint32_t place = (uint32_t)(logits - units);
#if GFL_VALUES
    float loss = value_loss(logits, workspace->features + GFL_INPUTS_MAX, errors + place);
    (void)truth;
#else
    float loss = cross_entropy(logits, model->widths[layer], truth, errors + place);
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

/* Adds `rate` times the gradient of one sample to x or to the velocity. */
static void add_gradient(const struct gfl_model *model, float *target,
                         const struct gfl_workspace *workspace, uint32_t row, float rate)
{
    const float *inputs = workspace->features, *errors = workspace->errors[row];
    const float *units = workspace->layers.units[row];
    for (uint32_t layer = 0; layer < model->layers; layer++) {
        uint32_t width = model->widths[layer], count = model->widths[layer + 1];
        float *biases = target + width * count;
        for (uint32_t unit = 0; unit < count; unit++, target += width) {
            /* The error of an inactive unit is 0. */
            float error = rate * errors[unit];
            if (error != 0)
                gfl_add_scaled(target, error, inputs, width);
            biases[unit] += error;
        }
        target += count;
        inputs = units;
        units += count;
        errors += count;
    }
}

float gfl_model_step(const struct gfl_model *model, float *x, const struct gfl_samples *samples,
                     const uint32_t *places, uint32_t batch, const struct gfl_step *step,
                     struct gfl_workspace *workspace)
{
    float loss = 0;
    for (uint32_t row = 0; row < batch; row++) {
        uint32_t truth = gfl_read_sample(samples, places[row], workspace->features);
        if (truth >= model->widths[model->layers])
            return -1.0f - (float)row;
        loss += look_at(model, x, truth, workspace, row);
    }
#if GFL_VALUES
    float *target = workspace->gradient, rate = 1.0f / (float)batch;
    gfl_fill(target, 0, sizeof workspace->gradient);
#elif GFL_MOMENTUM
    uint32_t size = gfl_model_parameters(model);
    float *target = workspace->velocity, rate = 1.0f / (float)batch;
    for (uint32_t i = 0; i < size; i++)
        target[i] *= step->momentum;
#else
    float *target = x, rate = -step->learning_rate / (float)batch;
#endif
    for (uint32_t row = 0; row < batch; row++) {
        (void)gfl_read_sample(samples, places[row], workspace->features);
        add_gradient(model, target, workspace, row, rate);
    }
#if GFL_VALUES
    gfl_descend(x, gfl_model_parameters(model), step, workspace);
#elif GFL_MOMENTUM
    for (uint32_t i = 0; i < size; i++)
        x[i] -= step->learning_rate * target[i];
#endif
    return loss / (float)batch;
}

#endif
