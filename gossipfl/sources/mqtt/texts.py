"""Finds the values in a text that holds several: a payload, or a string within JSON."""

import csv
import re
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import unquote_plus

from attrs import frozen

from gossipfl.common.vocabulary.layouts import names_prose
from gossipfl.data.cells.units import find_unit
from gossipfl.data.records.documents.layouts import Batch
from gossipfl.data.records.documents.leaves import VALUES_MAX, joined
from gossipfl.data.records.documents.loading import DEPTH_MAX, TOO_DEEP, load_json
from gossipfl.data.records.keys import SECRET, why_no_reading
from gossipfl.data.records.lines.influx import split_protocol
from gossipfl.data.records.lines.instruments import parse_instrument
from gossipfl.data.records.lines.logs import MOMENT
from gossipfl.data.records.lines.pairs import parse_pairs, parse_words
from gossipfl.data.records.lines.values import Field, NotUnderstood
from gossipfl.data.records.values import TEXT, LeftOut, Quantity, read_value

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element
# Only these characters separate values.
_MARKS: Final = re.compile(r"[;,=:|#/\s{\[<]")
_COMMA_NUMBER: Final = re.compile(r"-?\d+,\d+")
_INTEGERS: Final = re.compile(r"-?\d+(?:,-?\d+){2,}")
_DATE: Final = re.compile(r"\d{1,4}[-/.]\d\d?[-/.]\d{1,4}(?:\W{1,2}\d\d?:\d\d[\w:.+ -]*)?")
_LEADING_TIME: Final = re.compile(rf"\[?({MOMENT.pattern})\]?[ ,;]+")
_NUMBER: Final = re.compile(r"(?:(?<![\w.])-)?\d+(?:\.\d+)?")
_IDENTIFIER: Final = re.compile(r"(?<![\w.])(?=\w{6})[^\W\d]*+\d++[^\W\d]++\d\w*+(?!\.\d)")
_PAIR: Final = re.compile(r"(?<![\w.-])([^\W\d][\w.-]{0,59}) ?[=:] ?([^\s&;,|]*)")
_FORM: Final = re.compile(r"\??(?:[\w.%-]++=[^\s&;]*+(?:&|$)){2,}")
_LINE_MAX: Final = 4000
_CELL_WORDS_MAX: Final = 3


def unpack(text: str, known: str = "", decimal: str = "") -> Any:
    """A document for `flatten`, or the text itself if it holds at most one value.

    known: the name of the topic, whose parts are not repeated.
    decimal: the mark of decimals, or "" if it is not known.
    """
    if text.startswith("{") or (text.startswith("[") and text.endswith("]")):
        return _json(text)
    if not _MARKS.search(text) or not re.search(r"\d", text):
        return text
    is_list = _INTEGERS.fullmatch(text) or (decimal == "." and "," in text)
    if not is_list and not isinstance(read_value(text)[0], LeftOut):
        return text
    if MOMENT.fullmatch(text) or _DATE.fullmatch(text):
        return text
    if _FORM.fullmatch(text):
        return _fields((name, unquote_plus(value)) for name, value in _pairs(text.lstrip("?"), "&"))
    if text.startswith("<") and text.endswith(">") and "</" in text.replace("/>", "</"):
        return _xml(text) or text
    lines = [each.strip() for each in text.splitlines()[: VALUES_MAX + 1] if each.strip()]
    found = _protocol(lines, known) if "=" in text else None
    if found is None and len(lines) > 1:
        found = _table(lines, decimal)
    elif found is None:
        found = _line(text.strip(), decimal)
    return found or text


@frozen
class Opener:
    """Unpacks the strings in the documents of one topic.  doubt: takes a text such as `23,45`."""

    known: str
    decimal: str
    keeps: Callable[[str], bool]
    doubt: Callable[[str], None]

    def __call__(self, key: str, text: str) -> object:
        found: object = text
        if _MARKS.search(text):
            if not key and not self.decimal and _COMMA_NUMBER.fullmatch(text):
                self.doubt(text)
            if text.startswith("{") or not _is_unread(key or self.known):
                found = unpack(text.strip(), self.known, self.decimal)
        if isinstance(found, str | LeftOut):
            is_asked = self.keeps(key) and isinstance(read_value(text)[0], LeftOut)
            return _numbers_in(text) if is_asked else text
        return found


@lru_cache(1024)
def _is_unread(name: str) -> bool:
    """Times, names and logs have numbers in them too."""
    return bool(why_no_reading(name, 0.0)) or names_prose(name)


def _numbers_in(text: str) -> Any:
    """For a text that the user has asked for: its numbers, or the text as the word of a state."""
    text = _PAIR.sub(lambda pair: "" if why_no_reading(pair[1], "") == SECRET else pair[0], text)
    numbers = _NUMBER.findall(_IDENTIFIER.sub("", text))
    is_code = "." not in text and text[:1].isalpha() and not _MARKS.search(text)
    if not numbers or is_code:
        return Quantity(text, "", is_word=True)
    return numbers[0] if len(numbers) == 1 else _numbered(numbers)


def _json(text: str) -> Any:
    found = load_json(text)
    if isinstance(found, LeftOut) and re.search(r"}\s*{", text):
        several = load_json("[" + re.sub(r"}\s*{", "},{", text) + "]")
        return Batch(several) if isinstance(several, list) else found
    return found


def _line(text: str, decimal: str) -> Any:
    head, brace, rest = text.partition("{")
    if brace and rest.endswith("}") and isinstance(found := load_json(brace + rest), dict):
        return {head.strip(" :=,;"): found} if re.fullmatch(r"[\w-]+\W*", head) else found
    time = _LEADING_TIME.match(text)
    text = (text[time.end() :] if time else text).strip("()[]<>")
    if time and isinstance(read_value(text)[0], float):
        return text
    try:
        found = _named(text, decimal) if len(text) <= _LINE_MAX else None
    except NotUnderstood:
        found = _known_pairs(text)
    cells = [] if found else _cells(text)
    names = cells[::2]
    values = cells[1::2]
    is_named = len(set(names)) == len(values) > 1 and all(map(str.isidentifier, names))
    if is_named and len(names) == len(values) and all(map(_is_number, values)):
        return dict(zip(names, values, strict=True))
    return found or _numbered(cells)


def _pairs(text: str, mark: str) -> list[tuple[str, str]]:
    cuts = (re.split("[=:]", each, maxsplit=1) for each in text.split(mark)[: VALUES_MAX + 1])
    return [(cut[0].strip(), cut[1].strip()) for cut in cuts if len(cut) == 2]


def _fields(pairs: Iterable[tuple[str, str]]) -> dict[str, Any]:
    """Whole numbers can be ids."""
    return {a: int(b) if re.fullmatch(r"[1-9]\d{0,14}|0", b) else b for a, b in pairs}


def _known_pairs(text: str) -> dict[str, Any] | None:
    """The pairs of a line in which some value is not understood."""
    mark = next((each for each in (";", "|", "\t", "&", ", ", ",") if each in text), " ")
    pairs = _pairs(text, mark)
    cells = text.strip(mark).split(mark)
    is_whole = len(dict(pairs)) == len(cells) > 1
    is_named = is_whole and all(_PAIR.fullmatch(f"{name}=") for name, _ in pairs)
    return _fields(pairs) if is_named and any(_is_number(value) for _, value in pairs) else None


def _named(text: str, decimal: str) -> dict[str, Any] | None:
    """The forms of a serial port's lines in which values have names. Raises NotUnderstood."""
    if re.search(r"^\$|\d\(", text) and (fields := parse_instrument(text)):
        return _record([each.name for each in fields], fields)
    pairs = parse_pairs(text, decimal)
    if pairs and any(len(label.split()) >= _CELL_WORDS_MAX for label in pairs.labels):
        return None  # a sentence
    # A single pair with a colon and a whole number is more often a log, as in `Error: 5`.
    if pairs and (pairs.fields[1:] or "=" in text or not re.fullmatch(r"\D*\d+", text)):
        labelled = zip(pairs.labels, pairs.fields, strict=True)
        return _record([joined(label, each.name) for label, each in labelled], pairs.fields)
    words = parse_words(text, decimal)
    return _record([each.name for each in words], words) if words and words[1:] else None


def _record(names: list[str], fields: list[Field]) -> dict[str, Any] | None:
    """Whole numbers stay whole, because they can be ids. A name that repeats is numbered."""
    found: dict[str, Any] = {}
    for name, each in zip(names, fields, strict=True):
        value = each.value
        unit = each.unit
        raw = int(value) if isinstance(value, float) and value.is_integer() else value
        own = f"{name}_{len(found) + 1}" if name in found else name
        is_hex = re.fullmatch("[a-fA-F]+", unit) and not find_unit(unit) and unit != "dB"
        found[own] = TEXT if is_hex else Quantity(raw, unit) if unit else raw
    return found if any(isinstance(each.value, float) for each in fields) else None


def _numbered(cells: list[str]) -> dict[str, str] | None:
    return {str(at): each for at, each in enumerate(cells[: VALUES_MAX + 1], 1)} or None


def _split(text: str) -> list[str]:
    mark = next((each for each in ";|\t,#" if each in text), "")
    if not mark:
        return []
    try:
        return [each.strip() for each in next(csv.reader([text.strip(mark)], delimiter=mark))]
    except csv.Error:
        return []


def _cells(text: str) -> list[str]:
    """Sentences have commas and blanks too, and times and addresses have colons and slashes."""
    cells = _split(text)
    if any(map(_is_number, cells)) and all(len(c.split()) <= _CELL_WORDS_MAX for c in cells):
        return cells
    cells = re.split(r" +|[:/]" if "." in text else " +", text)
    return cells if len(cells) > 1 and all(map(_is_number, cells)) else []


def _is_number(text: str) -> bool:
    return isinstance(read_value(text)[0], float) or text.lower() == "nan"


def _table(lines: list[str], decimal: str) -> Any:
    """Rows below a header, rows without one, or a value in each line."""
    header = _split(lines[0])
    rows = [_cells(each) for each in lines[1:]]
    is_header = header and not any(map(_is_number, header)) and not re.search("[=:]", lines[0])
    if is_header and all(len(each) == len(header) for each in rows):
        return Batch(dict(zip(header, each, strict=True)) for each in rows)
    if all(map(_is_number, lines)):
        return lines
    found = [_line(each, decimal) or _line(each.replace(":", "=", 1), decimal) for each in lines]
    return Batch(filter(None, found)) if sum(map(bool, found)) * 2 >= len(lines) else None


def _protocol(lines: list[str], known: str) -> dict[str, Any] | None:
    """InfluxDB's line protocol. Tags tell devices apart, so their values are part of the names."""
    found: dict[str, Any] = {}
    parts = known.split(".")
    for line in lines:
        if not line.startswith("#"):
            split = split_protocol(line)
            if split is None or "=" in split[0]:
                return None
            measurement, tags, fields, _ = split
            unit = tags.pop("unit", "")
            labels = (measurement, *(tags[key] for key in sorted(tags)))
            own = found.setdefault(".".join(each for each in labels if each not in parts), {})
            own |= fields | ({"unit": unit} if unit else {})
    return found


def _xml(text: str) -> Any:
    """Without a document type there are no entities that could expand."""
    from xml.etree import ElementTree as ET  # few nodes need its memory

    try:
        return None if "<!DOCTYPE" in text else _element(ET.fromstring(text), 0)
    except ET.ParseError, ValueError:
        return None


def _element(element: "Element", depth: int) -> Any:
    if depth >= DEPTH_MAX:
        return TOO_DEEP
    children: dict[str, list[Any]] = {}
    for child in element:
        children.setdefault(child.tag.rpartition("}")[2], []).append(_element(child, depth + 1))
    found: dict[str, Any] = {tag: own if own[1:] else own[0] for tag, own in children.items()}
    text = (element.text or "").strip()
    found |= element.attrib
    return found | ({"value": text} if text else {}) if found else text
