"""Recognises columns with identifiers, such as postcodes, which are not measurements."""

import re
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.data.cells.words import is_missing
from gossipfl.data.table import Column

# A column whose name contains one of these words has identifiers.
_NAMING: Final = {
    *("uid", "uuid", "guid", "imei", "imsi", "iccid", "msisdn", "mac", "eui", "deveui", "iban"),
    *("mpan", "mprn", "nmi", "serial", "barcode", "ean", "isbn", "lclid"),
    *("zip", "zipcode", "postcode", "postalcode", "postal", "plz", "postleitzahl", "postnummer"),
    *("phone", "telephone", "telefon", "tel", "téléphone", "handy", "fax"),
}
# These say so only as the last word: "badge swipes" and "RFID RSSI" are measurements.
_NAMING_LAST: Final = {"id", "ids", "badge", "rfid", "keycard", "passport", "ssn", "ausweis"}
# Last words of other such names: "Meter No.", "Seriennummer".
_ENDINGS: Final = {"no", "nr", "num", "number", "nummer", "code", "numéro", "número"}
# Words before these endings.
_THINGS: Final = {
    *("device", "meter", "customer", "account", "station", "sensor", "user", "subject", "person"),
    *("patient", "participant", "node", "unit", "site", "household", "house", "home", "room"),
    *("thermostat", "machine", "vehicle", "asset", "equipment", "gateway", "product", "part"),
    *("model", "article", "order", "contract", "invoice", "channel", "port", "logger", "hub"),
    *("badge", "rfid", "card", "passport", "employee", "personnel", "operator", "driver"),
    *("member", "tenant", "supplier", "ticket", "licence", "license", "mobile", "ausweis"),
    *("gerät", "geräte", "zähler", "kunden", "artikel", "vertrags", "serien", "stations"),
}
_NUMBERED: Final = re.compile(
    r"(?:serien|geräte|zähler|kunden|telefon|handy|vertrags|personal|ausweis)(?:nummer|nr)"
)
# MAC000131 and +49 151 2345678
_CODE: Final = re.compile(r"([A-Z]{3})[-_ ]?\d+|\+\d[\d /()-]{7,18}")
_CURRENCY: Final = re.compile(
    r"AED|ARS|AUD|BGN|BRL|CAD|CHF|CLP|CNY|COP|CZK|DKK|EGP|EUR|GBP|HKD|HUF|IDR|ILS|INR|"
    r"ISK|JPY|KES|KRW|MAD|MXN|MYR|NGN|NOK|NZD|PEN|PHP|PKR|PLN|QAR|RON|RSD|RUB|SAR|SEK|"
    r"SGD|THB|TND|TRY|TWD|UAH|USD|UYU|VND|ZAR"
)


def has_identifiers(column: Column) -> bool:
    """Whether a column has identifiers: whole numbers or codes, and a name that says so."""
    if not names_identifier(column.name):
        return False
    if column.kind == "words":
        return not column.is_disclosed and all(re.search(r"\d", word) for word in column.words)
    present = column.values[~column.missing]
    return bool((present == np.floor(present)).all())


def are_codes(cells: Sequence[str]) -> bool:
    """Whether all cells are codes such as MAC000131. Amounts of money such as EUR 12 are not."""
    found = False
    for cell in cells:
        if not is_missing(cell):
            match = _CODE.fullmatch(cell.strip())
            if match is None or _CURRENCY.fullmatch(match[1] or ""):
                return False
            found = True
    return found


def names_identifier(name: str) -> bool:
    # splits deviceId into "device id"
    parted = re.sub(r"(?<=[a-zà-ÿ])(?=[A-Z])", " ", name)
    words = re.findall(r"[^\W\d_]+", parted.casefold())
    if any(word in _NAMING or _NUMBERED.fullmatch(word) for word in words):
        return True
    if words and words[-1] in _NAMING_LAST:
        return True
    return len(words) > 1 and words[-1] in _ENDINGS and bool(_THINGS & set(words[:-1]))
