"""Begins a batch whenever enough new rows wait, between two fits."""

import math
from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.batches.budget import (
    USABLE_SHARE,
    BatchBudget,
    estimate_usable,
    rows_needed,
)
from gossipfl.cluster.privacy.batches.new_rows import Batch, NewRows, batch_reader
from gossipfl.cluster.privacy.batches.present import Present
from gossipfl.cluster.privacy.course import MEMBERS_MIN
from gossipfl.cluster.privacy.learner import OwnNoise
from gossipfl.cluster.privacy.ledger import LINES_MAX, ROUNDING
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, mixed_rows
from gossipfl.data.preprocessing.blanks import blanked, with_far_blank
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.errors import StateError
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.private.summaries import NoisedSummaries
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.runtime.state.migrations import privacy_rows
from gossipfl.runtime.state.saved import Kept

if TYPE_CHECKING:
    from gossipfl.fleet.status import BatchStatus

# Without `alone`, the first batch waits this many rounds after a device has joined. Once there are
# enough devices to share their noise, it waits longer, so that the operator can start a course.
# These rounds do not begin while an open invitation can still bring enough devices.
JOINING_ROUNDS: Final = 60
COURSE_ROUNDS: Final = 300
# The name under which the store keeps the number of members, and the round in which it has grown.
JOINED: Final = "last joined"


class Batches(ABC):
    """The batches of one task. A subclass decides which units are due."""

    def __init__(
        self,
        context: JobContext,
        peers: Peers,
        *,
        model: NodeModel,
        summaries: NoisedSummaries | None,
    ) -> None:
        manifest = context.job.manifest
        training = model.training
        assert manifest is not None
        assert context.privacy is not None
        assert training.private is not None
        assert isinstance(training.inputs, TrainingData)
        self._context = context
        self._peers = peers
        self._manifest = manifest
        self._replica = model.mixer.replica
        self._records = context.privacy
        self._learner = training.private
        self._inputs = training.inputs
        self._summaries = summaries
        self._joined: tuple[int, int] = context.saved.kept.get(JOINED) or (1, 0)
        self._budget: BatchBudget | None = None
        self._problem = ""
        self._has_run = self._may_begin = False
        self._rounds = self._replica.rounds
        self._learner.check_ledger(self._records.book)
        self._inputs.after_refresh = self._refresh

    async def _refresh(self) -> None:
        if self._context.progress.is_between_rounds:
            self._wake_if_due()
        else:
            await self._attend()
        if self._summaries is not None:
            await self._summaries.refresh()

    def _wake_if_due(self) -> None:
        """Rows have arrived while the node rests. With days, only a round may read the calendar."""
        if self._may_begin and self._is_due_by_rows:
            self._context.progress.announce_public("a batch is due")

    @property
    def _is_due_by_rows(self) -> bool:
        return False

    async def _attend(self) -> None:
        self._count_members()
        self._stay_awake()
        # A stored course opens at the end of the first round.
        may_begin = self._may_begin = self._has_run and not self._why_held()
        self._has_run = True
        if self._must_look(may_begin=may_begin):
            try:
                await self._inputs.hold(lambda: self._look(may_begin=may_begin))
                self._problem = ""
            except StateError as error:
                self._note_problem(f"no private step without its ledger: {error}")
        if self._budget is not None:
            self._budget.devices = self._peers.others() + 1

    def _stay_awake(self) -> None:
        """The first batch waits for a number of rounds, which a rest would stretch to hours."""
        has_counted = self._replica.rounds > self._rounds
        self._rounds = self._replica.rounds
        if has_counted and self._counts_rounds:
            self._context.progress.announce_public("the first batch waits for more devices")

    def _note_problem(self, problem: str) -> None:
        if problem != self._problem:
            self._context.observer.emit("training.failed", error=problem)
        self._problem = problem

    def _count_members(self) -> None:
        members = self._peers.others() + 1
        if members > self._joined[0] or (self._manifest.has_courses and self._awaits_devices):
            self._joined = max(members, self._joined[0]), self._replica.rounds
            self._context.journal.put(Kept(JOINED, self._joined, can_wait=True))

    @property
    def _awaits_devices(self) -> bool:
        environment = self._context.environment
        return environment.own_knocks.awaits_devices(environment.wall_clock())

    @property
    def _is_learning(self) -> bool:
        return self._learner.budget is not None and not self._learner.has_ended

    @property
    def _first_round(self) -> int:
        """The earliest one for the first batch."""
        members, since = self._joined
        may_make_run = self._manifest.has_courses and members >= MEMBERS_MIN
        return since + (COURSE_ROUNDS if may_make_run else JOINING_ROUNDS)

    @property
    def _counts_rounds(self) -> bool:
        if self._manifest.privacy.alone or self._learner.budget is not None:
            return False
        is_put_off = self._manifest.has_courses and self._awaits_devices
        return self._replica.rounds < self._first_round and not is_put_off

    def _why_held(self) -> str:
        """What new rows wait for, as words that follow "until". Empty if only for more rows."""
        if self._is_learning:
            return "these steps are made"
        if self._learner.is_in_course and self._records.is_by_hand:
            return "the operator runs `gossipfl release course --new-rows`"
        if len(self._records.book.account.entries) >= LINES_MAX - 1:
            return "the device has a new --state, because its ledger is full"
        if self._manifest.privacy.alone or self._budget is not None:
            return ""
        members, _ = self._joined
        if members == 1:
            return "a second device has joined"
        if self._manifest.has_courses and self._awaits_devices:
            return "the invited devices have joined, in case they make a training run"
        last = self._first_round
        rounds_left = last - self._replica.rounds
        if rounds_left <= 0:
            return ""
        interval_s = self._context.progress.interval_s or self._context.config.usual_interval_s
        minutes = math.ceil(rounds_left * interval_s / 60)
        return f"round {last:,}, in case more devices join (about {minutes:,} min from now)"

    def _begin(self, budget: BatchBudget, rows: Dataset | None, units: Units | None = None) -> None:
        basis = self._manifest.input_basis()
        inputs = rows and prepare(basis, rows, self._inputs.scale, is_copy=True)
        noise = OwnNoise(budget.sigma, self._context.environment.random_bytes)
        self._learner.begin_batch(budget, noise, inputs, units)
        self._budget = budget

    @property
    def epsilon(self) -> float:
        """The most that any unit of its batches has spent."""
        return 0.0 if self._budget is None else self._budget.epsilon

    @abstractmethod
    def _must_look(self, *, may_begin: bool) -> bool:
        """Whether `_look` has work. It is asked in each round."""

    @abstractmethod
    def _look(self, *, may_begin: bool) -> None:
        """Begin a batch if one is due, or resume one. It blocks, and can raise StateError."""

    @abstractmethod
    def _count(self) -> "BatchStatus":
        """The status, as if the device had no group."""

    def status(self) -> "BatchStatus":
        status = self._count()
        if not (status.learning_rows and self._context.progress.awaits_group):
            return status
        return evolve(
            status,
            learning_rows=0,
            paused_rows=status.learning_rows,
            waiting_rows=status.waiting_rows + status.learning_rows,
            until="all members of its group are present and have a batch",
        )


class RowBatches(Batches):
    """Each row is a unit. A batch is due when enough new rows wait."""

    def __init__(
        self,
        context: JobContext,
        peers: Peers,
        *,
        model: NodeModel,
        summaries: NoisedSummaries | None,
    ) -> None:
        super().__init__(context, peers, model=model, summaries=summaries)
        manifest = self._manifest
        reader = self._reader = batch_reader(manifest.schema, is_defined=context.begins_early)
        tasks = len(context.manifests)
        self._new_rows = NewRows(self._records, reader, manifest.privacy.budget, tasks)
        # What the last look at the rows has found.
        self._removed: int | None = None
        self._seen = self._used = self._unused = self._blank = self._earlier = 0
        self._is_dated = True
        self._entered: int | None = None  # the rows of the newest batch, with blank ones
        self._weigh()

    async def _attend(self) -> None:
        await super()._attend()
        self._weigh()

    def _weigh(self) -> None:
        self._learner.public_count = self._new_rows.weight(self._inputs.places)

    @property
    def epsilon(self) -> float:
        if self._budget is None:
            return epsilon_of(math.sqrt(self._new_rows.most_spent()))
        before, _ = self._new_rows.spent
        return max(self._budget.epsilon, epsilon_of(math.sqrt(before)))

    @property
    def _seen_now(self) -> int:
        return sum(rows.readings.seen_training for rows in self._inputs.machines.values())

    @property
    def _waiting(self) -> int:
        """At most this many rows count for the next batch. A look at all rows would take long."""
        return self._unused + max(0, self._seen_now - self._seen)

    @property
    def _is_due_by_rows(self) -> bool:
        return self._waiting >= rows_needed(self._used)

    def _must_look(self, *, may_begin: bool) -> bool:
        is_due = may_begin and self._is_due_by_rows
        is_outdated = self._removed != self._inputs.removed
        return self._inputs.places > 0 and (is_due or is_outdated)

    def _look(self, *, may_begin: bool) -> None:
        """Count the new rows, and begin or resume a batch. It blocks."""
        with self._records.book.lock:  # another task can keep and spend the twins of lessons
            machines, present = self._read_rows()
            if self._removed is None:
                self._resume(machines, present)
            is_edited = self._removed != self._inputs.removed
            batch = self._new_rows.plan(present, may_be_edited=is_edited)
            self._note_look(present, int(batch.counted.sum()))
            is_left_out = batch.is_drained | (batch.counted & ~batch.chosen)
            self._blank = int(np.count_nonzero(present.is_blank | is_left_out))
            self._earlier = self._new_rows.count_earlier(present)
            if not may_begin or self._is_learning or self._unused < rows_needed(self._used):
                return
            line, of_sums = self._enter(present, batch)
        self._entered = self._unused
        self._note_look(present, 0)
        rows = _chosen_rows(machines, batch.chosen)
        if self._summaries is not None and of_sums:
            self._summaries.add(rows, of_sums, self._units_of(rows))
        self._begin(self._open_budget(line), rows, self._units_of(rows))

    def _read_rows(self) -> tuple[dict[str, Dataset], Present]:
        """The training rows of each machine, of which far and repeated ones are blank too."""
        machines = {}
        held = {}
        twins = []
        public_twins = []
        for name, source in self._inputs.machines.items():
            train, held_back = source.readings.with_blanks()
            if train is not None:
                train = with_far_blank(train, self._manifest.schema)
                history = self._inputs.lesson_history(name)
                machines[name] = blanked(train, history.are_repeated(train))
                twins.append(history.find_twins(train, self._reader))
                public_twins.append(history.find_twins(train, self._reader, by_time=True))
            if held_back is not None:
                held[name] = held_back
        present = Present.of(machines, held)
        return machines, evolve(present, twins=_stack(twins), public_twins=_stack(public_twins))

    def _enter(self, present: Present, batch: Batch) -> tuple[int, float]:
        """Returns the line of its steps, and what it has paid for summaries."""
        self._inputs.keep_lessons()
        of_size = USABLE_SHARE * batch.cost
        random_bytes = self._context.environment.random_bytes
        size = estimate_usable(int(batch.chosen.sum()), self._unused, of_size, random_bytes)
        of_sums = batch.cost * self._summaries.share(size) if self._summaries else 0.0
        return self._new_rows.enter(present, batch, of_size + of_sums, size), of_sums

    def _units_of(self, rows: Dataset | None) -> Units:
        return Units.rows(len(rows or ()), self._new_rows.size)

    def _note_look(self, present: Present, unused: int) -> None:
        self._removed = self._inputs.removed
        self._seen = self._seen_now
        self._unused = unused
        self._used = len(present.keys) - unused
        self._is_dated = bool(present.is_dated.all())

    def _resume(self, machines: dict[str, Dataset], present: Present) -> None:
        histories = [
            (self._inputs.lesson_history(name), machine.readings.train)
            for name, machine in self._inputs.machines.items()
        ]
        privacy_rows.migrate(self._records, self._new_rows, present, histories)
        self._new_rows.follow_classes(len(self._manifest.schema.classes))
        newest = self._new_rows.newest(present)
        if newest is None:
            return
        line, chosen = newest
        budget = self._open_budget(line)
        # A definition can have lowered epsilon since the batch began.
        if budget.cost <= self._manifest.privacy.budget * (1 + ROUNDING):
            rows = _chosen_rows(machines, chosen)
            self._begin(budget, rows, self._units_of(rows))

    def _open_budget(self, line: int) -> BatchBudget:
        budget = BatchBudget(self._records.book, line)
        _, budget.elsewhere = self._new_rows.spent
        return budget

    def _count(self) -> "BatchStatus":
        from gossipfl.fleet.status import BatchStatus

        learning = (self._entered or self._learner.rows) if self._is_learning else 0
        needed = rows_needed(self._used)
        until = self._why_held()
        if self._waiting < needed and not self._learner.is_in_course:
            until = f"there are {needed:,}"
        if self._used and not self._is_dated and len(self._context.manifests) > 1:
            until = "rows have dates, by which several tasks can share their budget"
        if self._problem:
            until = f"this is fixed: {self._problem}"
        return BatchStatus(
            task=self._manifest.task_name,
            used_rows=max(0, self._used - learning),
            learning_rows=learning,
            waiting_rows=self._waiting,
            earlier_rows=self._earlier,
            blank_rows=self._blank,
            skipped_rows=self._new_rows.skipped,
            until=until or "the next round",
        )


def _stack(twins: list[Float64Array]) -> Float64Array:
    """Machines can have different numbers of other stores."""
    width = max(part.shape[1] for part in twins)
    padding = (((0, 0), (0, width - part.shape[1])) for part in twins)
    pairs = zip(twins, padding, strict=True)
    return np.concatenate([np.pad(part, more, constant_values=np.nan) for part, more in pairs])


def _chosen_rows(machines: dict[str, Dataset], chosen: Mask) -> Dataset | None:
    ends = np.cumsum([len(rows) for rows in machines.values()])
    places = [np.flatnonzero(part) for part in np.split(chosen, ends[:-1])]
    return mixed_rows([*machines.values()], places)
