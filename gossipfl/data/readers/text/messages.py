"""Reads logs of MQTT messages as logs of changes: a row for each value in each payload."""

import csv
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from attrs import define, field

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.kinds import names_diagnostic
from gossipfl.common.vocabulary.names import name_key
from gossipfl.common.vocabulary.quantities import quantities_in
from gossipfl.common.vocabulary.times import MESSAGE_TIMES
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.moments import is_time
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.survey import TRANSPORT
from gossipfl.data.readers.text.layout import is_blank, split_line
from gossipfl.data.readers.text.records import NAMES_MAX, read_json_lines, read_topics
from gossipfl.data.records.cells import Numbered, json_cell, members
from gossipfl.data.records.documents.loading import load_json
from gossipfl.data.records.values import LeftOut
from gossipfl.data.resampling.scattered import HEADER

# Levels of topics that tell a device what to do.
COMMANDS: Final = frozenset(
    {"set", "get", "cmd", "cmnd", "command", "commands", "cmd_t", "rpc", "request", "response"}
)
_ABOUT_DEVICES: Final = re.compile(
    r"^\$|^zigbee2mqtt/bridge/|^tasmota/discovery/"
    r"|/(?:LWT|INFO\d|availability|online|announce|debug|config)$"
)
_PAYLOADS: Final = ("payload", "message", "value")
_SEPARATORS: Final = ",;\t|"
_DATED: Final = re.compile(
    r"\[?(1\d{9}[\d.]*|\d{4}-\d\d-\d\d[T ]\d\d:[\d:.+Z-]+)\]?([ ,;\t|])(.*/.*)"
)
# A topic can have blanks, if JSON or another level follows.
_BLANKS: Final = re.compile(
    r"([^\s{]*/[^{:]{0,200}?(?= \{)|\S*/\S*(?:(?: [^\W\d][\w-]*){0,4} [\w-]+/\S+(?= ))?)(?: (.*))?"
)
_PLAIN: Final = re.compile(r"[^\s,;:=]*(?:,\d+)?(?: [^\s\d]{1,4})?")
_FAHRENHEIT: Final = re.compile(r"(?:(?<=[ _.-])f|(?<=[a-z_.])F|[fF]ahrenheit)$")
# Smallest share of the first lines that are messages.
SHARE_MIN: Final = 0.9
NAMED_MAX: Final = 6


class Message(NamedTuple):
    time: str
    topic: str
    payload: Any
    is_retained: bool = False

    def readings(self) -> Iterator[tuple[str, str]]:
        """Names such as zigbee2mqtt/office.temperature with cells. A plain value has the topic."""
        value = self.payload
        if isinstance(value, str) and value.lstrip().startswith("{"):
            value = load_json(value, mends=False)
        if isinstance(value, dict):
            yield from members(value, f"{self.topic}.")
        elif not isinstance(value, list | LeftOut):
            yield self.topic, json_cell(value)


Parser = Callable[[str], Message | None]


@define
class MessageReader:
    """wanted: names that users and clusters expect. They are never left out.

    header: the first line, if it names columns.
    left_out: names of values -> why they are no readings.
    """

    parse: Parser
    wanted: Names
    header: str = ""
    left_out: dict[str, str] = field(factory=dict)
    _payloads: dict[str, Any] = field(factory=dict)

    def __call__(self, lines: Iterable[str], first: int) -> Numbered:
        """Damaged lines have no values."""
        time, entity, state = HEADER
        if first == 1:
            self._payloads = {}
        for number, line in enumerate(lines, first):
            if is_blank(line) or line.strip() == self.header:
                continue
            message = self.parse(line.strip("\r\n\0"))
            if message is None:
                yield number, {}
            elif self._is_new(message):
                reason = _reason(message.topic)
                for name, cell in message.readings():
                    if reason and not self.wanted.find(name):
                        if len(self.left_out) < NAMES_MAX:
                            self.left_out[name] = reason
                    elif cell and name not in self.left_out:
                        yield number, {time: message.time, entity: name, state: cell}

    def _is_new(self, message: Message) -> bool:
        """A broker repeats its retained message to each new subscriber, however old that is.

        One that differs from the message before has a change that the logger missed.
        """
        before = self._payloads.get(message.topic, message.payload)
        if message.topic in self._payloads or len(self._payloads) < NAMES_MAX:
            self._payloads[message.topic] = message.payload
        return not message.is_retained or before != message.payload

    def survey(self, lines: Iterable[str]) -> tuple[str, ...]:
        """Finds the values of a new file that say nothing about a machine. Returns notes."""
        _, entity, state = HEADER
        firsts: dict[str, str] = {}
        for _, record in self(lines, 1):
            if record and len(firsts) <= NAMES_MAX:
                firsts.setdefault(record[entity], record[state])
        for name, cell in firsts.items():
            if self.wanted.find(name):
                continue
            if is_time(cell) or _is_diagnostic(name, cell):
                self.left_out[name] = "diagnostics"
            elif _has_celsius(name, firsts):
                self.left_out[name] = "the same in °F"
        names: dict[str, list[str]] = {}
        for name, reason in self.left_out.items():
            names.setdefault(reason, []).append(name)
        return tuple(
            f"{first_names(each, NAMED_MAX)}: {reason}; left out (--use-column NAME)"
            for reason, each in names.items()
        )


def find_messages(
    lines: Sequence[str], wanted: Collection[str], *, keeps_rows: bool = False
) -> MessageReader | None:
    """The reader for a log with time, topic and payload that begins with these lines, or None.

    wanted: names that users and clusters expect. Those of a line's own members or cells, such as
        `payload.power`, ask for a row for each line.
    keeps_rows: whether a model has learnt from such rows, as those up to release 0.3.0 have.
    """
    some = [line.strip("\r\n\0") for line in lines if not is_blank(line)]
    if not some:
        return None
    parse, columns = _table_parser(some[0]) or (_dated, ())
    if some[0].startswith("{"):
        parse = _envelope
    elif not columns and not _dated(some[0]):
        return None
    rows = some[bool(columns) :]
    messages = [*filter(None, map(parse, rows))]
    if len(messages) < SHARE_MIN * len(rows) - 1:
        return None
    if parse is _dated and 2 * sum(_is_value(each.payload) for each in messages) < len(messages):
        return None
    own = Names(name for each in messages for name, _ in each.readings())
    records = (*read_json_lines(some, 1), *read_topics(some, 1)) if wanted and not columns else ()
    lined = Names((*columns, "topic", "value", *(name for _, each in records for name in each)))
    found = {(bool(own.find(name)), bool(lined.find(name))) for name in wanted}
    # A stored model can name a plain value among JSON as TOPIC.payload.
    if (False, True) in found or any(name.endswith(".payload") for name in wanted):
        return None
    if keeps_rows and (True, False) not in found and (True, True) in found:
        return None
    is_named = any(is_own for is_own, _ in found)
    if not is_named and not 1 < len({each.topic for each in messages}) <= len(messages) / 2:
        return None
    return MessageReader(parse, Names(wanted), some[0].strip() if columns else "")


def _envelope(line: str) -> Message | None:
    """As `mosquitto_sub -F %J` or `-F %j` and Node-RED write it."""
    found = load_json(line, mends=False)
    return _of_fields(found, ("payload",)) if isinstance(found, dict) else None


def _of_fields(fields: dict[str, Any], payloads: Sequence[str] = _PAYLOADS) -> Message | None:
    time = next((fields[name] for name in MESSAGE_TIMES if name in fields), None)
    payload = next((name for name in payloads if name in fields), None)
    topic = fields.get("topic")
    if not time or payload is None or not topic or not isinstance(topic, str):
        return None
    is_retained = json_cell(fields.get("retain")).lower() in ("1", "true")
    return Message(json_cell(time), topic, fields[payload], is_retained)


def _table_parser(header: str) -> tuple[Parser, tuple[str, ...]] | None:
    """The parser for the lines below a header, and its names, if all are parts of a message."""
    separator = max(_SEPARATORS, key=header.count)
    names = tuple(name_key(name).strip('"') for name in header.split(separator))
    rest = [name for name in names if name not in TRANSPORT]
    if len(rest) != 3 or not _of_fields(dict.fromkeys(rest, "?")):
        return None
    return partial(_row, names, separator), names


def _row(names: Sequence[str], separator: str, line: str) -> Message | None:
    cells = line.split(separator, len(names) - 1)
    # Loggers often write JSON without quotes around it.
    if '"' in line and not (names[-1] in _PAYLOADS and cells[-1].lstrip().startswith(("{", "["))):
        try:
            cells = split_line(line, separator)
        except csv.Error:
            return None
    if len(cells) != len(names):
        return None
    return _of_fields({name: cell.strip() for name, cell in zip(names, cells, strict=True)})


def _dated(line: str) -> Message | None:
    """As `mosquitto_sub -F '%I %t %p'` writes it, also with another separator."""
    match = _DATED.fullmatch(line)
    if match is None:
        return None
    time, separator, rest = match.groups()
    if separator != " ":
        message = _row(("time", "topic", "payload"), separator, line)
        return message if message and "/" in message.topic else None
    parts = _BLANKS.fullmatch(rest)
    return parts and Message(time, parts[1], parts[2] or "")


def _is_value(payload: str) -> bool:
    """Whether it is JSON or one reading, and not the rest of another kind of line."""
    return payload.startswith("{") or bool(_PLAIN.fullmatch(payload))


def _reason(topic: str) -> str:
    """Why a topic has no readings, or ""."""
    if COMMANDS.intersection(topic.lower().split("/")):
        return "commands"
    return "diagnostics" if _ABOUT_DEVICES.search(topic) else ""


def _is_diagnostic(name: str, cell: str) -> bool:
    """By the end of the name only, because the power of a `wifi_plug` is a reading."""
    level = name.removesuffix("/state").rpartition("/")[2]
    middle = float(cell) if is_plain(cell) else 0.0
    return names_diagnostic(level.partition(".")[2] or level, "", middle)


def _has_celsius(name: str, names: Collection[str]) -> bool:
    """Whether `temperature_f` or `tF` stands beside `temperature` or `tC`."""
    stem = _FAHRENHEIT.sub("", name)
    others = (stem.rstrip(" _.-"), *(stem + end for end in ("c", "C", "celsius", "Celsius")))
    is_warmth = "temperature" in quantities_in(stem) or stem.lower().endswith(".t")
    return stem != name and is_warmth and any(each in names for each in others)
