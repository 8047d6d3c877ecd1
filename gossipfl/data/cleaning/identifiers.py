"""Recognises columns with identifiers, such as postcodes and names, which are not measurements."""

import re
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.vocabulary.ids import names_identifier
from gossipfl.common.vocabulary.names import name_key
from gossipfl.common.vocabulary.privacy import seem_personal
from gossipfl.data.cells.words import FLAGS, is_missing
from gossipfl.data.table import Column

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


def is_personal(column: Column) -> bool:
    """Whether the texts of a column seem to be names or identifiers that no owner has disclosed."""
    if column.kind != "words" or column.is_disclosed:
        return False
    texts = column.trimmed().words
    return any(name_key(text) not in FLAGS for text in texts) and seem_personal(column.name, texts)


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
