"""Listens to the addresses of a node, and records their rows. It needs no schema and no model."""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgpack
import trio

from gossipfl.common.addresses import Addresses, stored_text
from gossipfl.common.listing import first_names
from gossipfl.common.machine_names import ONLY
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.runtime.environment import RunBlocking, run_in_thread
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.migrations.addresses import migrate_note
from gossipfl.sources.live.columns import COLUMNS, Columns, RecordedColumn
from gossipfl.sources.live.day import Line
from gossipfl.sources.live.feed import GRACE_S, Feed, Notice
from gossipfl.sources.live.late import LateValues
from gossipfl.sources.live.listener import (
    ROW_MAX_S,
    ROW_MIN_S,
    Listener,
    encoded_at_s,
    selecting,
    share_connections,
)
from gossipfl.sources.live.losses import Losses
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.overview import advise_machines
from gossipfl.sources.live.ranks import RANKS, assign_ranks, warn_of_lookalikes
from gossipfl.sources.live.recording import (
    MACHINE,
    RECORDING,
    Recording,
    find_place,
    read_note,
)
from gossipfl.sources.live.replacing import Replacements
from gossipfl.sources.live.rows import Row, time_text
from gossipfl.sources.live.selection import OTHER_MACHINE
from gossipfl.sources.live.table import RENAMED
from gossipfl.tasks.registry import takes_labels, task_of

if TYPE_CHECKING:
    from gossipfl.sources.live.framing import Framing
    from gossipfl.sources.live.needed_rows import NeededRows

# Seconds between two saves. After the start they double from the first value, so that a newcomer
# soon sees a file that grows.
SAVE_FIRST_S = 5.0
SAVE_S = 810.0
# Seconds for which a due save waits for the next row. So a power cut loses 14 rows of a minute.
SAVE_WAIT_S: Final = 60.0
# Seconds between two looks for files that the owner has put into the recording.
LINK_S: Final = 10.0
# Name of the note with all that is in no file yet.
UNFINISHED: Final = "unfinished"
# It follows each reading at once, while writing takes less than this share of the time. A burst
# can use the share of these seconds.
NOTE_SHARE = 0.05
NOTE_BURST_S = 5.0
# Seconds between two writes if the note is not in memory.
NOTE_ON_CARD_S: Final = 10.0
# Seconds after the first reading at which the log names the sensors, and at most how many.
GATHER_S = 3.0
NAMED_MAX = 12

# Name of the note with the seconds between rows, and those without a model or a setting.
STEP: Final = "step"
ROW_S: Final = 60.0
# History that is requested at the first start.
HISTORY_S = 30 * DAY_S
HISTORY_ROWS = 50_000


def _noted_step_s(card: Path) -> float:
    """The step of the last run, so that its unfinished row continues."""
    with suppress(ValueError):
        if ROW_MIN_S <= (step_s := float(read_note(STEP, card))) <= ROW_MAX_S:
            return step_s
    return ROW_S


def make_recorders(
    config: NodeConfig, name: str, observer: Observer, **more: Any
) -> dict[str, Recorder]:
    """One for each machine.  more: see `Recorder`. Raises ConfigError or StateError."""
    found = {
        machine: Recorder(config, name, observer, machine=machine, **more)
        for machine in config.machines
    }
    share_connections(each.listener for each in found.values())
    return found


class Recorder:
    """One for each machine of a process, which outlives its agents.

    folder: CSV files with all rows so far.  card: where they are stored, up to 15 minutes later.
    late: the targets whose messages were for earlier rows.
    framing: None without a camera.
    failure: why the card has refused the latest rows, or "".
    model_step_s: seconds between the rows of the cluster's model, or 0 if they do not matter.
    """

    def __init__(
        self,
        config: NodeConfig,
        name: str,
        observer: Observer,
        *,
        machine: str = ONLY,
        clock: Callable[[], float] = time.time,
        run_blocking: RunBlocking = run_in_thread,
    ) -> None:
        """name: of the device.  machine: one of its machines. Raises ConfigError or StateError."""
        selection = selecting(config, machine)
        config = config.machines[machine]
        assert isinstance(config.data, Addresses)
        self._config = config
        self._machine = machine
        self._clock = clock
        self._run_blocking = run_blocking
        self._device_observer = observer
        self._observer = observer.adding(machine=machine) if machine else observer
        place = find_place(config.state, selection["machine"], is_only=not machine)
        self.row_s = config.row_s or _noted_step_s(config.state / RECORDING / place)
        self.model_step_s = 0.0
        self.listener = Listener(
            config.data,
            row_s=self.row_s,
            device=name,
            **selection,
            clock=clock,
            on_row=self._take,
            on_notice=self._report,
            on_history=self._take_history,
            history_from_s=clock() - min(HISTORY_S, HISTORY_ROWS * self.row_s),
        )
        self.listener.subscribers.append(lambda _: self._has_readings.set())
        target = config.target if takes_labels(config.task_options) else None
        self.late = LateValues(self.listener, [target] if target else [])
        self._saved_until_s = 0.0
        ranks = read_note(RANKS, config.state / RECORDING / place)
        self._ranks = assign_ranks(self.listener.feeds, ranks)
        warn_of_lookalikes(self.listener.feeds)
        self.framing: Framing | None = None
        if any(each.driver.viewfinder for each in self.listener.feeds):
            from gossipfl.sources.live import framing  # only cameras need it

            self.framing = framing.Framing(config, place, self.listener.feeds, clock())
        self._recording = Recording(
            config.state, config.recording_mb * 1e6, place, needed=self._read_needed
        )
        self._reported_losses = self.losses
        self.folder, self.card = self._recording.folder, self._recording.card
        self.protect = self._recording.protect
        self._settings = repr([selection["machine"], name, *map(stored_text, config.data)])
        self._addresses = *config.data, *(feed.address for feed in self.listener.feeds)
        self._columns = Columns(self._noted(COLUMNS), self._settings)
        self.failure = ""
        self._waiting: list[Line] = []  # rows that are in no file yet
        self._early_s = 0.0  # time of a row that was written before its end, at the last stop
        self._has_readings = trio.Event()
        self._has_rows = trio.Event()
        self._has_any = trio.Event()
        self.listener.subscribers.append(lambda _: self._has_any.set())
        self._writing = trio.Lock()
        self._is_unsaved = True  # a killed process can have left rows in memory
        self._save_s = self._urgent_s = -math.inf
        self._first_saved_s = self._note_saved_s = math.inf
        self._restore()
        self.replacements = Replacements(self, self._observer, run_blocking, clock())

    @property
    def known_columns(self) -> Mapping[str, RecordedColumn]:
        """By their names, also those that are gone."""
        return self._columns.known

    @property
    def columns(self) -> tuple[RecordedColumn, ...]:
        return self._columns.present

    @property
    def rows(self) -> int:
        """Without those in the owner's files."""
        return self._recording.rows

    @property
    def losses(self) -> Losses:
        return self._recording.losses

    @property
    def first_s(self) -> float | None:
        """Unix time of the first row."""
        return self._recording.first_s

    @property
    def last_s(self) -> float | None:
        """Unix time of the newest row."""
        return self._recording.last_s(self._clock() + DAY_S)

    @property
    def renamed(self) -> tuple[tuple[str, str], ...]:
        """The pairs of `--columns`, with the names of the sensors as they are recorded."""
        pairs = []
        for key, own in self._config.format.columns:
            pairs.append((key, own and (self.find_sensor(own) or own)))
            sensor = None if own else self.find_sensor(key)
            if sensor is not None and sensor != key:
                pairs.append((sensor, ""))
        return tuple(pairs)

    def find_sensor(self, given: str) -> str | None:
        """The name under which a sensor is recorded, for one that the owner has written."""
        return find_sensor(given, [*self.listener.table.tracks], [self.listener.machine])

    def follow(self, *schemas: Schema) -> None:
        """Record at the finest step of the cluster's models, unless the owner has chosen one."""
        if schemas:
            self.late.expected = [
                own
                for schema in schemas
                if task_of(schema).is_supervised and not schema.has_measured_target
                for own in filter(None, self._config.format.own(schema.target, schema))
            ]
        # The steps of a forecast are made from any finer rows.
        steps = [
            each.step_s or (each.grid.step_s if each.grid else 0.0)
            for each in schemas
            if task_of(each).answers_each_row
        ]
        self.model_step_s = step_s = min(filter(None, steps), default=0.0)
        row_s = self._config.row_s or min(max(step_s or ROW_S, ROW_MIN_S), ROW_MAX_S)
        if row_s != self.row_s:
            self.listener.change_step(row_s)
            self.row_s = row_s
        if step_s and not math.isclose(row_s, step_s, rel_tol=0.01):
            remedy = "leave out --row-s" if self._config.row_s else "sensors cannot be recorded so"
            sentence = f"it records a row every {row_s:g} s, but the model has one every {step_s:g}"
            self._report(Notice("warning", "", f"{sentence} s; {remedy}"))

    def save_soon(self) -> None:
        """Save the present rows, and the unfinished one when it ends."""
        self._urgent_s = trio.current_time() + self.row_s + 1
        self._has_rows.set()

    async def save_until(self, time_s: float) -> None:
        """Returns when the present rows up to this time are on the card. Raises StateError."""
        if not self.folder.is_dir():  # after a logout
            await self._link()
        is_pending = self._is_unsaved or self._writing.locked()
        if is_pending and time_s + self.row_s > self._saved_until_s:
            await self._store()
            if self.failure:
                raise StateError(self.failure)

    async def keep(self, name: str, content: bytes) -> None:
        """Store a note on the card at once. Raises StateError."""
        await self._run_blocking(self._recording.save_note, name, content)

    async def complete(self, lines: list[Line]) -> None:
        """Fill cells of earlier rows that are empty."""
        await self._add(lines, is_history=True)
        if lines:
            await self._store()

    async def erase(self, name: str, time_s: float) -> None:
        """Empty the cell of a result that was cancelled."""
        async with self._writing:
            try:
                await self._run_blocking(self._recording.erase, name, self._row_of(time_s))
            except StateError as error:
                self._fail(str(error))

    async def run(self) -> None:
        """Record until cancelled, and then save everything. Call it once."""
        if places := [each.name for each in self.listener.feeds if each.group[0] is each]:
            self._device_observer.emit("source.listening", sources=", ".join(places))
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._write_rows)
                nursery.start_soon(self._write_notes)
                nursery.start_soon(self._announce_sensors)
                await self.listener.run()
                self.listener.finish()  # all inputs have ended
        finally:
            with trio.CancelScope(shield=True):
                await self._close()

    def close(self) -> None:
        """Instead of `run`, if the node cannot start."""
        with suppress(StateError):
            self._save(self._columns.encode(), self._noted(UNFINISHED))
            self._recording.release()

    async def _announce_sensors(self) -> None:
        await self._has_any.wait()
        await trio.sleep(GATHER_S)
        self._observer.emit(
            "recording.began",
            sensors=first_names([*(self.listener.units or self.listener.table.tracks)], NAMED_MAX),
            row_s=self.row_s,
            folder=str(self.card),
            advice="`gossipfl status` shows the readings, and what comes next",
        )
        if advice := advise_machines(self.listener):
            self._report(Notice("warning", "", advice))

    def _report(self, notice: Notice) -> None:
        source = notice.place or "this device"
        observer = self._device_observer if notice.is_common else self._observer
        if notice.kind == "problem":
            observer.emit("source.failed", source=source, reason=notice.sentence)
        elif notice.kind == "warning":
            observer.emit("source.warning", source=source, warning=notice.sentence)
        else:
            observer.emit("source.healed", source=source)

    def _lines(self, rows: Sequence[Row]) -> list[Line]:
        table = self.listener.table
        columns = self._columns
        before = columns.present
        for reason in (OTHER_MACHINE, RENAMED):
            columns.forget(table.left_out.get(reason, {}).keys() - table.tracks.keys())
        if self.listener.others:
            common = self.listener.units.keys() - self.listener.own_columns
            rows = [row for row in rows if not common or row.values.keys() - common]
        lines = columns.lines(rows, table)
        while columns.warnings:
            self._report(Notice("warning", "", columns.warnings.pop()))
        if columns.present is not before:
            self._recording.note(COLUMNS, columns.encode())
        return lines

    def _take(self, row: Row) -> None:
        if row.time_s >= self._early_s:
            self._early_s = 0.0
        self._waiting += self._lines([row])
        self._has_rows.set()

    async def _take_history(self, rows: Sequence[Row]) -> None:
        await self._add(self._lines(rows), is_history=True)
        if rows[0].time_s < self._clock() - DAY_S:  # weeks do not fit into the memory
            await self._store()
        self._has_rows.set()

    async def _write_rows(self) -> None:
        while True:
            self._has_rows = trio.Event()
            save_s = self._save_s + (0 if self._waiting else SAVE_WAIT_S)
            await self._add_waiting()
            if self.late.unclaimed:
                await self._add_unclaimed()
            now_s = trio.current_time()
            if self._is_unsaved and (now_s >= save_s or now_s <= self._urgent_s):
                await self._store()
            await self._link()
            self._report_losses()
            with trio.move_on_at(
                min(now_s + LINK_S, self._save_s + SAVE_WAIT_S if self._is_unsaved else math.inf)
            ):
                await self._has_rows.wait()

    async def _link(self) -> None:
        async with self._writing:
            await self._run_blocking(self._recording.link)

    def _report_losses(self) -> None:
        if self.losses != self._reported_losses:
            self._reported_losses = self.losses
            self._observer.emit("data.warning", warning=self.losses.describe())

    def _read_needed(self) -> "NeededRows":
        from gossipfl.sources.live.needed_rows import NeededRows  # few recordings are full

        targets = [self.find_sensor(name) or name for name in self.late.expected]
        return NeededRows(self._config, self.card, self._machine, targets)

    def _row_of(self, time_s: float) -> float:
        return round(round(time_s / self.row_s) * self.row_s, 3)

    async def _add_unclaimed(self) -> None:
        """Late targets go into their rows, because the first model needs a column of them."""
        rows: list[Row] = []
        while self.late.unclaimed:
            name, time_s, value = self.late.unclaimed.popleft()
            row_s = self._row_of(time_s)
            if value is None:
                rows = [row for row in rows if row.time_s != row_s or name not in row.values]
                await self.erase(name, time_s)
            elif (self.first_s or math.inf) <= row_s <= (self.last_s or 0.0):
                rows.append(Row(row_s, {name: value}, {name: self.listener.units.get(name, "")}))
            else:
                sentence = f"a result for {name} at {time_text(time_s)} matches no readings"
                self._report(Notice("warning", "", f"{sentence}; check its date and time zone"))
        await self.complete(self._lines(sorted(rows, key=lambda row: row.time_s)))

    async def _add_waiting(self) -> None:
        lines = [*self._waiting]
        await self._add(lines, is_history=False)
        # Only now, so that the note has these rows until the file does.
        del self._waiting[: len(lines)]

    async def _add(self, lines: list[Line], *, is_history: bool) -> None:
        if not lines:
            return
        used = (heading for _, cells in lines for heading in cells)
        headings = [*dict.fromkeys([*self._columns.headings, *used])]
        async with self._writing:
            try:
                await self._run_blocking(
                    lambda: self._recording.add(headings, lines, is_history=is_history)
                )
            except StateError as error:
                self._fail(str(error))
        self._is_unsaved = True

    async def _store(self, unfinished: bytes = b"") -> None:
        now_s = trio.current_time()
        if self.rows:
            self._first_saved_s = min(self._first_saved_s, now_s)
            self._save_s = now_s + min(max(SAVE_FIRST_S, now_s - self._first_saved_s), SAVE_S)
        # The pauses of sensors are worth a few kilobytes a day.
        if self.rows and not 0 <= now_s - self._note_saved_s < DAY_S:
            unfinished = unfinished or self._encode()
            self._note_saved_s = now_s
        async with self._writing:
            self._is_unsaved = False
            try:
                await self._run_blocking(self._save, self._columns.encode(), unfinished)
            except StateError as error:
                self._is_unsaved = True
                self._save_s = now_s + min(max(self.row_s, SAVE_FIRST_S), SAVE_S)
                self._fail(str(error))
            else:
                self._saved_until_s = self.last_s or 0.0
                if self.failure:
                    self._observer.emit("recording.saved", folder=str(self.card))
                self.failure = ""
        self._report_losses()
        while self._recording.set_aside:
            self._observer.emit("recording.edited", file=self._recording.set_aside.pop())

    def _save(self, columns: bytes, unfinished: bytes) -> None:
        self._recording.save()
        self._recording.save_note(COLUMNS, columns)
        self._recording.save_note(RANKS, self._ranks)
        self._recording.save_note(STEP, b"" if self._config.row_s else b"%r" % self.row_s)
        if self.listener.machine and self.rows:
            self._recording.save_note(MACHINE, self.listener.machine.encode())
        if unfinished:
            self._recording.save_note(UNFINISHED, unfinished)

    def _fail(self, reason: str) -> None:
        if not self.failure:
            self._observer.emit("recording.failed", reason=reason)
        self.failure = reason

    async def _write_notes(self) -> None:
        paid_s = -math.inf  # when the share has made up for all writes so far
        while True:
            await self._has_readings.wait()
            self._has_readings = trio.Event()
            start_s = trio.current_time()
            self._recording.note(UNFINISHED, self._encode())
            paid_s = max(paid_s, start_s) + (trio.current_time() - start_s) / NOTE_SHARE
            if not self._recording.is_in_memory:
                await trio.sleep(NOTE_ON_CARD_S)
            elif paid_s > start_s + NOTE_BURST_S:
                await trio.sleep_until(paid_s - NOTE_BURST_S)

    def _encode(self, listener: bytes = b"") -> bytes:
        missing = [self._missing_since_s(feed) for feed in self.listener.feeds]
        known = self._settings, listener or self.listener.encode(), self._early_s, missing
        encoded: bytes = msgpack.packb((*known, self._waiting))
        return encoded

    def _missing_since_s(self, feed: Feed) -> float | None:
        """Unix time from which history would be needed if the node stopped now."""
        since_s = feed.missing_since_s
        connected_s = feed.connected_s
        if since_s is None or connected_s is None or since_s < connected_s - GRACE_S:
            return since_s
        return max(since_s, self._clock() - GRACE_S)

    def _noted(self, name: str) -> bytes:
        return migrate_note(read_note(name, self.folder, self.card), self._addresses)

    def _restore(self) -> None:
        last_s = self.last_s or 0.0
        with suppress(ValueError, TypeError):  # there is no note, or it is damaged
            settings, listener, early_s, missing, waiting = msgpack.unpackb(self._noted(UNFINISHED))
            lines = [(float(time_s), dict(cells)) for time_s, cells in waiting]
            self._waiting = [each for each in lines if each[0] > last_s]
            last_s = max([last_s, *(time_s for time_s, _ in lines)])
            is_restored = self.listener.restore(listener)
            if early_s == last_s:
                # With a shorter step, rows end before the one that was written early.
                stopped_s = encoded_at_s(listener)
                self._early_s = early_s
                if is_restored or stopped_s < early_s - self.row_s:
                    last_s = min(last_s - self.row_s / 2, stopped_s)
            # A recording that the owner has deleted is filled again.
            if settings == self._settings and self.rows:
                for feed, since_s in zip(self.listener.feeds, missing, strict=True):
                    feed.missing_since_s = max(float(since_s), feed.missing_since_s or 0.0)
        self.listener.resume_after(last_s)

    async def _close(self) -> None:
        """The unfinished row is written as it is. A start before its end completes it."""
        self.listener.now_s()
        listener = self.listener.encode()
        complete = len(self._waiting)
        self.listener.finish()
        if len(self._waiting) > complete:
            self._early_s = max(self._early_s, self._waiting[-1][0])
        await self._add_waiting()
        unfinished = self._encode(listener)
        self._recording.note(UNFINISHED, unfinished)
        await self._store(unfinished)
        if not self.failure or not self._recording.is_kept:
            self._recording.release()
