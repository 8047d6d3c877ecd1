"""Trains the models of a comparison on the earlier rows of devices."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.devices import joined_devices
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.simulation.experiment import Experiment, needs_arrays, run
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.studies.live import FinalModels
from gossipfl.lab.studies.study import Case
from gossipfl.offline_training.run import train_examples
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.manifests import rescaled

# As on a real node.
OWN_VALIDATION: Final = 0.1
# The simulator has to score its nodes on some rows, but nothing reads these scores.
SCORED_ROWS: Final = 50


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
    models = simulate_cluster(fleet, holdouts, rounds)
    return [each.on_node(model, rounds) for each, model in zip(holdouts, models, strict=True)]


def simulate_cluster(
    fleet: Fleet, holdouts: Sequence[Holdout], rounds: int, validation: float = OWN_VALIDATION
) -> FinalModels:
    """validation: the share of its earlier rows that each node holds out."""
    rows, devices = joined_devices([each.earlier for each in holdouts])
    experiment = Experiment(
        manifest=rescaled(fleet.manifest, rows, fleet.spec),
        nodes=len(holdouts),
        partition="by-group",
        rounds=rounds,
        evaluate_every=rounds,
        own_validation=validation,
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
