"""Tests devices at each date: with their history, with a few labelled rows, and with none.

A device of the fleet stands in for a new one. Every second device does so in one simulation, and
the others in a second one. So the time grows only in proportion to the number of devices.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, Literal, cast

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
from gossipfl.lab.gains.training import simulate_cluster, train_alone, train_pooled, train_together
from gossipfl.lab.simulation.own_fit import Answering
from gossipfl.lab.spec import PRIVATE_ROUNDS
from gossipfl.tasks.holdout import Holdout

Column = Literal["fixed", "simple", "train", "alone", "together", "protected", "pooled"]
# The `Holdout.losses` of each model, on one stretch of one device.
Losses = dict[Column, Float64Array]
Holdouts = Mapping[str, Holdout]
Tested = Iterator[tuple[str, Losses]]
HALVES: Final = 2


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
        nodes = simulate_cluster(fleet, holdouts, self.rounds)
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
        nodes = simulate_cluster(self.fleet, [*holdouts.values()], self.rounds)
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
        shared = simulate_cluster(self.fleet, others, self.rounds).shared(0)
        loss = shared.manifest.loss
        for name in new:
            holdout = holdouts[name]
            outputs = _with_scale_of(holdout.earlier, shared).outputs(holdout.later.features)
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
