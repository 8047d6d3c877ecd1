/* Predicts the reading of one sensor GFL_AHEAD_S seconds ahead, without labels, files or a clock.
 *
 *     static struct gfl_forecast forecast;
 *
 *     gfl_start(&agent, &port, gfl_forecast_samples(&forecast));
 *     for (;;) {
 *         if (a_minute_has_passed)
 *             later = gfl_observe(&agent, &forecast, read_the_sensor(), 60000);
 *         gfl_poll(&agent);
 *     }
 *
 * It needs the header of a cluster that `gossipfl device cluster` has created. A forecast begins as
 * zeros. To keep it during deep sleep, place it into memory that survives (RTC_DATA_ATTR).
 * docs/reference/firmware.md describes the calls, and which readings are left out. */
#ifndef GFL_FORECAST_H
#define GFL_FORECAST_H

#include "values.h"

#ifdef GFL_AHEAD_S

#ifdef __cplusplus
extern "C" {
#endif

/* The device keeps one level for each step, for a week if that takes at most 4 kB. */
#define GFL_STEPS_AHEAD 4u
#define GFL_DAY_STEPS (86400u * GFL_STEPS_AHEAD / GFL_AHEAD_S)
#define GFL_HISTORY (7 * GFL_DAY_STEPS < 2048 ? 7 * GFL_DAY_STEPS : 2048)

/* Applications read `score` and `expected`, which is what was predicted for the last checked step.
 *
 * levels: the readings as 1 to 65535 over the range; 0: missing.  steps: their number so far.
 * predicted: for each of the next steps, the level that was predicted for it; 0: none.
 * typical: the root mean square of the changes over GFL_AHEAD_S, in levels.
 * inertia: the multiple of a step that usually follows it. It is negative for noise.
 * change: the predicted change, in the unit of the readings.
 * last: the last accepted reading.  previous: the last one within the range that is no error code.
 * repeats: how often `previous` came in a row.  before: the reading before those.
 * spike: the value of the last spike.  doubts: how often in a row it is still left out.
 * trust: for how many more readings a jump needs no confirmation; -1 after a spike.
 * unchanged: the number of steps without a change.  pause_ms: the last valid `elapsed_ms`.
 * gap_ms, due_ms: from `last` until now, and until the next step.
 * jumping: the share of the recent readings that were far from the one before. */
struct gfl_forecast {
    struct gfl_samples samples;
    struct gfl_score score;
    float expected;
    float predicted[GFL_STEPS_AHEAD];
    float typical, inertia, change, last, previous, before, spike, jumping;
    uint32_t steps, unchanged, pause_ms, gap_ms, due_ms;
    uint8_t repeats, doubts;
    int8_t trust;
    uint16_t levels[GFL_HISTORY];
};

/* For gfl_start. It keeps the readings, so call it after each start. */
const struct gfl_samples *gfl_forecast_samples(struct gfl_forecast *forecast);

/* Takes a reading, and returns the one that it predicts for GFL_AHEAD_S later.
 *
 * elapsed_ms: since the previous call, sleep included. Pass a reading at least every GFL_AHEAD_S.
 * A negative time, which is one of 2^31 or more, counts like the previous one.
 * Until there are a model and the readings of GFL_AHEAD_S, the prediction is the reading itself.
 * Returns NaN for a reading that is left out: NaN, outside GFL_LOW to GFL_HIGH, an error code of
 * the sensor, or a sudden jump that the next readings have yet to confirm. */
float gfl_observe(struct gfl_agent *agent, struct gfl_forecast *forecast, float reading,
                  uint32_t elapsed_ms);

#ifdef __cplusplus
}
#endif

#endif
#endif
