"""Does a key or a column say which device, place, recording or row something is from?

The values of senders are in the names of stored columns. A further word would rename those.
"""

import re
from typing import Final

from gossipfl.common.vocabulary.conditions import STATES
from gossipfl.common.vocabulary.names import all_words, ends_with, has_word, is_bare, is_only
from gossipfl.common.vocabulary.privacy import COORDINATES

DEVICES: Final = "device|dev|sensor|node|machine|station|meter|asset|client|unit|slave|probe"
PEOPLE: Final = "user|subject|person|patient|participant"
NUMBERS: Final = "no|nr|number"
_SOURCES: Final = "device|sensor|node|machine|station|meter|location|room"
# A board prints one with a number above the lines of that sensor.
SENSOR_TITLES: Final = "sensor|probe|node|device|channel|zone|phase|room|station"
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

_OF_DEVICES: Final = "uu?id|guid|mac|eui|imei|serial"
_VERSIONS: Final = "version|firmware|fw"
_COUNTING: Final = re.compile(
    r"#|№|(?=\w)(?:rec|record|row|line|seq|sequence|entry|sample|packet|msg|unnamed|rn|lfd|zeile)?"
    rf"(?:{NUMBERS}|nbr|num|id|idx|index)?|\d+"
)

# In a table, its whole numbers or codes identify somebody or something.
names_identifier: Final = has_word(
    rf"{_OF_DEVICES}|imsi|iccid|msisdn|deveui|iban|mpan|mprn|nmi|barcode|ean|isbn|lclid"
    r"|zip|zipcode|postcode|postalcode|postal|plz|postleitzahl|postnummer"
    r"|phone|telephone|telefon|tel|téléphone|handy|fax"
    r"|(?:serien|geräte|zähler|kunden|telefon|handy|vertrags|personal|ausweis)(?:nummer|nr)"
    # These say so only as the last word: "badge swipes" and "RFID RSSI" are measurements.
    r"|(?:ids?|badge|rfid|keycard|passport|ssn|ausweis)$"
    # "Meter No.", "Kunden Nummer"
    rf"|(?:{DEVICES}|{PEOPLE}|customer|account|site|household|house|home|room|thermostat|vehicle"
    r"|equipment|gateway|product|part|model|article|order|contract|invoice|channel|port|logger|hub"
    r"|badge|rfid|card|passport|employee|personnel|operator|driver|member|tenant|supplier|ticket"
    r"|licen[cs]e|mobile|ausweis|geräte?|zähler|kunden|artikel|vertrags|serien|stations)"
    rf"\b.* (?:{NUMBERS}|num|nummer|code|numéro|número)$",
    all_words,
)
# In a message, it describes the sender or the message. It can be an id or a version with a point.
names_message_id: Final = ends_with(
    rf"{_OF_DEVICES}|{_VERSIONS}|ver|r?ids?|idx|ipv[46]|sn|serial ?(?:no|number)|addr|address"
    r"|^(?:device|sensor|node|client|machine|msg|message|dev|mac|meter|station)(?:id|eui|name|type)"
    r"|model|name|hostname|manufacturer|vendor|brand|b?ssid|uom|topic|url|^protocol|^[ds]id"
)
# The same, unless it has a measurement: `mic` is also a microphone, and `source` a temperature.
may_name_message_id: Final = ends_with(
    r"ip|host|units?|seq|sequence(?: number)?|crc|mic|checksum|^(?:channel|type|subtype|src|source"
    r"|label|description|(?:device|sensor) (?:type|class)|state class|icon|major|minor|ser)"
)
names_index: Final = is_bare("index|id|sample|n|unnamed.*")
# Its texts are no measurements, also if they have only digits.
names_code: Final = ends_with(
    r"id|uid|sn|no|nr|\w*code|serial\w*|batch|lot|order|version|revision|firmware|\w*number"
)
# A constant with such a name describes a device or a file, and differs in the next one.
names_property: Final = has_word(
    rf"{_OF_DEVICES}|{_VERSIONS}|{COORDINATES}|id|no|nr|address|channel|altitude|elevation"
    r"|device|station|unit|machine|run|batch|year|month|week|day|jahr|monat|tag",
    all_words,
)


def names_row_number(name: str) -> bool:
    """All of its words have to say so: a heat index does not count rows."""
    words = re.split(r"[\s_.:-]+", name.casefold())
    return all(map(_COUNTING.fullmatch, filter(None, words)))
