"""The cells of a file's line with a JSON object or a meter's code, and of a logger's prefix.

Every text file is tried for these, so this module imports no other form of line.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from gossipfl.data.cells.moments import is_time
from gossipfl.data.records.documents.loading import load_json

# Name -> cell. It stays text, because only a whole column shows its decimal mark and its classes.
Record = dict[str, str]
# Rows with the numbers of their lines, and what makes them from lines and the first one's number.
Numbered = Iterator[tuple[int, Record]]
Reader = Callable[[Iterable[str], int], Numbered]
# Gets the number of a line that is a message between the rows.
OnMessage = Callable[[int], None]

DEPTH_MAX: Final = 4
_METERED: Final = re.compile(r"(\d-\d:\d+\.\d+\.\d+)\S*\(([^()]*)\)\s*$")
_PROCESS: Final = re.compile(r"(?:\[\d+\])?:?$")


class CaptureReader(ABC):
    """A `Reader` that can report the messages that it leaves out."""

    def __call__(self, lines: Iterable[str], first: int) -> Numbered:
        return self.read(lines, first, lambda _: None)

    @abstractmethod
    def read(self, lines: Iterable[str], first: int, on_message: OnMessage) -> Numbered: ...


def object_cells(line: str) -> Record:
    """The object in a line, or {}."""
    return {name: json_cell(value) for name, value in object_values(line).items()}


def object_values(line: str) -> dict[str, Any]:
    """The same with the types of JSON."""
    start = line.find("{")
    if start < 0:
        return {}
    found = load_json(line[start:].rstrip(", \t\r\n\0]"), mends=False)
    if not isinstance(found, dict):
        return {}
    if not start:
        return dict(leaves(found))
    before, rest = split_prefix(line[:start].lstrip("[, \t"))
    return before | origin(rest) | dict(leaves(found))


def meter_cells(line: str) -> Record:
    """The value in a line from the P1 port of an electricity meter under its code, or {}."""
    match = _METERED.match(line)
    if match and match[1] == "0-0:1.0.0":
        return {"time": f"20{match[2][:6]} {match[2][6:12]}"}
    return {match[1]: match[2].replace("*", " ")} if match else {}


def members(value: dict[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    """The `leaves` of an object as cells."""
    return ((name, json_cell(member)) for name, member in leaves(value, prefix))


def leaves(value: dict[str, Any], prefix: str = "", depth: int = 1) -> Iterator[tuple[str, Any]]:
    """The single values in an object. Members of inner objects have names with a point."""
    for name, member in value.items():
        if isinstance(member, dict):
            if depth < DEPTH_MAX:
                yield from leaves(member, f"{prefix}{name}.", depth + 1)
        elif not isinstance(member, list):
            yield f"{prefix}{name}", member


def json_cell(value: Any) -> str:
    """A JSON value as the text of a cell."""
    if value is None:
        return ""
    return str(value).lower() if isinstance(value, bool) else str(value)


def split_prefix(line: str) -> tuple[Record, str]:
    """The time at the start of a line, if there is one, and the rest of the line."""
    ends = [match.end() for match in re.finditer(r"\S+", line[:80])][:5]
    for end in reversed(ends):
        text = line[:end].strip("[]")
        if is_time(text) or re.fullmatch(r"1\d{9}(?:\.\d+|\d{3})?", text):
            return {"time": text}, line[end:].lstrip(" \t,;->")
    return {}, line


def origin(text: str) -> Record:
    """The origin of a line: an MQTT topic, or a host and its program."""
    text = _PROCESS.sub("", text.strip(" \t,;->"))
    return {"topic": text} if re.search(r"[^\W\d]", text) else {}
