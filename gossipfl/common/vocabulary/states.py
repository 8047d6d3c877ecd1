"""Does a name say that its column has states or classes?"""

from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_part, is_bare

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


def sense_of_name(name: str) -> str:
    """The sense that the last part of a switch's name shows, or ""."""
    return _OF_KEYS.get(name.rpartition(".")[2].lower(), "")
