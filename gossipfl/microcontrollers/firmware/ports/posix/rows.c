#include "rows.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef GFL_SAMPLES_FILE
#include "samples.h"
#define INPUTS SAMPLE_INPUTS
#define OUTPUTS SAMPLE_CLASSES
#elif defined GFL_FEATURES
#define INPUTS GFL_FEATURES
#define OUTPUTS GFL_CLASSES
#else
#error "set SAMPLES to a file of `gossipfl device samples`, or CONFIG to one of `gossipfl device header`"
#endif

#define FILE_MAX (64L << 20)
/* A class u16, and the features and values f32. */
#define ROW_BYTES (2 + 4 * (INPUTS + GFL_VALUES))

#ifdef GFL_SAMPLES_FILE
static uint16_t read_compiled(void *context, uint32_t place, float *features)
{
    (void)context;
    memcpy(features, sample_features[place], sizeof sample_features[place]);
    return sample_classes[place];
}

bool compiled_rows(struct gfl_samples *samples)
{
    *samples = (struct gfl_samples){ SAMPLES, INPUTS, OUTPUTS, read_compiled, NULL };
    return true;
}
#else
bool compiled_rows(struct gfl_samples *samples)
{
    (void)samples;
    return false;
}
#endif

static uint16_t read_row(void *context, uint32_t place, float *features)
{
    const uint8_t *row = (const uint8_t *)context + (size_t)place * ROW_BYTES;
    memcpy(features, row + 2, ROW_BYTES - 2);
    return (uint16_t)(row[0] | row[1] << 8);
}

bool read_rows(struct gfl_samples *samples, const char *path)
{
    FILE *file = INPUTS > GFL_INPUTS_MAX ? NULL : fopen(path, "rb");
    if (!file)
        return false;
    long size = fseek(file, 0, SEEK_END) ? -1 : ftell(file);
    uint8_t *content = size > 0 && size <= FILE_MAX && size % ROW_BYTES == 0 ? malloc(size) : NULL;
    rewind(file);
    bool complete = content && fread(content, (size_t)size, 1, file) == 1;
    fclose(file);
    if (!complete) {
        free(content);
        return false;
    }
    *samples = (struct gfl_samples){ (uint32_t)(size / ROW_BYTES), INPUTS, OUTPUTS, read_row, content };
    return true;
}
