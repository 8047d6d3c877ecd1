/* A sensor of ESPHome whose state is the prediction for another one. It reaches its gateway over UDP. */
#pragma once

#include <memory>

#include "esphome/components/binary_sensor/binary_sensor.h"
#include "esphome/components/sensor/sensor.h"
#include "esphome/components/socket/socket.h"
#include "esphome/core/component.h"
#include "forecast.h"

namespace esphome::gossipfl {

class ForecastSensor : public sensor::Sensor, public Component {
public:
    ForecastSensor(sensor::Sensor *source, const char *gateway, uint16_t port, const char *code)
        : source_(source), gateway_(gateway), number_(port), code_(code)
    {
    }

    void set_error(sensor::Sensor *error) { error_ = error; }
    void set_naive_error(sensor::Sensor *error) { naive_error_ = error; }
    void set_unusual(binary_sensor::BinarySensor *unusual) { unusual_ = unusual; }

    /* The chip's random numbers, on which the keys depend, are secure only while the radio is on. */
    float get_setup_priority() const override { return setup_priority::AFTER_WIFI; }
    void setup() override;
    void loop() override;
    void dump_config() override;
    void on_shutdown() override;

protected:
    const char *start_();
    void observe_(float reading);
    static void send_(void *context, const uint8_t *bytes, size_t count);
    static size_t receive_(void *context, uint8_t *bytes, size_t room);

    sensor::Sensor *source_, *error_{}, *naive_error_{};
    binary_sensor::BinarySensor *unusual_{};
    const char *gateway_;
    uint16_t number_;
    const char *code_, *problem_{};
    std::unique_ptr<socket::Socket> wire_;
    sockaddr_storage address_{};
    socklen_t address_bytes_{};
    /* The datagram from which the agent reads, and the bytes that it has taken. */
    uint8_t datagram_[GFL_WIRE_MAX];
    size_t length_{}, taken_{};
    gfl_port port_{};
    gfl_agent agent_{};
};

}  // namespace esphome::gossipfl
