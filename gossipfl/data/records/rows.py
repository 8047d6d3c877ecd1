"""Turns the lines of a saved log into the rows of a table.

A log has two sets of names. `PortRows` gives those of the port that it was saved from, such as
`Gyro.x`. `WrittenRows` gives those that stand in each line, such as `x`, with its ids and tags as
further columns. Models up to release 0.4.0 have these.

The written names are used if they contain more of the names that a model, a cluster or an option
such as `--target` asks for. If both sets contain equally many, the written names are used only in
these cases:

- Most names of the port occur once, as when `id` counts messages.
- The port would leave out numbers in more than a tenth of the lines.
- The lines begin with an MQTT topic. Such a file is a log of messages.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from attrs import Factory, define, frozen

from gossipfl.common.addresses import Address
from gossipfl.common.vocabulary.ids import IN_LINES
from gossipfl.data.cells.content import content_of, is_plain
from gossipfl.data.cells.moments import is_time
from gossipfl.data.cells.units import find_unit
from gossipfl.data.cells.words import Names, unquoted
from gossipfl.data.records.boot_lines import is_boot_line
from gossipfl.data.records.cells import (
    CaptureReader,
    Numbered,
    OnMessage,
    Reader,
    Record,
    json_cell,
    meter_cells,
    object_cells,
    origin,
    split_prefix,
)
from gossipfl.data.records.keys import TIME, why_no_reading
from gossipfl.data.records.lines.influx import INTEGER, LENGTH_MAX, split_protocol
from gossipfl.data.records.lines.logs import is_board_message, leading_time
from gossipfl.data.records.lines.pairs import Pair, find_pairs, split_values
from gossipfl.data.records.lines.reader import LineReader
from gossipfl.data.records.readings import Sensor, Value
from gossipfl.data.records.values import read_value
from gossipfl.data.resampling.changes import find_roles

# Saving a log changes its line ends, and so its checksums.
_SAVED: Final = Address(scheme="file", options=(("checksum", "ignore"),))
_DAMAGES: Final = ("not understood", "a torn line", "a name twice in a line", "invalid JSON")
_MESSAGES: Final = ("not understood", "a message of the board", "a header or a greeting")
# Stands for a line with values that a port does not take, so that a note counts it.
_DAMAGED: Final = Record(), Record()
# The same for a line with a piece of a name, which must not become a column.
_TORN: Final = Record(), Record()
_BARE: Final = re.compile(r"(?:^|\.)column\d+$")
# Output of mosquitto_sub -v: home/hall/temperature 21.5
_TOPIC: Final = re.compile(r"([^\s,;:=]*[^\W\d][^\s,;:=]*/[^\s,;:=]+)\s+(\S+(?:\s\S{1,4})?)")
# The beginning of a duration such as 1 days 03:30:00, whose colons separate no pairs.
_HOURS: Final = re.compile(r"days?,? \d+")


def written_cells(line: str, former: Collection[str] = ()) -> Record:
    """The values of a line by name, including a logger's prefix. {} for other lines.

    former: names that a model has from release 0.4.0 or earlier. These began at other words of
        some lines, as `app - INFO - air` does, so they are searched as they are.
    """
    line = line.strip("\r\n\0 ")
    if len(line) > LENGTH_MAX:
        return {}
    if point := split_protocol(line):
        time = {"time": point.time} if point.time else {}
        return time | {"measurement": point.measurement} | point.tags | point.fields
    time, rest = split_prefix(line)
    if is_boot_line(rest):
        return {}
    if published := _TOPIC.fullmatch(rest):
        return time | {"topic": published[1], "value": published[2]}
    before, pairs = find_pairs(rest)
    if not pairs or any(_HOURS.fullmatch(each.name) for each in pairs):
        return {}
    if pairs[0].label:
        before = rest[: rest.find(pairs[0].name, len(before) + len(pairs[0].label))]
        if len(pairs) == 1 and before.endswith((",", ";", "|")):
            return {}  # the row of a table, with a sign in one cell
    found = time | origin(before)
    last = {each.name: each for each in pairs}
    for pair in pairs:
        name = (
            pair.name if last[pair.name] is pair or not pair.label else f"{pair.label}.{pair.name}"
        )
        found[name], *others = split_values(_cell(pair))
        found |= {f"{name}.{at}": each for at, each in enumerate(others, 2) if is_plain(each)}
    # A line of marks has whole names, so its `outdoor air` was never `air`.
    is_whole = not before and (len(pairs) < 2 or re.search(r"[,;|\t] *\D", rest))
    for name in former:
        start = r"(?:^|[,;|\t:] *)" if is_whole and rest[0].isalpha() else r"(?<![^\s,;|:\]>])"
        if at := re.search(rf"{start}{re.escape(name)}\s*(?=[:=])", rest):
            for pair in find_pairs(f"value{rest[at.end() :]}")[1][:1]:
                found.setdefault(name, split_values(_cell(pair))[0])
    return found


def _cell(pair: Pair) -> str:
    """A number or a time without its quotes, and `200i` as 200. Words and ids stay as written."""
    if not pair.text.endswith(('"', "i")):
        return pair.text
    text = pair.text[:-1] if INTEGER.fullmatch(pair.text) else unquoted(pair.text)
    is_plain_value = isinstance(read_value(text)[0], float) or is_time(text)
    return text if is_plain_value and why_no_reading(pair.name, text) in ("", TIME) else pair.text


@frozen
class WrittenRows(CaptureReader):
    """A row for each line with pairs, and none for others, such as greetings.

    former: see `written_cells`.
    sensors: names that make a row even of a board's message. If there are none, any name does.
    """

    former: tuple[str, ...] = ()
    sensors: frozenset[str] = frozenset()

    def read(self, lines: Iterable[str], first: int, on_message: OnMessage) -> Numbered:
        for number, line in enumerate(lines, first):
            found = written_cells(line, self.former)
            if found and not self.is_message(line, found):
                yield number, found
            elif line.strip():
                on_message(number)

    def is_message(self, line: str, cells: Record) -> bool:
        return bool(self.sensors) and self.sensors.isdisjoint(cells) and is_board_message(line)


@define
class _Line:
    """The `Readings` of one line.  left_out: the last parts of the names of its other values."""

    cells: Record = Factory(dict)
    left_out: set[str] = Factory(set)
    damages: set[str] = Factory(set)
    is_message: bool = False

    def put(self, sensor: Sensor, value: Value) -> None:
        name = sensor.name
        unit = sensor.unit
        cell = json_cell(value)
        if unit and not find_unit(unit):
            name = f"{name} [{unit}]"
        elif unit and isinstance(value, float):
            cell = f"{cell} {unit}"
        if "column" not in name or not _BARE.search(name):
            self.cells[name] = cell

    def leave_out(self, name: str, reason: str, sample: str = "") -> None:
        self.left_out.add(name.rpartition(".")[2])
        self.is_message |= reason in _MESSAGES
        if reason in _DAMAGES:
            self.damages.add(reason)

    def warn(self, sentence: str) -> None:
        """Its remedies are options of an address, which a file lacks."""

    withdraw = warn


@frozen
class PortRows(CaptureReader):
    """Successive lines are one row, until a name repeats or their own time changes.

    What a port leaves out, such as a time or a label, stays a column under its written name.
    opener: a name that always begins a row, so that rows are the same from any line on.
    """

    opener: str = ""

    def read(self, lines: Iterable[str], first: int, on_message: OnMessage) -> Numbered:
        return self.join(_read_lines(lines, first, on_message), first)

    def join(self, lines: Iterable[tuple[Record, Record]], first: int) -> Numbered:
        """lines: see `_read_lines`."""
        row = Record()
        start = first
        names = set[str]()
        for number, line in enumerate(lines, first):
            readings, others = line
            time = others.get("time")
            is_later = time is not None and time != row.get("time", time)
            is_next = is_later or names & readings.keys() or self.opener in others | readings
            is_lost = line is _DAMAGED or line is _TORN
            if is_next or is_lost:
                if names:
                    yield start, row
                row = {}
                names = set()
            if is_lost:
                yield number, {}
            start = start if row else number
            row |= others | readings
            names.update(readings)
        if names:
            yield start, row


def _read_lines(
    lines: Iterable[str], first: int = 1, on_message: OnMessage = lambda _: None
) -> Iterator[tuple[Record, Record]]:
    """The readings of each line as its port names them, and its other cells. A table has none."""
    reader = LineReader(_SAVED, lossy=False, is_saved=True)
    framer = reader.framer()
    known = set[str]()
    for number, line in enumerate(lines, first):
        found = _Line()
        for part in framer.feed(line.rstrip("\r\n").encode(errors="replace") + b"\n"):
            reader.read(part, found)
        written = object_cells(line) or meter_cells(line) or written_cells(line)
        # A port also finds a time that no blank follows.
        if time := max(written.get("time", ""), leading_time(line), key=len):
            written["time"] = time
        kept = {"time", *IN_LINES, *found.left_out}
        others = {name: x for name, x in written.items() if name.rpartition(".")[2] in kept}
        # The written cell has the words of a switch, which can be classes.
        readings = {name: written.get(name, cell) for name, cell in found.cells.items()}
        known.update(readings)
        if found.damages and not readings and _has_values(line, written, known):
            yield _TORN if "a torn line" in found.damages else _DAMAGED
        else:
            if found.is_message and not readings:
                on_message(number)
            yield {} if reader.has_header else readings, others


def _has_values(line: str, written: Record, known: Collection[str]) -> bool:
    """Whether a line that gave no reading is no greeting.  known: names of earlier readings."""
    # Lines that have become one, such as `x:74y:-43`, have no written names.
    first, *others = re.split("[:=]", split_prefix(line)[1], maxsplit=1)
    return bool(written.keys() - {"time"} or "{" in line or (others and first.strip() in known))


def choose_rows(
    lines: Sequence[str], wanted: Collection[str], written: Reader | None
) -> Reader | None:
    """The reader for a log that begins with these lines. That of its port is the usual one.

    wanted: names that users and models expect. The reader that finds more of them is taken.
    written: the reader of the written names, or None if the lines can be a table.
    """
    theirs = [row for _, row in written(lines, 1) if row] if written else []
    messages = set[str]()
    if isinstance(written, WrittenRows):
        find = Names(chain(*theirs)).find
        written = WrittenRows(tuple(x for x in wanted if not find(x) and x in "".join(lines)))
        theirs = [row for _, row in written(lines, 1)] if written.former else theirs
        written = WrittenRows(written.former, _find_sensors(lines, wanted, written))
        errors = filter(is_board_message, lines)
        messages = {line for line in errors if written.is_message(line, written_cells(line))}
    has_times = any("time" in row for row in theirs)
    if has_times and find_roles({*chain(*theirs)}, None, wanted):
        return written  # a log of changes, whose names are in its cells
    if len({*wanted}) > 1 and 2 * sum(row.keys() >= {*wanted} for row in theirs) > len(lines):
        return written
    read = [*_read_lines(lines)]
    port = PortRows(next((x for each in read for x in chain(*each) if x != "time"), ""))
    ours = [row for _, row in port.join(read, 1)]
    if (found := _count(wanted, ours)) != (found_written := _count(wanted, theirs)):
        return port if found > found_written else written
    names = Counter(name for readings, _ in read for name in readings)
    # Names that hardly repeat have the number of a message in them.
    if len(lines) > 1 and 2 * sum(count > 1 for count in names.values()) <= len(names):
        return written
    if written is None:
        return port if names and not wanted and _is_log(lines, names, ours) else None
    is_same = _count(names, theirs) == len(names) and (has_times or len(ours) >= len(theirs))
    is_same = is_same and not _invents_names(lines, read, ours)
    is_mqtt = any("/" in row.get("topic", "") for row in theirs)
    return written if is_same or is_mqtt or _loses_numbers(lines, read, messages) else port


def _find_sensors(
    lines: Sequence[str], wanted: Collection[str], reader: WrittenRows
) -> frozenset[str]:
    """The wanted names, and those outside the messages of a board."""
    rows = dict(reader(lines, 0))
    usual = [row for place, row in rows.items() if not is_board_message(lines[place])]
    if 5 * len(usual) < len(rows):  # this program logs its readings as errors
        return frozenset()
    find = Names(chain(*rows.values())).find
    spellings = (find(name) or name for name in wanted)
    return frozenset(chain(spellings, *usual)) - {"time", "topic"}


def _count(names: Iterable[str], rows: Iterable[Record]) -> int:
    """How many of the names the rows have."""
    return sum(map(bool, map(Names(chain(*rows)).find, names)))


def _is_log(lines: Sequence[str], names: Counter[str], rows: Sequence[Record]) -> bool:
    """Whether the names are those of sensors, and not the classes of a table without a header.

    names: with their numbers of readings.
    """
    # "walk 3.5" can be a label and a number, and so can the cells of "walk,3.5,open,1".
    if all(re.fullmatch(r"[\w-]+\W+[\d.]+\s*", x) for x in lines[1:]) and len(names) == 1:
        return False
    if re.fullmatch(r"[^:=$]*[,;][^:=]*", lines[-1]) and 4 * min(names.values()) < 3 * len(lines):
        return False
    return 3 * names.total() >= len(lines) and 4 * names.total() > 3 * len(names) * len(rows)


def _invents_names(
    lines: Sequence[str], read: Sequence[tuple[Record, Record]], rows: Sequence[Record]
) -> bool:
    """Whether a few torn lines have written names that the rows of the port lack."""
    torn = (line for line, cells in zip(lines, read, strict=True) if cells is _TORN)
    strangers = {*chain(*map(written_cells, torn))}.difference(*rows)
    return bool(strangers) and 10 * rows.count({}) <= len(rows)


def _loses_numbers(
    lines: Sequence[str], read: Sequence[tuple[Record, Record]], messages: Collection[str]
) -> bool:
    """Whether a port takes fewer values than over a tenth of the lines have numbers."""
    texts = ("" if line in messages else line for line in lines)
    written = (object_cells(text) or written_cells(text) for text in texts)
    numbers = (sum(content_of(x, ".") == "number" for x in each.values()) for each in written)
    lossy = sum(count > sum(map(len, cells)) for count, cells in zip(numbers, read, strict=True))
    return 10 * lossy > len(lines)
