#include "score.h"

#include "arithmetic.h"
#include "bytes.h"
#include "messages.h"

#if GFL_VALUES

/* A day of forecasts for an hour ahead. */
#define MEMORY 96u
/* Five times the usual error is unusual, once this number of predictions has shown what is usual. */
#define UNUSUAL_SQUARE 25.0f
#define CHECKED_MIN 24u

void gfl_score_add(struct gfl_score *score, float square, float naive_square, float harmless)
{
    if (gfl_magnitude(square + naive_square) >= GFL_INFINITE)
        return;
    score->is_unusual = score->checked >= CHECKED_MIN && square > harmless
        && square > UNUSUAL_SQUARE * score->squares;
    score->unusual += score->is_unusual;
    score->checked++;
    float count = (float)(score->checked < MEMORY ? score->checked : MEMORY);
    score->squares += (square - score->squares) / count;
    score->naive_squares += (naive_square - score->naive_squares) / count;
}

float gfl_root(float x)
{
    return x < 0x1p-126f ? 0 : gfl_exp(gfl_log(x) / 2);
}

size_t gfl_write_report(uint8_t *out, const struct gfl_score *score, uint32_t skipped)
{
    out[0] = GFL_REPORT;
    gfl_store32(out + 1, score->checked);
    gfl_store32(out + 5, score->left_out + skipped);
    gfl_store32(out + 9, score->unusual);
    gfl_store_float(out + 13, score->squares);
    gfl_store_float(out + 17, score->naive_squares);
    out[21] = score->is_unusual;
    gfl_store32(out + 22, score->unchanged_s);
    gfl_store32(out + 26, (uint32_t)score->outside);
    return 30;
}

#endif
