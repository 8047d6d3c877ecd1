"""Where each record has one reading: which key says what was measured, and which has the value?

The first key that a record has counts, and names a stored column. So each layout keeps its order.
"""

import re
from collections.abc import Collection
from typing import Final, Literal

from gossipfl.common.vocabulary.names import is_only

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


def names_value(key: str) -> bool:
    """Whether a key of an object has its only value, whatever the other keys are."""
    return bool(re.fullmatch(r"(?i)(?:(?:measurement|sensor|tag|point|data)_?)?value|val", key))


def key_of_quantity(keys: Collection[str], layout: Layout) -> str | None:
    return next((key for key in _QUANTITIES[layout].split(",") if key in keys), None)


def key_of_value(keys: Collection[str], layout: Layout) -> str | None:
    return next((key for key in _VALUES[layout].split(",") if key in keys), None)
