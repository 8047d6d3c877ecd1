"""Recognises the lines of a starting chip, in tables and between named values."""

import re
from typing import Final

# The ROM of an ESP32 prints these lines at each restart, also from deep sleep. With their many
# numbers and commas, they would pass for rows.
_BOOT_LINE: Final = re.compile(
    r"\s*(?:ets [A-Z][a-z]{2} +\d|ESP-ROM:|Build:[A-Z][a-z]{2} |configsip: |mode:[DQ](?:IO|OUT),"
    r"|(?:rst:|clk_drv:|SPIWP:|Saved PC:|load:|entry )0x|ho \d+ tail "
    # The Wi-Fi library of an ESP8266
    r"|(?:bcn \d+|aid \d+|(?:add|del) if\d|connected with .*, channel \d+)\s*$|pm open,"
    r"|mode : (?:sta|softAP)\(|dhcp (?:server|client) start|state: \d -> \d \(|ip:[\d.]+,mask:)"
)


def is_boot_line(line: str) -> bool:
    return _BOOT_LINE.match(line) is not None
