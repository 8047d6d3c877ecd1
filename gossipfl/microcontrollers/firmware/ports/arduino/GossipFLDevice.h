/* The C library for Arduino sketches, on chips of the ESP32 family.
 *
 *     GossipFLSamples samples;
 *     GossipFLDevice device(samples);
 *
 *     void setup() { device.begin("192.168.1.10", 7412, "the code of `gateway enrol`"); }
 *     void loop()  { device.poll(); }
 */
#ifndef GOSSIPFL_DEVICE_H
#define GOSSIPFL_DEVICE_H

#include <Arduino.h>

#include "classes.h"
#include "forecast.h"
#include "gossipfl_esp.h"
#include "log.h"
#include "ring.h"
#include "window.h"

#ifndef GFL_FEATURES
#error "write the file gossipfl_cluster.h: gossipfl device library arduino FOLDER"
#endif

/* Samples that the device keeps. Those of a feature extractor get about 32 kB. */
#ifndef GFL_RING_ROOM
#ifdef GFL_WINDOW_ROWS
#define GFL_RING_ROOM (8192 / GFL_FEATURES + 1)
#else
#define GFL_RING_ROOM 200
#endif
#endif

/* The newest samples. With RTC_DATA_ATTR, they survive deep sleep. */
struct GossipFLSamples {
#ifdef GFL_AHEAD_S
    struct gfl_forecast forecast;
#elif GFL_VALUES
    struct gfl_value_ring ring;
    float rows[GFL_RING_ROOM][GFL_FEATURES + GFL_VALUES];
#else
    struct gfl_ring ring;
    float features[GFL_RING_ROOM][GFL_FEATURES];
    uint16_t classes[GFL_RING_ROOM];
#endif
};

class GossipFLDevice {
public:
    explicit GossipFLDevice(GossipFLSamples &samples) : samples_(samples) {}

    /* Reaches the gateway over UDP, a serial line that has begun, or a broker. The code is needed once.
     * Returns false and prints the reason if the device cannot start.
     *
     * With a serial line, call WiFi.mode(WIFI_STA) before: the chip's random numbers, on which the keys
     * depend, are secure only while the radio is on. */
    bool begin(const char *gateway, uint16_t number, const char *code);
    bool begin(Stream &line, const char *code);
    bool begin(const gossipfl_broker &broker, const char *code);

    /* Call it in each loop. It takes at most one training step. */
    void poll() { gfl_poll(&agent_); }

#if GFL_VALUES
    /* The root mean squared error of the recent predictions, and whether the last one was far off. */
    float error() const { return gfl_root(agent_.score.squares); }
    bool isUnusual() const { return agent_.score.is_unusual; }
#endif

#ifdef GFL_AHEAD_S
    /* Takes a reading, and returns the one that it predicts; see gfl_observe in forecast.h. */
    float observe(float reading, uint32_t elapsedMs)
    {
        return gfl_observe(&agent_, &samples_.forecast, reading, elapsedMs);
    }

    /* The error of "the same as now". */
    float naiveError() const { return gfl_root(agent_.score.naive_squares); }
#elif GFL_VALUES
    /* See gfl_learn and gfl_predict in values.h. */
    bool add(const float (&features)[GFL_FEATURES], const float (&values)[GFL_VALUES])
    {
        return gfl_learn(&agent_, &samples_.ring, features, values);
    }
    bool predict(const float (&features)[GFL_FEATURES], float (&values)[GFL_VALUES])
    {
        return gfl_predict(&agent_, features, values);
    }
#elif defined GFL_WINDOW_ROWS
    /* As below, for a window of readings, row after row. The device keeps only its features.
     * unit: what a reading of 1 is in the cluster's data, such as GFL_WAV_UNIT. */
    bool add(const float (&window)[GFL_WINDOW_READINGS], const char *name)
    {
        return gfl_ring_add(&samples_.ring, features(window), gfl_class_number(name));
    }
    bool add(const int16_t (&window)[GFL_WINDOW_READINGS], float unit, const char *name)
    {
        return gfl_ring_add(&samples_.ring, features(window, unit), gfl_class_number(name));
    }
    const char *classify(const float (&window)[GFL_WINDOW_READINGS])
    {
        return gfl_class_name(gfl_classify(&agent_, features(window), nullptr));
    }
    const char *classify(const int16_t (&window)[GFL_WINDOW_READINGS], float unit)
    {
        return gfl_class_name(gfl_classify(&agent_, features(window, unit), nullptr));
    }
#else
    /* Adds a sample. Returns false if the cluster has no class of this name. */
    bool add(const float (&features)[GFL_FEATURES], const char *name)
    {
        return gfl_ring_add(&samples_.ring, features, gfl_class_number(name));
    }

    /* The class of a sample, or "unknown" while there is no model. */
    const char *classify(const float (&features)[GFL_FEATURES])
    {
        return gfl_class_name(gfl_classify(&agent_, features, nullptr));
    }
#endif

    /* Announces a pause. Then poll until `asleep`, and switch off. */
    void sleep(uint32_t seconds) { gfl_sleep(&agent_, seconds); }
    bool asleep() const { return agent_.phase == GFL_ASLEEP; }

    /* For functions of gossipfl.h. */
    gfl_agent *agent() { return &agent_; }

private:
    bool start(bool ready, const char *code);
#ifdef GFL_WINDOW_ROWS
    /* They print a problem of the readings. */
    const float *features(const float *window);
    const float *features(const int16_t *window, float unit);

    float features_[GFL_FEATURES] = {};
#endif

    GossipFLSamples &samples_;
    gfl_agent agent_ = {};
    gfl_port port_ = {};
};

#endif
