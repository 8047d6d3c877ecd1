"""Finds out whether the machines of a device have other targets at the same readings."""

from collections.abc import Mapping
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, solve_ridge
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema

# The rows that a machine needs, and those of all machines that are compared.
ROWS_MIN: Final = 20
ROWS_MAX: Final = 8000
# Random units let the common model bend, so that other conditions do not pass for another law.
# With the smaller `Law`, twice as many real machines were unlike other rows of themselves.
UNITS: Final = 128
# A machine's own correction has to save this share of its error, and this many standard errors.
SAVED_MIN: Final = 0.1
CERTAINTY: Final = 3.0


def find_unlike(rows: Mapping[str, Dataset], schema: Schema) -> tuple[str, ...]:
    """All machines with enough rows, if one is answered better by itself. Otherwise none.

    Equal machines get no input for the machine: a fault that one has had would be its alone.
    """
    rows = {name: own for name, own in rows.items() if len(own) >= ROWS_MIN}
    if len(rows) < 2:
        return ()
    steps = (1 + len(own) * len(rows) // ROWS_MAX for own in rows.values())
    parts = [x.take(np.arange(0, len(x), by)) for x, by in zip(rows.values(), steps, strict=True)]
    owners = np.repeat(np.arange(len(parts)), [*map(len, parts)])
    is_later = np.concatenate([np.linspace(0, 1, len(own)) > 2 / 3 for own in parts])
    is_reading = ~np.isin(schema.names, schema.machine_columns)
    readings = np.concatenate([own.features[:, is_reading] for own in parts]).astype(np.float64)
    targets = np.concatenate([own.target_matrix(schema.outputs) for own in parts])
    scores = (readings - readings.mean(0)) / np.where(readings.std(0) > 0, readings.std(0), 1)
    lines = np.column_stack([scores, np.ones(len(scores))])
    directions = np.random.default_rng(0).normal(0, lines.shape[1] ** -0.5, (lines.shape[1], UNITS))
    bent = np.hstack([lines, np.maximum(lines @ directions, 0)])
    common = bent @ _fit(bent[~is_later], (targets - targets.mean(0))[~is_later]) + targets.mean(0)

    def errors(answers: Float64Array, truth: Float64Array) -> Float64Array:
        if schema.classes:
            return np.asarray(answers.argmax(1) != truth.argmax(1), np.float64)
        return np.asarray(np.abs(answers - truth).sum(1))

    for machine in range(len(parts)):
        earlier = (owners == machine) & ~is_later
        later = (owners == machine) & is_later
        correction = lines[later] @ _fit(lines[earlier], (targets - common)[earlier])
        before = errors(common[later], targets[later])
        saved = before - errors(common[later] + correction, targets[later])
        chance = CERTAINTY * saved.std() / np.sqrt(len(saved))
        if saved.mean() > max(SAVED_MIN * before.mean(), chance):
            return tuple(rows)
    return ()


def _fit(inputs: Float64Array, targets: Float64Array) -> Float64Array:
    return solve_ridge(inputs.T @ inputs, inputs.T @ targets, 1.0)
