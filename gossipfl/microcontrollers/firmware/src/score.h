/* How well a device predicts values that it has not trained on yet. */
#ifndef GFL_SCORE_H
#define GFL_SCORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "config.h"

#ifdef __cplusplus
extern "C" {
#endif

/* checked: predictions that were compared with the truth.
 * left_out: readings or samples that were faults.
 * unusual: predictions that were far from the truth.  is_unusual: the last one was.
 * squares: the mean squared error of about the last 96 predictions.
 * naive_squares: the same for "the same as now"; 0 unless the device forecasts, like the next two.
 * unchanged_s: for how long the reading has been the same, once that is four times the time ahead.
 * outside: the number of the last readings that were all above the range; negative: below it. */
struct gfl_score {
    uint32_t checked;
    uint32_t left_out;
    uint32_t unusual;
    float squares;
    float naive_squares;
    uint32_t unchanged_s;
    int32_t outside;
    bool is_unusual;
};

#if GFL_VALUES
/* Adds the squared errors of one prediction.  harmless: a squared error that is never unusual. */
void gfl_score_add(struct gfl_score *score, float square, float naive_square, float harmless);

/* The square root, to six digits: gfl_root(score.squares) is the error in the unit of the values. */
float gfl_root(float x);

/* Writes the message REPORT, and returns its length in bytes.  skipped: adds to `left_out`. */
size_t gfl_write_report(uint8_t *out, const struct gfl_score *score, uint32_t skipped);
#endif

#ifdef __cplusplus
}
#endif

#endif
