"""Trains the models of a comparison on the earlier rows of devices."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.local.definition import is_separate
from gossipfl.answers.local.training import Knowledge
from gossipfl.answers.own_models import recipe_of, twin_outputs
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.devices import joined_devices
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.simulation.experiment import Experiment
from gossipfl.lab.simulation.local import fit_locally
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.studies.live import FinalModels, run_here
from gossipfl.lab.studies.study import Case
from gossipfl.learning.own.history import ROWS_MIN, History
from gossipfl.learning.own.twin import fit_twin, twin_steps
from gossipfl.learning.trainer.model_rows import model_rows
from gossipfl.learning.trainer.training import class_weights
from gossipfl.offline_training.run import train_examples
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.manifests import rescaled
from gossipfl.tasks.registry import task_of

# As on a real node.
OWN_VALIDATION: Final = 0.1
# The simulator scores its nodes on some of their rows, but only to show its progress.
SCORED_ROWS: Final = 500
EVALUATIONS: Final = 4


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


def answer_alone(
    shared: TrainedModel, rows: Dataset, readings: Float32Array, rounds: int = 0
) -> Float32Array | None:
    """The outputs of the lone twin of a device with these rows. None if its node has none.

    shared: the cluster's model. The twin takes its layers, and undoes its scales.
    rounds: of the node. They matter if they have more steps than a twin takes anyway.
    """
    manifest = shared.manifest
    if not task_of(manifest.schema).is_supervised or len(rows) < ROWS_MIN:
        return None
    if is_separate(manifest):
        local = fit_locally(manifest, Knowledge(), rows, None, rounds)
        return None if local is None else local[0].outputs(readings)
    spec = manifest.model()
    prepared = prepare(manifest.input_basis(), rows, shared.scale)
    train, _ = model_rows(spec, prepared, None, class_weights(spec, manifest.training))
    recipe = recipe_of(manifest)
    twin = fit_twin(History(train), recipe, steps=twin_steps(len(train), recipe, rounds))
    return twin_outputs(twin, shared, readings)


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
        evaluate_every=max(1, rounds // EVALUATIONS),
        own_validation=validation,
        seed=fleet.spec.seed,
    )
    scored = rows.take(np.arange(0, len(rows), -(-len(rows) // SCORED_ROWS)))
    shared = Rows(train=rows, validation=scored, test=scored, groups=devices)
    _, models, _ = run_here(Case(experiment, shared, name="together"), logs=True)
    return models


def _train(fleet: Fleet, rows: Dataset) -> tuple[TrainedModel, Dataset | None]:
    manifest = rescaled(fleet.manifest, rows, fleet.spec)
    course = attrs.evolve(fleet.spec.plan(manifest), is_shown=False)
    return train_examples(manifest, rows, course)
