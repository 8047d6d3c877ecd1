"""Which key of a record has the quantity, the value, a fault, or only settings and logs?

The first key that a record has counts, and names a stored column. So each layout keeps its order.
"""

import re
from collections.abc import Collection
from typing import Final, Literal

from gossipfl.common.vocabulary.names import has_part, is_only

# A JSON object, a line of NAME=VALUE, a table that a program prints, and a log of changes.
Layout = Literal["object", "line", "printed", "log"]

_QUANTITIES: Final = {
    "object": "name,tag,tag name,metric,measurement,variable,parameter,param,key,quantity,property,"
    "point,n,sensor type,measurement type,type,label",
    "line": "name,metric,key,tag,topic,entity_id,variable,type",
    "printed": "name,sensor name,attribute name,sensor,label,parameter",
    "log": "entity_id,_field,field,entity,variable,parameter,metric,sensor,sensor_id,channel,"
    "signal,item,topic,series,statistic_id,key,name,type",
}
_VALUES: Final = {
    "object": "v,d,data,reading,result,amount,wert,valor",
    "printed": "raw value,reading,value",
    # In InfluxDB, Home Assistant stores numbers as `value`, and words as `state`.
    "log": "_value,value,state,val,reading,wert,payload,mean",
}

# Headings of a laboratory's export. A test or an analysis can also be a method.
names_quantity: Final = is_only("parameter|analyte|property")
may_name_quantity: Final = is_only("parameter|analyte|property|analysis|test|quantity|component")

_HEADING_MAX: Final = 40
_OF_TIMES: Final = "date|time|timestamp|at|utc|local|fault|failure|event|label|anomaly|of|[()/]"
# For each column of a maintenance log: the main words of its headings, the best first, and words
# that can go with them.
HEADINGS: Final = {
    "machine": ("machine asset equipment room device", "name|id|no|nr|number|code|tag"),
    "word": (
        "word label fault failure tag tags class cause problem event anomaly fail failed faulty",
        "code|type|mode|name|class|category|description|root|machine|is|has|flag|[?]",
    ),
    "start": ("start since from begin started datetime timestamp date time", _OF_TIMES),
    "end": ("end until to stop ended", _OF_TIMES),
}

# An object in which all values are settings.
names_settings: Final = is_only("config|cfg|configuration|settings|meta|metadata")
names_log: Final = is_only("logs?|logging|debug|msg|message")
# It has sentences, whose numbers are no readings.
names_prose: Final = has_part(
    r"(?:log|debug|error|\berr|warning|exception|reason)s?(?: (?:text|msg|message))?$"
)


def names_value(key: str) -> bool:
    """Whether a key of an object has its only value, whatever the other keys are."""
    return bool(re.fullmatch(r"(?i)(?:(?:measurement|sensor|tag|point|data)_?)?value|val", key))


def key_of_quantity(keys: Collection[str], layout: Layout) -> str | None:
    return next((key for key in _QUANTITIES[layout].split(",") if key in keys), None)


def key_of_value(keys: Collection[str], layout: Layout) -> str | None:
    return next((key for key in _VALUES[layout].split(",") if key in keys), None)


def places_of(name: str, keys: list[str]) -> list[int]:
    """The columns whose headings fit, the best first.  keys: from `key_of`."""
    mains, others = HEADINGS[name]
    return [
        at
        for main in mains.split()
        for at in sorted(range(len(keys)), key=lambda at: keys[at] != main)
        if len(keys[at]) <= _HEADING_MAX and re.fullmatch(f"({others})*{main}({others})*", keys[at])
    ]
