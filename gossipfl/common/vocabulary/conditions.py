"""Does a column have states or classes, and does a word mean normal operation or a fault?"""

import re
from typing import Final

from gossipfl.common.vocabulary.names import (
    all_words,
    ends_with,
    has_part,
    has_word,
    is_bare,
    key_of,
    name_key,
    name_words,
)

# The best name of each condition is first. Words are spelt as `key_of` returns them.
_RESTING: Final = ("off", "stopped", "standby", "idle", "no", "false", "0")
_WELL: Final = ("ok", "good", "normal", "healthy")
_WORKING: Final = ("working", "running")
_NO_FAULT: Final = ("nofault", "faultfree", "noanomaly", "falsealarm")
_CALM: Final = (*_RESTING, *_WELL, *_NO_FAULT, *_WORKING, "on")
# Labels are stored and sent after `means_normal`. A further word would make old ones invalid.
_NORMAL: Final = (
    *(*_WELL, *_NO_FAULT, "okay", "fine", "usual", "nominal", "none", "nothing"),
    *("falsepositive", "normaloperation"),
)
_NEGATION: Final = "no|not|keine?|nicht"
_has_normal_word: Final = has_word(
    "|".join((*_NORMAL, *_WORKING, r"no|keine?|nein|false|gut|io|(?<!\d )0(?! \d)"))
)
_FAULT: Final = re.compile(
    r"fault|fail|error|alarm|alert|anomal|defect|damage|incident|problem|leak|clog|broken|worn"
    r"|overheat|overload|attack|fehler|störung|stoerung|defekt|panne|défaut|fallo|storing"
)

# A column that can say which rows are anomalous.
names_events: Final = has_word(
    r"anomal(?:y|ies|ous|ien?)|abnormal|unusual|outliers?|events?|fault[sy]?|failures?"
    r"|changepoint|attack|störung|fehler|ausfall|labels?",
    all_words,
)
# A rise of these is news, also if they never fall.
names_mishap: Final = has_word(r"(?:error|fault|alarm|failure|trip|leak|drop|fehler|störung)\w*")

STATES: Final = "state|status"
_CLASSES: Final = "label|class"

names_state: Final = has_part(rf"(?:{STATES}|mode)$")
# Its numbers can also be the codes of words.
names_mode: Final = has_part(r"(?:mode|action|preset|program|stage|speed)$")
# One of its words can be "none".
names_occurrence: Final = has_part(rf"(?:{STATES}|alarm|error|fault|warning|motion|activity)$")
names_switch: Final = ends_with(
    rf"{STATES}|mode|switch|relay|contact|door|motion|presence|on off|schalter"
)
# It says how a machine is.
names_verdict: Final = has_part(rf"(?:{STATES}|{_CLASSES}|rating|condition|health)$")
# It has the classes of the rows of a fast signal.
names_label: Final = is_bare(rf"{_CLASSES}|target|activity|gesture")
# These classes tell normal rows from others.
names_condition: Final = is_bare(rf"{_CLASSES}|condition|fault")
# In a table that lists recordings: the columns of their classes, the preferred ones first.
LABEL_COLUMNS: Final = (
    "label",
    "class",
    "category",
    "fault",
    "condition",
    "target",
    "y",
    "event_label",
)
names_classes: Final = is_bare(rf"(?:{_CLASSES}|category|target)s?(?: ?(?:name|id))?")
# Keys that name what they detect. `contact` can be 1 for closed or for open.
_OF_KEYS: Final = {
    **dict.fromkeys(("leak", "water_leak", "flood"), "moisture"),
    **dict.fromkeys(("open", "window_open", "door_open"), "opening"),
    **{key: key for key in ("occupancy", "presence", "motion", "smoke", "vibration", "tamper")},
    **{"gas": "gas", "carbon_monoxide": "carbon_monoxide", "battery_low": "battery"},
}


def means_normal(word: str) -> bool:
    """Whether it is a word such as "ok" or "healthy", and nothing else."""
    return key_of(word) in _NORMAL


def denies_fault(word: str) -> bool:
    """Whether it means normal in any column. "Normal" itself can also be a priority."""
    return key_of(word) in (*_NO_FAULT, "healthy")


def suggests_normal(label: str) -> bool:
    """`no fault` and `normal operation` do, unlike `no cooling` and `not working`."""
    if re.match(rf"(?:{_NEGATION}) ", name_words(label)):
        return mentions_fault(label)
    return means_normal(label) or _has_normal_word(label)


def mentions_fault(text: str) -> bool:
    return _FAULT.search(name_key(text)) is not None


def means_resting(label: str) -> bool:
    return key_of(label) in _RESTING


def calm_rank(label: str) -> int | None:
    """The place of a class among the words for a machine that rests or is well, or None."""
    key = key_of(label)
    return _CALM.index(key) if key in _CALM else None


def sense_of_name(name: str) -> str:
    """The sense that the last part of a switch's name shows, or ""."""
    return _OF_KEYS.get(name.rpartition(".")[2].lower(), "")
