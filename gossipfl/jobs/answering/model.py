"""Decides which model answers, for live predictions, commands, Python and exports.

The first of these that exists answers:

1. A release on trial.
2. The model from before a restart or a definition, until handover.py lets it give way.
3. The device's own model, see learning/own/.
4. The shared model with the device's offsets.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

import numpy as np
from attrs import astuple, evolve

from gossipfl.cluster.own_models import open_own_training
from gossipfl.cluster.teachers import as_teacher
from gossipfl.cluster.trained import TrainedModel
from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering import stored
from gossipfl.jobs.answering.handover import Handover, compare, sample_rows
from gossipfl.jobs.answering.snapshot import FixedModel, Snapshot
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.learning.learner import NO_OFFSETS, Learner
from gossipfl.learning.own.stored import OWN_TEMPERATURE
from gossipfl.learning.own.training import OwnTraining
from gossipfl.learning.own.unmet.keeping import Teacher
from gossipfl.learning.trainer.training import Trainer
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.registry import task_of

# The number of devices that were revoked with --forget, and the Unix time of --forget-before.
NO_WITHDRAWALS: Final = 0, 0.0


class AnsweringModel:
    """Restores, chooses and stores the model that answers for one job.

    own: fits the device's own model. None unless the node learns from labelled rows.
    experience: goes with each of these models; see experience.py.
    """

    def __init__(self, context: JobContext, model: NodeModel, releases: Releases) -> None:
        manifest = context.job.manifest
        kept = context.saved.kept
        self._teachers = stored.read_teachers(manifest, kept) if manifest else []
        self._has_stored_teachers = bool(self._teachers)
        self.own = _open_own(context, model.training.learner, self._translate_teachers)
        packed = self._stored_experience = kept.get(stored.EXPERIENCE)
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
        self._adapts = self.own is not None and self.own.adapts
        self._release = context.progress.release
        self._stored_names = {name for name in stored.NAMES if kept.get(name)}
        self._stored_base: TrainedModel | None = None
        self._fitted: FixedModel | None = None
        self._former = self._restore()
        self._withdrawals = tuple(kept.get(stored.WITHDRAWALS) or NO_WITHDRAWALS)
        self._stored_withdrawals = self._withdrawals
        self._follow_withdrawals()
        self._handover = stored.read_handover(kept) or Handover(ready_round=model.rounds)
        self._progress.own = None if self.fixed is None else self.fixed.own
        model.checkpoints.with_model.append(self._write)

    def _restore(self) -> FixedModel | None:
        if self._manifest is None or self._inputs is None or not self._stored_names:
            return None
        former = stored.read_snapshot(self._manifest, self._context.saved).fixed
        if former is None or self._adapts:
            return former
        if stored.HANDOVER not in self._stored_names:  # the owner has switched own models off
            return None
        return former if self._context.config.own_offsets else FixedModel(former.base)

    @property
    def fixed(self) -> FixedModel | None:
        """What answers in place of the shared model, unless a release is on trial."""
        if self._release != self._progress.release:  # it replaces what the cluster has learnt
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
        return max(self._model.rounds, before)

    def snapshot(self) -> Snapshot:
        """The present models."""
        released = self._releases.in_use
        if released is None:
            return self._snapshot_with(self.fixed)
        parameters, scale = self._model.to_predict_with(released)
        # Its last layer has its temperature.
        return Snapshot(parameters=parameters, scale=scale, experience=self.experience)

    def _snapshot_with(self, fixed: FixedModel | None) -> Snapshot:
        parameters, scale = self._model.to_predict_with(self._model.mixer.replica.average.copy())
        return Snapshot(
            parameters=parameters,
            scale=scale,
            offsets=self._progress.offsets,
            temperature=self._progress.temperature,
            fixed=fixed,
            experience=self.experience,
        )

    def forget_former(self) -> None:
        """Let the present models answer at once, because former knowledge is unwanted."""
        self._former = None
        self._teachers = []

    def _translate_teachers(self) -> list[Teacher]:
        if self._manifest is None or self._inputs is None:
            return []
        if self._release != self._progress.release:  # `review` drops them only after this fit
            return []
        return [as_teacher(model, self._manifest, self._inputs.scale) for model in self._teachers]

    def _follow_withdrawals(self) -> None:
        """A fixed model would keep what the owner has withdrawn since it was made."""
        archive = self._context.credentials.archive
        devices = 0 if archive is None else archive.count_forgotten()
        before_s = self._context.config.forget_before_s
        known_devices, known_s = self._withdrawals
        self._withdrawals = devices, before_s
        if devices > known_devices or before_s > known_s:
            self.forget_former()
            if self.own is not None:
                self.own.expire()

    async def review(self, average: Vector) -> None:
        """Choose again, after the own model was updated on this averaged model f32[d]."""
        if self._release != self._progress.release:
            self._release = self._progress.release
            self.forget_former()
        self._follow_withdrawals()
        self._fitted = self._fix_own(average)
        if self._former is not None and await self._gives_way(self._former):
            self._former = None
        self._progress.own = None if self.fixed is None else self.fixed.own

    def _fix_own(self, average: Vector) -> FixedModel | None:
        own = None if self.own is None else self.own.model
        if own is None or self._manifest is None or self._inputs is None:
            return None
        fitted = self._fitted
        if fitted is not None and fitted.own is not None and fitted.own.vector is own.vector:
            return evolve(fitted, own=own)  # with the newest temperature
        return FixedModel(TrainedModel(self._manifest, average, self._inputs.scale), own)

    async def _gives_way(self, former: FixedModel) -> bool:
        assert self._manifest is not None
        assert self._inputs is not None
        try:
            successor = self._snapshot_with(self._fitted).chosen(self._manifest)
        except StateError:  # training has diverged
            return False
        parts = []
        for machine in self._inputs.machines:
            parts += await self._inputs.read(partial(self._sample, machine), machine)
        ratios = await self._context.run_blocking(compare, successor, former.whole(), parts)
        rounds: float = self._model.rounds
        if rounds >= self._handover.ready_round:  # the patience of a quiet node ends as soon
            rounds += self._progress.spared_rounds
        awaits_own = self._adapts and former.own is not None and self._fitted is None
        has_company = self._model.has_company
        return self._handover.is_due(ratios, rounds, has_company=has_company, awaits_own=awaits_own)

    def _sample(self, machine: str, readings: Readings) -> list[Dataset]:
        assert self._inputs is not None
        screening = self._inputs.screening
        parts = (screening.answerable(machine, sample_rows(rows)) for rows in readings.kept())
        return [rows for rows in parts if rows]

    def find_offsets(self, average: Vector) -> Vector:
        """Those for the averaged model f32[d], see learning/trainer/offsets.py. It can block."""
        learner = self._model.training.learner
        if self._uses_offsets and isinstance(learner, Trainer):
            return learner.own_offsets(average)
        return NO_OFFSETS

    def _write(self) -> None:
        values = self._encode_changes()
        values[stored.TEMPERATURE] = self._progress.temperature
        values[stored.OFFSETS] = self._progress.offsets.tolist()
        if self._has_stored_teachers and not self._teachers:
            values[stored.TEACHERS] = None
            self._has_stored_teachers = False
        if self._withdrawals != self._stored_withdrawals:
            values[stored.WITHDRAWALS] = self._stored_withdrawals = self._withdrawals
        if self.experience and (packed := self.experience.encode()) != self._stored_experience:
            values[stored.EXPERIENCE] = self._stored_experience = packed
        for name, value in values.items():
            self._context.journal.put(Kept(name, value, can_wait=True))

    def _encode_changes(self) -> dict[str, Any]:
        """The vectors are large and seldom change, so they are written only then."""
        fixed = self.fixed
        if fixed is not None and fixed.base is self._stored_base:
            return {} if fixed.own is None else {OWN_TEMPERATURE: fixed.own.temperature}
        values = {}
        if fixed is not None and self._manifest is not None:
            values = stored.encode_fixed(fixed, self._manifest)
            if self.is_former:
                values[stored.HANDOVER] = astuple(self._handover)
        removed = dict.fromkeys(sorted(self._stored_names))
        self._stored_names = set(values)
        self._stored_base = None if fixed is None else fixed.base
        return removed | values


def _open_own(
    context: JobContext, learner: Learner, teachers: Callable[[], Sequence[Teacher]]
) -> OwnTraining | None:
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
        teachers=teachers,
    )
