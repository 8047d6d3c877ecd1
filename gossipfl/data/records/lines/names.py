"""Keeps apart different things that a device prints under one name."""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from attrs import define

from gossipfl.common.vocabulary.ids import IN_LINES, SENSOR_TITLES
from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.records.documents.leaves import joined
from gossipfl.data.records.lines.values import Field
from gossipfl.data.records.readings import Readings

NAMES_MAX: Final = 4000
BLOCK_MAX: Final = 300
# Readings in which a column is checked for sensors that take turns, and the most of those sensors.
WINDOW = 12
TURNS_MAX = 6
_HEADING: Final = re.compile(
    r"(?:Chip: )?([\w.-]+-(?:isa|acpi|pci|i2c|spi|virtual|hid|scsi|mdio)-[\da-f-]+)"  # lm-sensors
    rf"|((?i:{SENSOR_TITLES}) ?#?\d\d?):?"
    r"|ROM =((?: [\dA-F]{1,2}){8})"  # 1-Wire
    r"|([A-Z][\w ()%°/]{0,30}[\w)]) ?[:=]"
)
_ANY_HEADING: Final = re.compile(r"(?i).*\b(?:readings?|data|values|results?|measurements?)")


# A heading only if the next line is indented more.
_LABEL: Final = re.compile(r"([\w+-][\w .+#/-]{0,40}):")
DEPTH_MAX: Final = 8
# Of two headings with the same indentation, the lower rank contains the higher.
CHIP, SECTION, PARENT, LABEL = range(4)
# More senders than this are the numbers of messages.
SENDERS_MAX: Final = 100
# An id stands early in its line. The `id` of vmstat is the idle time.
PLACES_MAX: Final = 10


@define
class _Heading:
    """is_indented: whether it ends at the next line that is not indented more."""

    text: str
    indent: int
    rank: int
    is_indented: bool = False


class Names:
    """Headings form a tree, and a name is its path."""

    def __init__(self) -> None:
        self._path: list[_Heading] = []
        self._visited: set[tuple[str, ...]] = set()
        self._below: Counter[tuple[str, str]] = Counter()
        self._indent = self._last_indent = 0
        self._follows_heading = self._is_heading = False
        self._offered: _Heading | None = None
        self._units: dict[str, str] = {}
        self._recent: dict[str, list[float]] = {}

    @property
    def heading(self) -> str:
        return ".".join(each.text for each in self._path)

    @property
    def awaits_value(self) -> bool:
        return bool(self._path) and not self._below

    def begin(self, heading: str, rank: int = SECTION) -> None:
        """Leaves all headings."""
        self._path = [_Heading(heading, self._indent, rank)] if heading else []
        self._below = Counter()
        self._visited = set()

    def take_label(self) -> str:
        """The last heading, which has turned out to be the name of a bare value."""
        text = self._path.pop().text
        self._path = [each for each in self._path if each.rank != PARENT]
        return text

    def advance(self, indent: int) -> None:
        """Begins a line."""
        offered = self._offered
        self._offered = None
        if offered and indent > offered.indent:
            self._enter(offered)
        self._follows_heading = self._is_heading
        self._is_heading = False
        self._last_indent = self._indent
        self._indent = indent
        while self._path and self._path[-1].is_indented and indent <= self._path[-1].indent:
            self._path.pop()
            self._below = Counter()
        if self._follows_heading and self._path and self._path[-1].rank == LABEL:
            self._path[-1].is_indented = indent > self._path[-1].indent

    def offer(self, text: str) -> None:
        """The line is a heading if the next one is indented more."""
        if _LABEL.fullmatch(f"{text}:"):
            self._offered = _Heading(text, self._indent, LABEL)

    def take_heading(self, line: str) -> bool:
        """Whether the line is a heading, such as "Sensor 2" or "Gyro:"."""
        is_ruled = line.startswith(("--", "==", "**"))
        found = _HEADING.fullmatch(line.strip("-=* ") + ":" if is_ruled else line)
        label = found or _LABEL.fullmatch(line)
        text = label[label.lastindex or 0].strip() if label else ""
        if not label or (text in self._units and self.heading != text and not is_ruled):
            return False  # "Air:" is a failed sensor if it has had values.
        if not found:
            self.offer(text)
        elif found[1] or (_ANY_HEADING.fullmatch(text) and not self._indent):
            self.begin(found[1] or "", CHIP)
        else:
            text = "".join(each.zfill(2) for each in text.split()) if found[3] else text
            self._enter(
                _Heading(text, self._indent, LABEL if found[4] and not is_ruled else SECTION)
            )
        return True

    def _enter(self, new: _Heading) -> None:
        path = self._path
        if (
            path
            and self._follows_heading
            and (path[-1].indent, path[-1].rank) == (new.indent, LABEL)
        ):
            parent = path.pop()  # Of two headings in a row, the first contains the second.
            parent.rank = PARENT
            self._follows_heading = False
            self._enter(parent)
        elif path and path[-1].is_indented and new.indent < self._last_indent and self._below:
            path.pop()
        while path and (path[-1].indent, path[-1].rank) >= (new.indent, new.rank):
            path.pop()
        texts = (*(each.text for each in path), new.text)
        # A heading that returns without those above it does not belong to them.
        if texts in self._visited and path and path[0].rank != CHIP:
            path.clear()
        if not path or len(self._visited) > BLOCK_MAX:
            self._visited.clear()
        self._visited.add(texts)
        path[DEPTH_MAX:] = [new]
        self._below = Counter()
        self._is_heading = True

    def name_of(self, name: str, unit: str, *, by_unit: bool) -> str:
        """by_unit: whether another unit means another sensor, and no change of a setting."""
        # A block has each name once. Only a chip can have two sensors of one name.
        is_chip = bool(self._path) and self._path[0].rank == CHIP
        if ((name, unit) in self._below and not is_chip) or self._below.total() > BLOCK_MAX:
            self.begin("")
        if self.heading:
            count = self._below[name, unit] = self._below[name, unit] + 1
            name = joined(self.heading, name if count == 1 else f"{name}_{count}")
        if len(self._units) > NAMES_MAX:
            return name
        first = self._units[name] = self._units.get(name) or unit
        # Meters switch between mV and V by themselves.
        if by_unit and unit and first.lstrip("mkM") != unit.lstrip("mkM"):
            suffix = re.sub(r"\W+", "_", unit.replace("%", "percent")).strip("_")
            return f"{name}_{suffix or 'deg'}"
        return name

    def watch(self, name: str, value: float, sink: Readings) -> None:
        """Warns while the values of a column jump between levels in a fixed order."""
        if len(self._recent) > NAMES_MAX:
            self._recent.clear()
        values = self._recent.setdefault(name, [])
        values.append(value)
        if len(values) < WINDOW:
            return
        del self._recent[name]
        step = sum(abs(a - b) for a, b in pairwise(values)) / (WINDOW - 1)
        is_large = step > 0.03 * max(map(abs, values)) and not set(values) <= {0, 1}
        sentence = (
            f"the values of {name} take turns, as if several sensors had this name; "
            "if a key or a column tells them apart, add ?by=ITS_NAME"
        )
        if is_large and any(
            5 * max(abs(a - b) for a, b in zip(values, values[turns:], strict=False)) < step
            for turns in range(2, TURNS_MAX + 1)
        ):
            sink.warn(sentence)
        else:
            sink.withdraw(sentence)


class Senders:
    """Finds the keys that say which sensor a line is of, as `id` in `id:7,air:3`.

    by: the keys with commas between them, or None for the usual ones.
    """

    def __init__(self, by: str | None) -> None:
        self._order = list(IN_LINES) if by is None else [name_words(e) for e in by.split(",") if e]
        # The first value of a usual key decides, so that the names of columns stay.
        self._is_id = {} if by is None else dict.fromkeys(self._order, True)
        self._seen: set[int] = set()

    def is_key(self, name: str) -> bool:
        return self._is_id.get(name_words(name), False)

    def name_of(self, fields: Sequence[Field], sink: Readings) -> str:
        """The text before the names of a line, or ""."""
        values = {name_words(each.name): each.value for each in fields}
        parts = []
        for key in filter(values.__contains__, self._order):
            value = values[key]
            if isinstance(value, bool) or not isinstance(value, str | int | float):
                continue
            if key not in self._is_id:
                self._is_id[key] = isinstance(value, str) or (
                    (0 <= value <= IN_LINES[key] and value % 1 == 0 and len(fields) > 1)
                    and list(values).index(key) < PLACES_MAX
                )
            if self._is_id[key]:
                parts.append(f"{value:.15g}" if isinstance(value, float) else str(value))
        name = ".".join(parts)
        if len(self._seen) < SENDERS_MAX:
            self._seen.add(hash(name))
        else:
            sink.warn(
                f"the lines name more than {SENDERS_MAX} sensors; add ?by=KEY with the keys that "
                "tell sensors apart, or ?by= if all lines are of one"
            )
        return name
