"""Reads tables with a row for each recording, such as those of ESC-50 and UrbanSound8K.

Their cells stay text, because file names can look like numbers or times.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path, PurePosixPath
from typing import Final
from unicodedata import normalize

from gossipfl.common.vocabulary.conditions import names_classes
from gossipfl.common.vocabulary.ids import names_file
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import is_audio
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.text.written import read_rows
from gossipfl.data.recordings.folder import PARTS, index_tables
from gossipfl.data.recordings.lists import is_submission
from gossipfl.data.recordings.spans import Span, spans_in, track_of

# A larger file counts as an empty table.
BYTES_MAX: Final = 2**26
# The field with the name of the column that has a 1, among a column for each class.
ONE_HOT: Final = "one-hot"
# The place of a recording in a row that names none, or several.
UNNAMED: Final = -1

# The cells of a table, line by line.
Cells = Sequence[Sequence[str]]
# A row that names a recording: the place of the recording, and the row's other cells by column.
Match = tuple[int, dict[str, str]]


def indexed(
    folder: Path, names: Sequence[str], given: FileFormat, asked: Path
) -> tuple[list[dict[str, str]], dict[Path, set[int]], list[list[Span]]]:
    """Read what the tables in a folder say about the recordings of these names.

    Returns the cells of each recording by column, the recordings that each table names, and the
    labelled parts of each recording. Raises DataError.

    asked: the folder, or a list. The columns of a list replace those of all other tables.
    """
    tables = _find_tables(folder, names, asked)
    matched = _match_tables(tables, names, given)
    rivals = _rivals(matched)
    list_has_columns = any(row for _, row in matched.get(asked, ()))
    fields: list[dict[str, str]] = [{} for _ in names]
    spans: list[list[Span]] = [[] for _ in names]
    for table in [asked] if list_has_columns else tables:
        rows = matched[table]
        for (place, row), span in zip(rows, spans_in(table, rows), strict=True):
            if span:
                spans[place].append(span)
            cells = span.cells if span else row
            for column, cell in cells.items():
                field = column
                if column in rivals:
                    field = table.stem if len(row) == 1 else f"{table.stem} {column}"
                # Rows that disagree, such as those for parts of a recording, give no label.
                agrees = fields[place].get(field, cell) == cell
                fields[place][field] = cell if agrees else ""
    for place, name in enumerate(names):
        file = folder / name if folder.is_dir() else folder
        if not spans[place] and is_audio(file):
            spans[place] = track_of(file)
    named = {table: {place for place, _ in rows} for table, rows in matched.items()}
    return fields, named, spans


def _find_tables(folder: Path, names: Sequence[str], asked: Path) -> list[Path]:
    """The tables in the folder that are no recordings themselves, and the list that was asked."""
    recordings = set(names)
    candidates = index_tables(folder) if folder.is_dir() else []
    tables = [path for path in candidates if path.name not in recordings]
    tables = [path for path in tables if not is_submission(path)]
    if asked != folder and asked not in tables:
        tables.append(asked)
    return tables


def _match_tables(
    tables: Sequence[Path], names: Sequence[str], given: FileFormat
) -> dict[Path, list[Match]]:
    """The rows of each table that name recordings, or else folders of them."""
    if not tables:
        return {}
    # A table can name a recording with or without its folders and its file ending.
    places = defaultdict[str, list[int]](list)
    for place, name in enumerate(names):
        stem, _, _ = name.rpartition(".")
        for key in {*_endings(name), *_endings(stem)}:
            places[key].append(place)
    cells = {table: _cells(table, given) for table in tables}
    matched = {table: list(_matched(cells[table], places, len(names))) for table in tables}
    unmatched = {table: cells[table] for table in tables if not matched[table]}
    if unmatched:
        matched |= _matched_folders(unmatched, names)
    return {table: _with_one_hot(rows) for table, rows in matched.items()}


def _with_one_hot(matches: list[Match]) -> list[Match]:
    """Add the field ONE_HOT if the table has a column for each class."""
    rows = [row for _, row in matches]
    columns = list(rows[0]) if rows else []
    # For each column of flags, the numbers of the rows with a 1.
    ones: dict[str, set[int]] = {}
    for column in columns:
        cells = [row.get(column, "").lower().removesuffix(".0") for row in rows]
        has_flags = set(cells) <= {"0", "1", "false", "true", ""}
        if has_flags and column.lower() not in PARTS:
            ones[column] = {number for number, cell in enumerate(cells) if cell in ("1", "true")}
    classes = _class_columns(columns, ones, len(rows))
    if not classes:
        return matches
    labels = {number: column for column in classes for number in ones[column]}
    return [
        (place, {ONE_HOT: labels.get(number, "")} | row)
        for number, (place, row) in enumerate(matches)
    ]


def _class_columns(columns: list[str], ones: Mapping[str, set[int]], rows: int) -> list[str]:
    """The most adjacent columns that have a single 1 in nine of ten rows, and never two."""
    best: list[str] = []
    for has_flags, adjacent in groupby(columns, ones.__contains__):
        if not has_flags:
            continue
        run = list(adjacent)
        # A flag such as "verified" can stand on either side. Classes that overlap are no flag.
        for classes, share_min in ((run, 0.9), (run[1:], 1), (run[:-1], 1)):
            marked = [number for column in classes for number in ones[column]]
            is_exclusive = len(marked) == len(set(marked))
            is_complete = len(marked) >= rows * share_min
            has_enough = len(classes) > 2 or len(classes) == len(columns) == 2
            if is_exclusive and is_complete and has_enough and len(classes) > len(best):
                best = classes
    return best


def _matched_folders(tables: Mapping[Path, Cells], names: Sequence[str]) -> dict[Path, list[Match]]:
    """Like `_matched`, for tables with a row for each folder of recordings."""
    members = defaultdict[str, list[int]](list)
    for place, name in enumerate(names):
        for parent in PurePosixPath(name).parents[:-1]:
            for key in _endings(str(parent)):
                members[key].append(place)
    keys = list(members)
    numbers = {key: [number] for number, key in enumerate(keys)}
    matched = {}
    for table, cells in tables.items():
        if len(cells) <= 4 * len(keys):
            matched[table] = [
                (place, row)
                for number, row in _matched(cells, numbers, len(keys))
                for place in members[keys[number]]
            ]
    return matched


def _rivals(matched: Mapping[Path, Sequence[Match]]) -> set[str]:
    """The columns in which tables disagree, as those of arousal.csv and valence.csv do."""
    values = defaultdict[tuple[int, str], set[str]](set)
    for rows in matched.values():
        last_rows = dict(rows)  # rows within one table can disagree, too
        for place, row in last_rows.items():
            for column, cell in row.items():
                values[place, column].add(cell)
    return {column for (_, column), cells in values.items() if len(cells) > 1}


def _cells(path: Path, given: FileFormat) -> list[list[str]]:
    with file_errors(path):
        data = path.read_bytes() if path.stat().st_size <= BYTES_MAX else b""
        return [row.cells for row in read_rows(data, _count_columns, given.encoding)]


def _count_columns(header: Sequence[str]) -> int:
    """Count which of the two usual columns a line names."""
    return any(map(names_file, header)) + any(map(names_classes, header))


def _matched(cells: Cells, places: Mapping[str, Sequence[int]], count: int) -> Iterator[Match]:
    """Yield the rows of a table that name one of `count` recordings.

    places: the recordings that each name can stand for.
    """
    if not cells or _is_prediction(cells[0]):
        return
    width = len(cells[0])
    columns = [
        [row[number] if number < len(row) else None for row in cells] for number in range(width)
    ]
    places_by_column = [[_place_of(cell, places) for cell in column] for column in columns]
    named = [len(set(column) - {UNNAMED}) for column in places_by_column]
    # Row numbers can be the names of files too, by chance. Then a file ending decides.
    has_ending = ["." in (column[-1] or "") for column in columns]
    key = max(range(width), key=lambda number: (named[number], has_ending[number]))
    different_cells = len({cell or "" for cell in columns[key]})
    # An index names at least a quarter of the recordings, or of its own entries.
    if 4 * named[key] < min(count, different_cells - 1):
        return
    row_places = places_by_column[key]
    has_header = row_places[0] == UNNAMED
    header = cells[0] if has_header else [f"column{number + 1}" for number in range(width)]
    for place, row in zip(row_places, cells, strict=True):
        if place != UNNAMED:
            pairs = enumerate(zip(header, row, strict=False))
            yield place, {name: cell for number, (name, cell) in pairs if name and number != key}


def _is_prediction(header: Sequence[str]) -> bool:
    """Whether a table is the output of `predict`."""
    return "probability" in header or {"row", "start_s"} <= set(header)


def _place_of(cell: str | None, places: Mapping[str, Sequence[int]]) -> int:
    """The only recording that the longest known ending of a cell names, or UNNAMED."""
    if cell is None:  # the row is too short
        return UNNAMED
    named = next((places[key] for key in _endings(cell) if key in places), ())
    return named[0] if len(named) == 1 else UNNAMED


def _endings(name: str) -> list[str]:
    """The forms of a path, the longest first: a/b/c.wav, b/c.wav and c.wav."""
    parts = normalize("NFC", name).lower().replace("\\", "/").split("/", 32)
    return ["/".join(parts[first:]) for first in range(len(parts))]
