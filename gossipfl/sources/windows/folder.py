"""The source of a node that reads a folder of recordings."""

import math
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import numpy as np
from attrs import define

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.cursors.files import is_still
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.captures import open_recording
from gossipfl.data.recordings.levels import Levels
from gossipfl.data.recordings.recording import Recording
from gossipfl.data.recordings.selection import name_in
from gossipfl.data.recordings.windows import WindowCutter
from gossipfl.data.row_keys import text_key
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.fleet.states import State
from gossipfl.fleet.view import Condition
from gossipfl.sources.folder import REFUSED_MAX
from gossipfl.sources.windows.files import Listing, Stamp, mark_of
from gossipfl.sources.windows.problems import measure_windows, rate_problem
from gossipfl.sources.windows.source import WindowSource
from gossipfl.sources.windows.stream import Windows, rows_at_once

# Of the files without a label that are there at the start, the newest ones are read: these bytes
# for predictions, or these if the model learns from them.
PREDICTED_BYTES = 64 * 2**20
LEARNT_BYTES = 2**30
# Seconds without a change after which a file that is shorter than its header says is complete.
ABANDONED_S: Final = 60.0
# The first rows of a recording decide whether it is held back.
KEY_ROWS: Final = 16_384
# Recordings whose copies are recognised.
COPIES_MAX: Final = 100_000


@define
class _File:
    """One recording, under whatever name.

    seen: as of the last scan.  taken: as of when it was completely read, or refused.
    size, mark: see `mark_of`; as of the last read.  rows: that have been read.
    cutter: has the rows after the last window while the file grows.
    first: number of rows before the cutter's first one.  whole: see `Arrival`.
    is_fault: whether anomaly detection must not learn it.
    """

    path: Path
    label: str
    seen: Stamp
    is_old: bool = False
    is_still: bool = False
    taken: Stamp | None = None
    size: int = 0
    mark: bytes = b""
    rows: int = 0
    cutter: WindowCutter | None = None
    first: int = 0
    whole: int = 0
    is_refused: bool = False
    is_fault: bool = False


class RecordingFolder(WindowSource):
    """Trains on the files in folders of classes, and predicts the windows of all others.

    A model without labels judges all files, and learns those that `train` would.
    """

    def __init__(self, path: Path, schema: Schema, given: FileFormat) -> None:
        super().__init__(path, schema, given, str(path))
        self._recordings: dict[str, _File] = {}
        self._listing = Listing(path, schema, given)
        self._copies: dict[tuple[str, bool, int, bytes], None] = {}
        self._left = math.inf
        self._has_scanned = False

    @property
    def refused(self) -> list[str]:
        return sorted(n for n, file in self._recordings.items() if file.is_refused)[:REFUSED_MAX]

    @property
    def unknown(self) -> Counter[str]:
        """Without the classes whose files are gone."""
        present = {label_key(file.label) for file in [*self._recordings.values()]}
        return Counter({x: n for x, n in self._unknown.items() if label_key(x) in present})

    def problems(self) -> tuple[State, ...]:
        text = f"{self.place}: files in folders of unknown classes are not predicted."
        own = State(Condition.TROUBLED, text, "Put recordings without a class into new/.")
        return (*super().problems(), *[own] * bool(self.unknown))

    def fresh(self) -> list[str]:
        """Names of the files with new rows: first those with labels, then the others by age."""
        found = self._listing.scan()
        before = self._recordings
        inodes = {file.seen.inode: name for name, file in before.items()}
        recordings = {}
        for path, (stamp, label) in found.items():
            file = _former(name := name_in(self.path, path), stamp, before, inodes)
            if file is None or file.label != label:
                file = _File(path, label, stamp, is_old=not self._has_scanned)
                if file.is_old and self._listing.is_example_of_fault(path):
                    file.taken = stamp  # it does not show how the machine is now
            else:
                file.is_still = stamp == file.seen and time.time() - stamp.touched_s >= 1
            file.seen = stamp
            file.is_fault = path in self._listing.faults
            file.is_still |= is_still(stamp.changed_ns, time.time())
            recordings[name] = file
            file.path = path
        self._recordings = recordings
        self.notes = self._listing.notes
        due = {name: x for name, x in self._recordings.items() if x.taken != x.seen}
        # Training prefers the newest rows, so one class must not come last.
        labelled = sorted((name for name, x in due.items() if x.label and x.is_still), key=text_key)
        others = [name for name, x in due.items() if not x.label]
        others.sort(key=lambda name: (due[name].seen.changed_ns, name))
        if not self._has_scanned:
            others = self._newest_of(others)
        # Predictions must get all windows before newer ones replace them.
        self._left = self.room // 2 if self._has_scanned else math.inf
        self._has_scanned = True
        return [*labelled, *others]

    def _newest_of(self, names: list[str]) -> list[str]:
        """Files that are only judged do not take the room of those that are learnt."""
        left = {False: PREDICTED_BYTES, True: LEARNT_BYTES}
        newest: list[str] = []
        for name in reversed(names):
            file = self._recordings[name]
            is_learnt = not (self.is_supervised or file.is_fault)
            if left[is_learnt] <= 0 or (not is_learnt and len(newest) >= self.room):
                file.taken = file.seen
            else:
                left[is_learnt] -= file.seen.size
                newest.append(name)
        return newest[::-1]

    def read(self, name: str) -> Arrival | None:
        """Passes new windows on to predictions, and returns those for training.

        Raises DataError if a complete file is invalid, once for each change of it.
        """
        file = self._recordings[name]
        path = file.path
        if not file.label and self._left <= 0:
            return None
        file.is_refused = False
        try:
            with file_errors(path):
                return self._read(file, path)
        except DataError as error:
            if not file.is_still or not path.exists():  # half written, or rotated meanwhile
                return None
            file.taken = file.seen
            file.cutter = None
            file.is_refused = True
            raise DataError(f"{path}: {str(error).removeprefix(f'{path}: ')}") from None

    def _read(self, file: _File, path: Path) -> Arrival | None:
        stamp = file.seen
        recording = open_recording(path, self._listing.format, self.schema)
        if not file.is_still and recording.blocks_from is None:
            return None
        if file.size and (stamp.size < file.size or mark_of(path, file.size) != file.mark):
            file.rows, file.cutter, file.whole = 0, None, 0  # a recorder has used the name again
        file.size, file.mark = stamp.size, mark_of(path, stamp.size)
        copy = (file.label, file.is_fault, file.size, file.mark)
        is_new = not file.rows
        is_copy = is_new and copy in self._copies
        self._copies[copy] = None
        if len(self._copies) > COPIES_MAX:
            del self._copies[next(iter(self._copies))]
        if is_copy and file.label:
            file.taken = stamp
            file.rows = recording.rows
            return None
        levels = Levels(is_audio=recording.is_audio)
        before = file.rows
        parts = [*self._windows(file, recording, levels)]
        if file.taken == stamp and not file.rows:
            raise DataError("has no samples; delete it")
        if file.rows > before:
            self._judge(file, recording, levels, is_empty=not parts)
        for each in () if file.label else parts:
            self.add(each)
        if not parts or is_copy or file.is_fault:
            return None
        features = np.concatenate([each.features for each in parts])
        return self.to_learn(features, [file.label] * len(features), file.whole)

    def _judge(self, file: _File, recording: Recording, levels: Levels, *, is_empty: bool) -> None:
        """The newest file without a label stands for the microphone."""
        now_s = time.time()
        if not file.label:
            self.found_problems.set_levels(levels.fault, now_s)
            rate = rate_problem(recording.rate_hz, self.schema.rate_hz, now_s)
            self.found_problems.set("rate", rate)
        elif is_empty:
            raise DataError("is silent; delete it")

    def _windows(self, file: _File, recording: Recording, levels: Levels) -> Iterator[Windows]:
        """The new ones, as many as there is room for."""
        if file.cutter is None:
            file.cutter = WindowCutter(self.schema, recording.rate_hz, recording.channels)
            file.first = file.rows
        cutter = file.cutter
        stamp = file.seen
        count = 0
        step = rows_at_once(self.schema, recording.rate_hz, recording.channels)
        for block in _rows_from(recording, file.rows):
            file.whole = file.whole or text_key(file.label, block[:KEY_ROWS].tobytes())
            levels.add(block)
            for first in range(0, len(block), step):
                raw = cutter.push(part := block[first : first + step])
                file.rows += len(part)
                yield from self._dated(file, recording, cutter.firsts(raw), raw)
                count = count + len(raw)
                self._left = self._left - len(raw) * (not file.label)
                if count >= self.rows_max(2**31) or (self._left <= 0 and not file.label):
                    return
        is_abandoned = abs(time.time() - stamp.changed_ns / 1e9) >= ABANDONED_S
        if file.is_still and (is_abandoned or not (recording.notes and recording.blocks_from)):
            raw = cutter.finish(pads=not file.first)
            for firsts, last in [(cutter.firsts(raw), raw), *cutter.rest()]:
                yield from self._dated(file, recording, firsts, last)
            file.taken = stamp
            file.cutter = None

    def _dated(
        self, file: _File, recording: Recording, firsts: IndexArray, raw: Float32Array
    ) -> Iterator[Windows]:
        """A recording has ended when its file was last written."""
        cutter = file.cutter
        stamp = file.seen
        rate_hz = recording.rate_hz or self.schema.rate_hz
        assert cutter is not None
        if not len(raw):
            return
        is_heard, levels = measure_windows(raw, cutter.channels)
        ratio = rate_hz / cutter.rate_hz if rate_hz else 1.0
        ends = file.first + np.rint((firsts + cutter.length) * ratio)
        # A file that is moved here keeps its time, which may be before that of predicted windows.
        end_s = min(stamp.changed_ns / 1e9, stamp.touched_s) if file.is_old else stamp.touched_s
        times = end_s - np.maximum(0, recording.rows - ends) / (rate_hz or math.inf)
        if not file.label:
            self.add_levels(times, levels)
        if is_heard.any():
            features = self.schema.features_of(raw[is_heard])
            ends = ends[is_heard]
            yield Windows(features, levels[is_heard], times[is_heard], ends.astype(np.int64))


def _former(
    name: str, stamp: Stamp, before: dict[str, _File], inodes: dict[int, str]
) -> _File | None:
    """What is known of a file. Inodes of deleted files are used again, and FAT has none."""
    named = before.get(name)
    other = before.get(inodes.get(stamp.inode, ""))
    if named is not None and named.seen.inode == stamp.inode:
        found: _File | None = named
    elif other is not None and (other.seen == stamp or other.seen.size < stamp.size):
        found = other
    elif named and (named.seen.size, named.seen.changed_ns) == (stamp.size, stamp.changed_ns):
        found = named
        named.taken = stamp if named.taken == named.seen else named.taken
    else:
        found = None
    if found is not None and found.seen != stamp:
        found.is_old = found.is_still = False
    return found


def _rows_from(recording: Recording, first: int) -> Iterator[Float32Array]:
    if recording.blocks_from is not None:
        yield from recording.blocks_from(first)
        return
    for block in recording.blocks():
        if first < len(block):
            yield block[first:]
        first = max(0, first - len(block))
