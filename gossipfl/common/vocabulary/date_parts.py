"""Is a column a part of a date or of a time of day, such as the month?"""

import re
from functools import lru_cache
from typing import Final

from gossipfl.common.vocabulary.names import name_key

# Part -> its smallest and its largest number, and the names of its columns.
PARTS: Final = {
    "year": (1900, 2100, r"year|yr|yyyy|jahr|ann[ée]e|a[ñn]o|anno|jaar|rok"),
    "month": (1, 12, r"month|mon|mo|monat|mois|m[eê]s|mese|maand|miesiąc"),
    "day": (1, 31, r"day|dy|dd|tag|jour|d[íi]a|giorno|dag|dzień|day of month"),
    "day of year": (1, 366, r"doy|day of (the )?year|dayofyear|yday|jday|julian day"),
    "hour": (
        0,
        25,
        r"hour|hr|hh|he|hour ?ending|hour of day|stunde|heure|hora|ora|uur|timme"
        r"|time of day \(hour\)|godzina",
    ),
    "minute": (0, 59, r"minute|min|mn|minuto|minuut|minuta"),
    "second": (0, 60, r"second|sec|sekunde|seconde|segundo|secondo"),
}
# hh_0 to hh_47, H1 to H24
NUMBERED_PERIOD: Final = re.compile(
    r"(?:hh|half[ _-]?hour|h|hr|hour|stunde|period|interval)[ _-]?(\d{1,2})", re.IGNORECASE
)


@lru_cache(maxsize=256)
def part_named(name: str) -> str | None:
    key = re.sub(r"[_\s]+", " ", name_key(name))
    return next((part for part, (*_, names) in PARTS.items() if re.fullmatch(names, key)), None)
