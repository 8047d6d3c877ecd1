"""Is it an id, a number of rows, or another property that no sensor has measured?"""

import re
from typing import Final

from gossipfl.common.vocabulary.names import all_words, ends_with, has_word, is_bare
from gossipfl.common.vocabulary.positions import COORDINATES
from gossipfl.common.vocabulary.senders import DEVICES, NUMBERS, PEOPLE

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
