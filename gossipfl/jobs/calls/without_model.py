"""Stores the results of calls until a model is defined. The local model can answer meanwhile."""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from math import inf, nextafter
from typing import Any, Final

import numpy as np
import trio

from gossipfl.common.arrays import Float64Array
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.data.preprocessing.named_rows import Row
from gossipfl.data.results.matching import Cell, Result, find_owners, find_rows
from gossipfl.errors import StateError
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.by_time import Stretch, read_stretches
from gossipfl.jobs.calls.lessons import (
    Wait,
    all_readings,
    check_ended,
    give_values,
    has_readings,
    name_values,
    read_cell,
    refuse_unmatched,
)
from gossipfl.jobs.calls.limits import UNAVAILABLE, UNFIT, Document, Refusal
from gossipfl.jobs.calls.present import PresentAnswerer
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import (
    Question,
    Truth,
)
from gossipfl.jobs.calls.times import FoundTime
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.sources.lessons.calls.places import UNNAMED, lessons_path, remove_from_copies
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.sources.lessons.results.joining import Joined, find_overruled
from gossipfl.sources.lessons.results.store import (
    Overflow,
    ResultStore,
    open_lessons,
    open_timed_only,
)

NO_MODEL: Final = "this device has no model yet: `gossipfl status` says why"
# Seconds in which a definition comes from a neighbour, or from enough lessons.
DEFINITION_S: Final = 10.0


class _EarlyResults:
    """Takes the results for times of one machine while its device has no model.

    store: only `append` changes it.  labels: see `ResultStore.read_first_labels`.
    """

    def __init__(self, context: JobContext, targets: Sequence[str]) -> None:
        """context: of the machine.  targets: with the cluster's names."""
        self._context = context
        assert context.own_data is not None
        self._data = context.own_data
        self.store = open_timed_only(self._data.results_path(context.machine, targets))
        self.labels: list[Cell] = []
        self._times: Sequence[Float64Array] = ()  # of the rows of each log, for the present call

    def read_labels(self) -> None:
        """It blocks, and raises StateError."""
        self.labels = self.store.read_first_labels()

    async def read_times(self, stretches: Collection[Stretch]) -> None:
        """Read those of the rows that the results of a call can be for. Raises StateError."""
        context = self._context
        self._times = ()
        if not stretches or context.config.has_only_calls:
            return
        since_s = min(since_s for since_s, _ in stretches)
        until_s = max(until_s for _, until_s in stretches)
        if (recorder := context.job.recorder) is not None:
            await recorder.save_until(until_s)
        read = self._data.read_times
        self._times = await context.run_blocking(read, context.machine, since_s, until_s)

    def match(self, truth: Truth, values: tuple[Cell, ...]) -> Result:
        """Raises Refusal unless it has rows."""
        now_s = self._context.environment.wall_clock()
        check_ended(truth, max([now_s, *(times[-1] for times in self._times if len(times))]))
        result = Result(truth.since_s, truth.until_s, values, now_s)
        if not any(np.less(*find_rows(times, [result]))[0] for times in self._times):
            raise refuse_unmatched(result, "")
        return result

    def join(self, results: Sequence[Result]) -> Joined:
        """Count the rows of each result. Without a definition, they give no examples."""
        latest = [*{result.key: result for result in reversed(results)}.values()][::-1]
        joined = Joined()
        for times in self._times if latest else ():
            for result, first, end in zip(latest, *find_rows(times, latest), strict=True):
                joined.rows[result.key] += int(end - first)
            owners = find_owners(times, latest)
            joined.overruled.update(find_overruled(times, latest, latest, owners))
        return joined

    def append(self, results: Sequence[Result]) -> Overflow | None:
        """A later one counts, also if the clock went back. It blocks, and raises StateError."""
        self.store.count()
        given_s = self.store.tally.given_s
        latest = []
        for result in results:
            given_s = max(result.given_s, nextafter(given_s, inf))
            latest.append(result._replace(given_s=given_s))
        overflow = self.store.append(latest)
        self.read_labels()
        return overflow


class WithoutModel:
    """The first stage of an `Endpoint`. `WithModel` explains its members, and gets its stores."""

    has_classes = False
    takes_new_readings = True
    time_zone = None

    def __init__(self, job: RunningJob, machine: str) -> None:
        """Raises Refusal unless the cluster is going to predict a target."""
        context = self._context = job.context.of_machine(machine)
        wanted = [] if context.definitions is None else context.definitions.targets()
        self.is_unnamed = not (context.has_cluster or context.config.task_options)
        if self.is_unnamed:
            wanted = [UNNAMED]
        if context.definitions is None or context.own_data is None or not wanted:
            raise Refusal("", NO_MODEL, UNAVAILABLE)
        self._job = job
        self._present = PresentAnswerer(job, machine)
        self._definitions = context.definitions
        self.given = context.config.format
        self.spelling = write_spelling(self.given)
        self.zone = self.given.zone
        self.has_log = not context.config.has_only_calls
        self.targets = [dict(self.given.columns).get(name) or name for name in wanted[0]]
        self.lessons = open_lessons(lessons_path(context.config.state, context.machine, wanted[0]))
        self._timed = _EarlyResults(context, wanted[0])
        self._is_definer = self._definitions.definer == context.own_key
        self._expected_s = trio.current_time() + DEFINITION_S
        self._labels: list[Cell] | None = None  # see `ResultStore.read_first_labels`
        self._first_value: Cell = None  # of the present call

    @property
    def stores(self) -> list[ResultStore]:
        return [self.lessons, self._timed.store]

    def describe_plainly(self) -> Document:
        return {"targets": self.targets, "classes": [], "rows": 1, "inputs": []}

    async def prepare(self, results: Sequence[Any] = ()) -> None:
        """Precedes the reading of a call's requests.  results: those that give a true value."""
        await self._open()
        if results:
            self._first_value = None
            timed = (request for request in results if not has_readings(request, self.targets))
            await self._timed.read_times(read_stretches(timed, self.zone))

    async def _open(self) -> None:
        if self._labels is not None:
            return
        try:
            labels, warnings = await self._context.run_blocking(self._read_store)
        except StateError as error:
            raise Refusal("", str(error), UNAVAILABLE) from None
        if self._labels is None:  # another call can have been quicker
            self._labels = labels
        for warning in warnings:
            self._context.observer.emit("data.warning", warning=warning)

    def _read_store(self) -> tuple[list[Cell], list[str]]:
        self._timed.read_labels()
        self.lessons.count()
        return self.lessons.read_first_labels(), self.lessons.take_warnings()

    def check_concerns(self) -> list[str]:
        return []

    def note_question(self, now_s: float) -> None:
        """Nothing watches for silence yet."""

    def answerer(self) -> Answerer:
        if self._job.answering.fixed is None:
            raise Refusal("", NO_MODEL, UNAVAILABLE)
        return self._present.get()

    def publish(self) -> Published | None:
        return None if self._job.answering.fixed is None else self._present.publish([], None)

    def find_wait(self) -> Wait | None:
        return self._describe_wait() if self._job.answering.fixed is None else None

    def _describe_wait(self) -> Wait:
        definitions = self._definitions
        if definitions.obstacle:
            return Wait(None, f"this device has no model yet: {definitions.obstacle}")
        is_expected = self._context.has_cluster and trio.current_time() < self._expected_s
        is_near = definitions.newest is not None or is_expected
        is_plain = not definitions.joined.protection.measures
        learns_here = self._job.local is not None or (self._is_definer and is_plain)
        counts_lessons = learns_here and not self._timed.labels
        if counts_lessons and definitions.newest is None and (self._is_definer or not is_near):
            missing = LESSONS_MIN - self.lessons.tally.kept
            if missing > 0:
                count = "1 more lesson" if missing == 1 else f"{missing} more lessons"
                return Wait(missing, f"this device has no model yet: it needs {count}")
            if self._labels is not None and len(self._labels) == 1:
                kind = "class" if isinstance(self._labels[0], str) else "value"
                return Wait(
                    1, f"this device has no model yet: it needs a lesson with another {kind}"
                )
        return Wait(
            0 if is_near else None, f"this device has no model yet. {definitions.next_step}"
        )

    def reader(self) -> Reader:
        return self.answerer().reader

    def read_inputs(self, question: Question, now_s: float) -> list[Row]:
        """They only matter for the members of objects: see `all_readings`."""
        if question.parts:
            with suppress(Refusal):  # no local model can read it
                return self.reader().check(question, now_s)
        return [{}]

    def rows_to_store(
        self, question: Question, found: FoundTime, read_inputs: Callable[[], list[Row]]
    ) -> list[Row]:
        if len(question.rows) > 1:
            raise Refusal("readings", f"{NO_MODEL}. Until then, give one row", UNAVAILABLE)
        return [all_readings(question, found, self.targets, self.given, read_inputs()[-1])]

    def read_values(self, value: object) -> tuple[Cell, ...]:
        return tuple(map(read_cell, name_values(value, self.targets).values()))

    def make_lessons(self, lot: list[Result], value: object, field: str) -> list[Result]:
        values = self.read_values(value)
        self._check_kind(values[0])
        spelling = write_spelling(self.given, [*name_values(value, self.targets)])
        return give_values(lot, values, self._context.environment.wall_clock(), spelling)

    def make_timed(self, request: Document, truth: Truth) -> Result:
        result = self._timed.match(truth, self.read_values(truth.value))
        self._check_kind(result.values[0])
        return result

    @property
    def _is_private(self) -> bool:
        protections = self._definitions.joined.protection, self._definitions.promised
        return any(each and each.privacy for each in protections)

    def _check_kind(self, value: Cell) -> None:
        """One text among numbers would make each of them a class."""
        if self._is_private:  # the first lesson must not decide which others count
            return
        if self._first_value is None:
            self._first_value = value
        first, *_ = self._labels or self._timed.labels or [self._first_value]
        is_class = isinstance(first, str)
        if isinstance(value, str) != is_class:
            kind = "a class" if is_class else "a number"
            raise Refusal("value", f"must be {kind}, as in the first lesson", UNFIT)

    async def learn(self, results: Sequence[Result]) -> Joined:
        joined = self._timed.join([result for result in results if not result.id])
        joined.rows.update({result.key for result in results if result.id})
        joined.overflows = await self._store(results)
        for overflow in joined.overflows:
            self._context.observer.emit("data.warning", warning=overflow.note)
        return joined

    async def withdraw(self, results: Sequence[Result]) -> None:
        await self._store([result.withdrawal for result in results])

    async def _store(self, results: Sequence[Result]) -> list[Overflow]:
        overflows = []
        if timed := [result for result in results if not result.id]:
            overflows.append(await self._context.run_blocking(self._timed.append, timed))
            self._definitions.note_lessons(self._timed.store.tally.kept)
        if lessons := [result for result in results if result.id]:
            if self._describe_wait().lessons_missing:
                self._expected_s = trio.current_time() + DEFINITION_S
            overflows.append(await self._context.run_blocking(self._append, lessons))
            self._definitions.note_lessons(self.lessons.tally.kept)
        if results:
            await self._job.follow_results()
        return [overflow for overflow in overflows if overflow is not None]

    def _append(self, lessons: Sequence[Result]) -> Overflow | None:
        store = self.lessons
        labels = self._labels or []
        has_classes = isinstance(next(iter(labels or lessons[0].values), None), str)
        store.keeps_rare = has_classes and not self._is_private
        count = store.tally.kept
        overflow = store.append(lessons)
        if withdrawn := [lesson.since_s for lesson in lessons if not lesson.values]:
            remove_from_copies(store.path, withdrawn)
        if store.tally.kept == count + len(lessons):
            self._labels = [*dict.fromkeys([*labels, *(x.values[0] for x in lessons)])][:2]
        else:  # some were corrected or removed
            self._labels = store.read_first_labels()
        return overflow

    def close(self) -> None:
        self.lessons.close()
        self._timed.store.close()
