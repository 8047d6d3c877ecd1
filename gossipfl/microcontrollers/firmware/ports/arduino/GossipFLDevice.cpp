#include "GossipFLDevice.h"

static void print_line(void *, const char *line)
{
    Serial.print("gossipfl: ");
    Serial.println(line);
}

static void send_bytes(void *line, const uint8_t *bytes, size_t count)
{
    static_cast<Stream *>(line)->write(bytes, count);
}

static size_t receive_bytes(void *line, uint8_t *bytes, size_t room)
{
    Stream *stream = static_cast<Stream *>(line);
    size_t count = 0;
    while (count < room && stream->available() > 0)
        bytes[count++] = static_cast<uint8_t>(stream->read());
    return count;
}

bool GossipFLDevice::begin(const char *gateway, uint16_t number, const char *code)
{
    return start(gossipfl_esp_udp(&port_, gateway, number), code);
}

bool GossipFLDevice::begin(const gossipfl_broker &broker, const char *code)
{
    return start(gossipfl_esp_mqtt(&port_, &broker), code);
}

bool GossipFLDevice::begin(Stream &line, const char *code)
{
    bool ready = gossipfl_esp_port(&port_, 0);
    port_.send = send_bytes;
    port_.receive = receive_bytes;
    port_.context = &line;
    return start(ready, code);
}

#ifdef GFL_WINDOW_ROWS
const float *GossipFLDevice::features(const float *window)
{
    if (const char *problem = gfl_window_features(window, features_))
        print_line(nullptr, problem);
    return features_;
}

const float *GossipFLDevice::features(const int16_t *window, float unit)
{
    if (const char *problem = gfl_window_features_int16(window, unit, features_))
        print_line(nullptr, problem);
    return features_;
}
#endif

bool GossipFLDevice::start(bool ready, const char *code)
{
    if (!ready) {
        print_line(nullptr, "no connection, or no partition \"gossipfl\": copy partitions.csv beside the sketch");
        return false;
    }
#ifdef GFL_AHEAD_S
    gfl_start(&agent_, &port_, gfl_forecast_samples(&samples_.forecast));
#else
    if (!samples_.ring.samples.read) /* after power-on, but not after deep sleep */
#if GFL_VALUES
        gfl_value_ring_start(&samples_.ring, samples_.rows[0], GFL_RING_ROOM);
#else
        gfl_ring_start(&samples_.ring, GFL_FEATURES, GFL_CLASSES, samples_.features[0],
                       samples_.classes, GFL_RING_ROOM);
#endif
    gfl_start(&agent_, &port_, &samples_.ring.samples);
#endif
    bool enrolled = gfl_enrolled(&agent_) || gfl_enrol(&agent_, code);
    gfl_log_to(&agent_, print_line, nullptr); /* prints the reason if it is not */
    return enrolled;
}
