"""Carries readings from any thread of a program to its node."""

import itertools
import numbers
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final
from weakref import WeakValueDictionary

import attrs
import numpy as np
import trio

from gossipfl.common.addresses import Address, Addresses
from gossipfl.data.cells.words import find_name
from gossipfl.data.records.values import TEXT, LeftOut, canonical_unit, read_value
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.live.driver import Sensor, Sink, Value

SCHEME: Final = "python"
WAITING_MAX: Final = 20_000
# Readings between two turns of the node's other tasks.
BATCH: Final = 500
# Settings hold only addresses, so a driver finds its inbox by the host of its address.
_INBOXES: Final[WeakValueDictionary[str, Inbox]] = WeakValueDictionary()
_NUMBERS: Final = itertools.count(1)
_NAMING: Final = threading.Lock()
# This many replacing calls within these seconds are probably stored rows.
BURST: Final = 9
BURST_S: Final = 1.0
NAMES_MAX: Final = 20_000
MERGED: Final = (
    "put takes present readings, and all calls within row_s seconds become one row. "
    "To keep each row, give it to learn(value, readings=...)"
)


class Inbox:
    def __init__(self) -> None:
        self._waiting: deque[tuple[Sensor, Value | LeftOut]] = deque(maxlen=WAITING_MAX)
        self._lock = threading.Lock()
        self._has_overflowed = False
        self._sleeper: tuple[trio.lowlevel.TrioToken, trio.Event] | None = None

    def put(self, readings: Mapping[str, object], units: Mapping[str, str]) -> dict[str, object]:
        """Never blocks. Returns the readings as taken. Raises DataError, and then takes none."""
        if not hasattr(readings, "items") or not hasattr(units, "get"):
            raise DataError('give readings and units by name, as in put({"air": 3.1})')
        checked = [_checked(name, value, units.get(name, "")) for name, value in readings.items()]
        with self._lock:
            self._has_overflowed |= len(self._waiting) + len(checked) > WAITING_MAX
            self._waiting.extend(checked)
            sleeper = self._sleeper
            self._sleeper = None
        if sleeper is not None:
            with suppress(trio.RunFinishedError):
                sleeper[0].run_sync_soon(sleeper[1].set)
        return {sensor.name: value for sensor, value in checked}

    async def deliver(self, sink: Sink) -> None:
        """Until cancelled. The readings that wait by then are delivered too."""
        try:
            while True:
                woken = trio.Event()
                with self._lock:
                    if self._waiting:
                        woken.set()
                    else:
                        self._sleeper = trio.lowlevel.current_trio_token(), woken
                await woken.wait()
                self._pass_on(sink, BATCH)
        finally:
            self._pass_on(sink, WAITING_MAX)

    def _pass_on(self, sink: Sink, most: int) -> None:
        with self._lock:
            taken = [self._waiting.popleft() for _ in range(min(most, len(self._waiting)))]
        if self._has_overflowed:
            sink.warn(
                f"more than {WAITING_MAX} readings were waiting, so the oldest were dropped; "
                "call put less often"
            )
        for sensor, value in taken:
            if isinstance(value, LeftOut):
                sink.leave_out(sensor.name, value.reason)
            else:
                sink.put(sensor, value)


def _checked(name: object, value: object, unit: object) -> tuple[Sensor, Value | LeftOut]:
    if not isinstance(name, str) or not name or not isinstance(unit, str):
        raise DataError(f"names and units are texts; {name!r:.40} has the unit {unit!r:.20}")
    if isinstance(value, np.generic | np.ndarray) and value.size == 1 and value.dtype.kind != "M":
        # By way of its text, a float32 of 3.1 does not become 3.0999999.
        value = float(str(value.flat[0])) if value.dtype.kind == "f" else value.item()
    if isinstance(value, numbers.Number) and not isinstance(value, int | complex):
        value = float(value)  # type: ignore[arg-type]
    if not isinstance(value, float | int | str | None):
        raise DataError(
            f"{name[:40]} is a {type(value).__name__}; give one number, True, False, a word or None"
        )
    found, written = read_value(value)
    sensor = Sensor(name, canonical_unit(unit) or written)
    return sensor, TEXT if isinstance(found, LeftOut) else found


def with_inbox(data: Addresses) -> tuple[Addresses, Inbox | None]:
    """The addresses, in which `python://` names a new inbox, and that inbox if there is one."""
    if all(each.scheme != SCHEME for each in data):
        return data, None
    if sum(each.scheme == SCHEME for each in data) > 1:
        raise ConfigError("give python:// once")
    with _NAMING:
        # A program's only node has the same address at each start.
        host = str(next(_NUMBERS)) if "" in _INBOXES else ""
        inbox = _INBOXES[host] = Inbox()
    named = (attrs.evolve(each, host=host) if each.scheme == SCHEME else each for each in data)
    return Addresses(named), inbox


def find_inbox(address: Address) -> Inbox:
    """Raises ConfigError."""
    inbox = _INBOXES.get(address.host)
    if inbox is None:
        raise ConfigError(
            'python:// is for gossipfl.Node(data="python://") and its method put. '
            "A command reads another program's output with --data -"
        )
    return inbox


class MergeWatch:
    """Notices when several calls of `put` become one row.

    Any thread can use it.  merged: number of calls that have changed a reading of their row.
    """

    def __init__(self) -> None:
        self.merged = 0
        self._targets: Sequence[str] = ()
        self._lock = threading.Lock()
        self._row = 0.0
        self._readings: dict[str, object] = {}
        self._recent: deque[tuple[float, str]] = deque(maxlen=BURST)
        self._has_warned = False

    def note(
        self,
        readings: Mapping[str, object],
        now_s: float,
        row_s: float | None,
        find_targets: Callable[[], Sequence[str]],
    ) -> list[str]:
        """Once, a warning if a labelled row is lost, or if the calls seem to be a table's rows.

        now_s: Unix time.  row_s: None before the start, when all calls wait for the first row.
        find_targets: gives the program's names of the targets. It is called once for each row.
        """
        with self._lock:
            row = now_s // row_s if row_s else 0.0
            if row != self._row or not 0 < len(self._readings) < NAMES_MAX:
                self._row = row
                self._readings = {}
                self._targets = find_targets()
            repeated = [name for name in readings if name in self._readings]
            replaces = any(readings[name] != self._readings[name] for name in repeated)
            self._readings.update(readings)
            if not replaces:
                return []
            self.merged += 1
            if self._has_warned:
                return []
            self._recent.append((now_s, repeated[0]))
            is_labelled = any(find_name(target, repeated) for target in self._targets)
            self._has_warned = is_labelled or self._is_burst()
            return [MERGED] if self._has_warned else []

    def _is_burst(self) -> bool:
        times, names = zip(*self._recent, strict=True)
        return len(times) == BURST and abs(times[-1] - times[0]) < BURST_S and len({*names}) == 1
