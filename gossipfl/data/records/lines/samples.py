"""Splits the bytes of a fast signal into lines, and each line or JSON message into rows."""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import chain
from typing import Final, NamedTuple

from gossipfl.common.vocabulary.quantities import names_axis, names_sampling_rate
from gossipfl.common.vocabulary.times import names_line_counter
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.words import distinct_names
from gossipfl.data.records.documents.leaves import joined
from gossipfl.data.records.lines.framing import is_overlong
from gossipfl.data.records.lines.logs import strip_prefixes
from gossipfl.data.records.lines.pairs import find_pairs, headed
from gossipfl.data.records.lines.values import NotUnderstood
from gossipfl.data.windows import RATE_MAX_HZ
from gossipfl.errors import DataError

MESSAGE_BYTES_MAX: Final = 2**20
# Stands for the lost beginning of a line.
CUT: Final = b"\xff"
NO_TEXT: Final = "are no text"
# An array up to this length is one row, such as a quaternion. The second applies beside a rate.
VECTOR_MAX = 12
RATED_VECTOR_MAX = 4
_ENCLOSING: Final = str.maketrans("", "", "()[]{}\"'\ufeff")
_NUMBER: Final = r"[-+]?+(?>\d++\.?+\d*+|\.\d++|nan|inf)(?:[eE][-+]?\d++)?+(?![^\s,;|])"
# The first word of a value, and the numbers that follow it.
_GROUP: Final = re.compile(rf"^([^\s,;|]*)((?:[\s,;]++{_NUMBER})*+)")
_LEADING: Final = re.compile(rf"(?:{_NUMBER}[\s,;|]++)++")
_BLANK_BETWEEN: Final = re.compile(r"[^\s,;]\s++[^\s,;]")
_DECIMAL_COMMA: Final = re.compile(r"[-+]?+\d*+(?:\.\d{3})*+,\d++(?:[eE][-+]?\d++)?+")
_NESTED: Final = re.compile(r"\s*+[\[{][^\[{]*+[\[{]")


class Values(NamedTuple):
    """names: () if the line has none.  rows: at least one.  rate_hz: as the message states, or 0.

    beside: names of the single values that stand beside arrays, and so are in no row.
    short: the names without their headings and first words, as models up to 0.4.0 have them.
    """

    names: tuple[str, ...]
    rows: list[list[str]]
    rate_hz: float = 0.0
    beside: tuple[str, ...] = ()
    short: tuple[str, ...] = ()


class SampleLines:
    """The lines of one connection.  rest: the line that has no end yet.

    fault: why that line is damaged, if it begins with CUT.
    """

    def __init__(self, bytes_max: int = MESSAGE_BYTES_MAX, *, is_lossy: bool = False) -> None:
        """bytes_max: of a line that is no JSON.

        is_lossy: the first bytes can be the end of a line, whose first number then lacks digits.
        """
        self.rest = CUT if is_lossy else b""
        self._bytes_max = bytes_max
        self.fault = "" if is_lossy else NO_TEXT

    def feed(self, content: bytes) -> Iterator[tuple[str, Values | None]]:
        """The text and the values of each line that these bytes complete.

        A damaged line has None, and a text that continues "lines that". That is "" for the first
        line of a lossy connection.
        """
        *lines, self.rest = (self.rest + content).replace(b"\r", b"\n").split(b"\n")
        for line in filter(None, lines):
            text = line.decode(errors="replace")
            if "\ufffd" in text or "\0" in text or len(line) > self._limit(line):
                yield self._why_damaged(line), None
                self.fault = NO_TEXT
                continue
            try:
                yield text, read_values(text)
            except DataError as error:
                yield str(error), None
        if len(self.rest) > self._limit(self.rest):
            self.fault = self._why_damaged(self.rest) or NO_TEXT
            self.rest = CUT

    def _limit(self, line: bytes) -> int:
        return max(self._bytes_max, MESSAGE_BYTES_MAX * line.startswith((b"{", b"[")))

    def _why_damaged(self, line: bytes) -> str:
        if len(line) > self._limit(line) and is_overlong(line.removeprefix(CUT)):
            return f"are longer than {self._limit(line) // 1024} kB"
        return self.fault if line.startswith(CUT) else NO_TEXT


def advise_sender(fault: str) -> str:
    """The remedy for a damaged line of `SampleLines`, or ""."""
    if fault.startswith(("have arrays", "have an array")):
        return "Send the same number of samples for each channel."
    return "Send less in each." if fault.startswith("are longer") else ""


def kept_places(names: Sequence[str]) -> list[int]:
    """The places of the values that are neither skipped nor counters."""
    return [at for at, name in enumerate(names) if name != "-" and not names_line_counter(name)]


def split_line(line: str) -> Values:
    """One row. `A: 1, 2` has the names A.1 and A.2."""
    if (":" in line or "=" in line) and (found := _named(line)):
        return found
    line = line.translate(_ENCLOSING).strip()
    if mixed := _mixed_cells(line):
        return Values((), [mixed])
    if ";" in line:
        return Values((), [line.rstrip(";").replace(",", ".").split(";")])
    separator = "," if "," in line else "\t" if "\t" in line else None
    return Values((), [[x for x in line.rstrip(",").split(separator) if x or separator == ","]])


def _named(line: str) -> Values | None:
    """Values before the first name, such as a counter, are called "-"."""
    bare = line.translate(_ENCLOSING).strip()
    leading = _LEADING.match(bare)
    counters = re.findall(_NUMBER, leading[0]) if leading else []
    tag = ""
    if leading:
        bare = bare[leading.end() :]
    else:
        with suppress(NotUnderstood):
            text, _, tag = strip_prefixes(line.strip())
            bare = text.translate(_ENCLOSING)
    pairs = find_pairs(bare)[1]
    if not pairs:
        return None
    groups = [
        [a, *b.replace(",", " ").replace(";", " ").split()]
        for x in pairs
        for a, b in _GROUP.findall(x.text)
    ]
    form = tuple((x.label, x.name, len(group)) for x, group in zip(pairs, groups, strict=True))
    names, short = (("-",) * len(counters) + each for each in _names(tag, form))
    return Values(names, [[*counters, *chain(*groups)]], short=short)


@lru_cache(64)
def _names(tag: str, form: tuple[tuple[str, str, int], ...]) -> tuple[tuple[str, ...], ...]:
    """`Values.names` and `short`.  form: the label, name and number of values of each pair."""
    full = [joined(label, name) for label, name, _ in form]
    if not any(label for label, _, _ in form):
        full = headed(full, full, lambda _: False)
    short = [(re.findall(r"[^\W\d][\w.]*$", name) or [name])[0] for _, name, _ in form]
    ends = [[f".{at + 1}" for at in range(n)] if n > 1 else [""] for _, _, n in form]
    return tuple(
        distinct_names([name + end for name, own in zip(names, ends, strict=True) for end in own])
        for names in ([joined(tag, each) for each in full], short)
    )


def _mixed_cells(line: str) -> list[str]:
    """Of numbers with several separators, as in `3126 1.02,-0.02`, and a final label. Else []."""
    if ("," in line) + (";" in line) + bool(_BLANK_BETWEEN.search(line)) < 2:
        return []
    with_comma = [x for x in line.replace(";", " ").split() if re.search(r"[\d.],|,\d", x)]
    if with_comma and all(map(_DECIMAL_COMMA.fullmatch, with_comma)):
        return []
    parts = line.replace(";", ",").rstrip(",").split(",")
    label = [parts.pop()] if parts[-1].strip()[:1].isalpha() else []
    cells = [cell for part in parts for cell in part.split() or [""]]
    return [*cells, *label] if all(map(is_plain, filter(None, cells))) else []


def read_values(line: str) -> Values:
    """Raises DataError, with a text that continues "lines that", if arrays make no rows."""
    if _NESTED.match(line):
        with suppress(json.JSONDecodeError, RecursionError):  # then it is a plain line
            return _read_message(json.loads(line, parse_float=str, parse_int=str))
    return split_line(line)


def _read_message(message: object) -> Values:
    leaves = dict(_leaves(message, ""))
    singles = {name: value for name, value in leaves.items() if isinstance(value, str)}
    rate_hz = _stated_rate(singles)
    columns = dict[str, list[str]]()
    vectors = dict[str, str]()
    for name, value in leaves.items():
        if isinstance(value, str):
            vectors[name] = value
        elif not all(isinstance(each, str) for each in value):
            columns |= _columns(name, value)
        elif len(value) > (RATED_VECTOR_MAX if rate_hz else VECTOR_MAX) or names_axis(name):
            columns[name] = [*map(str, value)]
        else:
            vectors |= dict(_cells(value, name))
    if not columns:
        return Values(tuple(vectors), [[*vectors.values()]])
    if len(lengths := {*map(len, columns.values())}) > 1 or 0 in lengths:
        raise DataError(f"have arrays of {min(lengths):,} to {max(lengths):,} samples")
    # acc.x and acc.y are x and y, and samples.t is a counter.
    parts = [name.rpartition(".") for name in columns]
    is_short = len({each[0] for each in parts}) == 1
    lasts = [
        last if is_short or names_line_counter(last) else f"{a}{b}{last}" for a, b, last in parts
    ]
    names = tuple(f"column{name}" if name.isdigit() else name for name in lasts)
    rows = [[*row] for row in zip(*columns.values(), strict=True)]
    if "label" in vectors and "label" not in names:
        label = vectors.pop("label")
        names = (*names, "label")
        rows = [[*row, label] for row in rows]
    return Values(names, rows, rate_hz, tuple(vectors))


def _leaves(value: object, path: str) -> Iterator[tuple[str, str | list[object]]]:
    """The single values and the arrays, under names such as acc.x."""
    if isinstance(value, dict):
        for key, each in value.items():
            yield from _leaves(each, f"{path}.{key[:100]}".lstrip(".")[-200:])
    else:
        yield path, value if isinstance(value, list | str) else json.dumps(value)


def _cells(row: object, path: str) -> Iterator[tuple[str, str]]:
    for name, value in _leaves(row, path):
        if isinstance(value, str):
            yield name, value
        else:
            yield from _cells({str(at): each for at, each in enumerate(value, 1)}, name)


def _columns(path: str, array: list[object]) -> dict[str, list[str]]:
    """The columns of an array of rows, or of an array with a long array for each channel."""
    first = array[0]
    if isinstance(first, list) and len(first) > max(VECTOR_MAX, len(array)):
        channels = ([cell for _, cell in _cells(each, "")] for each in array)
        return {f"{path}.{at}".lstrip("."): each for at, each in enumerate(channels, 1)}
    rows = [dict(_cells(each, path)) for each in array]
    if any(row.keys() != rows[0].keys() for row in rows):
        raise DataError("have an array whose rows differ in their values")
    return {name: [row[name] for row in rows] for name in rows[0]}


def _stated_rate(singles: dict[str, str]) -> float:
    for path, text in singles.items():
        name = path.rpartition(".")[2]
        number = float(text) if is_plain(text) else 0.0
        rate_hz = 1000 / number if name == "interval_ms" and number else 0.0
        if names_sampling_rate(name):
            rate_hz = number
        if 1 <= rate_hz <= RATE_MAX_HZ:
            return rate_hz
    return 0.0
