"""Gives the devices of a cluster their later rows, and notes what their nodes would show."""

from collections.abc import Collection, Mapping
from functools import reduce
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.assessing.measuring import Met, within_limits
from gossipfl.answers.own_models import recipe_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import FIRST_NUMBER, Dataset, joined_rows
from gossipfl.data.sampling.block import Block
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.jobs.answering.examiner import scorer_of
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.training import OWN_VALIDATION, simulate_cluster
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.own.training import Moment, OwnTraining, Terms
from gossipfl.learning.own.weights import Weights
from gossipfl.learning.trainer.model_rows import ModelRows, model_rows
from gossipfl.learning.trainer.offsets import find_offsets, with_offsets
from gossipfl.learning.trainer.training import class_weights
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.holdout import Holdout

# The later rows arrive in this many stretches, and an owner looks after each.
LOOKS: Final = 20
LATER_MAX: Final = 2000
# All models are trained again after these looks, if the rows of a judged device have grown by a
# tenth. A real node follows at least once a day, which would take hours here.
REFITS: Final = frozenset({2, 6, 10, 15})
REFIT_GROWTH: Final = 1.1


@frozen(eq=False)
class Claim:
    """A gain that a node has shown, and the losses f64[n] of both models on other rows."""

    gain: Gain
    together: Float64Array
    alone: Float64Array


@frozen(eq=False, kw_only=True)
class Beliefs:
    """The logits f32[n, classes] for the later rows, and their true classes i64[n].

    plain: without a temperature.  calibrated: with the one from the labels before each stretch.
    first: those of the first model, which gets no later label.
    """

    classes: IndexArray
    plain: Float32Array
    calibrated: Float32Array
    first: Float32Array


@frozen(eq=False, kw_only=True)
class Shown:
    """What one node has shown.

    from_file: on its held-out rows. The truth is all later rows, for the same models.
    from_later: on the odd stretches of the later rows, and on the even ones. The truth is the
        other stretches. With too few of these rows, a node still shows the gain from its file.
    from_first_half: on the first half of the later rows. The truth is the second half.
    looks: the gain at the start, and after each stretch.
    beliefs: for classes, the probabilities of the later rows.
    """

    from_file: Claim
    from_later: list[Claim]
    from_first_half: Claim
    looks: list[Gain]
    beliefs: Beliefs | None


def follow_cluster(
    fleet: Fleet,
    holdouts: Mapping[str, Holdout],
    judged: Collection[str],
    rounds: int,
) -> list[Shown]:
    """What the judged devices show while all get their later rows."""
    devices = {name: Device(each, seed) for seed, (name, each) in enumerate(holdouts.items())}
    watched = [devices[name] for name in judged]

    def train_all() -> None:
        shared = [each.for_shared_model() for each in devices.values()]
        models = simulate_cluster(fleet, shared, rounds, validation=0)
        for place, device in enumerate(devices.values()):
            if device in watched:
                device.fit(models.shared(place), rounds)

    train_all()
    for look in range(1, LOOKS + 1):
        for device in devices.values():
            device.take_stretch()
        if look in REFITS and any(device.is_outdated for device in watched):
            train_all()
    return [device.shown() for device in watched]


class Device:
    """The parts of a node that decide what it shows. Only one that is fitted answers its rows."""

    def __init__(self, holdout: Holdout, seed: int) -> None:
        rows = holdout.earlier
        kept, held = Block(OWN_VALIDATION).draw(rows, OWN_VALIDATION, np.random.default_rng(seed))
        self._holdout = holdout
        self._train = rows.take(kept)
        self._held = rows.take(held) if held.size else None
        self._later = holdout.later.take(_in_order_of_arrival(holdout)[:LATER_MAX])
        self._stretches = np.array_split(np.arange(len(self._later)), LOOKS)
        self._arrived = 0
        self._fitted_rows = 0
        self._own: OwnTraining | None = None
        self._answers: list[Answers] = []
        self._looks: list[Gain] = []
        self._calibrated: list[Float32Array] = []

    @property
    def is_outdated(self) -> bool:
        return len(self._holdout.earlier) + self._arrived > REFIT_GROWTH * self._fitted_rows

    def for_shared_model(self) -> Holdout:
        """The rows so far, without the held-out ones."""
        return evolve(self._holdout, earlier=self._with_arrived(self._train))

    def fit(self, shared: TrainedModel, rounds: int) -> None:
        """Fit own model and twin on all rows so far."""
        is_first = self._own is None
        manifest = shared.manifest
        self._shared = shared
        self._scorer = scorer_of(manifest)
        if is_first:
            self._weights = Weights.first(manifest.model()), Weights.first(manifest.model())
            self._record = Record(self._scorer)
            self._of_every_second = Record(self._scorer), Record(self._scorer)
            rows = self._inputs(self._train, self._held)
        else:
            rows = self._inputs(self._with_arrived(self._holdout.earlier), None)
        parameters = shared.parameters
        if manifest.has_offsets:
            parameters = with_offsets(parameters, find_offsets(rows[0], parameters))
        self._own = OwnTraining(lambda: rows, Terms(recipe=recipe_of(manifest)))
        self._own.weights, self._own.twin_weights = self._weights
        change = self._record.change(self._record.rows_since_change)
        self._own.finish(
            parameters, Moment(rounds=rounds, has_new_rows=not is_first, change=change)
        )
        self._fitted_rows = len(self._holdout.earlier) + self._arrived
        if is_first:
            answers = self._answer(self._later)
            self._from_file = self._claim(self._gain_on(rows[1]), [answers])
            self._first_logits = answers.together / self._temperature()

    def take_stretch(self) -> None:
        """Test, then train."""
        places = self._stretches.pop(0)
        if self._own is not None:
            look = len(self._looks)
            self._answers.append(self._record.answers.take(slice(0)))
            if places.size:
                new = self._answers[-1] = self._answer(self._later.take(places))
                self._calibrated.append(new.together / self._temperature())
                columns = new.moments, new.targets, new.together, new.alone
                for record in (self._record, self._of_every_second[look % 2]):
                    record.add(*columns, len(new), is_lone=self._own.is_lone)
                self._weigh(self._later.take(places), new)
            self._looks.append(self._gain_of(self._record))
        self._arrived += len(places)

    def shown(self) -> Shown:
        half = LOOKS // 2
        odd, even = map(self._gain_of, self._of_every_second)
        return Shown(
            from_file=self._from_file,
            from_later=[
                self._claim(odd, self._answers[1::2]),
                self._claim(even, self._answers[::2]),
            ],
            from_first_half=self._claim(self._looks[half - 1], self._answers[half:]),
            looks=[self._from_file.gain, *self._looks],
            beliefs=self._beliefs() if self._scorer.is_share else None,
        )

    def _beliefs(self) -> Beliefs:
        answers = reduce(Answers.joined, self._answers)
        return Beliefs(
            classes=answers.targets[:, 0].astype(np.int64),
            plain=answers.together,
            calibrated=np.concatenate(self._calibrated),
            first=self._first_logits,
        )

    def _temperature(self) -> np.float32:
        assert self._own is not None
        assert self._own.model is not None
        figures = self._record.figures()
        if figures is not None and figures.evaluation is not None:
            self._own.calibrate(figures.evaluation.claims)
        return np.float32(self._own.model.temperature)

    def _with_arrived(self, rows: Dataset) -> Dataset:
        if not self._arrived:
            return rows
        return joined_rows(rows, self._later.take(np.arange(self._arrived)))

    def _inputs(self, train: Dataset, held: Dataset | None) -> tuple[ModelRows, ModelRows | None]:
        manifest = self._shared.manifest
        basis = manifest.input_basis()
        scale = self._shared.scale
        weights = class_weights(manifest.model(), manifest.training)
        prepared = held and prepare(basis, held, scale)
        return model_rows(manifest.model(), prepare(basis, train, scale), prepared, weights)

    def _gain_on(self, held: ModelRows | None) -> Gain:
        assert self._own is not None
        if held is None or self._own.held_outputs is None:
            return Gain(verdict="too few rows", is_share=self._scorer.is_share)
        answers = self._scorer.held_answers(
            held, np.zeros(len(held)), *self._own.held_outputs, is_lone=self._own.is_held_lone
        )
        for record in self._of_every_second:
            record.note_held_out(answers, is_newest=True)
        return self._record.note_held_out(answers, is_newest=True).gain

    def _gain_of(self, record: Record) -> Gain:
        figures = record.figures()
        return self._from_file.gain if figures is None else figures.gain

    def _answer(self, raw: Dataset) -> Answers:
        rows, _ = self._inputs(raw, None)
        own = self._own
        assert own is not None
        assert own.model is not None
        assert own.twin is not None
        together = self._limited(self._scorer.in_unit(own.model.outputs(rows)))
        alone = self._limited(self._scorer.in_unit(own.twin.outputs(rows)))
        numbers = self._arrived + np.arange(len(raw))
        targets = raw.targets.reshape(len(raw), -1).astype(np.float32)
        return Answers(numbers, FIRST_NUMBER + numbers, targets, together, alone)

    def _limited(self, outputs: Float32Array) -> Float32Array:
        """By the own rows. A node with the cluster would also know the limits of others."""
        manifest = self._shared.manifest
        rows = self._with_arrived(self._holdout.earlier)
        met = Met.in_rows(rows.features, rows.targets, manifest.schema.width)
        return within_limits(manifest, [met], outputs)

    def _weigh(self, raw: Dataset, new: Answers) -> None:
        rows, _ = self._inputs(raw, None)
        own = self._own
        assert own is not None
        assert own.ensemble is not None
        assert own.twin is not None
        self._record.weigh(own.weights, new.targets, own.ensemble.outputs(rows))
        self._record.weigh(own.twin_weights, new.targets, own.twin.candidate_outputs(rows))

    def _claim(self, gain: Gain, truth: list[Answers]) -> Claim:
        answers = reduce(Answers.joined, truth)
        losses = (self._scorer.losses(answers, each) for each in (answers.together, answers.alone))
        return Claim(gain, *losses)


def _in_order_of_arrival(holdout: Holdout) -> IndexArray:
    """Rows that are sorted by class have no time, so their classes arrive side by side."""
    later = holdout.later
    if not holdout.is_by_class:
        return np.arange(len(later))
    progress = np.zeros(len(later))
    for label in np.unique(later.targets):
        is_class = later.targets == label
        progress[is_class] = (np.arange(is_class.sum()) + 0.5) / is_class.sum()
    return np.argsort(progress, kind="stable")
