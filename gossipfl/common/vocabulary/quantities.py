"""What a name says about the quantity that a column measures, and about its unit.

`data/cells/unit_table.py` has the units themselves.
"""

import re
from functools import lru_cache
from typing import Final

from gossipfl.common.vocabulary.names import (
    CACHED_NAMES,
    UNIT_LENGTH,
    has_part,
    has_word,
    is_only,
    name_words,
    split_unit,
)

# The words for each quantity. Where `unit_table.py` knows a quantity, it has the same name here.
_WORDS: Final = {
    "temperature": r"\w*temp|temp(?:in|out)?\d?[cf]?|\w*temp[eé]ratur\w*|ds18\w*|dallas",
    "humidity": r"hum|\w*humid\w*|\w*feucht\w*",
    "pressure": r"press|\w*press(?:ure|ion|ao|ão)\w*|presi[oó]n|\w*druck|dp",
    "flow": r"\w*flow(?:rate)?|\w*durchfluss|débit|caudal",
    "current": r"curr|current|\w*strom|courant|corriente",
    "power": r"\w*power|watts?|\w*leistung|puissance|potencia",
    "voltage": r"volt\w*|\w*spannung|tension",
    "speed": r"\w*speed\w*|wind|velocity|vitesse|velocidad|\w*geschwindigkeit",
    "energy": r"\w*energy|[eé]nergie|energ[ií]a",
    "rain": r"rain\w*|regen|precip|precipitation|niederschlag",
    "light": r"lux|bright\w*",
    "other": r"level|batt\w*|position|percent\w*|rssi|snr",
}
_QUANTITIES: Final = {name: has_word(rf"(?:{words})\d*") for name, words in _WORDS.items()}
_CLIMATE: Final = {"temperature", "humidity", "pressure"}
_DRIVEN: Final = {
    *("energy", "rain"),
    *("power", "apparent power", "reactive power", "current", "flow", "mass flow", "volume"),
    *("speed", "rotation", "frequency", "torque", "light", "irradiance", "data rate", "duration"),
}
_DIRECTIONS: Final = r"\w*direction|wind ?dir|wdir|\w*richtung|heading|azimuth"

# Whole numbers with such a name are no states. A `speed` or a `level` can be one.
names_measurement: Final = has_word(
    r"temp|temperature?|setpoint|humidity|pressure|power|energy|voltage|ppm|lux|price"
    r"|consumption|verbrauch|leistung|solltemperatur"
)
may_name_energy: Final = has_part(
    r"power|energ|watt|consum|produc|generat|demand|solar|grid|electr|leistung|verbrauch"
    r"|(?<![a-z])(?:k?wh?|pv|(?<!cpu )load(?! ?(?:av|\d)))(?![a-z])"
)
# A difference, or what can flow both ways.
may_name_signed: Final = has_word(
    r"price|\w*preis|delta|diff\w*|change|balance|grid|netz\w*"
    r"|(?:net|batt\w*|akku) ?(?:power|current|leistung|strom)"
)
names_sun: Final = has_word(
    r"solar\w*|pv\d*|photovolta\w+|sun|sunshine|sonne\w*|irradia\w+|\w*radiation|ghi|\w*strahlung"
)
# A bearing is also a part of a machine, and degrees are also those of temperatures.
may_name_angle: Final = has_word(
    rf"{_DIRECTIONS}|dir|wd|bearing|yaw|course|compass|angle|deg|\w*winkel"
)
# It is an angle also before its readings have gone round.
names_direction: Final = has_part(_DIRECTIONS)
names_length: Final = has_part("base|height|alt|elev|depth|dist|level|visib|range|length|wave")
# After such a name, a letter is a phase or a channel, and no unit.
has_phases: Final = has_part(
    r"power|volt|curr|energy|watt|amp|freq|phase|chan|line|input|output|port|relay|zone"
    r"|\b(?:[uivpqs]|pf|ch|ac|grid|load|sensor|pump|motor|tank|room|adc)$"
)

# Units that are a word of the name, as in "consumption_kWh" or "PowerW". Single letters are also
# the names of phases and channels, so they count only after the name of their quantity.
_BARE: Final = re.compile(
    r"\b(?:in )?((?:k ?|kilo ?)?(?:w ?h|watt ?hours?)|k ?w|(?:kilo ?)?watts?|[hk]pa|mbar|psi"
    r"|ppm|ppb|km ?h|kph|mph|m3(?: ?h)?|lit(?:er|re)s?|volts?|amps?|celsius|fahrenheit|deg ?[cf]"
    r"|percent|pct|lux|rad|dbm)\b"
)
_AFTER_QUANTITY: Final = (
    re.compile(r"(?:power|leistung|load|demand|pv|solar|grid|consumption)\b.*?\b(?:in )?(w)$"),
    re.compile(r"(?:temp|temperature?)\b.*?\b(?:in )?([cf])$"),
    re.compile(r"(?:pressure|druck)\b.*?\b(?:in )?(bar|pa)$"),
    re.compile(r"(?:voltage|spannung|battery)\b.*?\b(?:in )?(v|m ?v)$"),
    re.compile(r"(?:current|strom)\b.*?\b(?:in )?(m ?a)$"),
    re.compile(r"(?:rain|rainfall|precip|precipitation|regen)\b.*?\b(?:in )?(mm)$"),
)
# A price per kWh is no energy.
_PER: Final = re.compile(r"\b(?:per|pro|price|preis|cost|rate|tariff|eur|usd|gbp|ct|cents?|co2)\b")
_GLUED_UNIT: Final = re.compile(r"temp(?:in)?\d?([cf])$|(?:speed|gust)(mph)$|[rR]ain\w*_(in)$")

_SENSOR: Final = (
    r"(?i)(?<![a-z])(?:acc(?=el|[^a-z]|$)|gyr|magnet|gravity|orientation|baromet|compass)"
)

# Of a fast signal, such as a vibration.
names_signal: Final = has_part(
    r"vib|acc|gyr|emg|ecg|eeg|ekg|audio|sound|signal|wave|\bmic|^[agm]? ?[xyz]$"
)
names_axis: Final = has_part(r"(?:\b[agm]?|acc|accel|gyro?|mag)[xyz]$")
names_sampling_rate: Final = is_only(r"(?:sampl\w* ?(?:rate|freq\w*)|rate|fs|sr|odr)(?: ?hz)?")


@lru_cache(CACHED_NAMES)
def quantities_in(name: str) -> frozenset[str]:
    """The keys of `_WORDS` that a name mentions."""
    return frozenset(each for each, is_in in _QUANTITIES.items() if is_in(name))


@lru_cache(CACHED_NAMES)
def final_quantity(name: str) -> str:
    """The quantity that a name ends with, or "". The words before it say where it is measured."""
    last = re.sub(r" ?\d+$", "", name_words(name)).rpartition(" ")[2]
    return next((each for each, is_in in _QUANTITIES.items() if is_in(last)), "")


def suggests_measurement(name: str) -> bool:
    """Short messages also call a temperature `t`, and the axes of a sensor `x`, `y` and `z`."""
    return bool(quantities_in(name)) or name_words(name) in {*"thpxyz"}


def stops_when_off(name: str, quantity: str) -> bool | None:
    """Whether it falls to 0 when a machine is switched off. None if name and unit do not say.

    quantity: that of its unit, or "".
    """
    if quantity not in ("", "share"):
        return quantity in _DRIVEN
    if final_quantity(name) in _CLIMATE:
        return False
    named = quantities_in(name)
    return bool(named & _DRIVEN) if named - {"other"} else None


def glued_unit(key: str) -> str:
    """The unit at the end of a weather station's key, such as `tempf`, or ""."""
    found = _GLUED_UNIT.search(key)
    return found[found.lastindex or 0] if found else ""


@lru_cache(4096)
def split_bare_unit(name: str) -> tuple[str, str]:
    """The words of a name without a unit that is one of them, and that unit in lower case or ""."""
    words = name_words(name[-UNIT_LENGTH:])
    if _PER.search(words.removesuffix(" per half hour")):
        return words, ""
    for pattern in (_BARE, *_AFTER_QUANTITY):
        found = pattern.search(words)
        if found:
            before = words[: found.start(1)].removesuffix("in ")
            return f"{before}{words[found.end() :]}".strip(), found[1].replace(" ", "")
    return words, ""


def has_doubtful_unit(name: str, quantity: str) -> bool:
    """Whether what looks like a unit of this quantity can well be an ordinary word.

    "Solar Rad." is a radiation, "Temp (min)" a minimum, and "M3 temperature" that of a motor.
    """
    rest, behind = split_unit(name)
    named = final_quantity(rest)
    if behind:
        return behind.lower() == "min" and bool(named)
    return quantity == "angle" or (named in _CLIMATE and quantity not in (named, "share"))


def sensor_in(text: str) -> str:
    """The kind of a phone's sensor that the name of a file has, such as "gyr", or ""."""
    found = re.search(_SENSOR, text)
    return found[0].lower() if found else ""
