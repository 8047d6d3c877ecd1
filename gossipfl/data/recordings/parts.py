"""Divides captures into recordings: at blank lines, and where a column of labels changes."""

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.common.vocabulary.conditions import names_label
from gossipfl.data.cells.positions import name_at
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key, labels_of
from gossipfl.data.readers.endings import is_media
from gossipfl.data.recordings.captures import load_capture, open_recording
from gossipfl.data.recordings.selection import Selected
from gossipfl.data.recordings.spans import Span, span_hints
from gossipfl.data.signals.choice import spread_over
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError

# Blank lines and labels that usually change within fewer rows divide nothing.
ROWS_MIN: Final = 16
# Files in which a column of labels is looked for.
PROBED: Final = 4
# Larger files are not searched for blank lines.
BYTES_MAX: Final = 2**26


@attrs.frozen
class Part:
    """rows: the first, and the one after the last.  column: the one with `label`, or "".

    span: in place of these, if a table has the times of the part.
    """

    rows: tuple[int, int | None] = (0, None)
    column: str = ""
    label: str = ""
    span: Span | None = None


WHOLE: Final = Part()


def parts_of(path: Path, given: FileFormat, column: str = "") -> list[Part]:
    """column: with a label for each row, or "". A file that cannot be read is one part."""
    with suppress(DataError, OSError):  # noted when it is read
        if is_media(path) or not ((text := _with_blank_lines(path)) or column):
            return [WHOLE]
        table = load_capture(path, given)
        cuts = np.union1d([0, len(table)], _after_blank_lines(text, table)).astype(np.int64)
        if len(cuts) < 3 or np.median(np.diff(cuts)) < ROWS_MIN:
            cuts = np.array([0, len(table)])
        if (found := table.find(column) if column else None) is None:
            return [Part(rows) for rows in pairwise(cuts.tolist())] or [WHOLE]
        labels, places = labels_of(found)
        cuts = np.union1d(cuts, np.flatnonzero(np.diff(places)) + 1)
        texts = [*labels, ""]
        return [Part(x, column, texts[places[x[0]]]) for x in pairwise(cuts.tolist())] or [WHOLE]
    return [WHOLE]


def divided(selected: Selected) -> Selected:
    """The selection with an entry for each span, which has the cells of its line.

    UrbanSound8K and AudioSet have the times at which a clip was cut from a longer recording. So
    single spans that do not fit into their files are ignored. Raises DataError.
    """
    places = [i for i, spans in enumerate(selected.spans) if spans]
    if not places:
        return selected
    misfits = list[int]()
    probed = spread_over(len(places), 4 * PROBED)
    for i in (places[each] for each in probed):
        with suppress(DataError):  # noted when it is read
            whole = open_recording(selected.files[i], selected.given)
            end = max(span.rows_in(whole)[1] for span in selected.spans[i])
            if end > 1.1 * whole.rows:
                misfits.append(i)
    if 4 * len(misfits) > len(probed):
        text = f"the labels' times reach beyond the end of {selected.names[misfits[0]]}"
        remedy = (
            "for other units than seconds, name the columns start_ms, end_ms or start_row, end_row"
        )
        if any(len(spans) > 1 for spans in selected.spans):
            raise DataError(f"{text}; {remedy}")
        hints = (*selected.hints, f"{text}, so each label counts for its whole file; {remedy}")
        return attrs.evolve(selected, spans=[()] * len(selected.files), hints=hints)
    entries = [
        (
            file,
            f"{name}#{number}" if len(spans) > 1 else name,
            {**fields, **(span.cells if span else {})},
            [span] if span else [],
        )
        for file, name, fields, spans in zip(
            selected.files, selected.names, selected.fields, selected.spans, strict=True
        )
        for number, span in enumerate([*spans] or [None], 1)
    ]
    files, names, fields, spans = zip(*entries, strict=True)
    columns = [
        *dict.fromkeys([*selected.columns, *(x for own in spans if own for x in own[0].cells)])
    ]
    hints = (*selected.hints, *span_hints(selected.spans))
    return attrs.evolve(
        selected, files=files, names=names, fields=fields, spans=spans, columns=columns, hints=hints
    )


def label_column(
    files: Sequence[Path], given: FileFormat, asked: str, classes: Sequence[str]
) -> str:
    """The column with this name, or else one with a name such as "label" that changes in a file.

    classes: the column needs one of these, if there are any.
    "" if there is none. Raises DataError if that of `asked` changes too often.
    """
    for table in _probed(files, given):
        if asked and (found := table.find(name_at(asked, table.names) or asked)) is not None:
            if classes and {*map(label_key, classes)}.isdisjoint(
                map(label_key, labels_of(found)[0])
            ):
                continue
            if _stretches(found) > max(1, len(table) / ROWS_MIN):
                raise DataError(
                    f"{table.source}: {asked!r} changes every few rows, so it is no label of "
                    "windows; to predict it for each row, put all tables into one folder"
                )
            return found.name
        for each in () if asked else filter(_is_like_labels, table.columns):
            if names_label(each.name):
                return each.name
    return ""


def likely_labels(files: Sequence[Path], given: FileFormat) -> list[str]:
    """The columns that have a few whole numbers or words, each for many rows."""
    columns = (each for table in _probed(files, given) for each in table.columns)
    return [*dict.fromkeys(each.name for each in columns if _is_like_labels(each))]


def _probed(files: Sequence[Path], given: FileFormat) -> list[Table]:
    tables = []
    for place in () if is_media(files[0]) else spread_over(len(files), PROBED):
        with suppress(DataError):
            tables.append(load_capture(files[place], given))
    return tables


def _stretches(column: Column) -> int:
    return 1 + int(np.count_nonzero(np.diff(np.nan_to_num(column.values, nan=-1))))


def _is_like_labels(column: Column) -> bool:
    is_whole = column.kind != "times" and not np.nansum(column.values % 1)
    is_few = is_whole and column.missing.mean() < 0.9 and len(np.unique(column.values)) <= 64
    return bool(is_few) and 1 < _stretches(column) <= len(column) / (2 * ROWS_MIN)


def _with_blank_lines(path: Path) -> bytes:
    """The text of a file with a blank line between two rows of numbers, otherwise b""."""
    is_text = path.suffix.lower() not in (".npy", ".mat") and path.stat().st_size <= BYTES_MAX
    text = path.read_bytes() if is_text else b""
    return text if re.search(rb"\n[ \t\r]*\n[ \t]*[-+]?\d", text) else b""


def _after_blank_lines(text: bytes, table: Table) -> IndexArray:
    """The rows that follow one."""
    blank = np.flatnonzero([not line.strip() for line in text.split(b"\n")])
    if len(table) and table.lines[0] == 0:  # these count rows, not lines
        skipped = text.count(b"\n") + 1 - len(blank) - len(table)
        return np.maximum(0, blank - np.arange(len(blank)) - skipped) if text else blank[:0]
    return np.searchsorted(table.lines, blank + 1)
