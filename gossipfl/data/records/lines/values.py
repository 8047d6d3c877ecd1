"""Parses one value of a line. Unlike in a message, a comma can also separate values there."""

import re
from typing import Final, NamedTuple

from gossipfl.common.vocabulary.answers import means_failed
from gossipfl.data.cells.units import conversion, find_unit
from gossipfl.data.records.readings import Value
from gossipfl.data.records.values import LeftOut, read_value


class Field(NamedTuple):
    """name: "" for a value that only its position identifies."""

    name: str
    value: Value | LeftOut
    unit: str = ""


class NotUnderstood(ValueError):
    """A line has no reading. The message is the reason, in a few words."""


NUMBER: Final = r"[-+]?(?:0[xX][\da-fA-F]{1,16}|(?:\d+(?:[.,]\d+)*|\.\d+)(?:[eE][-+]?\d{1,3})?)"
UNIT: Final = (
    r"(?:(?i:deg(?:rees?)?\.?|[°*']) ?(?i:celsius|centigrade|fahrenheit|[CF]\b)|% ?(?i:r\.?h\.?)"
    r"|(?:[^\W\d_]|[%°℃℉])[^\s,;|:=\d.]{0,11}(?:[23](?:/\w{1,3})?)?)"
)
# Words can follow a unit, as in "3 m/s NW".
_AMOUNT: Final = re.compile(
    rf"({NUMBER}|[-+]?(?i:nan|inf|ovf)) *({UNIT})?((?: +[^\W\d_]{{1,20}}){{0,3}})"
)
_WORD: Final = re.compile(r"[^\W\d][\w-]{0,31}")
# Serial numbers and other codes, such as 00841234567890123451, 4E21 or 9fe6.
_CODE: Final = re.compile(r"(?!1[5-9]\d{14}(?:\d{3})?$)\d{16,}|\d+[eE]\d\d+|\d+[^\W\d]\w*")
_SYMBOL: Final = (
    r"(?:[pnuµμmcdhkKMGT]?(?:[mgsAVWJNTSLlB]|Hz|Pa|Wh|Ah|VAh?|(?i:varh?|ohms?|bit|bps)|Ω|Sv|Gy|Bq"
    r"|bar[ag]?|psi[ag]|NT|pcs|PCS|mol|iB)|[A-Z]|[KMGT]i|hr?|min|sec|days?|deg(?:rees?)?|rad|°|%\w*|‰|dB\w?|pH|pp[mbt]|lbs?"
    r"|oz|gal|(?i:rpm|cp[ms]|bpm|dps|ntu|gauss|[lg]p[mh]|cfm|inch(?:es)?|(?:centi|milli)?meters?))"
    r"(?:\^?[23²³])?"
)
_UNIT: Final = re.compile(rf"{_SYMBOL}(?:[/·*]{_SYMBOL}){{0,2}}")
_DEGREES: Final = re.compile(
    r"(?i)(?:deg(?:rees?)?\.?|[°*']|(?=...)) ?(?=cel[cs]ius|centigrade|fah?renheit|[CF]$)(.)\w*"
)
_GROUPED: Final = re.compile(r"[-+]?[1-9]\d{0,2}(?:,\d{3})+(?:\.\d+)?")
_GROUPED_BY_POINTS: Final = re.compile(r"[-+]?[1-9]\d{0,2}(?:\.\d{3})+(?:,\d+)?")


def parse_value(text: str, decimal: str = "") -> tuple[Value, str]:
    """The value and its unit. Raises NotUnderstood.

    decimal: the mark of decimals, or "" if it is not known.
    """
    text = re.sub(r"^([-+]) +", r"\1", text.strip(" \"'"))
    amount = _AMOUNT.fullmatch(text)
    unit = unit_name(amount[2]) if amount and is_unit(amount[2] or "") else ""
    if _CODE.fullmatch(text) and not unit and not re.fullmatch(r"0[xX]\w+|\d+[eE]\d", text):
        return text, ""
    if amount and amount[1][-1].lower() in "nf" and not amount[1].lower().startswith("0x"):
        # "nan°C" is a failed sensor, and "infrared" is a word.
        if not amount[2] or not amount[2].isalpha() or unit:
            return None, unit
    elif amount:
        return _number(amount[1], decimal), unit
    value = None if means_failed(text) else read_value(text)[0]
    if value is None or _WORD.fullmatch(text):
        return (text if isinstance(value, LeftOut) else value), ""
    raise NotUnderstood("not understood")


def _number(text: str, decimal: str) -> float:
    if "x" in text.lower():
        return float(int(text, 16))
    if _GROUPED_BY_POINTS.fullmatch(text) and ("," in text or decimal == ","):
        text = text.replace(".", "").replace(",", ".")
    elif _GROUPED.fullmatch(text) and decimal != ",":
        if not decimal and "." not in text and text.count(",") == 1:
            raise NotUnderstood("a comma for decimals or thousands: add ?decimal=comma or point")
        text = text.replace(",", "")
    elif decimal != ".":
        text = text.replace(",", ".")
    try:
        return float(text)
    except ValueError:
        raise NotUnderstood("not understood") from None


def in_unit(field: Field, unit: str) -> Field:
    """A stated unit wins. A value in another unit of the same quantity is converted."""
    factor, offset = conversion(field.unit, unit) or (1, 0)
    if isinstance(field.value, float) and (factor, offset) != (1, 0):
        return Field(field.name, float(f"{field.value * factor + offset:.14g}"), unit)
    return field._replace(unit=unit or field.unit)


def is_unit(text: str) -> bool:
    return bool(text and (find_unit(unit_name(text)) or _UNIT.fullmatch(text)))


def unit_name(text: str) -> str:
    """The usual spelling of a unit. Unknown units stay as they are."""
    if text in ("GS", "NT"):  # Scales write them for gross and net.
        return ""
    degrees = _DEGREES.fullmatch(text)
    if degrees:
        return f"°{degrees[1].upper()}"
    # Case tells seconds from siemens and grams from gauss.
    return text if len(text) == 1 and text in "SHGM" else find_unit(text) or text
