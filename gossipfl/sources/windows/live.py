"""The source of a node that reads a stream."""

import hashlib
import os
import threading
import time
from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import ClassVar, Final

import numpy as np
from attrs import Factory, define

from gossipfl.common.addresses import Address
from gossipfl.common.arrays import Float32Array
from gossipfl.common.files import keep_namesake
from gossipfl.common.inventory import note_written
from gossipfl.common.machine_names import own_name
from gossipfl.common.systems import system
from gossipfl.config import NodeConfig
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.fleet.view import Silence, Silent
from gossipfl.runtime.state.home import Home
from gossipfl.sources.folder import GROWN_SHARE
from gossipfl.sources.live.unused_security import find_unused
from gossipfl.sources.windows.address import parse_stream
from gossipfl.sources.windows.problems import Problem
from gossipfl.sources.windows.source import WindowSource
from gossipfl.sources.windows.stream import Stream, Windows

# Windows with one label that are trained on, or held back, together.
STRETCH: Final = 30
# Seconds for which new windows can wait for training.
WAITING_S: Final = 600.0
# Two readers would each get a part of the bytes.
_READ: Final[set[str]] = set()
KEPT_BYTES_MAX: Final = 16 * 2**20
MARK_BYTES: Final = 16


@define
class _Stretch:
    """Successive windows.  whole: see `Arrival`.  count: with those that training has taken."""

    whole: int
    kind: str
    count: int = 0
    features: list[Float32Array] = Factory(list)
    labels: list[str] = Factory(list)
    is_stored: bool = False


class StreamSource(WindowSource):
    """Begins to read with the first `fresh`, in threads of its own."""

    is_live: ClassVar[bool] = True

    def __init__(self, config: NodeConfig, schema: Schema, address: Address, machine: str) -> None:
        """Raises ConfigError."""
        parsed = parse_stream(address, config.format)
        super().__init__(config.state, schema, config.format, parsed.place)
        self.warnings += (f"{parsed.place}: {sentence}" for sentence in find_unused(address))
        # One program gives another stream with other arguments.
        self._identity = f"{parsed.place} {address.option('args') or ''}"
        self._stream = Stream(
            parsed,
            schema,
            self.format,
            self.found_problems,
            is_labelled=self.is_supervised,
            on_levels=self.add_levels,
        )
        self._thread: threading.Thread | None = None
        self._waiting = deque[_Stretch]()
        self._turn = threading.Lock()
        self._stretch = _Stretch(0, "")
        self._waits = self._taken = 0
        self._started_s = self._taken_s = time.time()
        self._has_ended = False
        self._begun: dict[Silence, float] = {}  # on a clock that is never set
        path = Home(config.state).path / own_name("windows", machine)
        self._stored = KeptWindows(path, schema, dict(self.format.labels))

    def _run(self) -> None:
        text = "has ended"
        try:
            for windows in self._stream.windows():
                self.take(windows)
        except DataError as error:
            text = str(error)
        problem = Problem(text, "Start the node again.", time.time())
        self.found_problems.set("input", problem, replaces=True)
        self._has_ended = True

    def take(self, windows: Windows) -> None:
        """Pass windows on to predictions and to training."""
        self.add(windows)
        with self._turn:
            for features, label in zip(windows.features, windows.labels, strict=True):
                stretch = self._stretch
                kind = label if self.schema.classes else label and "value"
                overlap = self.schema.windowing.reach - 1
                if kind != stretch.kind or not stretch.whole:
                    stretch = self._stretch = _Stretch(_new_key(), kind)
                elif stretch.count >= STRETCH * (1 + overlap):
                    # The first windows would share rows with the former stretch.
                    stretch = self._stretch = _Stretch(_new_key(), kind, -overlap)
                stretch.count += 1
                if stretch.count > 0 and self._waits < self.rows_max(2**31):
                    if not stretch.features:
                        self._waiting.append(stretch)
                    stretch.features.append(features)
                    stretch.labels.append(label)
                    self._waits += 1

    @property
    def stretches(self) -> int:
        """The number of stretches that `read` can return."""
        return len(self._waiting)

    def restore(self) -> None:
        """Pass the stored windows of earlier runs on to training."""
        for whole, features, labels in self._stored.load():
            self._waiting.append(_Stretch(whole, "", 0, [*features], labels, is_stored=True))
            self._waits += len(labels)

    def fresh(self) -> list[str]:
        """Raises ConfigError if another task reads the stream."""
        if self._thread is None:
            if self._identity in _READ:
                raise ConfigError(f"{self.place} is read twice, but a stream serves only one model")
            _READ.add(self._identity)
            self.restore()
            self._thread = threading.Thread(target=self._run, daemon=True)
            self._thread.start()
        assert self._thread.is_alive() or self._has_ended, "the reader of the stream has crashed"
        with self._turn:
            is_much = self._waits >= min(GROWN_SHARE * self._taken, self.room)
            if not (is_much or self._has_ended or abs(time.time() - self._taken_s) >= WAITING_S):
                return []
            self._taken_s = time.time()
            return [self.place] * self.stretches

    def read(self, name: str) -> Arrival | None:
        with self._turn:
            stretch = self._waiting.popleft()
            features = stretch.features
            labels = stretch.labels
            stretch.features, stretch.labels = [], []
            self._waits = self._waits - len(labels)
            self._taken = self._taken + len(labels)
        arrival = self.to_learn(np.array(features), labels, stretch.whole)
        if arrival is not None and (rows := arrival.dataset).is_labelled:
            count = self._stored.count(
                int(rows.targets[0]) if rows.classification else 0, len(labels)
            )
            if count and not stretch.is_stored:
                with suppress(OSError):  # the store of the model reports such a card
                    self._stored.add(stretch.whole, np.array(features[:count]), labels[:count])
        return arrival

    def _is_clock_set_back(self) -> bool:
        return not self._stream.receiver.pace.is_replay

    def silences(
        self, found: tuple[Silence, ...], before: tuple[Silence, ...], since_s: float
    ) -> tuple[Silence, ...]:
        """A stream is expected to bring windows from its start on."""
        known = tuple(each for each in before if each.source is Silent.ROWS)
        if self.newest_s is None and known:  # of the former run
            return known
        rows = Silence(Silent.ROWS, self.newest_s or self._started_s, self.place)
        faults = super().silences((), before, np.inf)
        now_s = time.monotonic()
        wall_s = time.time()
        self._begun = {
            each: self._begun.get(each, now_s - max(0, wall_s - each.since_s))
            for each in (rows, *faults)
        }
        limit_s = now_s - (wall_s - since_s)
        schema = self.schema
        if self._begun[rows] + schema.windowing.stride / (schema.rate_hz or np.inf) < limit_s:
            return (rows,)
        return tuple(each for each in faults if self._begun[each] <= limit_s)

    def close(self) -> None:
        if self._thread is not None:
            self._stream.receiver.stop.set()
            _READ.discard(self._identity)


def _new_key() -> int:
    return int.from_bytes(os.urandom(8), "little")


class KeptWindows:
    """Stores the features of a stream's first training windows, which a restart would lose.

    A model that trains on only the newest class forgets the others. Each window is written once,
    and a
    class that has filled its share causes no further writes.
    A mark of the schema, and a record for each window. Those of another schema are replaced.
    """

    def __init__(self, path: Path, schema: Schema, renamed: Iterable[str] = ()) -> None:
        """renamed: the labels that `--labels` turns into classes."""
        self._path = path
        # A label can be spelt otherwise than its class, with up to 4 bytes for each character.
        width = 4 * max([32, *map(len, (*schema.classes, *renamed))])
        limits = schema.extractor.limits if schema.extractor else b""
        described = repr((schema.names, schema.classes, schema.target, schema.rate_hz, width))
        scale = np.array(schema.extractor.scale if schema.extractor else ()).tobytes()
        content = described.encode() + scale + limits
        self._mark = hashlib.blake2b(content, digest_size=MARK_BYTES).digest()
        fields = [("whole", "<u8"), ("label", f"S{width}"), ("features", "<f4", (schema.inputs,))]
        self._record = np.dtype(fields)
        self._room = KEPT_BYTES_MAX // self._record.itemsize // max(1, len(schema.classes))
        self._counts = Counter[int]()

    def load(self) -> Iterator[tuple[int, Float32Array, list[str]]]:
        """The key, features and labels of each stretch. A torn end is left out."""
        records = np.zeros(0, self._record)
        with suppress(OSError), self._path.open("rb") as file:
            if file.read(MARK_BYTES) == self._mark:
                content = file.read(KEPT_BYTES_MAX)
                records = np.frombuffer(content, self._record, len(content) // records.itemsize)
        records = records[np.isfinite(records["features"]).all(1) & (records["whole"] > 0)]
        for whole, places in groupby(range(len(records)), lambda at: int(records["whole"][at])):
            own = records[[*places]]
            labels = [each.decode(errors="replace") for each in own["label"]]
            yield whole, np.ascontiguousarray(own["features"]), labels

    def count(self, kind: int, windows: int) -> int:
        """How many of these windows of a class there is room for. They then count as stored."""
        found = max(0, min(windows, self._room - self._counts[kind]))
        self._counts[kind] += found
        return found

    def add(self, whole: int, features: Float32Array, labels: Sequence[str]) -> None:
        """Raises OSError."""
        records = np.zeros(len(labels), self._record)
        records["whole"] = whole
        records["features"] = features
        records["label"] = [each.encode() for each in labels]
        keep_namesake(self._path)
        note_written(self._path)
        with open(system.open_private(self._path, os.O_RDWR | os.O_CREAT), "r+b") as file:
            size = os.fstat(file.fileno()).st_size if file.read(MARK_BYTES) == self._mark else 0
            end = size and size - (size - MARK_BYTES) % records.itemsize
            file.truncate(file.seek(end))
            file.write(self._mark * (not end) + records.tobytes())
