"""Does a column add up as a meter does, describe its logger, or explain what a machine does?"""

from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_part, has_word, name_words

_SUMS: Final = r"totals?|sum|meter|counter|cumulative|accumulated|\w*zähler\w*|gesamt\w*"
_TOTALS: Final = rf"{_SUMS}|lifetime|odometer|today|daily|session|heute"
_USES: Final = r"consumption|consumed|usage|\w*verbrauch"
_COUNTS: Final = r"hours?|counts?|cycles|starts|\w*stunden"
_LEVELS: Final = r"pressure(?: drop)?|\w*druck|temperature?|humidity"
# What a tank or a scale shows. Its unit can be that of a meter.
_CONTENTS: Final = r"level|tank|fill|füllstand|pegel|weight|gewicht|depth|height|thickness|wear"
# Quantities that cannot be added up, and the statistics that loggers compute only of these.
_MOMENTARY: Final = (
    r"temp|dp|delta p|moisture|concentration|co ?2|t?voc|ph|conductivity|turbidity|viscosity"
    r"|density|vibration|speed|velocity|acceleration|frequency|torque|force|strain|voltage"
    r"|resistance|rms|amplitude|mean|avg|average"
)

names_total: Final = has_word(_TOTALS)
names_amount: Final = has_word(
    rf"{_USES}|energy|energie|\w*verbruik|consommation|consumo|yield|ertrag|rain|rainfall|regen"
    r"|precip|precipitation|niederschlag|pulses|impulse|visitors|steps|cost|costs"
)
names_rate: Final = has_word(
    r"rate|intensity|probability|chance|price|power|leistung|voltage|current|factor|frequency"
    r"|temp|temperature|cpu|memory|disk"
)
# What is in a battery or a tank, unless the name also says that it flows in or out.
names_store: Final = has_word(
    r"soc|stored|remaining|available|level|capacity|content|state of (?:charge|energy)|tank"
    r"|reservoir|cistern|\w*stand|\w*inhalt|\w*kapazität|battery|batt?|batterie|akku|speicher"
)
names_flow: Final = has_word(
    rf"{_TOTALS}|{_USES}|(?:dis)?charg(?:ed|ing)|discharge|input|output|out|import\w*|export\w*"
    r"|throughput|added|used|\w*ladung|to|from"
)
# It counts the use of a machine, or is a clock, and shows no fault.
names_counter: Final = has_word(
    rf"{_COUNTS}|hrs|run ?time|counter|odometer|\w*laufzeit|\w*zähler|minute|weekday"
    r"|day of (?:week|year)"
)
_has_content: Final = has_word(_CONTENTS)
_has_level: Final = has_word(rf"{_LEVELS}|{_CONTENTS}|{_MOMENTARY}")
_ends_with_level: Final = has_part(rf"(?:{_LEVELS})$")
_has_count: Final = has_word(
    rf"{_SUMS}|{_USES}|{_COUNTS}|time|energy|runtime|alarms|events|used|produced|saved|avoided"
    r"|emissions?"
)

# Volts of a cell that powers a sensor. Larger batteries are machines.
_CELL_MAX_V: Final = 4.5
_OF_LOGGERS: Final = (
    "",
    "share",
    "voltage",
    "duration",
    "level",
    "information",
    "data rate",
)

_has_logger_word: Final = has_word(
    r"up ?time|rssi|lqi|link ?quality|snr|dbm|signal (?:strength|level|quality)|wi ?fi"
    r"|(?:free)?heap|free (?:mem|memory|ram)|(?:boot|restart|reboot|mqtt) count|millis|f ?cnt"
    r"|last seen|(?:switch|cover|light) \d temperature t ?[cf]"  # inside a Shelly relay
)
# The power of a `wifi_plug` and the temperature of a `compost_heap` are readings.
_ends_with_reading: Final = has_part(
    r"(?:temp|temperature?|humidity|power|energy|pressure|current|state|contact|output) ?\d*$"
    r"(?<!battery state)(?<!wifi state)(?<!tx power)"
)
_ends_with_battery: Final = ends_with(
    r"(?:vcc|v ?bat+|bat+|battery|batterie|akku)"
    r"(?: (?:level|percent|percentage|pct|state|status|m ?v|voltage|volts?|v|ok|low))*"
)

# The weather and set points explain what a machine does.
names_weather: Final = has_word(
    r"amb|ambient|outdoors?|outside|exterior|weather|oat|oa temp\w*|irradia\w+|insolation|ghi|poa"
    r"|(?:solar|global) radiation|wind|windspeed|ws|gusts?|rain|rainfall|precip|precipitation"
    r"|au(?:ss|ß)en\w*|umgebung\w*|wetter|\w*einstrahlung|windgeschwindigkeit|regen|buiten\w*"
)
names_demand: Final = has_word(
    r"set ?points?|set ?temp\w*|setpt|stpt|sp|target|desired|commanded|command|cmd|demand"
    r"|occupancy|occupied|soll\w*|\w+soll|\w*sollwert"
)
# Of the settings of a device, these are also readings.
names_setpoint: Final = has_part(r"set ?point|target|(?:^|system |hvac |operating )mode$")


def names_content(name: str) -> bool:
    return _has_content(name) and not _has_count(name)


def names_level(name: str) -> bool:
    return _ends_with_level(name) or (_has_level(name) and not _has_count(name))


def names_logger(name: str) -> bool:
    return _has_logger_word(name) and not _ends_with_reading(name)


def names_diagnostic(name: str, quantity: str, middle: float) -> bool:
    """Whether a column describes its logger.  quantity: of its unit.  middle: a usual value."""
    if quantity not in _OF_LOGGERS:
        return False
    if names_logger(name):
        return True
    words = name_words(name)
    if words.endswith("signal"):  # in dBm
        return middle < -20
    if not _ends_with_battery(name) or quantity not in ("", "share", "voltage"):
        return False
    is_voltage = quantity == "voltage" or "volt" in words or "vcc" in words
    is_in_millivolts = 1000 <= middle <= 1000 * _CELL_MAX_V
    return not is_voltage or middle <= _CELL_MAX_V or is_in_millivolts
