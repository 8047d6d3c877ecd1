"""Keeps the `Experience` of a node up to date with its rows, its cluster and its answers."""

from collections.abc import Iterator, Sequence

import numpy as np
from attrs import evolve

from gossipfl.answers.assessing.measuring import Met, measure_rows, sample_of, with_errors
from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.measured.intervals import ERRORS_MIN
from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset, pieces
from gossipfl.data.transforms.targets import from_scale
from gossipfl.errors import StateError
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.own.own_model import Validated


class ExperienceKeeper:
    """Gives its results to the `AnsweringModel`, which stores them."""

    def __init__(
        self, context: JobContext, inputs: TrainingData, answering: AnsweringModel, others: Others
    ) -> None:
        assert context.job.manifest is not None
        self._manifest = context.job.manifest
        self._context = context
        self._inputs = inputs
        self._answering = answering
        self._others = others
        self._state: tuple[object, ...] = ()
        self._answers: Answers | None = None
        self._removed_at_start = inputs.removed

    async def update(self, validated: Validated | None) -> None:
        """Measure again what has changed.  validated: stands in while there are too few answers."""
        answering = self._answering
        experience = answering.experience or Experience()
        # Without an own model, the slopes follow the shared one whenever its rounds have doubled.
        fit = answering.fixed.base if answering.fixed else answering.rounds.bit_length()
        version = fit, self._context.progress.release
        state = version, self._inputs.refreshes, self._others.edition
        if state != self._state:
            try:
                model = answering.model(is_corrected=False)
            except StateError:  # training has diverged
                return
            if model.manifest.schema.names != self._manifest.schema.names:  # a release is on trial
                return
            others = self._others.met()
            former = experience if self._state[:1] == (version,) else None
            measured = await self._inputs.glance(lambda: self._measure(model, others, former))
            if measured.extent is not None or experience.extent is None:
                experience = evolve(measured, intervals=experience.intervals)
            else:  # a rotated log has few rows at first
                experience = evolve(experience, floor=measured.floor, ceiling=measured.ceiling)
            self._state = state
        answers = answering.quick.answers() or self._context.progress.answers
        if answers is not self._answers and self._inputs.removed != self._removed_at_start:
            # They can be from withdrawn results, and too few answers would not replace them.
            experience = evolve(experience, intervals=None)
            self._answers = None
        if answers is not None and answers is not self._answers:
            errors = answers.together, answers.targets
            if len(answers) < ERRORS_MIN and validated is not None:
                scale = self._manifest.model().target_scale
                errors = from_scale(scale, validated.outputs), from_scale(scale, validated.targets)
            experience = await self._context.run_blocking(
                with_errors, self._manifest, experience, *errors, answering.late.widening
            )
            self._answers = answers
        answering.experience = experience

    def _measure(
        self, model: TrainedModel, others: Sequence[Met], former: Experience | None
    ) -> Experience:
        """It blocks, and copies only a piece of the rows at a time."""
        schema = self._manifest.schema
        parts = [*self._parts()]
        total = sum(len(places) for _, places in parts)
        met: list[Met] = []
        samples = [np.zeros((0, schema.inputs), np.float32)]
        for rows, places in parts:
            samples.append(rows.features[sample_of(places, total, schema.inputs)])
            if rows.is_labelled:  # the model has learnt nothing from others
                for piece in np.array_split(places, len(pieces(len(places), schema.inputs))):
                    met.append(Met.in_rows(rows.features[piece], rows.targets[piece], schema.width))
        self._answering.own_met = met
        return measure_rows(model, np.concatenate(samples), [*others, *met], former)

    def _parts(self) -> Iterator[tuple[Dataset, np.ndarray]]:
        """The rows of all machines, with the places of those that the screening accepts."""
        screening = self._inputs.screening
        for machine, source in self._inputs.machines.items():
            kept = source.readings.kept()
            if not kept and (unlabelled := source.readings.unlabelled.rows):
                yield unlabelled, np.arange(len(unlabelled))
            for rows in kept if screening.teaches(machine) else ():
                screened = screening.apply(machine, rows, is_training=False)
                places = np.flatnonzero(~(screened.skipped | screened.limited))
                if places.size:
                    yield rows, places
