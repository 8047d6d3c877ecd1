"""Does a value describe the logger, such as its radio or its battery, and not the machine?"""

from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_part, has_word, name_words

# Volts of a cell that powers a sensor. Larger batteries are machines.
_CELL_MAX_V: Final = 4.5
_QUANTITIES: Final = ("", "share", "voltage", "duration", "level", "information", "data rate")

_has_logger_word: Final = has_word(
    r"up ?time|rssi|lqi|link ?quality|snr|dbm|signal (?:strength|level|quality)|wi ?fi"
    r"|heap|free ?(?:heap|mem|memory|ram)|(?:boot|restart|reboot|mqtt) count|millis|f ?cnt"
    r"|last seen|(?:switch|cover|light) \d temperature t ?[cf]"  # inside a Shelly relay
)
# The power of a `wifi_plug` and the temperature of a `compost_heap` are readings.
_ends_with_reading: Final = has_part(
    r"(?:temp|temperature?|humidity|power|energy|pressure|current|state|contact|output) ?\d*$"
    r"(?<!battery state)(?<!wifi state)(?<!tx power)"
)
_ends_with_battery: Final = ends_with(
    r"(?:v ?bat+|bat+|battery|batterie|akku)"
    r"(?: (?:level|percent|percentage|pct|state|status|m ?v|voltage|volts?|v|ok|low))*"
)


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
    is_in_millivolts = 1000 <= middle <= 1000 * _CELL_MAX_V
    return not is_voltage or middle <= _CELL_MAX_V or is_in_millivolts
