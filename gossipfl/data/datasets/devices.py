"""Reads the rows of real devices: from a folder with a file for each, or by a column of one file.

The rows of each device are sorted, cleaned and cut into examples by themselves, as on its node.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.common.paths import natural_order
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.dataset import Dataset, joined_targets
from gossipfl.data.datasets.groups import read_groups
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.labels import labels_of
from gossipfl.data.readers.device_formats import MachineFiles
from gossipfl.data.readers.endings import EXPORTS, SUFFIXES, is_npz
from gossipfl.data.readers.faults import file_errors, find_fault
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.typed.rows import InMemory
from gossipfl.data.recordings.folder import has_examples
from gossipfl.data.sources import TEXTS, load, load_written, merged
from gossipfl.data.table import Table, count_rows, missing_columns
from gossipfl.errors import DataError, TooFewRows

NO_LABELS: Final = "no labels"
TOO_FEW: Final = "too few rows for an example"
REMEDY: Final = (
    "give a folder with a file or a folder for each device, or name their column with --group"
)


@attrs.frozen(eq=False)
class DeviceRows:
    """The rows of one device.

    examples: in the order of time, or of the file. None if there is a `problem`.
    timeline: the rows of a table. None for arrays and recordings.
    format: with which they were read, if the device has its own.
    """

    name: str
    examples: Dataset | None
    timeline: Timeline | None = None
    problem: str = ""
    format: FileFormat | None = None

    def copy_timeline(self, newest: float = np.inf) -> Timeline:
        """For making features, which replaces missing readings in the table's own arrays."""
        assert self.timeline is not None
        count = len(self.timeline.table)
        timeline = self.timeline.take(np.arange(count) >= count - newest)
        return attrs.evolve(timeline, table=timeline.table.take(np.arange(len(timeline.table))))

    def read_again(self, builder: ExampleBuilder, given: FileFormat) -> DeviceRows:
        """With the examples of another schema of the same columns.  given: the usual format."""
        if self.examples is None or self.timeline is None:
            return self
        return _with_examples(self, builder, self.format or given)


def device_files(data: Path | Arrays, notes: list[str] | None = None) -> dict[str, Path]:
    """The tables of a folder by their devices, or else nothing.  notes: gets those left out."""
    # The NPZ files of a folder are joined when it is named.
    folder = Path(data.source) if isinstance(data, Arrays) else data
    if not folder.is_dir():
        return {}
    with file_errors(folder):
        visible = [each for each in sorted(folder.iterdir()) if not each.name.startswith(".")]
    for endings in (SUFFIXES, EXPORTS, TEXTS):
        faults = {each: find_fault(each) for each in visible if each.suffix.lower() in endings}
        if notes is not None:
            notes += (f"left out {fault}" for fault in faults.values() if fault)
        if files := [each for each, fault in faults.items() if not fault]:
            are_distinct = len({each.stem for each in files}) == len(files)
            return {each.stem if are_distinct else each.name: each for each in files}
    return {}


def largest_device(data: Path, column: str | None, given: FileFormat) -> tuple[Path, FileFormat]:
    """The file and the format that select the device with the most rows. Raises DataError."""
    if column is None:
        files = _files_of(data).values()
        return max(files, key=lambda each: each.stat().st_size), given
    with file_errors(data):
        table = load_written(data, Selection(names=(column,), words=(column,)), given)
    places = _places_by_device(table, column)
    name = max(places, key=lambda each: len(places[each]))
    # Several texts for one column select the rows of all of them.
    others = (pair for pair in given.where if table.find(pair[0]) is not table.find(column))
    return data, attrs.evolve(given, where=(*others, (column, name)))


def labelled_files(folder: Path, target: str, given: FileFormat) -> list[Path]:
    """The files of devices that have a target in some row."""
    name = dict(given.columns).get(target, target)
    labelled = []
    for file in device_files(folder).values():
        with suppress(DataError), file_errors(file):
            table, _ = load(file, Selection(target=name, is_new=True), given, None)
            labels = table.find(name)
            if labels is not None and not labels.missing.all():
                labelled.append(file)
    return labelled


def read_devices(
    data: Path | Arrays, builder: ExampleBuilder, column: str | None, given: FileFormat
) -> list[DeviceRows]:
    """The devices in the order of their names. Raises DataError.

    column: has the device of each row. For recordings, it can be a part of their paths.
    """
    files = device_files(data)
    if files and all(map(is_npz, files.values())):
        devices = [DeviceRows(name, builder.read(file, given)) for name, file in files.items()]
    elif isinstance(data, Arrays) or has_examples(data, builder.schema):
        devices = [*_of_groups(data, builder, column, given)]
    else:
        with file_errors(data):
            tables = _tables(data, builder, column, given)
            devices = [_of_table(name, table, builder, given) for name, table in tables]
    return sorted(devices, key=lambda each: natural_order(each.name))


def read_own_files(devices: Sequence[MachineFiles], builder: ExampleBuilder) -> list[DeviceRows]:
    """Like `read_devices`, for tables that each have their own format."""
    found = []
    for device in sorted(devices, key=lambda each: natural_order(each.name)):
        assert device.path is not None
        given = device.format
        with file_errors(device.path):
            table, _ = load(device.path, builder.selection(given), given, builder.schema.grid)
            found.append(attrs.evolve(_of_table(device.name, table, builder, given), format=given))
    return found


def joined_devices(parts: Sequence[Dataset]) -> tuple[Dataset, IndexArray]:
    """The examples of all devices, and the number of each example's device."""
    recordings = []
    first = 0
    for part in parts:
        if part.recordings is not None:
            recordings.append(first + part.recordings)
            first += int(part.recordings.max()) + 1
    spans = [part.spans for part in parts if part.spans is not None]
    rows = attrs.evolve(
        parts[0],
        features=np.concatenate([part.features for part in parts]),
        targets=joined_targets(parts),
        recordings=np.concatenate(recordings) if len(recordings) == len(parts) else None,
        groups=None,
        spans=np.concatenate(spans) if len(spans) == len(parts) else None,
    )
    return rows, np.repeat(np.arange(len(parts), dtype=np.int64), [*map(len, parts)])


def _files_of(data: Path) -> dict[str, Path]:
    if not isinstance(data, InMemory):
        with file_errors(data):
            data.stat()
    files = device_files(data)
    if not files:
        raise DataError(f"{data}: which rows are of which device? {REMEDY.capitalize()} COLUMN")
    return files


def _of_groups(
    data: Path | Arrays, builder: ExampleBuilder, column: str | None, given: FileFormat
) -> Iterator[DeviceRows]:
    examples, groups = read_groups(data, builder, column, given)
    examples = attrs.evolve(examples, groups=None)
    for name in np.unique(groups):
        yield DeviceRows(str(name), examples.take(np.flatnonzero(groups == name)))


def _tables(
    data: Path, builder: ExampleBuilder, column: str | None, given: FileFormat
) -> Iterator[tuple[str, Table]]:
    selection = builder.selection(given)
    grid = builder.schema.grid
    if column is None:
        for name, file in _files_of(data).items():
            yield name, load(file, selection, given, grid)[0]
        return
    names = None if selection.names is None else (*selection.names, column)
    with_column = attrs.evolve(selection, names=names, words=(*selection.words, column))
    table = load_written(data, with_column, given)
    places = _places_by_device(table, column)
    others = [each for each in table.columns if each is not table.find(column)]
    table = table.replaced(others)
    if unnamed := len(table) - sum(map(len, places.values())):
        table = table.replaced(others, Doubt(f"{count_rows(unnamed)} without {column} left out"))
    for name, rows in places.items():
        own = attrs.evolve(table.take(rows), source=f"{table.source}, {column} {name}")
        yield name, merged(own, selection, grid)[0]


def _places_by_device(table: Table, column: str) -> dict[str, IndexArray]:
    found = table.find(column)
    if found is None:
        raise missing_columns(table, [column], "name the column of the devices with --group")
    names, numbers = labels_of(found)
    order = np.argsort(numbers, kind="stable").astype(np.int64)
    starts = np.searchsorted(numbers[order], np.arange(len(names)))
    _, *parts = np.split(order, starts)
    places = {name: rows for name, rows in zip(names, parts, strict=True) if len(rows)}
    if not places:
        raise DataError(f"{table.source}: the column {column!r} is empty; {REMEDY}")
    return places


def _of_table(name: str, table: Table, builder: ExampleBuilder, given: FileFormat) -> DeviceRows:
    """A device without examples is no error, because real fleets have such."""
    try:
        device = DeviceRows(name, None, builder.arranged(table, given, to_learn=True))
    except TooFewRows:
        return DeviceRows(name, None, problem=TOO_FEW)
    return _with_examples(device, builder, given)


def _with_examples(device: DeviceRows, builder: ExampleBuilder, given: FileFormat) -> DeviceRows:
    name = device.name
    try:
        whole = builder.examples(device.copy_timeline(), given, needs_target=False)
        examples = builder.with_stuck(whole, given).dated
    except TooFewRows:
        return DeviceRows(name, None, problem=TOO_FEW)
    if not examples.is_labelled:
        return DeviceRows(name, None, problem=NO_LABELS)
    return attrs.evolve(device, examples=attrs.evolve(examples, groups=None))
