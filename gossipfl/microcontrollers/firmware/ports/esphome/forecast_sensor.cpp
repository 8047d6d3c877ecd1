#include "forecast_sensor.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "board.h"
#include "esphome/components/network/util.h"
#include "esphome/core/helpers.h"
#include "esphome/core/log.h"
#include "log.h"

namespace esphome::gossipfl {

static const char *const TAG = "gossipfl";

static uint32_t clock_ms(void *) { return static_cast<uint32_t>(board_ms()); }

static void draw_bytes(void *, uint8_t *bytes, size_t count)
{
    if (!random_bytes(bytes, count))
        abort(); /* the keys would be predictable */
}

static void print_line(void *context, const char *line)
{
    if (static_cast<gfl_agent *>(context)->statistics.refusal)
        ESP_LOGW(TAG, "%s", line);
    else
        ESP_LOGD(TAG, "%s", line);
}

void ForecastSensor::send_(void *context, const uint8_t *bytes, size_t count)
{
    auto &self = *static_cast<ForecastSensor *>(context);
    /* Errors are ignored, because the device repeats lost requests. */
    self.wire_->sendto(bytes, count, 0, reinterpret_cast<sockaddr *>(&self.address_), self.address_bytes_);
}

size_t ForecastSensor::receive_(void *context, uint8_t *bytes, size_t room)
{
    auto &self = *static_cast<ForecastSensor *>(context);
    if (self.taken_ == self.length_) {
        self.length_ = std::max<ssize_t>(0, self.wire_->read(self.datagram_, sizeof self.datagram_));
        self.taken_ = 0;
    }
    size_t count = std::min(self.length_ - self.taken_, room);
    memcpy(bytes, self.datagram_ + self.taken_, count);
    self.taken_ += count;
    return count;
}

/* Returns null, or the reason why the device cannot learn. */
const char *ForecastSensor::start_()
{
    if (const char *problem = board_start())
        return problem;
    address_bytes_ = socket::set_sockaddr(reinterpret_cast<sockaddr *>(&address_), sizeof address_, gateway_, number_);
    wire_ = socket::socket(AF_INET, SOCK_DGRAM, IPPROTO_IP);
    if (!address_bytes_ || !wire_ || wire_->setblocking(false))
        return "cannot open a UDP socket";
    port_ = { send_, receive_, clock_ms, draw_bytes, board_flash, this };
    gfl_start(&agent_, &port_, gfl_forecast_samples(&readings.forecast));
    if (agent_.phase == GFL_UNENROLLED && !gfl_enrol(&agent_, code_))
        return "the code is mistyped: enter the one that `gossipfl gateway enrol` printed";
    gfl_log_to(&agent_, print_line, &agent_);
    return nullptr;
}

void ForecastSensor::setup()
{
    if ((problem_ = start_())) {
        mark_failed();
        return;
    }
    source_->add_on_state_callback([this](float reading) { observe_(reading); });
    if (source_->has_state())
        observe_(source_->state);
}

void ForecastSensor::loop()
{
    if (network::is_connected())
        gfl_poll(&agent_);
    if (agent_.statistics.refusal)
        status_set_warning();
    else
        status_clear_warning();
}

void ForecastSensor::observe_(float reading)
{
    const int64_t now_ms = board_ms();
    const auto elapsed_ms = static_cast<uint32_t>(std::clamp<int64_t>(now_ms - readings.read_ms, -1, INT32_MAX));
    readings.read_ms = now_ms;
    publish_state(gfl_observe(&agent_, &readings.forecast, reading, elapsed_ms));
    const gfl_score &score = readings.forecast.score;
    if (error_)
        error_->publish_state(score.checked ? gfl_root(score.squares) : NAN);
    if (naive_error_)
        naive_error_->publish_state(score.checked ? gfl_root(score.naive_squares) : NAN);
    if (unusual_)
        unusual_->publish_state(score.is_unusual);
}

void ForecastSensor::on_shutdown() { board_stop(); }

void ForecastSensor::dump_config()
{
    LOG_SENSOR("", "gossipfl", this);
    ESP_LOGCONFIG(TAG, "  Gateway: %s:%u\n  Ahead: %u s", gateway_, number_, GFL_AHEAD_S);
    if (problem_)
        ESP_LOGE(TAG, "%s", problem_);
}

}  // namespace esphome::gossipfl
