"""The one way by which late results reach the training rows of a running node."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio

from gossipfl.data.table import count_rows
from gossipfl.errors import DataError, StateError
from gossipfl.exports.local_zone import local_zone
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.runtime.locks import QuickLock
from gossipfl.sources.source import Source

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result
    from gossipfl.sources.lessons.results.joining import Joined
    from gossipfl.sources.lessons.results.results import Results
    from gossipfl.sources.lessons.results.store import ResultStore
    from gossipfl.sources.live.needed_rows import Needs


class LateResults:
    """Those of one machine for one job. It loads no code until there are any.

    labels: the results that follow from the owner's labels.
    """

    def __init__(
        self,
        context: JobContext,
        inputs: TrainingData,
        machine: str,
        on_stored: Callable[[], Awaitable[None]],
    ) -> None:
        """context: of the job.  machine: its key there.  on_stored: is awaited after a change."""
        self._on_stored = on_stored
        self.source: Source = context.job.sources[machine]
        self._job_progress = context.progress
        self._context = context.of_machine(machine)
        self._inputs = inputs
        self._machine = machine
        self._rows = inputs.machines[machine]
        self._lock = QuickLock()
        self._following = trio.Lock()
        self.labels: Sequence[Result] = ()
        self._needs: Needs | None = None  # as they are stored
        self._recorder = self._context.job.recorder
        if self._recorder is not None:
            self._recorder.late.follow(context.task, lambda: self.source.own_targets)

    @property
    def time_zone(self) -> str | None:
        """The name of the data's zone, which the times of results have unless they state one."""
        zone = self.source.format.zone
        return local_zone() if zone is None else zone.key

    @property
    def lessons(self) -> "ResultStore":
        """Only `learn` and `withdraw` may change its lessons."""
        return self._rows.open_results().lessons

    @property
    def timed(self) -> "ResultStore":
        """The same for the results for times."""
        return self._rows.open_results().timed

    @property
    def count(self) -> int:
        """The number of stored results."""
        return sum(store.tally.kept for store in self._rows.stores)

    async def learn(self, results: Sequence["Result"]) -> "Joined":
        """Returns when those with rows are on the disk, with their rows. Raises StateError."""
        if self._recorder is not None and (times := [x.until_s for x in results if not x.id]):
            await self._recorder.save_until(max(times))
        return await self._change(lambda known: known.offer(results))

    async def withdraw(self, results: Sequence["Result"]) -> None:
        """Returns when they have left the disk and the rows. Raises StateError."""
        await self._change(lambda known: known.withdraw(results))

    async def follow_labels(self, labels: Sequence["Result"]) -> list[int]:
        """Replace the results that follow from labels. Returns the number of rows of each."""
        async with self._following:  # or a withdrawal could overtake its label
            if labels != self.labels:
                removed = self._rows.readings.removed
                await self._change(partial(_with_labels, labels))
                if {*self.labels} <= {*labels}:  # none was withdrawn
                    self._warn_of_overruled(self._rows.readings.removed - removed)
                self.labels = labels
                await self._on_stored()
            return [self._rows.open_results().rows[label.key] for label in labels]

    def _warn_of_overruled(self, rows: int) -> None:
        """The labels can be from a release in which they taught no target."""
        if rows:
            self.source.warnings.append(
                f"labels overrule {self.source.own_targets[0]} in {count_rows(rows)}; "
                "if the data is right, find them with `gossipfl label --list` and withdraw them"
            )

    async def look(self, *, is_edited: bool = False) -> None:
        """Follow stamped messages, files of results and new rows."""
        await self.store_messages()
        if self._rows.has_results:
            await self._change(lambda known: known.update(is_edited=is_edited))
        await self._note_needs()

    async def store_messages(self, *, is_stopping: bool = False) -> None:
        """Store the results and cancellations that have arrived since the last call."""
        if self._recorder is None or not (values := self._recorder.late.take(self._context.task)):
            return
        with trio.CancelScope(shield=True):  # their sender does not repeat them
            for name, time_s, value in values:
                if value is None:  # before the first model, results went into their rows
                    await self._recorder.erase(name, time_s)
            try:
                await self._change(partial(self._offer_messages, values), applies=not is_stopping)
            except StateError as error:
                self._context.observer.emit("state.write_failed", error=str(error))

    async def _note_needs(self) -> None:
        """Tell the recording which rows to keep when it is full."""
        if self._recorder is None:
            return
        from gossipfl.sources.live.needed_rows import Needs  # only recordings need it

        schema = self.source.schema
        step_s = max(schema.step_s or 0.0, schema.grid.step_s if schema.grid else 0.0)
        steps = schema.windowing.rows - 1 + (schema.grid is not None)
        needs = Needs(
            targets=self.source.own_targets,
            reach_s=steps * max(step_s, self._recorder.row_s),
            has_classes=bool(schema.classes),
            keeps_rare=bool(schema.classes) and self._rows.privacy is None,
        )
        if needs != self._needs:
            with suppress(StateError):  # the recorder reports such a card
                await self._recorder.keep(needs.note_name, needs.encode())
                self._needs = needs

    def _offer_messages(
        self, messages: Sequence[tuple[str, float, float | str | None]], known: "Results"
    ) -> "Joined":
        from gossipfl.data.results.matching import Key, Result
        from gossipfl.sources.lessons.result_values import check_value

        targets = self.source.own_targets
        now_s = self._context.environment.wall_clock()
        results: dict[Key, Result] = {}
        stored = known.timed.find((time_s, time_s, "") for _, time_s, _ in messages)
        for name, time_s, value in messages:
            empty = Result(time_s, time_s, (None,) * len(targets), now_s)
            values = list(results.get(empty.key, stored.get(empty.key, empty)).values)
            try:
                place = targets.index(name)
                values[place] = None if value is None else check_value(value, self.source, place)
            except DataError as error:
                self.source.warnings.append(f"a late result for {name} is left out: {error}")
            else:
                results[empty.key] = empty._replace(values=tuple(values))
        cancelled = {key: x for key, x in results.items() if {*x.values} == {None}}
        joined = known.withdraw([*cancelled.values()])
        valid = [result for key, result in results.items() if key not in cancelled]
        joined.extend(known.offer(valid, may_wait=True))
        return joined

    async def _change(
        self, change: Callable[["Results"], "Joined"], *, applies: bool = True
    ) -> "Joined":
        """applies: False if the job ends, so that the change only has to reach the disk."""
        async with self._lock:
            # What is stored has to reach the rows, even if its caller has gone.
            with trio.CancelScope(shield=True):
                known = self._rows.open_results()
                joined: Joined = await self._context.run_blocking(change, known)
                if not applies:
                    return joined
                if joined.parts or joined.additions:
                    await self._apply(joined)
        if joined.waiting or (self._rows.unknown and self._rows.unknown != self.source.unknown):
            awaited = self._context.awaited_classes
            self._rows.note_unknown(self.source.unknown, self._context.observer, awaited)
            self._job_progress.stir()
        if joined.parts or joined.additions or joined.waiting:
            await self._on_stored()
        return joined

    async def _apply(self, joined: "Joined") -> None:
        readings = self._rows.readings
        removed = readings.removed
        new = await self._inputs.relabel(joined, self._machine)
        if readings.removed != removed:
            self._job_progress.announce("rows were corrected")
        if new is not None:
            self._context.observer.emit(
                "data.arrived", file="late results", rows=len(new), seen=readings.seen
            )
            screening = self._inputs.screening
            find = partial(screening.find_left_out, self._machine, new)
            needs_look = screening.may_change_findings(self._machine, new)
            joined.left_out = await self._inputs.hold(find) if needs_look else find()


def _with_labels(labels: Sequence["Result"], known: "Results") -> "Joined":
    known.labels = labels
    return known.update()
