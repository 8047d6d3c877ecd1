/* The rows from which the process learns. */
#ifndef GFL_ROWS_H
#define GFL_ROWS_H

#include "model.h"

/* The rows that were compiled in. Returns false if there are none. */
bool compiled_rows(struct gfl_samples *samples);

/* The rows of a file that `gossipfl device samples` has written. Returns false if it is not such a
 * file. */
bool read_rows(struct gfl_samples *samples, const char *path);

#endif
