"""Decides which model answers, for live predictions, commands, Python and exports.

The first of these that exists answers:

1. A release on trial.
2. The model from before a restart or a definition, until handover.py lets it give way.
3. The device's own model, see learning/own/. The cluster's rows teach it, or those of jobs/local/.
4. The shared model with the device's offsets.

The quick layer corrects each of them but the release, see quick/.
"""

from collections.abc import Callable, Sequence
from functools import partial

import numpy as np
import trio
from attrs import evolve, frozen

from gossipfl.answers.assessing.measuring import Met
from gossipfl.answers.local.definition import is_separate
from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.own_models import open_own_training
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.data.cells.words import find_name
from gossipfl.data.dataset import Dataset
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering import stored
from gossipfl.jobs.answering.handover import Handover, compare, sample_rows
from gossipfl.jobs.answering.late_labels import LateLabels
from gossipfl.jobs.answering.lone import LoneModel
from gossipfl.jobs.answering.quick.keeper import QuickKeeper
from gossipfl.jobs.answering.snapshot import FixedModel, Snapshot
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.job import Job
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.learner import NO_OFFSETS, Learner
from gossipfl.learning.own.training import OwnTraining
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.learning.quick.correction import Correction
from gossipfl.learning.trainer.training import Trainer
from gossipfl.runtime.progress import Progress
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.registry import task_of


@frozen(eq=False)
class LocalRows:
    """job: has the local manifest and its sources.  own: is fitted on the rows of `inputs`.

    progress: of reading them.  stands_alone: whether the cluster adds nothing to them.
    """

    job: Job
    inputs: TrainingData
    own: OwnTraining
    progress: Progress
    stands_alone: bool


class AnsweringModel:
    """Restores, chooses and stores the model that answers for one job.

    own: fits an own model on the cluster's rows. None unless the node learns from labelled rows.
    is_separate: whether only local rows may teach the own model.
    local: the rows that teach it now, unless these are the cluster's.
    lone: what the device would answer alone. None without a twin.
    own_met: what the device's own rows have held, which limits the values of the twin.
    teachers: the former shared models, see answers/local/teachers.py.
    experience: goes with each of these models; see experience.py.
    quick: corrects the one that answers.  late: widens its intervals if labels come late.
    is_outdated: whether the own model has learnt a withdrawn lesson. The next fit replaces it.
    switching: `use` waits while this is held.  on_switch: `use` calls it.
    """

    def __init__(self, context: JobContext, model: NodeModel, releases: Releases) -> None:
        manifest = context.job.manifest
        kept = context.saved.kept
        self.teachers = stored.read_teachers(manifest, kept) if manifest else []
        has_teachers = bool(self.teachers)
        self._changes = stored.StoreChanges(context.agreement, kept, has_teachers=has_teachers)
        self.own = _open_own(context, model.training.learner)
        self._adapts = self.own is not None and self.own.adapts
        may_be_local = self._adapts and can_learn_locally(context)
        self.is_separate = may_be_local and is_separate(context.agreement)
        self.local: LocalRows | None = None
        self.lone: LoneModel | None = None
        self.own_met: Sequence[Met] = ()
        self.switching = trio.Lock()
        self.on_switch: Callable[[], None] = lambda: None
        packed = kept.get(stored.EXPERIENCE)
        self.experience = stored.read_experience(manifest, packed) if manifest else None
        self._context = context
        self._manifest = manifest
        self._model = model
        self._inputs = rows_of(model.training)
        self._releases = releases
        self._progress = context.progress
        self._progress.temperature = kept.get(stored.TEMPERATURE, 1.0)
        self._uses_offsets = context.config.own_offsets and bool(manifest and manifest.has_offsets)
        if self._uses_offsets:
            self._progress.offsets = np.array(kept.get(stored.OFFSETS, ()), np.float32)
        self._release = context.progress.release
        self._fitted: FixedModel | None = None
        self._former = self._restore()
        self._fitted_s = context.environment.wall_clock()  # neither has learnt a later lesson
        self.is_outdated = False
        self.late = LateLabels(context, self._freeze, kept.get(stored.WIDENING, 1.0))
        self.quick = QuickKeeper(context, self._present_model, self._take_correction(), self.late)
        self._withdrawals = self._changes.withdrawals
        self._follow_withdrawals()
        self._awaits_local = self._former is not None and self._former.is_local
        # Local rows are read at once, and the cluster's summaries only with its next round.
        ready_round = model.rounds + 2 * self._awaits_local
        self._handover = stored.read_handover(kept) or Handover(ready_round=ready_round)
        self._note_fixed()
        self._feed_quick_layer()
        model.checkpoints.with_model.append(self.write)

    def _restore(self) -> FixedModel | None:
        context = self._context
        if can_learn_locally(context):
            former, experience = stored.read_local(context.agreement, context.saved.kept)
            if former is not None and (self._manifest is not None or is_wanted(context, former)):
                self.experience = experience
                return former
        if self._manifest is None or self._inputs is None or not self._changes.names:
            return None
        former = stored.read_of_cluster(self._manifest, context.saved).fixed
        if former is None or self._adapts:
            return former
        if stored.HANDOVER not in self._changes.names:  # the owner has switched own models off
            return None
        return former if context.config.own_offsets else FixedModel(former.base)

    def _take_correction(self) -> Correction | None:
        """The stored one. It suits no model but the one that it was stored with."""
        experience = self.experience
        if experience is None or experience.correction is None:
            return None
        self.experience = evolve(experience, correction=None)
        return experience.correction if self._former and self._context.config.own_offsets else None

    def _feed_quick_layer(self) -> None:
        if self.local is not None:
            self.quick.use(self.local.inputs, self.local.job.manifest, self.local.progress)
        elif self._adapts and not (self.is_separate or self._awaits_local):
            self.quick.use(self._inputs, self._manifest, self._progress)
        else:
            self.quick.use(None, None, self._progress)

    def _present_model(self) -> TrainedModel | None:
        return self._model_for_rows(self.fixed)

    def _model_for_rows(self, fixed: FixedModel | None) -> TrainedModel | None:
        """The one that answers with this fixed model, if it has learnt and can read `rows`."""
        manifest = self.rows_manifest
        if manifest is None or (fixed is None and (self.local or not self._model.rounds)):
            return None
        try:
            model = self._snapshot_with(fixed).chosen(self._context.agreement)
        except StateError:  # training has diverged
            return None
        return model if reads_alike(model.manifest, manifest) else None

    @property
    def has_local_rows(self) -> bool:
        """Whether the cluster's rows are not those of the model, or may turn out not to be."""
        return self.local is not None or self._awaits_local

    @property
    def rows_manifest(self) -> Manifest | None:
        """That of the rows that teach the own model, and on which the answers are judged."""
        return self._manifest if self.local is None else self.local.job.manifest

    @property
    def rows(self) -> TrainingData | None:
        """Those rows."""
        return self._inputs if self.local is None else self.local.inputs

    async def use(self, local: LocalRows | None) -> None:
        """Let these rows teach the own model, or else the cluster's."""
        if local is None and not self.has_local_rows:
            return
        async with self.switching:
            manifest = self._manifest if local is None else local.job.manifest
            fixed = self._former or self._fitted
            if self._former is None:
                self._handover = Handover(ready_round=0)
            self._former = fixed
            self._fitted = None
            if local is not None and local.stands_alone and fixed and not fixed.is_local:
                self._former = fixed = None  # its readings can mean something else
            self.local = local
            self._awaits_local = False
            self._feed_quick_layer()
            if fixed is None:
                self.quick.forget_model()
            before = self._manifest if fixed is None else fixed.base.manifest
            if manifest is not None and before is not None:
                self._translate(before, manifest)
            self._progress.has_local_rows = local is not None
            self._note_fixed()
            self.on_switch()

    async def forget_local(self) -> None:
        """Let the cluster's model answer at once. Call it after `use` without local rows."""
        async with self.switching:
            if self._former is not None and self._former.is_local:
                self._former = None
                self.experience = None
                self.quick.forget_model()
                self._note_fixed()

    def _translate(self, old: Manifest, new: Manifest) -> None:
        """The former model has to read the new rows."""
        if reads_alike(old, new):
            return
        self._former = self._former and self._former.translated(new)
        self.quick.forget_model()
        if old.schema.names != new.schema.names:
            self.experience = None
        if {*new.schema.classes} - {*old.schema.classes}:
            self._handover = evolve(self._handover, adds_classes=True)

    @property
    def job(self) -> Job | None:
        """The job whose sources read rows for the model that answers, if there is one."""
        fixed = self.fixed_in_use
        if fixed is None or (self.local is None and not fixed.is_local):
            return self._context.job
        if self.local is not None:
            return self.local.job
        suits = self._manifest is not None and reads_alike(fixed.base.manifest, self._manifest)
        return self._context.job if suits else None

    @property
    def fixed(self) -> FixedModel | None:
        """What answers in place of the shared model, unless a release is on trial."""
        if self.is_replaced:
            return None
        return self._former or self._fitted

    @property
    def fixed_in_use(self) -> FixedModel | None:
        """That of `snapshot`, which also copies the shared model and computes its scale."""
        return self.fixed if self._releases.in_use is None else None

    @property
    def is_former(self) -> bool:
        """Whether the model from before a restart or a definition still answers."""
        return self._former is not None

    @property
    def rounds(self) -> int:
        """The model that answers has learnt for at least this number of rounds."""
        before = max(1, self._handover.ready_round) if self.is_former else 0
        fixed = self.fixed
        if fixed is not None and fixed.is_local:  # it needs no rounds
            before = max(before, USEFUL_ROUNDS)
        return max(self._model.rounds, before)

    def stamp(self) -> object:
        """It differs with another fixed model, release or experience. Any thread can ask."""
        has_trial = self._releases.in_use is not None
        releases = has_trial, self._release, self._progress.release
        return releases, self._former, self._fitted, self.experience

    def withholds(self, machine: str) -> bool:
        """Whether a machine gets no answers. A model that stands alone needs no common meaning."""
        is_alone = self.local is not None and self.local.stands_alone and self.fixed_in_use
        return not is_alone and self._context.concerns.withholds(machine)

    def model(self, *, is_corrected: bool = True) -> TrainedModel:
        """The one that answers. Raises StateError without any, and if training has diverged."""
        return self.snapshot(is_corrected=is_corrected).answering(self._context.agreement)

    def _freeze(self) -> Callable[[], TrainedModel]:
        return partial(self.snapshot().answering, self._context.agreement)

    def snapshot(self, *, is_corrected: bool = True) -> Snapshot:
        """The present models.  is_corrected: whether with the quick layer."""
        released = self._releases.in_use
        if released is None:
            models = self._snapshot_with(self.fixed)
            if not is_corrected:
                return models
            return evolve(models, experience=self._with_correction(models.experience))
        parameters, scale = self._model.to_predict_with(released)
        # Its last layer has its temperature.
        return Snapshot(parameters=parameters, scale=scale, experience=self._experience_of(None))

    def _experience_of(self, fixed: FixedModel | None) -> Experience | None:
        """A release answers for a while before the local model, and lacks its further inputs."""
        manifest = self._manifest
        own = self._former or self._fitted
        measured = self.local.job.manifest if self.local else own and own.base.manifest
        if fixed is None and manifest and measured and not reads_alike(manifest, measured):
            return None
        return self.experience

    def correction(self) -> Correction | None:
        """What `model` has, unless `is_corrected` is False."""
        has_release = self.is_replaced or self._releases.in_use is not None
        return None if has_release else self.quick.correction()

    def _with_correction(self, experience: Experience | None) -> Experience | None:
        correction = None if self.is_replaced else self.quick.whole_correction()
        if correction is None:
            return experience
        return evolve(experience or Experience(), correction=correction)

    def _snapshot_with(self, fixed: FixedModel | None) -> Snapshot:
        parameters, scale = self._model.to_predict_with(self._model.mixer.replica.average.copy())
        return Snapshot(
            parameters=parameters,
            scale=scale,
            offsets=self._progress.offsets,
            temperature=self._progress.temperature,
            fixed=fixed,
            experience=self._experience_of(fixed),
        )

    def forget_former(self) -> None:
        """Let the present models answer at once, because former knowledge is unwanted."""
        if self._former is not None or self.is_replaced:
            self.quick.forget_model()
        self._former = None
        self.teachers = []

    def _follow_withdrawals(self) -> None:
        """A fixed model would keep what the owner has withdrawn since it was made."""
        archive = self._context.credentials.archive
        devices = 0 if archive is None else archive.count_forgotten()
        before_s = self._context.config.forget_before_s
        known_devices, known_s = self._withdrawals
        self._withdrawals = devices, before_s
        if devices > known_devices or before_s > known_s:
            self.forget_former()
            if (own := self.local.own if self.local else self.own) is not None:
                own.expire()

    def forget_lessons(self, taught_s: float) -> bool:
        """Whether the own model needs a new fit.  taught_s: of the oldest withdrawn lesson."""
        own = self.local.own if self.local else self.own
        if taught_s > self._fitted_s or not (self._awaits_local or (own and own.adapts)):
            return False
        self.is_outdated = True
        if self._awaits_local:  # no rows feed the layer yet
            self.quick.forget_model()
        if own is not None:
            own.expire()
        return True

    @property
    def is_replaced(self) -> bool:
        """Whether a release has replaced what the cluster had learnt, since the last `review`."""
        return self._release != self._progress.release

    async def review(self, fitted: FixedModel | None, rounds: float) -> None:
        """Choose again, after an update of the own model.  rounds: those that it has waited for."""
        if self.is_replaced:
            self.forget_former()
            self._fitted = fitted
            self._release = self._progress.release
        self._follow_withdrawals()
        former = self._former
        if fitted is not None and _version_of(fitted) != _version_of(self._fitted):
            self._fitted_s = self._context.environment.wall_clock()
            if self.is_outdated and former is not None:
                self._former = fitted
                former = None  # the handover goes on with the next review
            self.is_outdated = False
        gives_way = former is not None and await self._gives_way(former, fitted, rounds)
        # The layer comes first, or it would add once more what the new model has learnt.
        coming = fitted if gives_way else self._former or fitted
        version = _version_of(coming) or self._model.rounds
        await self.quick.follow(version, partial(self._model_for_rows, coming))
        self._fitted = fitted
        if gives_way:
            self._former = None
        self._note_fixed()
        self._progress.is_corrected = self.quick.effect() is not None

    def _note_fixed(self) -> None:
        self._progress.own = None if self.fixed is None else self.fixed.own

    async def _gives_way(
        self, former: FixedModel, fitted: FixedModel | None, rounds: float
    ) -> bool:
        inputs = self.rows
        assert inputs is not None
        if self.local is not None and fitted is None:  # the shared model has other inputs
            return False
        try:
            successor = self._snapshot_with(fitted).chosen(self._context.agreement)
        except StateError:  # training has diverged
            return False
        parts = await inputs.glance(partial(_sample, inputs))
        ratios = await self._context.run_blocking(compare, successor, former.whole(), parts)
        if rounds >= self._handover.ready_round:  # the patience of a quiet node ends as soon
            rounds += self._progress.spared_rounds
        awaits_own = self._adapts and former.own is not None and fitted is None
        has_company = self._model.has_company
        return self._handover.is_due(ratios, rounds, has_company=has_company, awaits_own=awaits_own)

    def find_offsets(self, average: Vector) -> Vector:
        """Those for the averaged model f32[d], see learning/trainer/offsets.py. It can block."""
        learner = self._model.training.learner
        if self._uses_offsets and isinstance(learner, Trainer):
            return learner.own_offsets(average)
        return NO_OFFSETS

    def write(self) -> None:
        """Queue the models for the store."""
        fixed = self.fixed
        handover = self._handover if self.is_former else None
        experience = self._with_correction(self._experience_of(fixed))
        values = self._changes.of_model(fixed, handover) | self.quick.encode_changes()
        if self._manifest is not None:  # otherwise the store can have them for a later start
            values[stored.TEMPERATURE] = self._progress.temperature
            values[stored.OFFSETS] = self._progress.offsets.tolist()
        values[stored.WIDENING] = self.late.widening
        values |= self._changes.of_forgetting(self._withdrawals, has_teachers=bool(self.teachers))
        values |= self._changes.of_experience(fixed, experience)
        for name, value in values.items():
            self._context.journal.put(Kept(name, value, can_wait=True))


def can_learn_locally(context: JobContext) -> bool:
    """Whether the device has rows, and its settings allow an own model."""
    config = context.config
    return context.own_data is not None and config.own_offsets and config.validation > 0


def is_wanted(context: JobContext, local: FixedModel) -> bool:
    """Whether a cluster without a usable definition is going to predict the model's target."""
    wanted = context.definitions.targets() if context.definitions else []
    own = local.base.manifest.schema.target
    return bool(wanted) and all(find_name(name, own) for name in wanted[0])


def _version_of(fixed: FixedModel | None) -> object:
    """Each fit has another base."""
    return fixed and (fixed.base, fixed.own and fixed.own.temperature)


def reads_alike(first: Manifest, second: Manifest) -> bool:
    one = first.schema
    other = second.schema
    return (one.names, one.offsets, one.classes) == (other.names, other.offsets, other.classes)


def _sample(inputs: TrainingData) -> list[Dataset]:
    parts = (
        inputs.screening.answerable(machine, sample_rows(rows))
        for machine, source in inputs.machines.items()
        for rows in source.readings.kept()
    )
    return [rows for rows in parts if rows]


def _open_own(context: JobContext, learner: Learner) -> OwnTraining | None:
    manifest = context.job.manifest
    if manifest is None or not context.job.rows or not task_of(manifest.schema).is_supervised:
        return None
    config = context.config
    return open_own_training(
        manifest,
        learner,
        adapts=config.own_offsets,
        holds_out=config.validation > 0,
        newest=config.newest_rows,
    )
