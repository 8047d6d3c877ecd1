"""Does a value describe the logger, such as its radio or its battery, and not the machine?"""

from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_part, has_word, is_only, name_words

# Volts of a cell that powers a sensor. Larger batteries are machines.
_CELL_MAX_V: Final = 4.5
_QUANTITIES: Final = ("", "share", "voltage", "duration", "level", "information", "data rate")
_BATTERY: Final = "v ?bat+|bat+|battery"
_CHARGE: Final = "level|percent|percentage|pct|state|status|m ?v"

_has_logger_word: Final = has_word(
    r"up ?time|rssi|lqi|link ?quality|snr|dbm|signal (?:strength|level|quality)|wi ?fi"
    r"|heap|free (?:mem|memory|ram)|(?:boot|restart|reboot|mqtt) count|millis|f ?cnt|last seen"
    r"|(?:switch|cover|light) \d temperature t ?[cf]"  # inside a Shelly relay
)
# The power of a `wifi_plug` and the temperature of a `compost_heap` are readings.
_ends_with_reading: Final = has_part(
    r"(?:temp|temperature?|humidity|power|energy|pressure|current|state|contact|output) ?\d*$"
    r"(?<!battery state)(?<!wifi state)(?<!tx power)"
)
_ends_with_battery: Final = ends_with(
    rf"(?:{_BATTERY}|batterie|akku)(?: (?:{_CHARGE}|voltage|volts?|v|ok|low))*"
)

# Keys of a sensor's message. A topic or an object that is called `battery` can be a storage system.
names_board: Final = has_word(r"\w+heap|vcc|(?:battery (?:ok|low)|low battery)$")
names_check: Final = ends_with("err|valid")
names_cell: Final = is_only(rf"(?:{_BATTERY})(?: (?:{_CHARGE}))?")
names_cell_voltage: Final = is_only(r"(?:(?:bat+|battery) ?)?(?:voltage|volts?|v)")
names_storage_system: Final = ends_with("power|current|soc|grid|solar|pv")


def names_logger(name: str) -> bool:
    return _has_logger_word(name) and not _ends_with_reading(name)


def names_diagnostic(name: str, quantity: str, middle: float) -> bool:
    """Whether a column describes its logger.  quantity: of its unit.  middle: a usual value."""
    if quantity not in _QUANTITIES:
        return False
    if names_logger(name):
        return True
    words = name_words(name)
    if words.endswith("signal"):  # in dBm
        return middle < -20
    if not _ends_with_battery(name) or quantity not in ("", "share", "voltage"):
        return False
    is_voltage = quantity == "voltage" or "volt" in words
    return not is_voltage or middle <= 0 or is_cell_voltage(middle)


def is_cell_voltage(number: float) -> bool:
    """In volts or in millivolts."""
    return 0 < number <= _CELL_MAX_V or 1000 <= number <= 1000 * _CELL_MAX_V
