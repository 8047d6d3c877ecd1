/* Linear models and perceptrons with ReLU: outputs, loss, and steps of SGD.
 *
 * A model is one flat vector: for each layer the weights [units][inputs], then the biases. */
#ifndef GFL_MODEL_H
#define GFL_MODEL_H

#include "entries.h"

#ifdef __cplusplus
extern "C" {
#endif

/* widths[0] is the number of inputs, widths[layers] the number of classes or values. */
struct gfl_model {
    uint32_t layers;
    uint16_t widths[GFL_LAYERS_MAX + 1];
};

/* The training data. `read` writes the features of one sample and returns its class, from 0 to
 * classes - 1. It is called twice in each step that contains the sample, and for summaries. It must
 * not use the agent.
 * `count` may be 0 at first, and may change between two calls of gfl_poll.
 *
 * With GFL_VALUES, `classes` is GFL_CLASSES. `read` writes the values behind the features, in their
 * own units, and returns 0. Samples that gfl_learn would refuse are counted and left out. */
struct gfl_samples {
    uint32_t count;
    uint16_t inputs;
    uint16_t classes;
    uint16_t (*read)(void *context, uint32_t place, float *features);
    void *context;
};

struct gfl_step {
    float learning_rate;
    float momentum;
};

/* The type of intermediate values: integers with GFL_FIXED_POINT, see fixed.h. */
#if GFL_FIXED_POINT
typedef int32_t gfl_number;
#else
typedef float gfl_number;
#endif

/* Memory of a training step besides the model: activations and errors of a batch, the features of
 * one sample and, with GFL_MOMENTUM, the velocity.
 *
 * layers: the units of all layers, of a batch or of one sample that is classified. */
struct gfl_workspace {
    float features[GFL_INPUTS_MAX + GFL_VALUES]; /* the targets begin at GFL_INPUTS_MAX */
    union {
        gfl_number units[GFL_BATCH_MAX][GFL_UNITS_MAX];
        float outputs[GFL_UNITS_MAX];
    } layers;
    gfl_number errors[GFL_BATCH_MAX][GFL_UNITS_MAX];
#if GFL_FIXED_POINT
    int32_t inputs[GFL_INPUTS_MAX];
#endif
#if GFL_MOMENTUM
    float velocity[GFL_PARAMETERS_MAX];
#endif
#if GFL_VALUES
    float gradient[GFL_PARAMETERS_MAX]; /* its length is needed before the step */
#endif
};

/* Whether the model is valid and fits into this firmware's buffers. */
bool gfl_model_fits(const struct gfl_model *model);

uint32_t gfl_model_parameters(const struct gfl_model *model);

/* The positions of the tensors, for the codec. */
void gfl_model_tensors(const struct gfl_model *model, struct gfl_tensors *out);

/* Inputs of the model for these samples. */
uint32_t gfl_inputs(const struct gfl_samples *samples);

/* Makes the inputs of the model from `count` features, like all other nodes: see GFL_MEANS and
 * GFL_PIECES, which come after the features. */
void gfl_standardise(float *features, uint32_t count);

/* Reads one sample as the model needs it. Returns its class. With GFL_VALUES, returns 0, or
 * GFL_BAD_SAMPLE for one that has to be left out. */
uint32_t gfl_read_sample(const struct gfl_samples *samples, uint32_t place, float *features);

#if GFL_VALUES
#define GFL_BAD_SAMPLE 0xFFFFu

/* Writes the values at mean 0 and deviation 1. Returns false for a sample that has to be left out. */
bool gfl_scale_values(const float *features, const float *values, float *targets);

/* Moves x against the gradient in `workspace`, which counts with a length of at most GFL_CLIP_NORM. */
void gfl_descend(float *x, uint32_t size, const struct gfl_step *step, struct gfl_workspace *workspace);
#endif

/* Computes all layers for one sample. Returns the logits, which are the last of its units. */
float *gfl_model_forward(const struct gfl_model *model, const float *x, const float *features,
                         float *units);

/* The logits for the features in `workspace`. They are also stored there. */
const float *gfl_model_outputs(const struct gfl_model *model, const float *x,
                               struct gfl_workspace *workspace);

/* One training step with the samples at `places` (1 to GFL_BATCH_MAX). Returns the loss before the
 * step. If the model lacks the class of a sample, returns -1 less its index in `places`, and x is
 * unusable. */
float gfl_model_step(const struct gfl_model *model, float *x, const struct gfl_samples *samples,
                     const uint32_t *places, uint32_t batch, const struct gfl_step *step,
                     struct gfl_workspace *workspace);

#ifdef __cplusplus
}
#endif

#endif
