"""Can a column add up, as a meter does, or is it a level that only happens to rise?"""

from typing import Final

from gossipfl.common.vocabulary.names import has_part, has_word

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


def names_content(name: str) -> bool:
    return _has_content(name) and not _has_count(name)


def names_level(name: str) -> bool:
    return _ends_with_level(name) or (_has_level(name) and not _has_count(name))
