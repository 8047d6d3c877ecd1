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
