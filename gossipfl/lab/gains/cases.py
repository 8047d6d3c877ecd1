"""Tests devices at each date: with their history, with a few labelled rows, and with none.

A device of the fleet stands in for a new one. Every second device does so in one simulation, and
the others in a second one. So the time grows only in proportion to the number of devices.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, Literal, cast

import attrs
import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.assessing.measuring import Met, within_limits
from gossipfl.answers.local.definition import is_table
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.datasets.devices import joined_devices
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.errors import TooFewRows
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.simulation.experiment import Experiment, needs_arrays, run
from gossipfl.lab.simulation.own_fit import Answering, without_local_texts
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.spec import PRIVATE_ROUNDS
from gossipfl.lab.studies.live import FinalModels
from gossipfl.lab.studies.study import Case
from gossipfl.offline_training.run import train_examples
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.manifests import rescaled

Column = Literal["fixed", "simple", "train", "alone", "together", "protected", "pooled"]
# The `Holdout.losses` of each model, on one stretch of one device.
Losses = dict[Column, Float64Array]
Holdouts = Mapping[str, Holdout]
Tested = Iterator[tuple[str, Losses]]
HALVES: Final = 2
# The share of its earlier rows that each node holds out, as a real node does.
OWN_VALIDATION: Final = 0.1
# The simulator has to score its nodes on some rows, but nothing reads these scores.
SCORED_ROWS: Final = 50


def every_second(names: Collection[str]) -> list[list[str]]:
    """The two groups of devices that are new in turn."""
    return [[*names][first::HALVES] for first in range(HALVES)]


def with_newcomers(whole: Holdouts, short: Holdouts, new: Collection[str]) -> Holdouts:
    """The fleet in which the new devices have only their short history."""
    return {**whole, **{name: short[name] for name in new}}


@frozen(eq=False)
class Trial:
    """The simulations at one date. They raise DataError and TrainingDiverged.

    fleet: its holdouts are those of this date.  rounds: of each node.
    """

    fleet: Fleet
    rounds: int

    def with_history(self) -> Tested:
        """All devices have all of their earlier rows."""
        fleet = self.fleet
        holdouts = [*fleet.holdouts.values()]
        nodes = _simulate_cluster(fleet, holdouts, self.rounds)
        pooled = train_pooled(fleet, holdouts)
        for place, (name, holdout) in enumerate(fleet.holdouts.items()):
            train = holdout.losses(train_alone(fleet, holdout))
            losses = self._of_node(holdout, nodes.answering(place), train)
            yield name, {**losses, "train": train, "pooled": holdout.losses(pooled[place])}

    def with_protection(self, protected: Fleet) -> Tested:
        """The same in a protected cluster. Private nodes run until their budget is spent."""
        rounds = PRIVATE_ROUNDS if protected.manifest.privacy else self.rounds
        holdouts = self.fleet.holdouts
        models = train_together(protected, [*holdouts.values()], rounds)
        for (name, holdout), model in zip(holdouts.items(), models, strict=True):
            yield name, {"protected": holdout.losses(model)}

    def with_few_rows(self, new: Sequence[str]) -> Tested:
        """These devices have only their newest rows."""
        whole = self.fleet.holdouts
        short = {}
        for name in new:
            with suppress(TooFewRows):  # the logger was out of order just then
                short[name] = whole[name].as_new()
        holdouts = with_newcomers(whole, short, short)
        nodes = _simulate_cluster(self.fleet, [*holdouts.values()], self.rounds)
        for place, name in enumerate(holdouts):
            if name in short:
                yield name, self._of_node(short[name], nodes.answering(place), None)

    def without_labels(self, new: Sequence[str]) -> Tested:
        """These devices answer with the shared model of those that are not new.

        Their rival is the fixed answer of all other devices.
        """
        holdouts = self.fleet.holdouts
        others = [holdout for name, holdout in holdouts.items() if name not in new]
        known, _ = joined_devices([each.earlier for each in others])
        shared = _simulate_cluster(self.fleet, others, self.rounds).shared(0)
        loss = shared.manifest.loss
        for name in new:
            holdout = holdouts[name]
            later = without_local_texts(holdout.later, shared.manifest.schema)
            outputs = _with_scale_of(holdout.earlier, shared).outputs(later.features)
            together = holdout.losses_of(self._within_limits(outputs, known), loss)
            parts = [each.earlier.targets for each in holdouts.values() if each is not holdout]
            fixed = holdout.fixed_losses(cast(Targets, np.concatenate(parts)), loss)
            yield name, {"together": together, "fixed": fixed}

    def _of_node(self, holdout: Holdout, node: Answering, train: Float64Array | None) -> Losses:
        """The losses of a node and of its rivals.  train: those of `train`, if they are known."""
        manifest = self.fleet.manifest
        together = holdout.losses(holdout.on_node(node.model, self.rounds))
        if node.twin is not None:
            outputs = self._within_limits(node.twin(holdout.later.features), holdout.earlier)
            alone = holdout.losses_of(outputs, manifest.loss)
        else:
            alone = holdout.losses(train_alone(self.fleet, holdout)) if train is None else train
        # See `without_shared`. For a table, such an own model is the twin itself.
        is_lone = not (node.uses_shared or is_table(manifest))
        if is_lone and np.mean(together) < np.mean(alone):
            alone = together
        return {
            "fixed": holdout.fixed_losses(holdout.earlier.targets, manifest.loss),
            "simple": holdout.simple_losses(manifest),
            "alone": alone,
            "together": together,
        }

    def _within_limits(self, outputs: Float32Array, known: Dataset) -> Float32Array:
        manifest = self.fleet.manifest
        met = Met.in_rows(known.features, known.targets, manifest.schema.width)
        return within_limits(manifest, [met], outputs)


def _with_scale_of(rows: Dataset, shared: TrainedModel) -> TrainedModel:
    """If nodes do not share their statistics, a device measures them on its own readings."""
    manifest = shared.manifest
    if manifest.pools_statistics or manifest.given_scale is not None:
        return shared
    return evolve(shared, scale=own_scale(manifest.standardise, rows))


def train_alone(fleet: Fleet, holdout: Holdout) -> TrainedModel:
    """The model of `gossipfl train` on one device. Raises DataError and TrainingDiverged."""
    return holdout.finish(*_train(fleet, holdout.earlier))


def train_pooled(fleet: Fleet, holdouts: Sequence[Holdout]) -> list[TrainedModel]:
    """The model of `gossipfl train` on the rows of all devices, as each would use it."""
    rows, devices = joined_devices([each.earlier for each in holdouts])
    if not holdouts[0].is_series:
        return [_train(fleet, rows)[0]] * len(holdouts)
    # A series is validated on its end, which has to have the newest rows of all devices.
    ages = np.concatenate([np.linspace(0, 1, len(each.earlier)) for each in holdouts])
    order = np.argsort(ages, kind="stable")
    model, held = _train(fleet, rows.take(order))
    learnt = len(rows) - (0 if held is None else len(held))
    counts = np.bincount(devices[order[learnt:]], minlength=len(holdouts))
    return [
        each.finish(model, each.earlier.newest(count) if count else None)
        for each, count in zip(holdouts, counts.tolist(), strict=True)
    ]


def train_together(fleet: Fleet, holdouts: Sequence[Holdout], rounds: int) -> list[TrainedModel]:
    """The model with which each device's node answers, after a simulation of their cluster."""
    models = _simulate_cluster(fleet, holdouts, rounds)
    return [each.on_node(model, rounds) for each, model in zip(holdouts, models, strict=True)]


def _simulate_cluster(fleet: Fleet, holdouts: Sequence[Holdout], rounds: int) -> FinalModels:
    rows, devices = joined_devices([each.earlier for each in holdouts])
    experiment = Experiment(
        manifest=rescaled(fleet.manifest, rows, fleet.spec),
        nodes=len(holdouts),
        partition="by-group",
        rounds=rounds,
        evaluate_every=rounds,
        own_validation=OWN_VALIDATION,
        seed=fleet.spec.seed,
    )
    scored = rows.take(np.arange(0, len(rows), -(-len(rows) // SCORED_ROWS)))
    shared = Rows(train=rows, validation=scored, test=scored, groups=devices)
    warm_kernels(manifest=experiment.manifest, simulates=needs_arrays([experiment]))
    models = FinalModels(Case(experiment, shared, name="together"))
    run(experiment, shared, finish=models.keep)
    return models


def _train(fleet: Fleet, rows: Dataset) -> tuple[TrainedModel, Dataset | None]:
    manifest = rescaled(fleet.manifest, rows, fleet.spec)
    course = attrs.evolve(fleet.spec.plan(manifest), is_shown=False)
    return train_examples(manifest, rows, course)
