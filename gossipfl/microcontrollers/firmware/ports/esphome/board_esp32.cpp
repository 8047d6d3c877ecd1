#ifdef USE_ESP32
#include "board.h"

#include "esp_attr.h"
#include "esp_partition.h"
#include "esp_private/esp_clk.h"
#include "esp_timer.h"

namespace esphome::gossipfl {

RTC_DATA_ATTR Readings readings;
static RTC_DATA_ATTR int64_t stopped_ms, stopped_rtc_ms;
static int64_t offset_ms;
static const esp_partition_t *partition;

/* This clock runs during deep sleep. It is too inexact to measure the time awake as well. */
static int64_t rtc_ms() { return static_cast<int64_t>(esp_clk_rtc_time() / 1000); }

int64_t board_ms() { return offset_ms + esp_timer_get_time() / 1000; }

const char *board_start()
{
    if (stopped_rtc_ms)
        offset_ms = stopped_ms + rtc_ms() - stopped_rtc_ms - esp_timer_get_time() / 1000;
    partition = esp_partition_find_first(ESP_PARTITION_TYPE_DATA, ESP_PARTITION_SUBTYPE_ANY, "gossipfl");
    if (!partition || partition->size < 2 * GFL_SLOT_BYTES)
        return "no partition \"gossipfl\": install once by USB, because other updates keep the partitions";
    if (partition->encrypted && GFL_FLASH_WORD % 16)
        return "the partition is encrypted: add the build flag -DGFL_ENCRYPTED_FLASH";
    return nullptr;
}

void board_stop()
{
    stopped_ms = board_ms();
    stopped_rtc_ms = rtc_ms();
}

bool board_flash(void *, gfl_flash what, uint32_t offset, uint8_t *bytes, uint32_t count)
{
    if (what == GFL_FLASH_READ)
        return esp_partition_read(partition, offset, bytes, count) == ESP_OK;
    if (what == GFL_FLASH_PROGRAM)
        return esp_partition_write(partition, offset, bytes, count) == ESP_OK;
    return esp_partition_erase_range(partition, offset, count) == ESP_OK;
}

}  // namespace esphome::gossipfl
#endif
