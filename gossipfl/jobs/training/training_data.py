"""A node's rows as its model sees them: standardised, then projected on the input basis."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final

import numpy as np
import trio
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.used_rows import keys_of
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, Vector
from gossipfl.common.backlog import Backlog
from gossipfl.common.machine_names import ONLY
from gossipfl.data.dataset import Dataset, mixed_rows, pieces
from gossipfl.data.preprocessing.blanks import blanked, with_far_blank, without_blanks
from gossipfl.data.preprocessing.running_means import with_some_single
from gossipfl.data.row_keys import Keys
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.sampling.readings import NEWEST, Readings
from gossipfl.data.transforms.basis import Basis
from gossipfl.data.transforms.pipeline import prepare, transform
from gossipfl.data.transforms.statistics import COUNT_MAX, Moments, Scale, moments_of
from gossipfl.errors import StateError
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.gossip.mixing.training import Inputs
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.copied_rows import CopiedRows
from gossipfl.jobs.training.screening import Screening
from gossipfl.learning.quality import ROWS_MIN
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.locks import QuickLock
from gossipfl.runtime.state.saved import Kept
from gossipfl.sources.training_rows import TrainingRows

if TYPE_CHECKING:
    from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
    from gossipfl.sources.lessons.results.joining import Joined

# The validation rows are renewed once as many have arrived as this share of them. Losses on
# different rows do not compare, so the search for the best model starts again each time.
JUDGES_GROWTH: Final = 0.1
# Bytes of a public key that name a node in input statistics.
OWNER_BYTES: Final = 8
# Rows of several machines that are copied for these statistics.
MIXED_MAX: Final = 10_000
# Name under which the store keeps the argument of `half_for`, and its length.
HALF = "summed half"
HALF_BYTES = 16

ReplaceRows = Callable[[Dataset | None, Dataset | None], None]


class TrainingData(Inputs):
    """Keeps training and validation features in step with new rows and the agreed statistics.

    Without labelled rows, there are neither, and the others only serve the statistics.

    The learner reads the arrays of `train` and `held_back`. `refresh` rewrites them between two
    fits, or passes new arrays to `replace_rows` when there are new rows.
    The screen and `refresh` pass over all rows, so a steady stream waits for each in a `Backlog`.

    save_error: why the split into training and validation rows could not be saved; None once it is.
    machines: the rows of each machine. No example spans two.
    screening: decides which of them may teach.  copies: those of each machine.
    find_excluded: for each machine that has one, the function of its `Predictor`.
    before_learning: `refresh` awaits it before the learner gets new rows, and once at the start.
        The rows do not change meanwhile.
    after_change: is awaited with the machine, its new rows, and whether it has lost any. The rows
        do not change meanwhile, and are not screened yet.
    wants_each_row: whether single rows of a growing file are worth reading at once. It gets
        whether none were read for as long as they would otherwise wait.
    check_rows: `refresh` calls it once `train` has the new rows.
    after_refresh: `refresh` awaits it at its end.  refreshes: counts those that had news.
    scale: the one that `train` and `held_back` have.
    stored_scale: that of the stored models, before the rows of this start have moved it. Or None.
    """

    def __init__(
        self,
        context: JobContext,
        machines: Mapping[str, TrainingRows],
        manifest: Manifest,
        sharing: Sharing,
    ) -> None:
        self.replace_rows: ReplaceRows | None = None
        self.before_learning: Callable[[], Awaitable[None]] | None = None
        self.after_change: Callable[[str, Dataset | None, bool], Awaitable[None]] | None = None
        self.wants_each_row: Callable[[bool], bool] = lambda _: False
        self.after_refresh: Callable[[], Awaitable[None]] | None = None
        self.check_rows: Callable[[], None] = lambda: None
        self.refreshes = 0
        self.save_error: str | None = None
        self.find_excluded: dict[str, Callable[[Dataset], NDArray[np.bool_]]] = {}
        self._progress = context.progress
        self.machines = machines
        self._readings = {name: each.readings for name, each in machines.items()}
        self._run_blocking = context.run_blocking
        self._records = context.privacy
        self._bulk = context.bulk
        self._clock = context.environment.wall_clock
        self._schema = manifest.schema
        self._basis = manifest.input_basis()
        self._sharing = sharing if manifest.standardises else None
        self._mode = manifest.standardise
        self._owner = context.own_key[:OWNER_BYTES]
        # The first windows of a signal are all alike, and would shift the scale of a trained model.
        self._counts_unlabelled = not (sharing.pooled and manifest.schema.has_features)
        self._is_private = "noised" in manifest.protection.rules("updates")
        # With noise, no row may decide whether another one teaches. The budget has its own rule.
        may_have = manifest.schema.has_single_rows and not self._is_private
        self.copies = {name: CopiedRows(each, may_have=may_have) for name, each in machines.items()}
        newest = 0 if self._is_private else context.config.newest_rows
        # If training prefers the newest rows, the validation rows are as new. None: all are used.
        share = context.config.validation * newest
        self._judges_max = int(np.clip(share, ROWS_MIN, NEWEST)) if newest else None
        self._used: bytes | None = None
        self.train: Dataset | None = None
        # Scoring all rows of a machine is slow, so the result lasts until it is in `_changed`.
        self._excluded: dict[tuple[str, str], NDArray[np.bool_]] = {}
        self._changed: set[str] = set()
        self._grown = self._has_refreshed = False
        self._judges = self._judged_at = 0
        self._has_left_out = False  # of the validation rows
        self._corrections = b""  # changes with `removed`
        self._changing = QuickLock()  # threads read and extend the rows
        # For each machine with changes that are not screened: its new rows, or None for others.
        self._unscreened: dict[str, int | None] = {}
        self._has_other_rows = False  # since the statistics were made
        self._to_announce = Backlog()
        self._to_screen = Backlog()
        self._to_learn = Backlog()
        self._backlogs = self._to_announce, self._to_screen, self._to_learn
        self._has_waiting = trio.Event()
        # Groups and private steps count the rows of each round.
        self._may_defer = not manifest.protection.measures
        # A cluster with a file has its first model for ever, so that one can sum all rows.
        sums_half = manifest.has_groups and context.begins_early and not manifest.privacy.has_days
        self._half_for = _secret_of_half(context) if sums_half else None
        is_summed = manifest.has_groups and manifest.pools_statistics
        self._summed_inputs = manifest.groups if is_summed else 0
        self.screening = Screening(context, manifest, sharing, self._readings)
        self._screened = self.screening.state
        (self.summed, self.weight) = self._count_summed()
        self.readings = self._count_readings()
        self.stored_scale = self.present_scale() if sharing.moments.entries() else None
        self._publish(self._summary())
        # The stored model is judged on these rows before the first `refresh`.
        self._prepare(self.present_scale(), judge_anew=True)

    @property
    def seen(self) -> int:
        return sum(each.seen for each in self._readings.values())

    @property
    def places(self) -> int:
        """See `Readings`. 0 without any usable row."""
        readings = self._readings.values()
        has_usable = any(each.can_train for each in readings)
        return sum(each.places for each in readings) if has_usable else 0

    def find_repeated(self, rows: Dataset | None) -> Mask | None:
        """See `LessonHistory.are_repeated`, for rows of any machines."""
        if rows is None:
            return None
        flags = [self.lesson_history(name).are_repeated(rows) for name in self.machines]
        return np.asarray(np.any(flags, axis=0))

    def find_twins(self, rows: Dataset | None, reader: str) -> Float64Array | None:
        """See `LessonHistory.find_twins`, for rows of any machines."""
        if rows is None:
            return None
        return np.hstack([self.lesson_history(x).find_twins(rows, reader) for x in self.machines])

    def lesson_history(self, machine: str) -> "LessonHistory":
        assert self._records is not None
        neighbours = self.machines.keys() - {machine}
        return self.machines[machine].lesson_history(self._records, neighbours)

    def keep_lessons(self) -> None:
        """See `LessonHistory.keep`. Call it under the lock of the ledger."""
        assert self._records is not None
        for name in self.machines:
            self.lesson_history(name).keep(self._records.rows)

    @property
    def removed(self) -> int:
        """See `Readings`."""
        return sum(each.removed for each in self._readings.values())

    @property
    def is_sample(self) -> bool:
        """See `Readings`."""
        return any(each.is_sample for each in self._readings.values())

    def kept(self) -> list[Dataset]:
        """See `Readings`."""
        return [rows for each in self._readings.values() for rows in each.kept()]

    def kept_once(self) -> list[Dataset]:
        """See `Readings`. It leaves out the copies."""
        parts = (
            self.copies[name].leave_out(rows)
            for name, each in self._readings.items()
            for rows in each.kept_once()
        )
        return [*filter(None, parts)]

    def take_unanswered(self) -> list[tuple[Dataset, int]]:
        """See `Readings`. Only for `before_learning`."""
        found = []
        for name, readings in self._readings.items():
            rows, count = readings.take_unanswered()
            new = self.copies[name].leave_out(rows)
            if rows and new and (sound := self.screening.answerable(name, new)):
                found.append((sound, count * len(sound) // len(rows)))
        return found

    def count_kept(self, rows: int) -> int:
        """About how many of this number of the newest labelled rows are in `kept_once`."""
        seen = sum(each.seen_training for each in self._readings.values()) + self._seen_held_back
        kept = sum(len(part) for each in self._readings.values() for part in each.kept_once())
        return min(min(rows, seen) * kept // max(seen, 1), sum(map(len, self.kept_once())))

    def features_of(self, raw: Dataset, scale: Scale | None) -> Float32Array:
        """f32[n, inputs]: these rows as a model with this scale sees them."""
        return transform(self._basis, raw.features, scale)

    def seen_of(self, machine: str) -> int:
        return self._readings[machine].seen

    def _count_summed(self) -> tuple[int, int]:
        """`summed` and `weight`."""
        seen = sum(each.seen_training for each in self._readings.values())
        if self._half_for is None:
            return seen, 0
        parts = [each.train for each in self._readings.values() if each.train]
        half = sum(len(self._summed_places(each)) for each in parts)
        return half + (seen - sum(map(len, parts))) // 2, max(1, 2 * half)

    def _count_readings(self) -> IndexArray | None:
        if not self._summed_inputs:
            return None
        from gossipfl.protocol.groups.columns import count_readings  # few clusters need it

        found = np.zeros((2, self._summed_inputs), np.int64)
        for each in self._readings.values():
            if rows := each.train:  # a full sample also stands for the rows that it has dropped
                held = count_readings(rows.features, self._summed_places(rows), found.shape[1])
                found += held * each.seen_training // len(rows)
        return found

    def _summed_places(self, rows: Dataset) -> IndexArray:
        if self._half_for is None:
            return np.arange(len(rows))
        from gossipfl.protocol.groups.promise import half_for  # few clusters need it

        return half_for(self._half_for, len(rows))

    @property
    def _seen_held_back(self) -> int:
        return sum(each.seen_held_back for each in self._readings.values())

    @property
    def shared(self) -> bool:
        return self._sharing is not None and self._sharing.pooled

    @property
    def edition(self) -> bytes:
        """The one of the latest `refresh` that replaced the validation rows."""
        return (self._used or b"") + self._judged_at.to_bytes(8, "big") + self._corrections

    @property
    def has_labels(self) -> bool:
        """Whether any row has a target."""
        return self.train is not None

    @property
    def teaches(self) -> bool:
        return self.has_labels and not self.screening.is_held

    @property
    def defers_rows(self) -> bool:
        return self._grown and not self._is_due(self._to_learn)

    def is_settled(self, settle_s: float) -> bool:
        assert self._sharing is not None
        return self._sharing.is_settled(settle_s)

    async def add(self, arrived: Arrival, name: str, machine: str = ONLY) -> Dataset | None:
        """Add the rows of a file and return the new ones; `refresh` passes them on."""
        rows = self.machines[machine]
        async with self._changing:
            removed = rows.readings.removed
            new: Dataset | None = await self._run_blocking(rows.add, arrived, name, self._clock())
            await self._note_change(machine, new, has_removed=rows.readings.removed != removed)
            await self._follow_if_due()
        return new

    async def run(self) -> None:
        """Screen and announce the last rows of a stream, until cancelled. No later row would."""
        while True:
            await self._has_waiting.wait()
            await trio.sleep_until(max(each.due_s for each in self._backlogs))
            if all(map(self._is_due, self._backlogs)):  # otherwise a pass has begun meanwhile
                async with self._using_rows():
                    self._has_waiting = trio.Event()
                    if self._grown:  # a round can have passed them over
                        self._progress.news.set()
                    self._announce()

    async def relabel(self, joined: "Joined", machine: str) -> Dataset | None:
        """Like `add` for results, but all work on the other rows waits until they are used."""
        rows = self.machines[machine]
        # A thread would take longer than to add one example.
        is_brief = not joined.parts and sum(map(len, joined.additions)) == 1
        async with self._changing:
            removed = rows.readings.removed
            run = run_inline if is_brief else self._run_blocking
            new: Dataset | None = await run(rows.relabel, joined)
            await self._note_change(machine, new, has_removed=rows.readings.removed != removed)
        return new

    async def _note_change(self, machine: str, new: Dataset | None, *, has_removed: bool) -> None:
        earlier = self._unscreened.get(machine, 0)
        is_appended = earlier is not None and not has_removed
        self._unscreened[machine] = (earlier or 0) + len(new or ()) if is_appended else None
        for backlog in self._backlogs:
            backlog.add(len(new or ()))
            if has_removed:
                backlog.hurry()
        if not all(map(self._is_due, self._backlogs)):
            self._has_waiting.set()
        self._changed.add(machine)
        self._progress.news.set()
        if new is not None or has_removed:
            self._has_other_rows = True
            self._grown |= new is None or new.is_labelled
            self._announce()
            if self.after_change is not None:
                await self.after_change(machine, new, has_removed)

    def _announce(self) -> None:
        """Wake the services that follow the rows."""
        if self._is_due(self._to_announce):
            self._to_announce.note_pass(self._count_rows(), trio.current_time())
            self._progress.stir()

    def _is_due(self, backlog: Backlog) -> bool:
        return not self._may_defer or backlog.is_due(trio.current_time())

    def _count_rows(self) -> int:
        return sum(each.places for each in self._readings.values())

    def _choose_again(self) -> None:
        """Let the next `refresh` choose and prepare all rows."""
        self._grown = True
        self._to_learn.hurry()

    async def _follow_if_due(self) -> None:
        if self._is_due(self._to_screen):
            await self._follow_changes()

    async def _follow_changes(self) -> None:
        """Store the split of changed rows, screen them, and publish their statistics."""
        if not self._unscreened:
            return
        for machine, added in self._unscreened.items():
            await self._run_blocking(self._save, self.machines[machine])
            await self._run_blocking(self.screening.look, machine, added)
        self._unscreened = {}
        self._to_screen.note_pass(self._count_rows(), trio.current_time())
        self.screening.compare()
        if self._has_other_rows:
            self._has_other_rows = False
            own = await self._run_blocking(self._summary)
            self.readings = await self._run_blocking(self._count_readings)
            self.summed, self.weight = self._count_summed()  # never before the statistics
            self._publish(own)

    @asynccontextmanager
    async def _using_rows(self) -> AsyncIterator[None]:
        """All rows are screened, and none changes during the block."""
        async with self._changing:
            await self._follow_changes()
            yield

    def _publish(self, own: Moments | None) -> None:
        if self._sharing is None or self.screening.waits:
            return
        if own is not None:
            self._sharing.note_own(own)
        elif not all(map(self.screening.is_sound, self._readings)):
            self._sharing.withdraw()

    async def review(self, complete: Callable[[], Vector], rounds: int) -> None:
        """Screen the rows with what the cluster knows now. The next `refresh` follows that."""
        screening = self.screening
        async with self._changing:
            if not self.defers_rows:  # otherwise the `refresh` that takes them would screen again
                await self._follow_if_due()
            if screening.wants_model(rounds):
                await self._follow_changes()
                await self._run_blocking(screening.review, complete, rounds)
            screening.compare()
            has_waited = screening.waits
            screening.begin()
            if screening.state == self._screened and not has_waited:
                return
            await self._follow_changes()
            if screening.state != self._screened:
                self._screened = screening.state
                self._changed |= self._readings.keys()
                self._choose_again()
                self._used = None  # the validation rows change too
                self._progress.announce("other rows may teach")
            self._publish(await self._run_blocking(self._summary))

    async def read[T](self, function: Callable[[Readings], T], machine: str = ONLY) -> T:
        """What a function finds in the rows of a machine, which do not change meanwhile."""
        return await self.hold(lambda: function(self._readings[machine]))

    async def hold[T](self, function: Callable[[], T]) -> T:
        """The result of a blocking function, during which no rows change."""
        async with self._using_rows(), self._bulk:
            result: T = await self._run_blocking(function)
            return result

    async def glance[T](self, function: Callable[[], T]) -> T:
        """Like `hold`, but the screen's findings can lack the rows that wait in its backlog."""
        async with self._changing, self._bulk:
            await self._follow_if_due()
            result: T = await self._run_blocking(function)
            return result

    def renew(self, machine: str) -> None:
        """Choose the rows of a machine again with the next `refresh`."""
        self._changed.add(machine)
        self._choose_again()

    async def copy_with_keys(self) -> tuple[Dataset | None, Keys]:
        """A copy of the rows for a course as the model sees them, and their keys u64[n]."""
        async with self._using_rows():
            found: tuple[Dataset | None, Keys] = await self._run_blocking(self._copy_with_keys)
        return found

    def _copy_with_keys(self) -> tuple[Dataset | None, Keys]:
        from gossipfl.cluster.privacy.batches.present import are_repetitions  # only courses need it

        usable = {}
        for name, readings in self._readings.items():
            train, held = readings.with_blanks()
            if train is not None:
                train = blanked(train, are_repetitions(train, held))
                usable[name] = without_blanks(with_far_blank(train, self._schema))
        raw = self._allowed("training", usable)
        if raw is None:
            return None, np.zeros(0, np.uint64)
        if raw.spans is not None:  # of equal rows, the older ones keep their keys
            raw = raw.take(np.argsort(raw.spans[:, 0], kind="stable"))
        keys = keys_of(raw)
        return prepare(self._basis, raw, self.present_scale(), is_copy=True), keys

    def use_basis(self, basis: Basis) -> None:
        """The next `refresh` prepares all rows with it."""
        self._basis = basis
        self._used = None
        self._choose_again()

    def present_scale(self) -> Scale | None:
        """The scale of the inputs: given by a trained start, or agreed by the cluster."""
        return None if self._sharing is None else self._sharing.moments.scale()

    def _save(self, rows: TrainingRows) -> None:
        """Store the split before training uses it: a crash must not change it."""
        try:
            rows.save()
            self.save_error = None
        except StateError as error:
            self.save_error = str(error)

    def _summary(self) -> Moments | None:
        screening = self.screening
        readings = {name: x for name, x in self._readings.items() if screening.is_sound(name)}
        sides = {name: each.train for name, each in readings.items() if each.train}
        if not sides and self._counts_unlabelled:
            sides = {name: x.unlabelled.rows for name, x in readings.items() if x.unlabelled.rows}
        parts = [rows for name, own in sides.items() if (rows := screening.present(name, own))]
        places = [*map(self._summed_places, parts)]
        count = sum(map(len, places))
        step = 1 + count // MIXED_MAX if parts[1:] or self._half_for else 0
        rows = mixed_rows(parts, [each[::step] for each in places if step])
        rows = rows and with_some_single(rows)
        found = None if rows is None else moments_of(rows, self._owner, self._mode)
        return found and evolve(found, count=min(count, COUNT_MAX))

    async def refresh(self) -> None:
        """Standardise again when there are new rows or the agreed statistics have changed."""
        await self._refresh_rows()
        self.check_rows()
        if self.after_refresh is not None:
            await self.after_refresh()

    def _digest(self) -> bytes | None:
        return None if self._sharing is None else self._sharing.moments.digest()

    async def _refresh_rows(self) -> None:
        has_new_rows = self._grown and self._is_due(self._to_learn)
        has_news = has_new_rows or self._digest() != self._used
        if not has_news and (self._has_refreshed or self.before_learning is None):
            return
        self._has_refreshed = True
        async with self._using_rows(), self._bulk:
            digest = self._digest()
            scale = self.present_scale()
            if self.before_learning is not None:
                await self.before_learning()
            if not has_news:
                return
            self.refreshes += 1
            changed = self._changed
            self._changed = set()
            self._excluded = {key: x for key, x in self._excluded.items() if key[0] not in changed}
            judges = self._seen_held_back
            may_differ = self.find_excluded or self._has_left_out or self.screening.leaves_out
            if not self._grown and judges == self._judges and not may_differ:
                self._used = digest
                await self._run_blocking(self._rewrite, scale)
                return
            known = 0 if self.held_back is None else len(self.held_back)
            has_grown = judges - self._judges > JUDGES_GROWTH * known
            corrections = b"%d" % self.removed if self.removed else b""
            judge_anew = has_grown or digest != self._used or corrections != self._corrections
            self._corrections = corrections
            self._used = digest
            self._grown = False
            self._to_learn.note_pass(self._count_rows(), trio.current_time())
            await self._run_blocking(self._prepare, scale, judge_anew)
            if self.replace_rows is not None:  # until then, the former rows take memory too
                await self._run_blocking(self.replace_rows, self.train, self.held_back)

    def _prepare(self, scale: Scale | None, judge_anew: bool) -> None:
        self.scale = scale
        former = None if self._is_private else self.train  # a course goes on with its rows
        self.train = self._model_inputs(self._training_rows(former), scale, former)
        if judge_anew:
            self.held_back = self._model_inputs(self._validation_rows(), scale)
            self.logged_values = self._find_logged_values()
            self._judges, self._judged_at = self._seen_held_back, self.seen
            self._has_left_out = self.screening.leaves_out

    def _training_rows(self, former: Dataset | None = None) -> Dataset | None:
        found = {name: each.train for name, each in self._readings.items()}
        rows = self._allowed("training", found, former)
        return rows and with_some_single(rows)

    def _find_logged_values(self) -> Float32Array | None:
        """The targets of `held_back` for a shown error. None unless screening has limited some."""
        if self.held_back is None or not self.screening.limits:
            return None
        logged = self._validation_rows(as_logged=True)
        if logged is None or np.array_equal(logged.targets, self.held_back.targets):
            return None
        return np.asarray(logged.targets, np.float32)

    def _validation_rows(self, *, as_logged: bool = False) -> Dataset | None:
        most = self._judges_max
        found = {}
        for name, each in self._readings.items():
            held = self.copies[name].leave_out(each.held_back)
            found[name] = held.newest(most) if held and most else held
        return self._allowed("validation", found, as_logged=as_logged)

    def _allowed(
        self,
        purpose: str,
        machines: Mapping[str, Dataset | None],
        former: Dataset | None = None,
        *,
        as_logged: bool = False,
    ) -> Dataset | None:
        """A copy of the rows of all machines, without the excluded ones. See `mixed_rows`."""
        parts = []
        chosen = []
        for name, raw in machines.items():
            is_sound, _ = self._screened[name]
            if raw is not None and is_sound:
                find = self.find_excluded.get(name)
                key = (name, purpose)
                if find and key not in self._excluded:
                    self._excluded[key] = find(raw)
                screened = self.screening.apply(name, raw, is_training=purpose == "training")
                left_out = self._excluded[key] if find else screened.skipped
                parts.append(screened.logged if as_logged else screened.rows)
                chosen.append(np.flatnonzero(~(left_out | self.copies[name].among(raw))))
        return mixed_rows(parts, chosen, former)

    def _model_inputs(
        self, raw: Dataset | None, scale: Scale | None, former: Dataset | None = None
    ) -> Dataset | None:
        if raw is None:
            return None
        return prepare(self._basis, raw, scale, is_copy=True, former=former)

    def _rewrite(self, scale: Scale | None) -> None:
        self.scale = scale
        pairs = ((self._training_rows(), self.train), (self._validation_rows(), self.held_back))
        for raw, prepared in pairs:
            if raw is not None and prepared is not None:
                for rows in pieces(*prepared.features.shape):  # without a second copy of all
                    prepared.features[rows] = transform(self._basis, raw.features[rows], scale)


def _secret_of_half(context: JobContext) -> bytes:
    """It reaches the disk before any share leaves, because the `Census` is queued after it."""
    secret: bytes | None = context.saved.kept.get(HALF)
    if secret is None:
        secret = context.environment.random_bytes(HALF_BYTES)
        context.journal.put(Kept(HALF, secret))
    return secret
