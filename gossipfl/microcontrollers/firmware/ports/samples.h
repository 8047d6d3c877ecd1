/* The training data of a demonstration, for boards without sensors. GFL_SAMPLES_FILE names the
 * file with the rows.
 *
 * That file defines SAMPLES, SAMPLE_INPUTS and SAMPLE_CLASSES.  It also defines FEATURES and
 * CLASSES, which are the rows of two initialisers. `gossipfl device samples` writes such a file.
 * With GFL_VALUES, each row of FEATURES ends with the values. */
#ifndef GFL_SAMPLES_H
#define GFL_SAMPLES_H

#include <stdint.h>

#include "config.h"
#include GFL_SAMPLES_FILE

#define GFL_SAMPLE_DATA __attribute__((section(".samples")))

static const float sample_features[SAMPLES][SAMPLE_INPUTS + GFL_VALUES] GFL_SAMPLE_DATA = { FEATURES };
static const uint16_t sample_classes[SAMPLES] GFL_SAMPLE_DATA = { CLASSES };

#endif
