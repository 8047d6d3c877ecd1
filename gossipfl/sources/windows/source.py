"""What all sources of windows share: the newest windows, their levels, and their problems."""

import math
import threading
from collections import Counter, deque
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.data.store.readings import Tailing
from gossipfl.data.store.recent import IsEnough, Recent
from gossipfl.data.streaming.signals import Measure, SensorReadings, Signals
from gossipfl.data.table import Column, Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import TooFewRows
from gossipfl.fleet.states import State
from gossipfl.fleet.view import Condition, Silence, Silent
from gossipfl.sources.source import Source
from gossipfl.sources.windows.problems import Problems
from gossipfl.sources.windows.stream import Windows
from gossipfl.tasks.live.predictions import AHEAD_S
from gossipfl.tasks.registry import task_of

# Limits of the newest windows that wait for predictions, and of those that are kept for training.
NEWEST_MAX = 4096
NEWEST_BYTES = 8 * 2**20
TRAINING_BYTES = 48 * 2**20
# Windows without a target that training gets. They only serve its statistics.
UNLABELLED_MAX: Final = 1000
# Windows are known by their times, so these differ by at least this many seconds.
APART_S: Final = 0.001
NAME: Final = "windows"


class WindowSource(Source):
    """Keeps the features of the newest windows in memory, and never a sample.

    The reading of a channel is its level: the standard deviation in a window.
    place: its name in messages.  room: number of the newest windows that it keeps.
    notes: for the user, about the windows that it does not learn.
    """

    has_rows_in_files: ClassVar[bool] = False

    def __init__(self, recording: Path, schema: Schema, given: FileFormat, place: str) -> None:
        super().__init__(recording, schema, given)
        self.single, self.can_grow, self.path, self.place = None, True, recording, place
        self.room = max(2, min(NEWEST_MAX, NEWEST_BYTES // (4 * schema.inputs)))
        self.found_problems = Problems()
        self.is_supervised = task_of(schema).is_supervised
        self.notes: tuple[str, ...] = ()
        self._unknown = Counter[str]()
        self._newest = deque[Windows]()
        self._lock = threading.Lock()
        self._count = self._kept = self._unlabelled = 0
        self._first_s = self._last_s = self._level_s = -math.inf
        self._levels = deque[tuple[int, Float64Array, Float32Array]](
            maxlen=NEWEST_MAX
        )  # with their numbers

    def add_levels(self, times: Float64Array, levels: Float32Array) -> None:
        """Takes the levels of all new windows, also of silent ones, which `add` does not get."""
        with self._lock:
            if times[-1] < self._level_s - AHEAD_S and self._is_clock_set_back():
                self._level_s = -math.inf
            times = _in_order(times, self._level_s)
            self._level_s = float(times[-1])
            self._levels.append((self._levels[-1][0] + 1 if self._levels else 1, times, levels))

    def levels_after(self, number: int) -> list[tuple[int, Float64Array, Float32Array]]:
        """Number, times and levels of each later call of `add_levels`."""
        with self._lock:
            return [each for each in self._levels if each[0] > number]

    def add(self, windows: Windows) -> None:
        """Make windows the newest ones. Their times move on as far as their order needs."""
        with self._lock:
            if windows.times[-1] < self._last_s - AHEAD_S and self._is_clock_set_back():
                self._newest.clear()
                self._last_s = -math.inf
                self._kept = 0
            times = _in_order(windows.times, self._last_s)
            self._first_s, self._last_s = self.oldest_s or times[0], float(times[-1])
            self._newest.append(evolve(windows, times=times))
            self._count, self._kept = self._count + len(times), self._kept + len(times)
            while self._kept - len(self._newest[0].times) >= self.room:
                self._kept -= len(self._newest.popleft().times)

    def _is_clock_set_back(self) -> bool:
        return False

    def since(self, count: int) -> tuple[list[Windows], int]:
        """The windows that have followed this number of them and are still kept, and the total."""
        with self._lock:
            found = []
            left = self._count - count
            for each in reversed(self._newest):
                if left <= 0:
                    break
                found.append(each)
                left -= len(each.times)
            return found[::-1], self._count

    def to_learn(self, features: Float32Array, labels: Sequence[str], whole: int) -> Arrival | None:
        """Windows for training. All have a label, or none.  whole: see `Arrival`."""
        schema = self.schema
        count = len(features)
        targets = np.empty((count, 0), np.float32)
        kept = np.ones(count, np.bool_)
        if self.is_supervised and labels[0]:
            targets, kept = self._targets(labels)
        elif self.is_supervised:
            kept = self._unlabelled + np.arange(count) < UNLABELLED_MAX
            self._unlabelled += count
        if not kept.any():
            return None
        dataset = Dataset(
            features=features[kept],
            targets=targets[kept],
            columns=schema.names,
            source=self.place,
            notes=self.notes,
        )
        return Arrival(self._builder.completed(dataset), whole=whole)

    def _targets(self, labels: Sequence[str]) -> tuple[Any, Any]:
        """Labels are matched as those of a table are, also with `--labels`."""
        words, places = np.unique(labels, return_inverse=True)
        name = self.format.own(self.schema.target, self.schema)[0]
        column = Column(name=name, kind="words", values=places, words=tuple(map(str, words)))
        if not self.schema.classes:
            values = column.numbers().astype(np.float32)[:, None]
            return values, np.isfinite(values[:, 0]) & (self.schema.values == 1)
        table = Table(source=self.place, columns=(column,), lines=np.arange(len(labels)))
        unknown = self._builder.unknown_labels(table, self.format)
        if len(self._unknown) < 100:
            self._unknown += unknown
        if unknown:
            return places, np.zeros(len(labels), np.bool_)
        return self._builder.targets(table, self.format)[:2]

    @property
    def location(self) -> str:
        return self.place

    def rows_max(self, wanted: int) -> int:
        return max(1, min(wanted, TRAINING_BYTES // (4 * self.schema.inputs)))

    @property
    def unknown(self) -> Counter[str]:
        return self._unknown

    @property
    def oldest_s(self) -> float | None:
        return float(self._first_s) if self._count else None

    @property
    def newest_s(self) -> float | None:
        return self._last_s if self._count else None

    def written_s(self) -> float | None:
        return self.newest_s

    def problems(self) -> tuple[State, ...]:
        return tuple(
            State(Condition.TROUBLED, f"{self.place}: it {each.text}.", each.advice)
            for each in self.found_problems.present
        )

    def silences(
        self, found: tuple[Silence, ...], before: tuple[Silence, ...], since_s: float
    ) -> tuple[Silence, ...]:
        lasting = (x for x in self.found_problems.present if x.lacks and x.since_s <= since_s)
        own = (Silence(Silent.SENSOR, x.since_s, f"{self.place} {x.lacks}") for x in lasting)
        return (*found, *own)

    def stamps(self) -> dict[str, object]:
        return {NAME: self._count} if self._count else {}

    def recent(self, name: str, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent:
        parts = self.since(0)[0]
        if not parts:
            raise TooFewRows(f"{self.place}: no window yet")
        first = len(parts) - 1
        last_s = parts[-1].times[-1]
        while first and not is_enough(np.array([parts[first].times[0], last_s])):
            first -= 1
        parts = parts[first:]
        values = np.concatenate([each.features for each in parts])
        levels = np.concatenate([each.levels for each in parts])
        rows = np.arange(len(values))
        names = self.format.own(self.schema.channel_names, self.schema)
        columns = tuple(
            Column(name=own, kind="numbers", values=each)
            for own, each in zip(names, levels.T, strict=False)
        )
        table = Table(source=self.place, columns=columns, lines=rows)
        return Recent(table, rows, values, np.concatenate([each.times for each in parts]))

    def history(self, scale: Scale | None, span_s: float) -> Recent:
        return self.recent(NAME, scale, lambda times: bool(np.ptp(times) >= span_s), self.room)

    def tail(self, names: Collection[str], stored: Any = None, **kinds: Collection[str]) -> Tailing:
        return _Levels(self, kinds.get("limited", ()), stored)

    def measures(self) -> dict[str, Measure]:
        return {}


def _in_order(times: Float64Array, after_s: float) -> Float64Array:
    steps = APART_S * np.arange(1, len(times) + 1)
    found: Float64Array = np.maximum.accumulate(np.maximum(times - steps, after_s)) + steps
    return found


class _Levels:
    """Gives alarms the levels of each new window."""

    def __init__(self, source: WindowSource, limited: Collection[str], stored: Any) -> None:
        self._source = source
        self._count = 0
        self._number = 0
        names = source.schema.channel_names
        self._places = {name: names.index(name) for name in limited if name in names}
        # Recordings are read again after a restart.
        is_known = isinstance(stored, list | tuple) and len(stored) == 1
        self._known_s = float(stored[0]) if is_known else -math.inf
        self._has_read = False
        self.written: list[float] = []

    def read(self, now_s: float) -> Iterator[Signals]:
        parts, self._count = self._source.since(self._count)
        measured = self._source.levels_after(self._number)
        is_appended = self._has_read
        self._has_read = True
        after_s = -math.inf if is_appended else self._known_s
        columns = {}
        # Silent windows have a level, but do not end a silence.
        heard = np.concatenate([np.zeros(0), *(each.times for each in parts)])
        if parts:
            self._known_s = float(heard[-1])
            self.written = [self._known_s]
        if measured:
            times = np.concatenate([each[1] for each in measured])
            levels = np.concatenate([each[2] for each in measured]).astype(np.float64)
            self._number, self._known_s, is_new = measured[-1][0], float(times[-1]), times > after_s
            for name, at in self._places.items():
                columns[name] = SensorReadings(times[is_new], levels[is_new, at])
        if parts or columns:
            yield Signals(times=heard[heard > after_s], columns=columns, is_appended=is_appended)

    def encode(self) -> tuple[Any, ...]:
        return (self._known_s,)
