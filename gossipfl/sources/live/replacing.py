"""Asks the owner about replaced and renamed sensors, and carries out the answers."""

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, Protocol

import trio
from attrs import evolve

from gossipfl.common.listing import join
from gossipfl.common.suggestion import suggest
from gossipfl.data.cells.units import scale_between
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.errors import ConfigError, StateError
from gossipfl.fleet.succession import Succession
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.sources.live.columns import RecordedColumn
from gossipfl.sources.live.day import Day, Line, day_name
from gossipfl.sources.live.expiry import VALID_MIN_S
from gossipfl.sources.live.likely import ANSWER_S, Census, likely_pairs, misfit, pending_pairs
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.recording import read_note
from gossipfl.sources.live.rows import cell_text
from gossipfl.sources.live.table import ENTRIES_MAX, RENAMED, SUCCESSORS, Successors
from gossipfl.sources.live.tracks import Track

QUESTIONS_MAX: Final = 8


class Recorded(Protocol):
    """What the replacements need of a `Recorder`."""

    listener: Listener
    folder: Path
    card: Path

    @property
    def known_columns(self) -> Mapping[str, RecordedColumn]: ...

    async def keep(self, name: str, content: bytes) -> None: ...

    async def complete(self, lines: list[Line]) -> None: ...


class Replacements:
    """Of one machine.  questions: those that are open, as of the last `look`."""

    def __init__(
        self, recorder: Recorded, observer: Observer, run_blocking: RunBlocking, started_s: float
    ) -> None:
        """recorder: with its restored tracks.  started_s: Unix time."""
        self._recorder = recorder
        self._listener = recorder.listener
        self._table = recorder.listener.table
        self._observer = observer
        self._run_blocking = run_blocking
        self._started_s = started_s
        self._lock = trio.Lock()
        self.questions: tuple[Succession, ...] = ()
        self._use(Successors.decode(read_note(SUCCESSORS, recorder.card)))

    @property
    def continued(self) -> dict[str, str]:
        """The whole name of each sensor that has taken over a column -> that column."""
        return self._table.successors.columns

    @property
    def merged(self) -> dict[str, str]:
        """The column that a sensor would have by its own name -> the one that it continues."""
        feeds = self._listener.feeds
        moved = (each for each in self._table if self.continued.get(self._name(each)) == each.name)
        found = {feeds[x.origin[0]].selection.column(x.origin[1]): x.name for x in moved}
        return {own: column for own, column in found.items() if own != column}

    def is_unsettled(self, is_wanted: Callable[[str], object]) -> bool:
        """Whether a wanted column may get another sensor, or an answer is not in the rows yet."""
        # The recorder forgets the own column of a successor with its next row.
        former = self._table.left_out.get(RENAMED, {}).keys() - self._table.tracks.keys()
        if self._lock.locked() or former & self._recorder.known_columns.keys():
            return True
        now_s = self._listener.now_s()
        denied = {*self._table.successors.denied}
        since_s: dict[str, float] = {}
        for old, new in pending_pairs(self._census(), now_s, is_wanted):
            if (column := old.track.name, self._name(new.track)) not in denied:
                since_s[column] = min(new.first_s, since_s.get(column, new.first_s))
        return any(now_s - each < ANSWER_S for each in since_s.values())

    def look(self, now_s: float) -> None:
        """Find the present `questions`. One stands for all values of a device."""
        found = list[Succession]()
        covered = {*self._table.successors.denied}
        for old, new in likely_pairs(self._census(), now_s):
            if (old.name, self._name(new)) not in covered and len(found) < QUESTIONS_MAX:
                others = self._siblings(old, new)
                covered |= {*others.items()}
                found.append(Succession(column=old.name, sensor=new.name, others=(*others,)))
        self.questions = tuple(found)

    async def take_unasked(self) -> list[Succession]:
        """Each question once, also across restarts."""
        async with self._lock:
            known = self._table.successors
            new = [x for x in self.questions if (x.column, x.sensor) not in known.asked]
            if new:
                pairs = ((each.column, each.sensor) for each in new)
                self._table.successors = evolve(known, asked=(*known.asked, *pairs)[-ENTRIES_MAX:])
                with suppress(StateError):  # the recorder reports a full disk
                    await self._recorder.keep(SUCCESSORS, self._table.successors.encode())
            return new

    async def deny(self, column: str, sensor: str) -> str:
        """Stop asking about these. Returns a sentence. Raises ConfigError or StateError."""
        async with self._lock:
            old, new = self._find(column, sensor)
            pairs = {old.name: self._name(new), **self._siblings(old, new)}.items()
            known = self._table.successors
            await self._store(evolve(known, denied=(*known.denied, *pairs)[-ENTRIES_MAX:]))
        self._observer.emit("sensor.denied", column=old.name, sensor=new.name)
        return f"{new.name} does not continue {old.name}"

    async def replace(self, column: str, sensor: str) -> str:
        """A sensor continues a column. Returns a sentence. Raises ConfigError or StateError."""
        async with self._lock:
            old, new = self._find(column, sensor)
            if reason := self._obstacle(old, new):
                raise ConfigError(f"{new.name} cannot continue {old.name}: {reason}")
            name = new.name
            others = self._siblings(old, new)
            known = self._table.successors
            recorded = self._recorder.known_columns
            so_far = {self._name(x): recorded.get(x.name) for x in self._table}
            gaps = []
            for own, successor in {old.name: self._name(new), **others}.items():
                known = known.continuing(own, successor)
                if (earlier := so_far.get(successor)) and own in recorded:
                    gaps.append((earlier, recorded[own]))
            await self._store(known)
            self._observer.emit("sensor.replaced", column=old.name, sensor=name)
            for gap in gaps:
                await self._fill(*gap)
        also = f". Its device also continues {join([*others])}" if others else ""
        return f"{name} now continues {old.name}, with its history, model and limits{also}"

    async def _store(self, known: Successors) -> None:
        with trio.CancelScope(shield=True):  # what is stored has to be in use
            await self._recorder.keep(SUCCESSORS, known.encode())
            self._use(known)
        self.look(self._listener.now_s())

    def _use(self, known: Successors) -> None:
        """Give all tracks the names that they would get if they arrived now."""
        table = self._table
        columns = {*known.columns.values()}
        former = table.successors
        table.successors = known
        for track in [*table]:
            name = self._name(track)
            if name not in known.columns and (track.name in columns or name in former.columns):
                table.remove(track)
        moved = [x for x in self._sensors() if known.columns.get(self._name(x), x.name) != x.name]
        # A second track of a sensor, for another unit, keeps its name.
        settled = {x.origin for x in table if x.name == known.columns.get(self._name(x))}
        moved = [*{each.origin: each for each in moved if each.origin not in settled}.values()]
        for track in moved:
            if table.strangers.pop(track.origin, None) is None:
                table.remove(track)
                table.leave_out(track.name, RENAMED)
            else:
                track.close(track.summed_s, None)  # it has been in no row so far
        for track in moved:
            track.name = known.columns[self._name(track)]
            if track.name not in table.tracks:
                table.add(track)
        for feed in self._listener.feeds:
            feed.find_anew(known.columns)

    def _sensors(self) -> list[Track]:
        return [*self._table, *self._table.strangers.values()]

    def _name(self, track: Track) -> str:
        """The whole name of its sensor."""
        return self._listener.feeds[track.origin[0]].selection.full_name(track.origin[1])

    def _census(self) -> Census:
        return Census(self._listener, self._recorder.known_columns, self._started_s)

    async def _fill(self, own: RecordedColumn, column: RecordedColumn) -> None:
        """Copy what a sensor has recorded under its own name into the empty cells of a column."""
        for path in await self._run_blocking(days_with, self._recorder.folder, own):
            await self._recorder.complete(await self._run_blocking(read_as, path, own, column))

    def _find(self, column: str, sensor: str) -> tuple[Track, Track]:
        """Raises ConfigError."""
        columns = self._census().columns()
        machines = [self._listener.machine]
        sensors = {each.name: each for each in reversed(self._sensors())}
        old = find_sensor(column, columns, machines)
        new = find_sensor(sensor, sensors, machines)
        if old is None:
            raise ConfigError(f"no column {column[:120]!r}; {suggest(column, [*columns])[:300]}")
        if new is None:
            raise ConfigError(
                f"no sensor {sensor[:120]!r} has sent a reading. Make it send one, and check only= "
                f"and without= in the address; {suggest(sensor, [*sensors])[:300]}"
            )
        if old == new:
            raise ConfigError(f"{old} is the column itself; name the new sensor")
        return columns[old], sensors[new]

    def _obstacle(self, old: Track, new: Track) -> str:
        recorded = self._recorder.known_columns.get(old.name)
        if reason := misfit(evolve(old, unit=recorded.unit) if recorded else old, new):
            return reason
        if old.origin[1] and self._name(old) == self._name(new):
            return "both have the same name at their addresses; remove the old address"
        is_full = len(self.continued) >= ENTRIES_MAX and old.name not in self.continued.values()
        return f"{ENTRIES_MAX} columns have another sensor already" if is_full else ""

    def _siblings(self, old: Track, new: Track) -> dict[str, str]:
        """Column -> sensor, for the other values of a device that have stopped with this one."""
        (before, _, key), (after, _, own) = (self._name(x).rpartition(".") for x in (old, new))
        if not before or not after or before == after or key != own:
            return {}
        # Only the driver's names are compared at first, because there can be thousands.
        heads = tuple(each.origin[1].rpartition(".")[0] for each in (old, new))
        sensors = {self._name(x): x for x in self._sensors() if x.origin[1].startswith(heads)}
        found = {}
        ended_s = max((old.last_s or 0.0) + VALID_MIN_S, new.first_s or 0.0)
        for name, track in sensors.items():
            device, _, key = name.rpartition(".")
            is_column = self._table.tracks.get(track.name) is track and track.name != old.name
            if is_column and device == before and (track.last_s or 0.0) <= ended_s:
                heir = sensors.get(f"{after}.{key}")
                if heir is not None and not self._obstacle(track, heir):
                    found[track.name] = f"{after}.{key}"
        return found


def days_with(folder: Path, own: RecordedColumn) -> list[Path]:
    """The files in which a successor can have recorded under its own name. It blocks."""
    with suppress(OSError):
        names = sorted(filter(is_recorded, os.listdir(folder)))
        return [folder / each for each in names if each >= day_name(own.first_seen_s)]
    return []


def read_as(path: Path, own: RecordedColumn, column: RecordedColumn) -> list[Line]:
    """The cells of `own` under the heading and in the unit of `column`. It blocks."""
    factor, offset = scale_between(own.unit, column.unit) or (1.0, 0.0)
    found: list[Line] = []
    with suppress(OSError, ValueError):  # the owner has deleted or edited the file
        for time_s, cells in Day.decode(path.read_bytes()).lines():
            cell = cells.get(own.heading) or cells.get(own.name)
            if cell and (factor, offset) != (1.0, 0.0):
                cell = cell_text(float(cell) * factor + offset)
            found += [(time_s, {column.heading: cell})] if cell else []
    return found
