"""Labelled parts of recordings, from a table with onsets and offsets or from a label track."""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

import attrs

from gossipfl.common.arrays import Float32Array
from gossipfl.common.vocabulary.names import all_words
from gossipfl.common.vocabulary.times import SPAN_ENDS, SPAN_ROWS, SPAN_STARTS, time_unit_s
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.recording import Recording
from gossipfl.errors import DataError

TRACK_BYTES_MAX: Final = 2**24


@attrs.frozen
class Span:
    """start, end: after the first sample. The end is not included.

    unit_s: seconds of their unit, or 0 for rows.  cells: the other cells of its line.
    """

    start: float
    end: float
    unit_s: float
    cells: Mapping[str, str] = attrs.field(eq=False)

    def rows_in(self, recording: Recording, rate_hz: float = 0.0) -> tuple[int, int]:
        """rate_hz: for a recording without one. Raises DataError."""
        if not (scale := self.unit_s * (recording.rate_hz or rate_hz) if self.unit_s else 1):
            raise DataError(f"{recording.path}: its labels have times, but it has none; say --rate")
        return round(self.start * scale), round(self.end * scale)

    def cut(self, recording: Recording, rate_hz: float) -> Recording:
        """Raises DataError."""
        first, end = self.rows_in(recording, rate_hz)
        if first >= recording.rows:
            raise DataError(f"{recording.path}: ends before its label begins; correct the times")
        read = recording.blocks_from or recording.seek

        def blocks() -> Iterator[Float32Array]:
            place = first if read else 0
            for block in read(first) if read else recording.blocks():
                if len(part := block[max(0, first - place) : end - place]):
                    yield part
                if (place := place + len(block)) >= end:
                    return

        rows = min(end, recording.rows) - first
        return attrs.evolve(recording, rows=rows, blocks=blocks, blocks_from=None, seek=None)


def spans_in(table: Path, rows: Sequence[tuple[int, dict[str, str]]]) -> list[Span | None]:
    """The span of each row, or None if it has no times. Raises DataError for impossible times.

    rows: the place of a recording, and its cells.
    """
    if (bounds := _bounds(rows)) is None:
        return [None] * len(rows)
    units = [time_unit_s(x) for name in bounds for x in _words(name) if _is_unit(x)] or [1.0]
    unit_s = units[0]
    if len(set(units)) > 1:
        raise DataError(f"{table}: {' and '.join(bounds)[:80]} differ in their unit; use one")
    found = list[Span | None]()
    faults = list[list[str]]()
    for _, row in rows:
        texts = [row.get(name, "") for name in bounds]
        start, end = map(_time, texts)
        end += start * ("duration" in _words(bounds[1]))
        cells = {name: cell for name, cell in row.items() if name not in bounds}
        found.append(Span(start, end, unit_s, cells) if 0 <= start <= end else None)
        if found[-1] is None and any(texts):
            faults.append(texts)
    # Without any span, the columns have something else, such as dates.
    if faults and any(found):
        first, last = (text[:20] for text in faults[0])
        raise DataError(f"{table}: no part lasts from {first!r} to {last!r}; correct that line")
    return found


def track_of(audio: Path) -> list[Span]:
    """The lines "START END LABEL" of a.txt beside a.wav, as from Audacity. Raises DataError."""
    path = audio.with_suffix(".txt")
    with file_errors(path):
        if not path.is_file() or path.stat().st_size > TRACK_BYTES_MAX:
            return []
        lines = path.read_text("utf-8-sig", "replace").splitlines()
    # A line with a backslash has the frequencies of the label above it.
    rows = [[*x.split(None, 2), ""] for x in lines if x.strip() and not x.startswith("\\")]
    found = [Span(_time(x[0]), _time(x[1]), 1.0, {"label": "".join(x[2:]).strip()}) for x in rows]
    return found if all(0 <= each.start <= each.end for each in found) else []


def span_hints(files: Sequence[Sequence[Span]]) -> Iterator[str]:
    """files: the spans of each."""
    pairs = [x for spans in files for x in pairwise(sorted(spans, key=lambda each: each.start))]
    yield "only the parts between the labels' starts and ends are used; label the background too"
    if count := sum(b.start < a.end and a.cells != b.cells for a, b in pairs):
        yield f"{count:,} parts overlap another; a window gets one class, so they lower accuracy"


def _bounds(rows: Sequence[tuple[int, dict[str, str]]]) -> tuple[str, str] | None:
    """The columns with starts and ends. Without a header, a file must have several lines."""
    names = [*rows[0][1]] if rows else []
    plain = {word for name in names for word in _words(name) if _is_unit(word)}
    plain |= {"time", "event", "segment"}
    starts, ends = (
        [x for x in names if len(own := _words(x) - plain) == 1 and own <= kind]
        for kind in (SPAN_STARTS, SPAN_ENDS)
    )
    if starts and ends:
        return starts[0], min(ends, key=lambda x: "duration" in _words(x))
    is_repeated = len(dict(rows)) < len(rows)
    for a, b in pairwise(x for x in names if is_repeated and re.fullmatch(r"column\d+", x)):
        timed = [row for _, row in rows if row.get(a)]
        if timed and all(_time(row[a]) < _time(row.get(b, "")) for row in timed):
            return a, b
    return None


def _is_unit(word: str) -> bool:
    return word in SPAN_ROWS or time_unit_s(word) > 0


def _words(name: str) -> set[str]:
    return {*all_words(re.sub(r"(?i)^t_(?=m..$)", "t", name)).split()}


def _time(cell: str) -> float:
    """From 62.5, 62,5 or 1:02.5. Otherwise NaN."""
    try:
        parts = [float(each) for each in cell.replace(",", ".").split(":", 2)]
    except ValueError:
        return math.nan
    time: float = sum(each * 60**i for i, each in enumerate(reversed(parts)))
    return time if abs(time) < 1e15 else math.nan
