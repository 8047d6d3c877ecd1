"""Reads texts in which each line names its values: JSON lines, name=value pairs, InfluxDB's tables.

They are converted to rows with a common header.
"""

import csv
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from gossipfl.data.cells.words import Names
from gossipfl.data.readers.text.documents import read_document
from gossipfl.data.readers.text.header import AMONG_MESSAGES_MIN, TITLES_MAX
from gossipfl.data.readers.text.layout import Cells, is_blank
from gossipfl.data.records.boot_lines import is_boot_line
from gossipfl.data.records.cells import Numbered, Reader, Record, meter_cells, object_cells
from gossipfl.errors import DataError

NAMES_MAX: Final = 4096
_TOPIC: Final = "topic"
_PAYLOAD: Final = "payload."
# The sign of a pair, which is no part of a time of day, or the slash of a topic.
# A search for the slash from each letter on would take minutes in a header with 100,000 names.
_SIGN: Final = re.compile(r"=|(?<!\d):|:(?!\d\d)|[^\W\dT] ?\d+:|[^\W\d](?:[^\s\w/]|\d)*+/|/[^\W\d]")
_ONLY_NUMBERS: Final = re.compile(r"\s*-?\d[-+\d\s.,;:|/TZ]*")
_WORD: Final = re.compile(r"[^\W\d](?<!\d[eET])")


def find_reader(
    lines: Sequence[str],
    wanted: Collection[str] = (),
    *,
    live: bool = False,
    is_table: bool = False,
) -> Reader | None:
    """The reader for a text that begins with these lines, or None for an ordinary table.

    wanted: names that users and clusters expect.
    live: whether lines arrive one by one and must not wait for others.
    is_table: whether the user has described it as one. Pairs and JSON are recognised nevertheless.
    """
    filled = [line for line in lines if not (is_blank(line) or is_boot_line(line))]
    if not (some := filled[:50]):
        return None
    if some[0].startswith(("#datatype", "#group", "#default")):
        return read_annotated
    start = some[0].lstrip("\ufeff \t")
    reader = None
    if start.startswith("[") and _is_json(start) and not live:
        return read_document
    if not live and sum(map(bool, map(meter_cells, some))) > len(some) / 2:
        reader = read_telegrams
    elif 2 * sum(map(bool, map(object_cells, some))) > len(some):
        if len(some) == 1 and start.startswith("{") and not live:
            return read_document
        if has_topics(lines, wanted) and not live:
            return read_topics
        reader = read_json_lines
    elif start.startswith("{") and not live:
        if "}\n{" not in "\n".join(line.rstrip() for line in filled):  # one document
            return read_document
    elif 2 * sum(map(bool, map(_SIGN.search, some))) <= len(some) and _is_table(some):
        return None
    from gossipfl.data.records.rows import WrittenRows, choose_rows  # tables start without it

    if reader is None:
        named = [row for _, row in WrittenRows()(some, 1)]
        if len(named) > 0.6 * len(some) and (len(some) > 1 or len(named[0]) > 1):
            reader = WrittenRows()
        elif is_table or _is_table(some):
            return None
    found = choose_rows(filled, wanted, reader)
    return read_document if found is None and start.startswith("{") and not live else found


def _is_table(lines: Sequence[str]) -> bool:
    """Whether a header is as wide as the last row, or few lines have both numbers and words."""
    rows = [line for line in lines if _ONLY_NUMBERS.fullmatch(line)]
    last = rows[-1] if len(rows) >= AMONG_MESSAGES_MIN else lines[-1]
    for line in lines[:TITLES_MAX]:
        mark = next((each for each in "\t;|," if each in line), None)
        cells = line.split(mark)
        is_wide = len(cells) == len(last.split(mark)) or "  " in line.strip()
        if len(cells) > 1 and is_wide and not re.search(r"[:=]|(?<![\w.])\d|\d\.\d", line):
            return True
    return 4 * sum(bool(_WORD.search(x) and re.search(r"\d", x)) for x in lines) < len(lines)


def _is_json(start: str) -> bool:
    """Whether a text with an opening bracket continues like an array, not like a name."""
    return start[1:].lstrip()[:1] in ("", "{", "[", '"')


def read_json_lines(lines: Iterable[str], first: int) -> Numbered:
    """One object per line, which can follow a topic or a time. Damaged lines have no values."""
    for number, line in enumerate(lines, first):
        found = object_cells(line)
        if found or "{" in line:
            yield number, found


def read_topics(lines: Iterable[str], first: int) -> Numbered:
    """JSON lines of several MQTT topics. Names have the topic before them."""
    for number, record in read_json_lines(lines, first):
        yield number, _under_topic(record)


def _under_topic(record: Record) -> Record:
    """Members under names such as zigbee2mqtt/office.temperature. The time stays as it is."""
    topic = record.get(_TOPIC, "")
    if not topic:
        return record
    packed = any(name.startswith(_PAYLOAD) for name in record)
    found = {}
    for name, cell in record.items():
        if name.startswith(_PAYLOAD) or (not packed and name not in (_TOPIC, "time", "tst")):
            found[f"{topic}.{name.removeprefix(_PAYLOAD)}"] = cell
        elif name != _TOPIC:
            found[name] = cell
    return found


def has_topics(lines: Sequence[str], wanted: Collection[str]) -> bool:
    """Whether JSON lines of several topics are to be read by topic.

    wanted: names that users and clusters expect. If the lines have none of them, the topics decide.
    """
    records = [record for _, record in read_json_lines(lines, 1) if record.get(_TOPIC)]
    if wanted:
        plain = Names({name for record in records for name in record})
        topical = Names({name for record in records for name in _under_topic(record)})
        if any(plain.find(name) is None and topical.find(name) for name in wanted):
            return True
        if any(map(plain.find, wanted)):
            return False
    members: dict[str, set[str]] = {}
    for record in records:
        members.setdefault(record[_TOPIC], set()).update(record)
    # A payload that is one value makes a log of changes, and other topics can be those of texts.
    objects = [
        topic
        for topic, names in members.items()
        if any(name.startswith(_PAYLOAD) for name in names)
        or ("/" in topic and "payload" not in names)
    ]
    if objects and 1 < len(members) <= len(records) / 2:
        return True
    return not wanted and len({frozenset(names) for names in members.values()}) > 1


def read_telegrams(lines: Iterable[str], first: int) -> Numbered:
    """Telegrams from the P1 port of electricity meters: one line per value, with its code."""
    found: Record = {}
    for number, line in enumerate(lines, first):
        found |= meter_cells(line)
        if line.startswith("!") and found:
            yield number, found
            found = {}


def read_annotated(lines: Iterable[str], first: int) -> Numbered:
    """InfluxDB's annotated CSV: several tables, each with its own header."""
    header: Cells | None = None
    for number, line in enumerate(lines, first):
        if is_blank(line) or line.startswith("#"):
            header = None
            continue
        cells = next(csv.reader([line]), [])
        if header is None:
            header = cells
        elif len(cells) == len(header):
            yield number, {name: cell for name, cell in zip(header, cells, strict=True) if name}


def all_names(records: Iterable[Mapping[str, object]], source: str) -> tuple[str, ...]:
    """The names in all records, in the order of their first use. Raises DataError."""
    names: dict[str, None] = {}
    for record in records:
        if record.keys() - names.keys():
            names |= dict.fromkeys(record)
            if len(names) > NAMES_MAX:
                raise DataError(f"{source}: its lines name more than {NAMES_MAX} different values")
    return tuple(names)
