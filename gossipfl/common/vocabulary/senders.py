"""Does a key or a column say which device, place or recording a row is from?

The values of senders are in the names of stored columns. A further word would rename those.
"""

from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_word, is_bare, is_only
from gossipfl.common.vocabulary.states import STATES

DEVICES: Final = "device|dev|sensor|node|machine|station|meter|asset|client|unit|slave|probe"
PEOPLE: Final = "user|subject|person|patient|participant"
NUMBERS: Final = "no|nr|number"
_SOURCES: Final = "device|sensor|node|machine|station|meter|location|room"
# A board prints one with a number above the lines of that sensor.
HEADINGS: Final = "sensor|probe|node|device|channel|zone|phase|room|station"
# In a line of text: key -> the largest whole number that is an id. `sensor=512` is a measurement.
IN_LINES: Final = {
    **dict.fromkeys(("model", "location", "room"), -1.0),
    **dict.fromkeys(("device", "sensor"), 16.0),
    **dict.fromkeys(("node", "node id", "nodeid", "device id", "sensor id", "id"), 1e15),
    **dict.fromkeys(("addr", "address", "mac", "channel"), 1e15),
}

# From the surest key of a JSON object to one that is never its sender.
names_sender: Final = is_only(
    rf"(?:{DEVICES}) ?(?:id|name|eui|sn|serial)|{_SOURCES}|probe"
    r"|id|idx|name|model|channel|mac|imei|sn|serial(?: ?number)?|mac ?(?:id|address)"
)
names_item: Final = is_only(r"address|addr|register|ch|host|plugin|.* instance")
names_address: Final = is_only(
    rf"(?:(?:{DEVICES}|mac|modbus) ?)?(?:addr|address|no|nr|index|uid)|ch|chan|slave|register|rom"
    r"|host(?: ?name)?|sender|eui|entity id|topic|plugin|.* instance|(?:tag|point|channel) ?id"
)
may_name_sender: Final = ends_with(
    r"id|name|type|kind|label|tag|key|zone|phase|port|pin|from|source|src|site|place|description"
    rf"|title|{NUMBERS}|num|{DEVICES}|gateway|line|inverter|tank|[dnrs]id|[ps]iid"
)
names_no_sender: Final = ends_with(
    rf"{STATES}|mode|action|event|alarm|error|err|fault|result|reason|trend|quality"
    r"|level|count|counter|direction|dir|condition|weather|units?|uom|val|value|raw|hex|payload"
    r"|data|crc|version|fw|firmware|ip|b?ssid|password|token|secret|seq|relay|switch|on|button"
    r"|^(?:(?:msg|message|packet|request|trace|correlation|event|session|transaction) ?(?:id|no)"
    r"|[quv])"
)
# Sketches call the number of an analogue input `sensor`, and a meter's reading `meter`.
names_sender_or_reading: Final = is_only("sensor|meter|probe|room|no")
# Its texts describe the sender of a message. In a topic, it can name a quantity.
names_origin: Final = is_only(
    rf"{_SOURCES}|site|gateway|media|medium|sender|driver|product|board|chip|platform|hardware"
    r"|owner|city|country|currency"
)
# An object that only describes the record around it.
names_header: Final = ends_with(
    r"^(?:meta|metadata|header|tags|labels|attributes|device|source)|info|ids"
)
# A stream whose name has only these words names no device.
names_any_stream: Final = is_only(
    r"(?:(?:sensor|device|machine|meter|node|reading|measurement|event|value|metric|message)s?|data"
    r"|telemetry|up|uplink|in|out|json|all|iot|mqtt|home|factory|plant|gateway|domoticz|v\d|me| )*"
)

# Columns of tables: of the device that has written a row, and of the recording that it is part of.
names_source: Final = is_bare(
    rf"(?:{_SOURCES}|host|site) ?(?:id|name|{NUMBERS})?|id|name|topic|mac|serial"
)
names_recording: Final = is_bare(
    r"(?:recording|record|file|clip|take|trial|run|session|experiment|exp|series|segment|sequence"
    rf"|group|{PEOPLE}|wearer|machine|device|bearing|motor|pump|unit) ?(?:id|name|{NUMBERS})?|id"
)
# In a table that lists recordings: the column of their files, and those of their groups.
names_file: Final = is_bare(
    r"(?:file|image|audio|clip|recording)? ?(?:f?name|path|id|file|image|recording)"
)
GROUP_COLUMNS: Final = (
    "group",
    "person",
    "speaker",
    "subject",
    "user",
    "machine",
    "device",
    "fold",
)
# Columns of a laboratory's export: of the machine that a sample is from, and of other things.
names_machine: Final = has_word(
    "machine|asset|equipment|device|room|line|plant|station|site|location|point|anlage|maschine"
)
names_no_machine: Final = has_word(
    "lot|batch|charge|shift|schicht|operator|analyst|user|instrument|method|rep|replicate|run|lab"
    "|repeat|repetition|duplicate|determination|aliquot|trial"
)
