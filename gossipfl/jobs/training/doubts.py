"""What only the shared model can show: a missing input that matters, and senseless labels."""

from collections.abc import Collection, Iterator
from typing import Final

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.cells.words import find_name
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.sizes import lanes_of
from gossipfl.learning.report import probabilities

SAMPLE_ROWS: Final = 64
# An input matters if it changes the answers by this many of their deviations.
MATTERS: Final = 0.5
# Answers that hardly vary count as varying by this share of the target's deviation.
DEVIATION_MIN: Final = 0.3
# The inputs of a machine that runs have at least this share of their deviation in the cluster.
RUNNING: Final = 0.3
# A model contradicts this many labels if its answers have this variance, and explain at most this
# share of theirs.
LABELS_MIN: Final = 100
LABELS_MAX: Final = 1000
VARIANCE_MIN: Final = 0.15
EXPLAINED_MAX: Final = 0.03
# Chance explains less of the newest labels.
EXPLAINED_NEWEST: Final = 0.25


def missed_inputs(
    model: TrainedModel, rows: Dataset, left_out: Collection[str], lacking: Collection[str]
) -> Iterator[str]:
    """left_out: the inputs that the owner does without.  lacking: those that new files lack."""
    for name in () if model.is_initial else model.manifest.schema.optional:
        sample = rows.newest(SAMPLE_ROWS) if name in lacking else _spread(rows, SAMPLE_ROWS)
        if not find_name(name, left_out) and _is_missed(model, name, sample.features):
            yield name


def _is_missed(model: TrainedModel, column: str, sample: Float32Array) -> bool:
    """Whether the rows lack this input, and its usual readings would change the answers."""
    schema = model.manifest.schema
    scale = model.row_scale
    rule = schema.named_rules[column]
    places = schema.places[schema.row_columns.index(column)]
    if scale is None or schema.windowing.length > 1 or np.ptp(sample[:, places], axis=0).any():
        return False
    if rule.kind == "category":
        is_absent = sample[0, places].max() < 1 or bool(rule.marked and sample[0, places[-1]])
        readings = np.eye(rule.width)[: len(rule.values)]
    else:
        is_absent = sample[0, places[0]] == np.float32(rule.fill)
        step = 1 / scale.inverse_deviation[places[0]]
        readings = np.zeros((2, rule.width))
        readings[:, 0] = scale.mean[places[0]] + np.array([-step, step])
    changed = sample.copy()
    changed[:, places] = readings[np.arange(len(sample)) % len(readings)]
    change = _change(answers_of(model, sample), answers_of(model, changed))
    return bool(is_absent) and change > MATTERS


def stands_still(model: TrainedModel, rows: Dataset) -> bool:
    """Whether constant labels can be right, because an input hardly varies either."""
    schema = model.manifest.schema
    places = [lane.place for lane in lanes_of(schema, schema.width)]
    if model.row_scale is None or not places:
        return True
    deviations = _spread(rows, LABELS_MAX).features[:, -schema.width :].std(0)
    return bool(((deviations * model.row_scale.inverse_deviation)[places] < RUNNING).any())


def contradicts(model: TrainedModel, rows: Dataset, *, are_slow: bool) -> bool:
    """Whether the model knows a law for these rows, with which their labels have nothing to do.

    are_slow: whether the labels change slowly. Such a change can hide any law of a smaller size.
    """
    if len(rows) < LABELS_MIN:
        return False
    # After a change of the law, old and new rows can cancel, so the newest ones count apart.
    newest = rows.newest(LABELS_MIN)
    answers = answers_of(model, newest.features)
    if explained(answers, newest.target_matrix(answers.shape[1])) > EXPLAINED_NEWEST:
        return False
    rows = _spread(rows, LABELS_MAX)
    answers = answers_of(model, rows.features)
    labels = rows.target_matrix(answers.shape[1])
    least = VARIANCE_MIN
    if are_slow:
        least *= max(1.0, float((labels / _scale_of(model)[1]).var(0).sum()))
    return bool(answers.var(0).sum() > least) and explained(answers, labels) < EXPLAINED_MAX


def explained(answers: Float64Array, labels: Float64Array) -> float:
    """The squared correlation of two arrays [n, k]. It ignores levels and factors."""
    answers = answers - answers.mean(0)
    centred = labels - labels.mean(0)
    squares = np.square(answers).sum() * np.square(centred).sum()
    return float((answers * centred).sum() ** 2 / squares) if squares > 0 else 0.0


def answers_of(model: TrainedModel, features: Float32Array) -> Float64Array:
    """f64[n, outputs]: probabilities, or values in deviations from the mean of the target."""
    outputs = model.outputs(features)
    if model.manifest.schema.classes:
        return probabilities(outputs)
    means, deviations = _scale_of(model)
    return np.asarray((outputs.astype(np.float64) - means) / deviations)


def _scale_of(model: TrainedModel) -> Float64Array:
    """f64[2, outputs]: the means and the deviations of the targets."""
    return np.array(model.manifest.schema.target_scale or [(0.0, 1.0)]).T


def _change(before: Float64Array, after: Float64Array) -> float:
    variance = max(before.var(0).sum(), DEVIATION_MIN**2)
    return float(np.sqrt(np.square(after - before).sum(1).mean() / variance))


def _spread(rows: Dataset, most: int) -> Dataset:
    return rows.take(np.arange(0, len(rows), -(-len(rows) // most)))
