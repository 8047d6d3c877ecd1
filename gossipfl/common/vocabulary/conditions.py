"""Does a word say that a machine is normal, or that it has a fault?"""

import re
from typing import Final

from gossipfl.common.vocabulary.names import all_words, has_word, key_of, name_key, name_words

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
