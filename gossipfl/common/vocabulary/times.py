"""Whether a name is that of a time, and which unit of time it states.

`cycle_time` is a duration and `t` can be a temperature. So most answers need readings that agree.
"""

import re
from functools import lru_cache
from typing import Final

from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.names import (
    all_words,
    has_part,
    has_word,
    is_only,
    name_key,
    without_unit,
)

_UNITS_S: Final = {
    word: unit_s
    for unit_s, words in (
        (DAY_S, "d days"),
        (HOUR_S, "h hr hrs hour hours"),
        (60.0, "min mins minute minutes"),
        (1.0, "s sec secs second seconds"),
        (1e-3, "ms msec millis millisecond milliseconds"),
        (1e-6, "us μs usec micros microsecond microseconds"),  # casefold makes µ a Greek letter
        (1e-9, "ns nsec nanos nanosecond nanoseconds"),
    )
    for word in words.split()
}
_UPTIMES: Final = {"millis", "micros", "nanos", "ticks", "elapsed", "uptime"}
_TIMES: Final = {
    *("time", "timestamp", "date", "datetime", "when", "ts", "epoch", "unix", "created", "since"),
    *("recorded", "millis", "ms", "ticks", "elapsed", "uptime", "datum", "zeit", "uhrzeit"),
    *("zeitstempel", "zeitpunkt", "tijd", "heure", "fecha", "hora", "hhmm", "datenum"),
    *("tiempo", "tempo", "czas", "tid", "aika"),
}
_TOTALS: Final = {
    *("wh", "kwh", "mwh", "energy", "total", "count", "counter", "pulses", "bytes", "octets"),
    *("meter", "import", "export", "consumption", "verbrauch", "zähler", "zaehler"),
}
_DATES: Final = {
    *("date", "datenum", "datum", "datetime", "day", "fecha", "data", "dato", "jour", "tag"),
    *("yyyymmdd", "yyyymmddhh", "yyyymmddhhmm", "aaaammjj", "aaaammjjhh", "jjjjmmtt"),
}
# t [s], t_ms, seconds. Only whole names, because "Fan (sec)" is a duration and T1 a temperature.
_SECONDS: Final = re.compile(r"t\s*[\[(/_]\s*[mµμun]?s(?:ec)?\s*[\])]?|sec(?:ond)?s?")
_SAMPLE_TIME: Final = re.compile(
    r"(?i)(?:sampl|measur|collect|observ|taken)[a-z]{0,6}[ _-]?(?:at|time|timestamp|ts|date)?"
)
_BEFORE: Final = "(?:period|perioden|interval|intervall|time|date|dt|zeit|mess)?"
_BEHIND: Final = "(?:time|timestamp|date|datetime|ts|utc|zeit|zeitpunkt|datum|tijd|tid)?"
_has_start: Final = has_word(
    f"{_BEFORE}(?:start|starts|started|starting|begin|begins|beginning|from|since|von|ab|anfangs?"
    f"|beginn|d[ée]but|inicio|desde|inizio|van|vanaf|fra|från|od){_BEHIND}",
    all_words,
)
_has_end: Final = has_word(
    f"{_BEFORE}(?:end|ends|ended|ending|stop|stopped|finish|finished|to|until|till?|through|bis"
    f"|ende|fin|hasta|fine|tot|einde?|slutt?|do){_BEHIND}",
    all_words,
)
names_duration: Final = has_word(
    "duration|(?:lade)?dauer|dur[ée]e|duraci[oó]n|durata|duur", all_words
)
names_epoch: Final = has_word("unix|epoch|utc", all_words)
# Names under which a fast signal in a table has its times, and a short series its steps.
SIGNAL_TIMES: Final = ("t", "micros", "nanos", "us", "µs", "ns", "X_Value")
SERIES_STEPS: Final = ("time", "t", "step", "timestep", "sample", "measurement_number")
# Keys of the time in a record of a message, the best first.
MESSAGE_TIMES: Final = ("tst", "time", "timestamp", "ts", "datetime", "date")
# Words of the columns with the bounds of a label in a recording, and of bounds that count rows.
SPAN_STARTS: Final = {"onset", "start", "begin", "tmin"}
SPAN_ENDS: Final = {"offset", "end", "stop", "tmax", "duration"}
SPAN_ROWS: Final = {"row", "rows", "sample", "samples", "index", "idx"}

# The whole name says that it is a time, in a header or in a line of a board.
names_clock: Final = is_only(
    r"(?:(?:unix|utc|local|date|epoch|elapsed) ?)?(?:time ?(?:stamp)?|date|ts|epoch|millis|micros)"
    r"(?: (?:m?s|us|utc))?|t m?s|ms|ticks|elapsed|unix|datum|(?:uhr)?zeit|created(?: at)?"
)
# A key in a message has a time, whatever its value is.
names_stamp: Final = is_only(
    r"time ?stamp(?: \w+)?|time|ts|tst|date ?(?:time|utc)?|epoch|utc|unix ?time"
    r"|last ?(?:seen|active)|(?:last ?)?(?:updated?|changed)|time ?zone|tz"
)
# It has one if its value is as large as a Unix time.
names_unix_time: Final = is_only(
    r"t|dt|tm|lc|ms|now"
    r"|.*(?:time|stamp|\b(?:ts|at|date|epoch|utc|unix|seen|updated?|zeit|sun ?(?:rise|set)))"
    r"(?: m?s)?"
)
# A date, such as `best_before`, is not that of the readings beside it.
names_other_event: Final = has_part(
    r"\b(?:best ?(?:before|by)|(?:use|sell) ?by|bbd|mhd|exp|due|deadline|valid (?:until|to|thru)"
    r"|next|dob|born|built|sun ?(?:rise|set))\b|\b(?:expir|haltbar|warrant|birth|install|commission"
    r"|calibrat|last (?:servic|maint|clean|repair|inspect))"
)
# The first name of an oscilloscope, below settings that are just as wide.
names_seconds: Final = is_only("time|seconds?")
# In a laboratory's export: when a sample was taken, and what has happened to it afterwards.
names_sampling: Final = has_word(r"(?:sampl|collect|taken|drawn|probe|entnahme)\w*")
names_later_step: Final = has_word(
    r"(?:report|receiv|analy|approv|releas|tested|enter|complet|export|eingang)\w*|end|until|to"
)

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


def _words(name: str) -> set[str]:
    """With the unit. Parting `runTime` would change which inputs models get."""
    return set(re.findall(r"[^\W\d_]+", name.casefold()))


def time_unit_s(name: str) -> float:
    """Seconds of the unit that a name states. 0 if it states none, or several as in "h:min"."""
    units = {_UNITS_S[word] for word in all_words(name).split() if word in _UNITS_S}
    return units.pop() if len(units) == 1 else 0.0


def names_time(name: str) -> bool:
    """Whether rising numbers are times, of any size."""
    return bool(_words(name) & _TIMES or _SECONDS.fullmatch(name.strip().casefold()))


def names_count(name: str) -> bool:
    """Whether they are so in a table without other times, as `micros`, `t [h]` and `timeMs` are."""
    words = set(all_words(name).split())
    others = words - _UNITS_S.keys()
    if not others:  # `hours` alone can be those of a shift
        return bool(words & _UPTIMES)
    return others <= {"t", "time", "stamp", "timestamp", *_UPTIMES} and time_unit_s(name) > 0


def names_uptime(name: str) -> bool:
    """Whether times count from a start, and not from 1970."""
    return bool(set(all_words(name).split()) & _UPTIMES) and not names_epoch(name)


def names_no_time(name: str) -> bool:
    """Whether it is a total, which can be as large as the seconds since 1970."""
    return bool(_words(name) & _TOTALS)


def names_date(name: str) -> bool:
    return bool(_words(name) & _DATES)


def names_hour(name: str) -> bool:
    """Whether a word for a time also means the hour of a day."""
    return bool(_words(name) & {"hora", "heure"})


def can_head_times(name: str) -> bool:
    """Whether a cell of a board's header can stand above times."""
    is_short = name in ("", "t", "T", "-")
    return is_short or names_clock(name) or bool(re.search("(?i)time|date", name))


def names_sample_time(name: str) -> bool:
    """Whether a time says when a sample was taken, not when it was sent."""
    return bool(_SAMPLE_TIME.fullmatch(name))


def names_signal_time(name: str) -> bool:
    """Whether rising numbers in a capture of a fast signal are its times."""
    return bool(re.search(r"(?i)time|stamp|tick|clock|zeit|sec|^(ts|x|[mun]?s)$", name))


def names_line_counter(name: str) -> bool:
    """Whether a value rises evenly from one sample to the next, and so shows lost lines."""
    times = ("t", "time", "timestamp", "ms", "us", "millis", "micros")
    return name_key(without_unit(name)) in (*times, "n", "count", "seq")


def names_start(name: str) -> bool:
    """Whether a column of times is named like "Interval start", "from" or "Startzeit"."""
    return _has_start(name) and not _has_end(name)


def names_end(name: str) -> bool:
    """Whether a column of times is named like "period_end", "until" or "bis"."""
    return _has_end(name) and not _has_start(name)


@lru_cache(maxsize=256)
def part_named(name: str) -> str | None:
    key = re.sub(r"[_\s]+", " ", name_key(name))
    return next((part for part, (*_, names) in PARTS.items() if re.fullmatch(names, key)), None)
