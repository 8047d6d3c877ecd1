"""Whether a name is that of a time, and which unit of time it states.

`cycle_time` is a duration and `t` can be a temperature. So most answers need readings that agree.
"""

import re
from functools import lru_cache
from typing import Final

from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.common.vocabulary.names import (
    CACHED_NAMES,
    all_words,
    has_word,
    name_key,
    name_words,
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
_CLOCK: Final = re.compile(
    r"(?:(?:unix|utc|local|date|epoch|elapsed) ?)?(?:time ?(?:stamp)?|date|ts|epoch|millis|micros)"
    r"(?: (?:m?s|us|utc))?|t m?s|ms|ticks|elapsed|unix|datum|(?:uhr)?zeit|created(?: at)?"
)
_STAMP: Final = re.compile(
    r"time ?stamp(?: \w+)?|time|ts|tst|date ?(?:time|utc)?|epoch|utc|unix ?time"
    r"|last ?(?:seen|active)|(?:last ?)?(?:updated?|changed)|time ?zone|tz"
)
_UNIX_TIME: Final = re.compile(
    r"t|dt|tm|lc|ms|now"
    r"|.*(?:time|stamp|\b(?:ts|at|date|epoch|utc|unix|seen|updated?|zeit"
    r"|sun ?(?:rise|set)))(?: m?s)?"
)
_SAMPLE_TIME: Final = re.compile(
    r"(?i)(?:sampl|measur|collect|observ|taken)[a-z]{0,6}[ _-]?(?:at|time|timestamp|ts|date)?"
)
_OTHER_EVENT: Final = re.compile(
    r"\b(?:best ?(?:before|by)|(?:use|sell) ?by|bbd|mhd|exp|due|deadline|valid (?:until|to|thru)"
    r"|next|dob|born|built|sun ?(?:rise|set))\b|\b(?:expir|haltbar|warrant|birth|install|commission"
    r"|calibrat|last (?:servic|maint|clean|repair|inspect))"
)
_BEFORE: Final = "(?:period|perioden|interval|intervall|time|date|dt|zeit|mess)?"
_BEHIND: Final = "(?:time|timestamp|date|datetime|ts|utc|zeit|zeitpunkt|datum|tijd|tid)?"
_START: Final = re.compile(
    f"{_BEFORE}(?:start|starts|started|starting|begin|begins|beginning|from|since|von|ab|anfangs?"
    f"|beginn|d[ée]but|inicio|desde|inizio|van|vanaf|fra|från|od){_BEHIND}"
)
_END: Final = re.compile(
    f"{_BEFORE}(?:end|ends|ended|ending|stop|stopped|finish|finished|to|until|till?|through|bis"
    f"|ende|fin|hasta|fine|tot|einde?|slutt?|do){_BEHIND}"
)
_DURATION: Final = re.compile("duration|dauer|ladedauer|dur[ée]e|duraci[oó]n|durata|duur")
# Names under which a fast signal in a table has its times, and a short series its steps.
SIGNAL_TIMES: Final = ("t", "micros", "nanos", "us", "µs", "ns", "X_Value")
SERIES_STEPS: Final = ("time", "t", "step", "timestep", "sample", "measurement_number")
# Keys of the time in a record of a message, the best first.
MESSAGE_TIMES: Final = ("tst", "time", "timestamp", "ts", "datetime", "date")
# Words of the columns with the bounds of a label in a recording, and of bounds that count rows.
SPAN_STARTS: Final = {"onset", "start", "begin", "tmin"}
SPAN_ENDS: Final = {"offset", "end", "stop", "tmax", "duration"}
SPAN_ROWS: Final = {"row", "rows", "sample", "samples", "index", "idx"}

# In a laboratory's export: when a sample was taken, and what has happened to it afterwards.
names_sampling: Final = has_word(r"(?:sampl|collect|taken|drawn|probe|entnahme)\w*")
names_later_step: Final = has_word(
    r"(?:report|receiv|analy|approv|releas|tested|enter|complet|export|eingang)\w*|end|until|to"
)


def _words(name: str) -> set[str]:
    """With the unit. Parting `runTime` would change which inputs models get."""
    return set(re.findall(r"[^\W\d_]+", name.casefold()))


def _parted_words(name: str) -> set[str]:
    return set(all_words(name).split())


def time_unit_s(name: str) -> float:
    """Seconds of the unit that a name states. 0 if it states none, or several as in "h:min"."""
    units = {_UNITS_S[word] for word in _parted_words(name) if word in _UNITS_S}
    return units.pop() if len(units) == 1 else 0.0


def names_time(name: str) -> bool:
    """Whether rising numbers are times, of any size."""
    return bool(_words(name) & _TIMES or _SECONDS.fullmatch(name.strip().casefold()))


def names_count(name: str) -> bool:
    """Whether they are so in a table without other times, as `micros`, `t [h]` and `timeMs` are."""
    words = _parted_words(name)
    others = words - _UNITS_S.keys()
    if not others:  # `hours` alone can be those of a shift
        return bool(words & _UPTIMES)
    return others <= {"t", "time", "stamp", "timestamp", *_UPTIMES} and time_unit_s(name) > 0


def names_uptime(name: str) -> bool:
    """Whether times count from a start, and not from 1970."""
    words = _parted_words(name)
    return bool(words & _UPTIMES) and not words & {"unix", "epoch"}


def names_no_time(name: str) -> bool:
    """Whether it is a total, which can be as large as the seconds since 1970."""
    return bool(_words(name) & _TOTALS)


def names_date(name: str) -> bool:
    return bool(_words(name) & _DATES)


def names_hour(name: str) -> bool:
    """Whether a word for a time also means the hour of a day."""
    return bool(_words(name) & {"hora", "heure"})


@lru_cache(CACHED_NAMES)
def names_clock(name: str) -> bool:
    """Whether the whole name says that it is a time, in a header or in a line of a board."""
    return bool(_CLOCK.fullmatch(name_words(name)))


def can_head_times(name: str) -> bool:
    """Whether a cell of a board's header can stand above times."""
    is_short = name in ("", "t", "T", "-")
    return is_short or names_clock(name) or bool(re.search("(?i)time|date", name))


def names_stamp(name: str) -> bool:
    """Whether a key in a message has a time, whatever its value is."""
    return bool(_STAMP.fullmatch(name_words(name)))


def names_unix_time(name: str) -> bool:
    """Whether it has one if its value is as large as a Unix time."""
    return bool(_UNIX_TIME.fullmatch(name_words(name)))


def names_sample_time(name: str) -> bool:
    """Whether a time says when a sample was taken, not when it was sent."""
    return bool(_SAMPLE_TIME.fullmatch(name))


@lru_cache(CACHED_NAMES)
def names_other_event(name: str) -> bool:
    """Whether a date, such as `best_before`, is not that of the readings beside it."""
    return bool(_OTHER_EVENT.search(name_words(name)))


def names_signal_time(name: str) -> bool:
    """Whether rising numbers in a capture of a fast signal are its times."""
    return bool(re.search(r"(?i)time|stamp|tick|clock|zeit|sec|^(ts|x|[mun]?s)$", name))


def names_seconds(name: str) -> bool:
    """Whether it is the first name of an oscilloscope, below settings that are just as wide."""
    return name_words(name) in ("time", "second", "seconds")


def names_line_counter(name: str) -> bool:
    """Whether a value rises evenly from one sample to the next, and so shows lost lines."""
    times = ("t", "time", "timestamp", "ms", "us", "millis", "micros")
    return name_key(without_unit(name)) in (*times, "n", "count", "seq")


def names_start(name: str) -> bool:
    """Whether a column of times is named like "Interval start", "from" or "Startzeit"."""
    return _has(_START, name) and not _has(_END, name)


def names_end(name: str) -> bool:
    """Whether a column of times is named like "period_end", "until" or "bis"."""
    return _has(_END, name) and not _has(_START, name)


def names_duration(name: str) -> bool:
    """Whether a column is named like "Duration (hours)"."""
    return _has(_DURATION, name)


def _has(pattern: re.Pattern[str], name: str) -> bool:
    return any(map(pattern.fullmatch, _parted_words(name)))
