"""Removes what loggers write before a line, and recognises the messages of a booting board."""

import re
from typing import Final, NamedTuple

from gossipfl.data.records.boot_lines import is_boot_line
from gossipfl.data.records.lines.values import NotUnderstood

_CLOCK: Final = r"\d{1,2}:\d\d:\d\d(?:\.\d+|,\d{3}(?= ))?"
_DATE: Final = r"(?:\d{4}[-/]\d\d?[-/]\d\d?|\d\d?[./-]\d\d?[./-]\d{4})"
_MOMENT: Final = (
    rf"(?:{_DATE}(?:[T ,;\t](?:{_CLOCK}|\d\d?:\d\d))?|{_CLOCK})"
    r"(?: ?[AP]M)?(?:Z| ?UTC|[-+]\d\d:?\d\d)?"
)
# Seconds since 1970 from 2017 to 2039, also in thousandths and less.
EPOCH: Final = r"(?:1[5-9]|2[01])\d{8}(?:\.\d+|(?:\d{3}){1,3})?"
MOMENT: Final = re.compile(rf"{_MOMENT}|\d\d?:\d\d")
_TIME: Final = re.compile(
    rf"[\[\"]?({_MOMENT}|{EPOCH})[\]\"]?(?: *(?:->|[,;|\t>]|[:-] ) *| +)"
    # The system's log, and seconds since the start, as the kernel and sketches write them.
    r"|[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d (?:\S+ [\w.-]+\[\d+\]: *)?"
    r"|\[ *\d+(?:\.\d+)? ?(?:m?s)?\]:? *|\d+ ?ms: *"
)
_LOG: Final = re.compile(
    r"(?P<idf>[EWIDV]) \([\d:.]+\) (?P<tag>[\w.-]+): *"  # ESP-IDF
    r"|\[[EWIDVC]\]\[[\w.]+:\d+\](?::| \w+\(\):)? *"  # ESPHome, and Arduino on an ESP32
    r"|<(?:err|wrn|inf|dbg)> (?P<module>\w+): *"  # Zephyr
    r"|(?:INFO|DEBUG):\w+:(?=[^\W\d])"  # Python
    r"|\[(?i:info|debug|data)\]:? *|(?:INFO|DEBUG):? +|>+ *|ok (?=T\d?:)"
)
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*m")
_ANY_PROGRAM: Final = {"main", "app", "app_main", "example", "sensor", "sensors", "tag", "data"}
_SYSTEM: Final = re.compile(
    r"boot(?:\.\w+)?|cpu_start|heap_init|spi_flash|esp_\w+|app_(?:init|start)|main_task|efuse_init"
    r"|wifi(?:_init)?|phy(?:_init)?|gpio|sleep|net80211|pp|system_api|task_wdt|uart|coexist"
)
_BOOT: Final = re.compile(
    r"ets |rst[: ]|configsip|clk_drv|mode:[DQ](?:IO|OUT)|load[: ]0x|entry 0x|ho \d|tail \d"
    r"|c(?:hk)?sum|epc1=|(?:PC|A\d+|EXCVADDR|MEPC) +: 0x"
    r"|ESP-ROM|SPIWP|Saved PC|Build:|Backtrace|Guru Med|Core +\d+ +(?:panic|register)"
    r"|MicroPython v|(?i:\[?(?:error|warning|warn)\]?[: ] *[^\W\d]+ )"
)


class Stripped(NamedTuple):
    """time: the line's own time, or "".  tag: the part of the program that has logged it."""

    text: str
    time: str
    tag: str


def strip_prefixes(line: str) -> Stripped:
    """Raises NotUnderstood for the messages of a board's system."""
    time = _TIME.match(line)
    line = line[time.end() :] if time else line
    log = _LOG.match(line)
    line = line[log.end() :] if log else line
    tag = (log and (log["tag"] or log["module"])) or ""
    is_of_boot = _BOOT.match(line) or is_boot_line(line)
    if is_of_boot or _SYSTEM.fullmatch(tag) or (log and log["idf"] == "E"):
        raise NotUnderstood("a message of the board")
    return Stripped(line, (time and time[1]) or "", "" if tag.lower() in _ANY_PROGRAM else tag)


def is_board_message(line: str) -> bool:
    """Whether a port leaves the line out as an error, or as a message of the board's system."""
    try:
        strip_prefixes(_COLOUR.sub("", line).strip())
    except NotUnderstood:
        return True
    return False


def leading_time(line: str) -> str:
    time = _TIME.match(line)
    return (time and time[1]) or ""
