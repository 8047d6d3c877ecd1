/* The flash memory is the file NAME.gossipfl, beside ESPHome's preferences. */
#ifdef USE_HOST
#include "board.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <vector>

#include "esphome/core/application.h"

namespace esphome::gossipfl {

Readings readings;
static int file = -1;

int64_t board_ms() { return static_cast<int64_t>(millis_64()); }

const char *board_start()
{
    const char *home = getenv("HOME");
    std::filesystem::path path = std::filesystem::path(home ? home : ".") / ".esphome" / "prefs";
    std::error_code ignored; /* `open` fails as well */
    std::filesystem::create_directories(path, ignored);
    path /= std::string(App.get_name().c_str()) + ".gossipfl";
    file = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return file < 0 ? "cannot write to ~/.esphome/prefs" : nullptr;
}

void board_stop() {}

bool board_flash(void *, gfl_flash what, uint32_t offset, uint8_t *bytes, uint32_t count)
{
    if (what == GFL_FLASH_READ)
        return pread(file, bytes, count, offset) == count;
    std::vector<uint8_t> erased(what == GFL_FLASH_ERASE ? count : 0, 0xFF);
    return pwrite(file, erased.empty() ? bytes : erased.data(), count, offset) == count && !fsync(file);
}

}  // namespace esphome::gossipfl
#endif
