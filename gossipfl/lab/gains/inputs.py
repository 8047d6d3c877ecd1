"""Finds an input that gives the target away, such as the number of people for their presence.

All models are then almost always right, and a comparison of them says nothing. Each input predicts
the later rows of each device by itself. So one that only moves with the time reveals nothing.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.tasks.holdout import Holdout

# An input reveals a class if it leaves this share of the mistakes of a fixed answer, and a value if
# it leaves this share of its variance. Wind leaves more of a turbine's power.
MISTAKES_LEFT: Final = 0.05
VARIANCE_LEFT: Final = 0.005
# With fewer mistakes of a fixed answer, or fewer later values, chance can do that.
CASES_MIN: Final = 10
# Several inputs reveal a value if a weighted sum of them leaves this share of its variance. No
# sensor is that precise.
SUM_LEAVES: Final = 1e-5


def find_revealing(schema: Schema, holdouts: Sequence[Holdout]) -> list[str]:
    """The names of such columns. Windows and forecasts have the target's own past as an input."""
    if schema.inputs != schema.width or holdouts[0].is_series or not schema.row_columns:
        return []
    reveals = _reveals_class if schema.classes else _reveals_value
    names = []
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        # A column can also give the target away by where it is empty.
        parts = [places[:-1], places[-1:]] if rule.marked else [places]
        if rule.kind != "clock" and any(reveals(holdouts, part) for part in parts):
            names.append(name)
    return names


def find_summands(schema: Schema, holdouts: Sequence[Holdout]) -> list[str]:
    """The columns of which the target is a weighted sum on most devices, such as its parts."""
    if schema.classes or schema.inputs != schema.width or holdouts[0].is_series:
        return []
    columns = zip(schema.row_columns, schema.rules, schema.places, strict=False)
    needed = {name: places[0] for name, rule, places in columns if rule.kind == "number"}
    if not _add_up(holdouts, [*needed.values()]):
        return []
    for name in [*needed]:
        if _add_up(holdouts, [place for other, place in needed.items() if other != name]):
            del needed[name]
    return [*needed] if len(needed) > 1 else []


def _add_up(holdouts: Sequence[Holdout], places: list[int]) -> bool:
    shares = []
    for holdout in holdouts:
        earlier, later = holdout.earlier, holdout.later
        truth = later.targets[:, 0].astype(np.float64)
        if len(truth) >= CASES_MIN and truth.var():
            known = earlier.targets[:, 0].astype(np.float64)
            weights = np.linalg.lstsq(_with_ones(earlier, places), known, rcond=None)[0]
            errors = _with_ones(later, places) @ weights - truth
            shares.append(np.square(errors).mean() / truth.var())
    return bool(shares) and bool(np.median(shares) <= SUM_LEAVES)


def _with_ones(rows: Dataset, places: list[int]) -> Float64Array:
    return np.column_stack([rows.features[:, places], np.ones(len(rows))])


def _reveals_class(holdouts: Sequence[Holdout], places: range) -> bool:
    mistakes = 0
    fixed_mistakes = 0
    for holdout in holdouts:
        known = holdout.earlier.class_indices
        truth = holdout.later.class_indices
        votes = np.eye(len(holdout.schema.classes))[known]
        mistakes += int((_look_up(holdout, places, votes).argmax(axis=1) != truth).sum())
        fixed_mistakes += len(truth) - int(np.bincount(truth).max())
    return fixed_mistakes >= CASES_MIN and mistakes <= MISTAKES_LEFT * fixed_mistakes


def _reveals_value(holdouts: Sequence[Holdout], places: range) -> bool:
    """On most devices. Each can have a law of its own, such as its price for the energy."""
    shares = [share for holdout in holdouts for share in _variance_left(holdout, places)]
    return bool(shares) and bool(np.median(shares) <= VARIANCE_LEFT)


def _variance_left(holdout: Holdout, places: range) -> Iterator[float]:
    """The least share of any target, unless the later rows cannot tell."""
    known = holdout.earlier.targets.astype(np.float64)
    truth = holdout.later.targets.astype(np.float64)
    varies = truth.var(axis=0) > 0
    if len(truth) < CASES_MIN or not varies.any():
        return
    answers = [_look_up(holdout, places, known)]
    readings = _readings(holdout.earlier, places)
    if np.ptp(readings):  # a line also holds outside of the earlier range
        middle = readings.mean()
        slopes, intercepts = np.polyfit(readings - middle, known, 1)
        answers.append(np.outer(_readings(holdout.later, places) - middle, slopes) + intercepts)
    errors = np.square(np.array(answers) - truth).mean(axis=1)
    yield float((errors[:, varies] / truth.var(axis=0)[varies]).min())


def _look_up(holdout: Holdout, places: range, targets: Float64Array) -> Float64Array:
    """For each later row, the mean of the earlier targets f64[n, k] at the nearest reading."""
    values, rows = np.unique(_readings(holdout.earlier, places), return_inverse=True)
    sums = np.zeros((len(values), targets.shape[1]))
    np.add.at(sums, rows, targets)
    means: Float64Array = sums / np.bincount(rows)[:, None]
    borders = (values[1:] + values[:-1]) / 2
    return means[borders.searchsorted(_readings(holdout.later, places))]


def _readings(rows: Dataset, places: range) -> Float64Array:
    """f64[n]: a column's numbers, or the places of its texts."""
    features = rows.features[:, places]
    return np.asarray(features[:, 0] if len(places) == 1 else features.argmax(axis=1), np.float64)
