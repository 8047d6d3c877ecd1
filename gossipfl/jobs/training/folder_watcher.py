"""Reads new rows while the node runs, and watches them for drift."""

import math
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.common.addresses import Addresses
from gossipfl.common.systems.memory import return_unused
from gossipfl.common.time_units import DAY_S
from gossipfl.data.quality.drift import ROWS_MIN, DriftWatch, compare_weeks
from gossipfl.errors import DataError
from gossipfl.fleet.states import State
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.drift_warning import DriftWarning
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.runtime.file_watch import FileWatch
from gossipfl.runtime.progress import Progress
from gossipfl.sources.folder import GROWING_SCANS, Folder

if TYPE_CHECKING:
    from gossipfl.jobs.training.late_results import LateResults

# Returns the late results of the machine with this key, if its model takes any.
OpenLate = Callable[[str], "LateResults | None"]
# Seconds between two events for the new windows of a stream, at least.
STREAM_REPORT_S: Final = 300.0


def open_watchers(
    context: JobContext, inputs: TrainingData | None, open_late: OpenLate
) -> Iterator[FolderWatcher]:
    """One for each machine that can get more rows."""
    if inputs is None:
        return
    for machine, rows in inputs.machines.items():
        if rows.folder is not None:
            own = context.of_machine(machine)
            yield FolderWatcher(own, inputs, rows.folder, context.progress, open_late)


class FolderWatcher:
    """Looks for new files and appended rows."""

    def __init__(
        self,
        context: JobContext,
        inputs: TrainingData,
        folder: Folder,
        job_progress: Progress,
        open_late: OpenLate = lambda _: None,
        *,
        is_second: bool = False,
    ) -> None:
        """context: of the machine, which can have a progress of its own.

        is_second: whether another watcher has the same files, and reports their drift.
        """
        self._open_late = open_late
        # A recording can get a stamped message at any time.
        self._late = None if context.job.recorder is None else open_late(context.machine)
        self._is_edited = False
        self._job_progress = job_progress
        self._context = context
        self._folder = folder
        self._inputs = inputs
        self._rows = inputs.machines[context.machine]
        # Rows without labels are judged one by one. Some hours always differ from a whole day.
        # Each new recording has one class, and so differs from the whole too.
        self._watches_drift = context.machine not in inputs.find_excluded
        self._watches_drift &= folder.has_rows_in_files and not is_second
        first = None if is_second else self._rows.readings.train
        self._watch = None if first is None else DriftWatch(first, context.rng)
        self._compared_day = -math.inf
        self._corrected = 0
        # When history fills a gap of a recording, all tasks and machines read weeks of rows again.
        # Other files can be so large that predictions should not wait for them.
        self._turn = nullcontext() if context.job.recorder is None else context.bulk
        self._progress = context.progress
        self._observer = context.observer
        self._run_blocking = context.run_blocking
        self._problems: tuple[State, ...] = ()
        self._note_files()
        self._read_s = -math.inf
        self._unreported = 0
        self._reported_s = -math.inf
        self._unsaved: str | None = None
        self._warning = DriftWarning(context, job_progress)
        if self._watches_drift:
            self._warning.restore()

    async def run(self) -> None:
        """Run until cancelled."""
        context = self._context
        with FileWatch(context.watched_paths, context.config.folder_interval_s) as watch:
            try:
                await self._follow(watch)
            finally:
                if self._late is not None:
                    await self._late.store_messages(is_stopping=True)

    async def _follow(self, watch: FileWatch) -> None:
        while True:
            # The correction of a step waits for rounds, which news can bring.
            await watch.wait(self._job_progress.stirred.wait, is_busy=self._folder.is_waiting)
            await self._look()

    async def _look(self) -> None:
        for name in (names := await self._fresh()):
            await self._take(name)
            self._read_s = trio.current_time()
        if self._context.job.recorder is not None and len(names) > 2:  # more than a new day
            return_unused()
        if self._rows.has_results:
            self._late = self._open_late(self._context.machine)
        if self._late is not None:
            await self._late.look(is_edited=self._is_edited)
            self._is_edited = False
        self._note_files()
        self._inputs.screening.note_stuck(self._context.machine, self._folder.runs.spans())

    def _note_files(self) -> None:
        self._progress.oldest_row_s = self._folder.oldest_s
        self._progress.newest_row_s = self._folder.newest_s
        self._progress.refused_files = self._folder.refused
        self._rows.report_results(self._observer)
        while self._folder.warnings:
            self._observer.emit("data.warning", warning=self._folder.warnings.pop())
        before = self._problems
        self._problems = self._folder.problems()
        if before == self._problems:
            return
        others = (each for each in self._progress.source_problems if each not in before)
        self._progress.source_problems = (*others, *self._problems)
        for each in self._problems:
            if each not in before:
                source, _, text = each.problem.partition(": ")
                self._observer.emit(
                    "source.warning", source=source, warning=f"{text} {each.advice}"
                )
        if not self._problems:
            self._observer.emit("source.healed", source=before[0].problem.partition(": ")[0])

    async def _fresh(self) -> list[str]:
        pause_s = GROWING_SCANS * self._context.config.folder_interval_s
        has_rested = trio.current_time() >= self._read_s + pause_s
        self._folder.is_eager = self._inputs.wants_each_row(has_rested)
        try:
            found: list[str] = await self._run_blocking(self._folder.fresh)
        except DataError as error:
            await trio.lowlevel.checkpoint_if_cancelled()
            if not self._progress.is_data_lost:  # reported once, not at every interval
                self._observer.emit("data.lost", reason=str(error))
            self._progress.is_data_lost = True
            return []
        self._progress.is_data_lost = False
        for former, name in self._folder.renamed:
            await self._run_blocking(self._rows.readings.rename, former, name)
        return found

    def _report_arrival(self, name: str, rows: int, seen: int) -> None:
        """A stream brings a few windows at a time, so its arrivals are added up."""
        self._unreported += rows
        is_live = isinstance(self._context.config.data, Addresses)
        is_stream = is_live and not self._folder.has_rows_in_files
        if not is_stream or trio.current_time() - self._reported_s >= STREAM_REPORT_S:
            self._observer.emit("data.arrived", file=name, rows=self._unreported, seen=seen)
            self._unreported = 0
            self._reported_s = trio.current_time()

    async def _take(self, name: str) -> None:
        try:
            async with self._turn:
                arrived = await self._run_blocking(self._folder.read, name)
        except DataError as error:
            await trio.lowlevel.checkpoint_if_cancelled()  # a recording is removed at a stop
            self._observer.emit("data.refused", file=name, reason=str(error))
            return
        unknown = dict(self._rows.unknown)
        self._rows.note_unknown(self._folder.unknown, self._observer, self._context.awaited_classes)
        if unknown != self._rows.unknown:
            self._job_progress.stir()
        if arrived is None:
            return
        self._is_edited |= arrived.rewrite is not None
        self._rows.note_doubts(arrived.dataset, self._observer)
        removed = self._rows.readings.removed
        owner = self._folder.group_of(name)[0]
        new = await self._inputs.add(arrived, owner, self._context.machine)
        if removed := self._rows.readings.removed - removed:
            self._job_progress.announce("rows were corrected")
            self._observer.emit("data.replaced", file=name, rows=removed)
            self._corrected += removed
            if self._watch is not None and self._corrected >= ROWS_MIN:  # fewer end no drift
                self._corrected = 0
                self._watch.forget()
                self._warning.forget()
        rows = 0 if new is None else len(new)
        seen = self._rows.readings.seen
        self._progress.arrived_s = self._context.environment.wall_clock()
        self._report_arrival(name, rows, seen)
        if self._inputs.save_error != self._unsaved:
            self._unsaved = self._inputs.save_error
            if self._unsaved is not None:
                self._observer.emit("state.write_failed", error=self._unsaved)
        if new is None or not new.is_labelled or not self._watches_drift:
            return
        if self._watch is None:
            self._observer.emit("data.labelled", rows=rows)
            self._watch = DriftWatch(new, self._context.rng)
        elif self._context.job.recorder is None:
            self._warning.judge(await self._run_blocking(self._watch.see, new))
        elif (day := (self._folder.newest_s or 0) // DAY_S) > self._compared_day:
            self._compared_day = day
            kept = self._rows.readings.train
            self._warning.judge(await self._run_blocking(compare_weeks, kept, self._context.rng))
