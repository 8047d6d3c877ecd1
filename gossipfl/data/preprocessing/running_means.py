"""Gives rows their inputs from history: those of a whole log, and those that arrive one by one."""

import math
from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.vocabulary.ids import names_source
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import mixed
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.history import advance, empty_state, half_life_for, inputs_of

# One of this many training rows loses its history, so that the model also learns single rows.
SINGLE_EVERY: Final = np.uint64(5)
# Numbers that are scanned at a time. They fit into the processor's cache.
PIECE_CELLS: Final = 8192
# Numbers in the remembered states of one machine: those of 3,500 rows with 12 sensors.
REMEMBERED_CELLS: Final = 131_072
# The further devices of one log or program whose means are kept.
DEVICES_MAX: Final = 256


class RunningMeans:
    """The states after the newest rows of one machine, and of further devices among its rows.

    Rows continue from the latest state before them. So the parts and files of a log, questions,
    and their later lessons share one history. Only rows after all others are remembered.
    """

    def __init__(self, schema: Schema, lock: AbstractContextManager[object] | None = None) -> None:
        """schema: has inputs from history.  lock: lets several threads use it."""
        self._places = schema.history_places
        self._half_life_s = schema.history_s
        self._meaning = _meaning_of(schema)
        self._empty = empty_state(len(self._places))
        self._step = max(1, PIECE_CELLS // len(self._empty))
        room = max(2 * self._step, REMEMBERED_CELLS // len(self._empty))
        self._times = np.empty(room)
        self._states = np.empty((room, len(self._empty)))
        self._count = 0
        self._lock = lock or nullcontext()
        self._schema = schema
        self._device_places = device_places(schema)
        self._devices: dict[object, RunningMeans] = {}

    def of_device(self, name: object) -> RunningMeans:
        """The means of this device. The first name, and rows without a name, get this object."""
        if not name:
            return self
        with self._lock:
            if len(self._devices) > DEVICES_MAX:
                self._devices.popitem()
            if name not in self._devices:
                is_first = not self._devices
                self._devices[name] = self if is_first else RunningMeans(self._schema, self._lock)
            return self._devices[name]

    def suits(self, schema: Schema) -> bool:
        """Whether this schema has the same inputs from history, in the same units."""
        return _meaning_of(schema) == self._meaning

    def fill(
        self,
        rows: Float32Array,
        seconds: Float64Array,
        gaps: Mapping[str, Mask],
        *,
        moves: bool = True,
    ) -> None:
        """Write the inputs from history into rows f32[n, width], which can have any order.

        seconds: f64[n], their times. A row with NaN stays as it is, and moves nothing.
        gaps: see `Features`.  moves: whether later rows may continue from these.
        """
        if not self._device_places:
            self._fill(rows, seconds, gaps, moves)
            return
        names, devices = np.unique(rows[:, self._device_places] == 1, axis=0, return_inverse=True)
        for device, name in enumerate(names):
            means = self.of_device(np.flatnonzero(name).tobytes())
            means._fill(rows, np.where(devices == device, seconds, np.nan), gaps, moves)

    def _fill(
        self, rows: Float32Array, seconds: Float64Array, gaps: Mapping[str, Mask], moves: bool
    ) -> None:
        readings = rows[:, [*self._places.values()]]
        for place, name in enumerate(self._places):
            if name in gaps:
                readings[gaps[name], place] = np.nan
        order = seconds.argsort(kind="stable")[: np.count_nonzero(seconds == seconds)]
        if not order.size:
            return
        with self._lock:
            time_s, state = self._find_state(seconds[order[0]])
            for first in range(0, len(order), self._step):
                piece = order[first : first + self._step]
                times = seconds[piece]
                steps_s = times - np.append(time_s, times[:-1])
                states = advance(state, steps_s, readings[piece], self._half_life_s)
                self._recall(times, states)
                rows[piece, -len(state) :] = inputs_of(states, readings[piece])
                time_s = times[-1]
                state = states[-1]
                if moves:
                    self._remember(times, states)

    @property
    def _newest_s(self) -> float:
        return float(self._times[self._count - 1]) if self._count else -math.inf

    def _find_state(self, time_s: float) -> tuple[float, Float64Array]:
        """The latest state up to this time, with its own time."""
        place = int(self._times[: self._count].searchsorted(time_s, "right")) - 1
        return (-math.inf, self._empty) if place < 0 else (self._times[place], self._states[place])

    def _recall(self, times: Float64Array, states: Float64Array) -> None:
        """A known time keeps its state, which also the rows between these have moved."""
        if times[0] <= self._newest_s:
            places = self._times[: self._count - 1].searchsorted(times)
            is_known = self._times[places] == times
            states[is_known] = self._states[places[is_known]]

    def _remember(self, times: Float64Array, states: Float64Array) -> None:
        first = int(times.searchsorted(self._newest_s, "right"))
        count = len(times) - first
        if self._count + count > len(self._times):
            kept = slice(self._count - len(self._times) // 2, self._count)
            self._count = len(self._times) // 2
            self._times[: self._count] = self._times[kept]
            self._states[: self._count] = self._states[kept]
        self._times[self._count : self._count + count] = times[first:]
        self._states[self._count : self._count + count] = states[first:]
        self._count += count

    def forget_after(self, time_s: float) -> None:
        """A row from a wrong clock must not make all later ones look old."""
        for means in (self, *self._devices.values()):
            if means._newest_s > time_s:
                with means._lock:
                    means._count = int(means._times[: means._count].searchsorted(time_s, "right"))

    def encode(self) -> tuple[Any, ...] | None:
        """The newest state in plain values, if there is one, and it is clear whose it is."""
        with self._lock:
            if len(self._devices) > 1:
                return None
            time_s, state = self._find_state(math.inf)
            return (self._meaning, float(time_s), state.tobytes()) if self._count else None

    def restore(self, stored: object) -> None:
        """Continue from the result of `encode`, unless it is older or for other inputs."""
        match stored:
            case (self._meaning, float(time_s), bytes(packed)) if len(packed) == self._empty.nbytes:
                with self._lock:
                    self._remember(np.array([time_s]), np.frombuffer(packed)[None])


def device_places(schema: Schema) -> list[int]:
    """The inputs that say from which device a row is, one for each of their texts."""
    lanes = zip(schema.row_columns, schema.rules, schema.places, strict=True)
    named = (places[: len(rule.values)] for name, rule, places in lanes if names_source(name))
    return [place for places in named for place in places]


def _meaning_of(schema: Schema) -> str:
    rules = schema.named_rules
    sensors = schema.history_places.items()
    lanes = [(name, place, rules[name].unit, rules[name].offset) for name, place in sensors]
    return repr((schema.history_s, lanes))


def find_half_life(logs: Iterable[Timeline]) -> float:
    """`Schema.history_s` for the middle pace of these logs, or 0 if none has times."""
    steps = (usual_step(log.elapsed) for log in logs if log.elapsed is not None)
    moving = [step for step in steps if step]
    return half_life_for(float(np.median(moving))) if moving else 0.0


def with_some_single(rows: Dataset) -> Dataset:
    """Training rows, of which a fixed share has no history. Their own numbers decide which."""
    if not rows.history_width:
        return rows
    keys = mixed(rows.features.view(np.uint32).sum(1, dtype=np.uint64))
    features = rows.features.copy()
    features[keys % SINGLE_EVERY == 0, -rows.history_width :] = 0
    return rows.with_features(features, rows.columns)
