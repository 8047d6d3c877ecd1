"""Lists the recordings of a folder with their labels, and recognises those that have grown."""

import hashlib
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

import numpy as np
from attrs import field, frozen

from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.readers.endings import is_audio
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.clips import find_recordings
from gossipfl.data.recordings.folder import (
    PARTS,
    NoRecordings,
    has_recordings,
    index_tables,
    recordings_in,
    tables_in,
    testing_part,
)
from gossipfl.data.recordings.selection import name_in, select
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.window_anomalies.labels import (
    choose_labels,
    describe_left_out,
    find_normal,
    labels_of_clips,
)

# A recorder rewrites the first bytes when it ends. At most MARK_BYTES of the others are compared.
HEADER_BYTES = 256
MARK_BYTES = 2**20
# Folders whose files have no label, like those that are named by a date.
UNLABELLED: Final = ("new", "incoming", "unlabelled", "unlabeled")
_DATE: Final = re.compile(r"\d{4}")
_AUDIO_COLUMNS: Final = ("signal", "channel 1")


@frozen
class Stamp:
    """touched_s: Unix time of the last change, or of the arrival in this folder."""

    size: int
    changed_ns: int
    inode: int
    touched_s: float = field(eq=False)

    @classmethod
    def of(cls, status: os.stat_result) -> Stamp:
        return cls(status.st_size, status.st_mtime_ns, status.st_ino, status.st_ctime)


def is_for_recordings(path: Path, schema: Schema) -> bool:
    """A folder without any data is one if the model was made from recordings."""
    if not path.is_dir():
        return is_audio(path)
    is_expected = schema.captures or any(x in _AUDIO_COLUMNS for x in schema.row_columns[:1])
    return has_recordings(path, schema) or (is_expected and not tables_in(path))


class Listing:
    """The recordings below a folder, or a single one."""

    def __init__(self, path: Path, schema: Schema, given: FileFormat) -> None:
        self._path = path
        self._schema = schema
        self._given = given
        self._classes = {*map(label_key, (*schema.classes, *dict(given.labels)))}
        self._is_supervised = task_of(schema).is_supervised
        self.format = given  # without the part of `where` that selects files
        self._listed: object = None
        self._labels: dict[Path, str] = {}
        # For anomaly detection: the files of the last scan that are not normal, with their labels.
        self.faults: dict[Path, str] = {}

    def scan(self) -> dict[Path, tuple[Stamp, str]]:
        """Each file with its label or "", without those for testing. Raises DataError."""
        path = self._path
        found = {}
        with file_errors(path):
            path.stat()
        try:
            files = recordings_in(path, self._schema)
            held = testing_part(path)
            used = files
            if self._given.where or (held and held.is_file()):
                selected = select(path, self._given, self._schema)
                used = [*selected.files]
                self.format = selected.given
        except NoRecordings, TooFewRows:
            return {}
        for file in used:
            with suppress(OSError):  # it has been deleted meanwhile
                if held is None or not file.is_relative_to(held):
                    found[file] = Stamp.of(file.stat())
        if not self._is_supervised and path.is_dir():
            self._find_faults(files)
        named = self._named(files)
        return {file: (x, named.get(file) or self._folder_of(file)) for file, x in found.items()}

    def is_example_of_fault(self, file: Path) -> bool:
        """Whether it is filed under a fault, and not in new/, a dated folder or no folder."""
        label = self.faults.get(file, "")
        return label.lower() not in (*UNLABELLED, "") and not _DATE.match(label)

    @property
    def notes(self) -> tuple[str, ...]:
        """The note that names the classes of `faults`, if there are any."""
        labels = sorted({x for file, x in self.faults.items() if self.is_example_of_fault(file)})
        return (describe_left_out(labels),) if labels else ()

    def _find_faults(self, files: list[Path]) -> None:
        """By the rule of `train`: the files that are not called normal, although others are."""
        meant = dict(self._given.labels)
        try:
            listed = files, sorted((x, x.stat().st_mtime_ns) for x in index_tables(self._path))
            if listed == self._listed:
                return
            found = find_recordings(self._path, self._given)
            paths = [clip.path for clip in found.clips]
            labels = labels_of_clips(found, meant)
            self._listed = listed
        except DataError, OSError:  # a file is being written or is damaged, but paths still count
            paths = files
            names = [name_in(self._path, file) for file in files]
            labels = choose_labels(names, np.full(len(files), ""), meant)
        is_normal = find_normal(labels)
        places = np.flatnonzero(~is_normal & is_normal.any())
        self.faults = {paths[place]: str(labels[place]) for place in places}

    def _named(self, files: list[Path]) -> dict[Path, str]:
        """The labels in tables, and in file names if the cluster was made from such.

        A new file such as healthy.wav must not be taken for an example.
        """
        path = self._path
        target = self._given.own(self._schema.target, self._schema)[0]
        tables = index_tables(path) if path.is_dir() else []
        tables = tables if len(tables) == 1 else [*{*tables} - {*files}]
        if not self._is_supervised or not (tables or re.fullmatch(r"name\d+", target)):
            return {}
        with suppress(DataError, OSError):  # a table is being written
            listed = files, sorted((each, each.stat().st_mtime_ns) for each in tables)
            if listed != self._listed:
                found = find_recordings(path, self._given, self._schema)
                is_guess = any(
                    re.fullmatch(r"(folder|name)\d+", x) for x in {*found.target} - {target}
                )
                clips = () if is_guess else [x for x in found.clips if x.part.span is None]
                self._labels = {each.path: each.labels[0] for each in clips if each.labels}
                if re.fullmatch(r"name\d+", target) and self._classes:
                    known = self._labels.items()
                    self._labels = {
                        x: text for x, text in known if label_key(text) in self._classes
                    }
                self._listed = listed
        return self._labels

    def _folder_of(self, file: Path) -> str:
        """The innermost folder that names a class. Otherwise the first, which is then reported."""
        if not self._schema.classes:
            return ""
        root = self._path.parent if file == self._path else self._path
        folders = [x for x in name_in(root, file).split("/")[:-1] if x.lower() not in PARTS]
        if {*map(str.lower, folders)} & {*UNLABELLED} - self._classes:
            return ""
        for each in reversed([root.absolute().name, *folders]):
            if label_key(each) in self._classes:
                return each
        return next((each for each in folders[:1] if any(map(str.isalpha, each))), "")


def mark_of(path: Path, size: int) -> bytes:
    """Equal for files that have the same bytes before this size. Raises OSError."""
    with path.open("rb") as file:
        first = file.seek(max(min(HEADER_BYTES, size // 2), size - MARK_BYTES))
        return hashlib.blake2b(file.read(size - first), digest_size=16).digest()
