#include "forecast.h"

#ifdef GFL_AHEAD_S

#include "bytes.h"

#define AHEAD GFL_STEPS_AHEAD
#define STEP_MS (GFL_AHEAD_S * (1000u / AHEAD))
#define SPAN ((GFL_HIGH) - (GFL_LOW))
#define LEVELS 65534.0f
/* Steps between two readings are interpolated up to this distance, and missing beyond it. */
#define BRIDGED_MS ((AHEAD + 1) * STEP_MS)
#define GAP_MS_MAX 0x7FFFFFFFu
#define DAYS 6u
#define MEAN_STEPS 96u
/* Limit of inputs and targets, in typical changes. It bounds what one sensor can teach. */
#define LIMIT 6.0f
/* A jump is further than NEAR from the last accepted reading, and a spike further than NEAR from both
 * of its neighbours. */
#define FAR (SPAN / 4)
#define NEAR (SPAN / 16)
/* After a true jump, those up to FAR need no confirmation for this number of readings. Otherwise a
 * sensor that moves fast, or is read rarely, would lose every second reading. */
#define TRUSTED 120
/* This number of equal readings in a row is a level, and neither a jump nor a spike. */
#define REPEATS 4u
/* The value of a spike is left out this often in a row. A false value in a fifth of all readings
 * comes more often once in three million readings. */
#define DOUBTS 8u
/* A reading that stays the same for this number of steps is at rest or frozen. It teaches nothing,
 * and is too easy to predict. Fewer steps would be usual for a coarse sensor. */
#define FLAT_STEPS 16u
#define NAN_BITS "\0\0\xC0\x7F"

enum input {
    LAST_STEP, LAST_CHANGE, ABOVE_MEAN, OWN_TREND,
    USUAL_NEXT, USUAL_STEP, USUAL_CHANGE, ABOVE_USUAL, INPUTS
};

static float held(float x, float low, float high)
{
    return x < low ? low : x > high ? high : x;
}

static bool are_apart(float first, float second, float distance)
{
    return first - second > distance || second - first > distance;
}

/* age: steps before the newest one. */
static int32_t level_at(const struct gfl_forecast *forecast, uint32_t age)
{
    if (age >= forecast->steps || age >= GFL_HISTORY)
        return 0;
    return forecast->levels[(forecast->steps - 1 - age) % GFL_HISTORY];
}

static bool has_change(const struct gfl_forecast *forecast, uint32_t age, uint32_t steps)
{
    return level_at(forecast, age) && level_at(forecast, age + steps);
}

/* The change in the steps up to `age`, or 0 if it is unknown. */
static int32_t change_at(const struct gfl_forecast *forecast, uint32_t age, uint32_t steps)
{
    return has_change(forecast, age, steps) ? level_at(forecast, age) - level_at(forecast, age + steps) : 0;
}

static bool is_flat(const struct gfl_forecast *forecast, uint32_t age)
{
    for (uint32_t steps = FLAT_STEPS; steps; steps--)
        if (change_at(forecast, age, steps))
            return false;
    return true;
}

static bool ends_example(const struct gfl_forecast *forecast, uint32_t age)
{
    return has_change(forecast, age, AHEAD) && !is_flat(forecast, age);
}

/* The mean of that change on the earlier days. Half a day without change is added, because a few
 * days say little. */
static float usual_change(const struct gfl_forecast *forecast, uint32_t yesterday, uint32_t steps)
{
    int32_t total = 0, count = 0;
    for (uint32_t age = yesterday, day = 0; day < DAYS; day++, age += GFL_DAY_STEPS) {
        total += change_at(forecast, age, steps);
        count += has_change(forecast, age, steps);
    }
    return (float)total / ((float)count + 0.5f);
}

/* How far the level is above `count` earlier ones that are `stride` steps apart. It is divided by
 * 4, because such distances are larger than changes. */
static float above(const struct gfl_forecast *forecast, uint32_t age, uint32_t stride, uint32_t count)
{
    int32_t total = 0, known = 0;
    for (uint32_t steps = stride; count--; steps += stride) {
        total += change_at(forecast, age, steps);
        known += has_change(forecast, age, steps);
    }
    return (float)total / ((float)known + 0.5f) / 4;
}

/* Writes the inputs of the step at `age`, and behind them its target if that is known. */
static void write_example(const struct gfl_forecast *forecast, uint32_t age, float row[INPUTS + 1])
{
    const uint32_t yesterday = age + GFL_DAY_STEPS;
    row[LAST_STEP] = (float)change_at(forecast, age, 1);
    row[LAST_CHANGE] = (float)change_at(forecast, age, AHEAD);
    row[ABOVE_MEAN] = above(forecast, age, 1, MEAN_STEPS);
    row[OWN_TREND] = forecast->inertia * row[LAST_STEP];
    row[USUAL_NEXT] = usual_change(forecast, yesterday - AHEAD, AHEAD);
    row[USUAL_STEP] = usual_change(forecast, yesterday, 1);
    row[USUAL_CHANGE] = usual_change(forecast, yesterday, AHEAD);
    row[ABOVE_USUAL] = above(forecast, age, GFL_DAY_STEPS, DAYS);
    row[INPUTS] = age < AHEAD ? 0 : (float)change_at(forecast, age - AHEAD, AHEAD);
    for (uint32_t i = 0; i <= INPUTS; i++)
        row[i] = held(row[i] / forecast->typical, -LIMIT, LIMIT);
}

static uint16_t read_example(void *context, uint32_t place, float *row)
{
    const struct gfl_forecast *forecast = context;
    uint32_t age = 0;
    while (age < GFL_HISTORY && !(ends_example(forecast, age) && !place--))
        age++;
    write_example(forecast, age + AHEAD, row);
    return 0;
}

/* Counts the examples, and finds their scale and inertia. */
static void measure(struct gfl_forecast *forecast)
{
    uint32_t count = 0;
    float squares = 0, products = 0, step_squares = 0;
    for (uint32_t age = 0; age < GFL_HISTORY; age++) {
        float change = (float)change_at(forecast, age, AHEAD);
        float step = (float)change_at(forecast, age + AHEAD, 1);
        if (!ends_example(forecast, age))
            continue;
        count++;
        squares += change * change;
        products += change * step;
        step_squares += step * step;
    }
    /* Least squares. A few examples say little, so four typical changes without an effect are added. */
    forecast->inertia = squares > 0 ? products / (step_squares + 4 * squares / (float)count) : 0;
    forecast->typical = count ? gfl_root(squares / (float)count) : 0;
    forecast->samples.count = squares > 0 ? count : 0;
}

static float level_of(float reading)
{
    return 1 + (reading - (GFL_LOW)) * (LEVELS / SPAN);
}

/* Adds a step, and checks the prediction for it.  level: 0 if it is missing. */
static void add_step(struct gfl_forecast *forecast, uint16_t level)
{
    float *predicted = &forecast->predicted[forecast->steps % AHEAD];
    forecast->levels[forecast->steps++ % GFL_HISTORY] = level;
    forecast->unchanged = level && level == level_at(forecast, 1) ? forecast->unchanged + 1 : 0;
    forecast->score.unchanged_s = forecast->unchanged < FLAT_STEPS ? 0 : forecast->unchanged * (STEP_MS / 1000);
    if (forecast->score.unchanged_s) {
        forecast->score.is_unusual = false;
    } else if (level && *predicted > 0) {
        const float unit = SPAN / LEVELS, error = (*predicted - level) * unit;
        const float naive = (float)change_at(forecast, 0, AHEAD) * unit;
        forecast->expected = (GFL_LOW) + (*predicted - 1) * unit;
        /* One step of a coarse sensor is not unusual, even after a day without any. */
        gfl_score_add(&forecast->score, error * error, naive * naive, SPAN / 200 * (SPAN / 200));
    }
    *predicted = 0;
}

/* Adds the steps between the last accepted reading and this one. */
static void add_steps(struct gfl_forecast *forecast, float reading)
{
    const uint32_t gap = forecast->steps ? forecast->gap_ms : 0;
    uint32_t due = forecast->due_ms;
    for (; due <= gap; due += STEP_MS) {
        float share = due < gap ? (float)(gap - due) / (float)gap : 0;
        float level = level_of(reading + share * (forecast->last - reading));
        add_step(forecast, gap <= BRIDGED_MS || due == gap ? (uint16_t)(level + 0.5f) : 0);
    }
    forecast->due_ms = due - gap;
    forecast->gap_ms = 0;
    forecast->last = reading;
}

static void predict(struct gfl_agent *agent, struct gfl_forecast *forecast)
{
    float row[INPUTS + 1], found;
    const float level = (float)level_at(forecast, 0);
    forecast->change = 0;
    if (!forecast->samples.count || level < 1)
        return;
    write_example(forecast, 0, row);
    if (!gfl_predict(agent, row, &found) || found != found)
        return;
    /* Flat steps give no examples, so the model knows only rests that end, and expects that all night. */
    if (row[LAST_STEP] == 0 && row[LAST_CHANGE] == 0 && row[USUAL_NEXT] == 0)
        found = 0;
    found = held(level + held(found, -LIMIT, LIMIT) * forecast->typical, 1, 1 + LEVELS);
    forecast->predicted[(forecast->steps - 1) % AHEAD] = found;
    forecast->change = (found - level) * (SPAN / LEVELS);
}

static bool is_within(struct gfl_score *score, float reading)
{
    if (reading > (GFL_HIGH))
        score->outside = score->outside < 0 ? 1 : score->outside + (score->outside < INT32_MAX);
    else if (reading < (GFL_LOW))
        score->outside = score->outside > 0 ? -1 : score->outside - (score->outside > -INT32_MAX);
    else if (reading == reading)
        score->outside = 0;
    return reading == reading && !score->outside;
}

/* The error codes of sensors recur exactly: that of the DS18B20, and the value of the last spike. */
static bool is_error_code(struct gfl_forecast *forecast, float reading)
{
#ifdef GFL_POWER_ON
    if (reading == GFL_POWER_ON)
        return !forecast->steps || are_apart(reading, forecast->last, 1);
#endif
    if (!forecast->doubts)
        return false;
    const bool recurs = reading == forecast->spike && are_apart(reading, forecast->last, NEAR);
    forecast->doubts = (uint8_t)(recurs ? forecast->doubts - 1u : DOUBTS);
    return recurs;
}

/* Notes spikes, and returns whether the reading confirms the previous one, which was left out. */
static bool follow(struct gfl_forecast *forecast, float reading)
{
    const float previous = forecast->previous;
    const bool jumps = are_apart(reading, previous, FAR);
    forecast->previous = reading;
    forecast->jumping += ((float)jumps - forecast->jumping) / 16;
    if (forecast->steps && reading == previous) {
        forecast->repeats = (uint8_t)(forecast->repeats + (forecast->repeats < REPEATS));
        return forecast->repeats == REPEATS;
    }
    if (forecast->repeats < REPEATS && are_apart(previous, reading, NEAR)
        && are_apart(previous, forecast->before, NEAR) && !are_apart(reading, forecast->before, NEAR)) {
        forecast->spike = previous;
        forecast->doubts = DOUBTS;
        forecast->trust = -1;
    }
    forecast->before = previous;
    forecast->repeats = 1;
    return !jumps && previous != forecast->last;
}

/* A jump counts once it is confirmed. After a spike that takes two readings, because spikes also come
 * in pairs. A sensor that jumps far all the time is broken. */
static bool is_plausible(struct gfl_forecast *forecast, float reading)
{
    if (!is_within(&forecast->score, reading) || is_error_code(forecast, reading))
        return false;
    if (!forecast->steps)
        forecast->last = forecast->previous = forecast->before = reading;
    const bool waits = are_apart(reading, forecast->last, forecast->trust > 0 ? FAR : NEAR);
    const bool is_confirmed = follow(forecast, reading);
    if (forecast->jumping > 0.25f || (waits && !is_confirmed))
        return false;
    if (forecast->trust < 0) {
        forecast->trust = waits ? 0 : -1;
        return !waits;
    }
    if (are_apart(reading, forecast->last, NEAR))
        forecast->trust = TRUSTED;
    else if (forecast->trust)
        forecast->trust--;
    return true;
}

const struct gfl_samples *gfl_forecast_samples(struct gfl_forecast *forecast)
{
    forecast->samples = (struct gfl_samples){ forecast->samples.count, INPUTS, GFL_CLASSES,
                                              read_example, forecast };
    return &forecast->samples;
}

float gfl_observe(struct gfl_agent *agent, struct gfl_forecast *forecast, float reading,
                  uint32_t elapsed_ms)
{
    const uint32_t steps = forecast->steps, room = GAP_MS_MAX - forecast->gap_ms;
    float later = gfl_load_float((const uint8_t *)NAN_BITS);
    /* A larger number was negative: a clock has been set back. The previous pause is the best guess. */
    if (elapsed_ms <= GAP_MS_MAX)
        forecast->pause_ms = elapsed_ms;
    forecast->gap_ms += forecast->pause_ms < room ? forecast->pause_ms : room;
    if (is_plausible(forecast, reading)) {
        add_steps(forecast, reading);
        if (forecast->steps != steps) {
            measure(forecast);
            predict(agent, forecast);
        }
        later = held(reading + forecast->change, GFL_LOW, GFL_HIGH);
    } else {
        forecast->score.left_out++;
    }
    agent->score = forecast->score;
    return later;
}

#endif
