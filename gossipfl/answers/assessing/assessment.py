"""Answers rows with a model of classes or values, and says how far to trust each answer and why.

Names are the cluster's. `FileFormat.own` translates them to those of a device.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, partial
from typing import Final
from weakref import WeakKeyDictionary

import numpy as np
from attrs import define, evolve, frozen

from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.assessing.shapley import shapley_values
from gossipfl.answers.measured.intervals import LEVELS, normal_width
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import pieces
from gossipfl.data.preprocessing.filling import fill_examples, find_unknown_texts
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.errors import ConfigError
from gossipfl.learning.report import label_probabilities, probabilities

# The time of an explanation grows with the square of the columns.
EXPLAINED_COLUMNS_MAX: Final = 256
_COLUMNS: Final = WeakKeyDictionary[UsableModel, Columns]()
Outputs = Callable[[Float32Array], Float32Array]


@frozen(eq=False, kw_only=True)
class Reasons:
    """Shapley values. The baseline and the contributions of a row add up to its `answers`.

    baseline: f64[k], the mean answer to the device's usual rows.
    contributions: f64[n, columns, k], in the unit of each value, or as a probability.
    """

    columns: tuple[str, ...]
    baseline: Float64Array
    contributions: Float64Array


@define
class RowAssessment:
    """One row of an `Assessment`. Without an interval, `low` and `high` are empty.

    likeliest: the place of that class.  reasons: of this row alone.
    """

    answers: Sequence[float]
    low: Sequence[float]
    high: Sequence[float]
    likeliest: int
    confidence: float | None
    outside: tuple[str, ...]
    missing: tuple[str, ...] = ()
    reasons: Reasons | None = None


@frozen(eq=False, kw_only=True)
class Assessment:
    """The answers to n rows.

    outputs: f32[n, outputs], see `UsableModel.outputs`.
    answers: f64[n, k]: values, or the probability of each class or label. Exports give the same.
    low, high: f32[n, k], the prediction interval. None unless the errors of values are known.
    softened: f32[n, outputs], logits that are less sure with missing and outside inputs. None
        without classes.
    missing, outside: for each row, the columns without a reading, and those beyond all that the
        cluster has met: numbers, the furthest first, and then texts.
    furthest: for each row, see `RangeCheck.find`.
    """

    outputs: Float32Array
    answers: Float64Array
    low: Float32Array | None
    high: Float32Array | None
    softened: Float32Array | None
    missing: list[tuple[str, ...]]
    outside: list[tuple[str, ...]]
    furthest: list[str]
    reasons: Reasons | None

    @cached_property
    def confidence(self) -> Float64Array | None:
        """f64[n]: the probability of the likeliest class, by `softened`."""
        return None if self.softened is None else probabilities(self.softened).max(1)

    def of_row(self, row: int) -> RowAssessment:
        reasons = self.reasons
        return RowAssessment(
            answers=self.answers[row].tolist(),
            low=() if self.low is None else self.low[row].tolist(),
            high=() if self.high is None else self.high[row].tolist(),
            likeliest=int(self.answers[row].argmax()),
            confidence=None if self.confidence is None else float(self.confidence[row]),
            outside=self.outside[row],
            missing=self.missing[row],
            reasons=reasons and evolve(reasons, contributions=reasons.contributions[row, None]),
        )


def assess(
    model: UsableModel,
    rows: Float32Array,
    *,
    gaps: Mapping[str, Mask] | None = None,
    level: float = 90.0,
    explains: bool = False,
    is_live: bool = False,
) -> Assessment:
    """Answer the examples f32[n, inputs]. Later calls with the same model object are quicker.

    rows: as `UsableModel.outputs` takes them, but with NaN in the inputs of a missing reading.
    gaps: `Features.gaps` or `Inputs.gaps`, for rows that were filled with `model.row_scale`.
    level: the percentage of true values that the intervals should hold.
    explains: also find the reasons, for which the model answers up to 8,000 rows for each row.
    is_live: the model is that of a running node, which is less sure also without experience.
    Raises ConfigError for another level than 50 to 99, and for too many columns to explain.
    """
    if not LEVELS[0] <= level <= LEVELS[-1]:
        raise ConfigError(f"range is a percentage from {LEVELS[0]} to {LEVELS[-1]}, not {level:g}")
    columns = columns_of(model)
    rows, is_missing = _filled(model, columns, rows, gaps or {})
    outputs = model.outputs(rows)
    beyond = columns.check.beyond_known(rows)
    is_beyond = np.count_nonzero(beyond) > 0
    excess = columns.check.excess(rows) if is_beyond else beyond
    stretch = np.ones((len(rows), 1))
    variance = np.zeros(outputs.shape)
    missing: list[tuple[str, ...]] = [()] * len(rows)
    outside = missing.copy()
    furthest = [""] * len(rows)
    texts = find_unknown_texts(rows, model.manifest.schema, gaps or {}) if columns.has_texts else {}
    if texts or np.count_nonzero(is_missing) or np.count_nonzero(excess):
        is_unknown = columns.replaced(rows, texts) & ~is_missing
        stretch += excess.sum(1, keepdims=True)
        variance = _added_variance(model, columns, rows, is_missing | is_unknown, outputs)
        missing = columns.named(is_missing)
        far = columns.check.named(excess)
        furthest = [names[0] if names else "" for names in far]
        pairs = zip(far, columns.named(is_unknown), strict=True)
        outside = [numbers + unknown for numbers, unknown in pairs]
    if is_beyond and model.experience and model.experience.intervals:
        variance += _extrapolation_variance(model, beyond)
    if model.experience and model.experience.history_effects is not None:
        variance += np.square((1 - rows[:, -1:]) * model.experience.history_effects)
    low, high = _interval(model, outputs, level, variance, stretch)
    softened = outputs  # a stored model without experience keeps its answers
    if model.manifest.schema.classes and (model.experience or is_live):
        softened = _softened(outputs, variance, stretch)
    return Assessment(
        outputs=outputs,
        answers=_answers(model, outputs),
        low=low,
        high=high,
        softened=softened if model.manifest.schema.classes else None,
        missing=missing,
        outside=outside,
        furthest=furthest,
        reasons=explain(model, rows) if explains else None,
    )


def importance(model: UsableModel, outputs: Outputs | None = None) -> dict[str, float]:
    """The mean size of each column's contributions to usual rows, the largest first.

    It is a mean over all values or classes, and takes as long as the reasons for 16 rows.
    outputs: see `explain`. Raises ConfigError for too many columns.
    """
    reasons = explain(model, columns_of(model).background, outputs)
    sizes = np.abs(reasons.contributions).mean((0, 2))
    order = np.argsort(-sizes, kind="stable")
    return {reasons.columns[place]: float(sizes[place]) for place in order}


def explained_columns(model: UsableModel) -> tuple[str, ...]:
    """See `Reasons.columns`."""
    return columns_of(model).names


def assess_like(model: UsableModel, like: UsableModel) -> None:
    """Spare a model the work of its first call. It differs from `like` only in its layers."""
    _COLUMNS[model] = columns_of(like)


def columns_of(model: UsableModel) -> Columns:
    """They are made once for each model object."""
    columns = _COLUMNS.get(model)
    if columns is None:
        columns = _COLUMNS[model] = Columns(model)
    return columns


def _filled(
    model: UsableModel, columns: Columns, rows: Float32Array, gaps: Mapping[str, Mask]
) -> tuple[Float32Array, Mask]:
    """The rows without NaN, and bool[n, inputs] for all inputs of their missing readings."""
    is_missing = np.isnan(rows)
    if np.count_nonzero(is_missing):
        rows = rows.copy()
        fill_examples(rows, model.manifest.schema, model.row_scale)
    if gaps:
        is_missing |= columns.replaced(rows, gaps)
    return rows, is_missing


def _interval(
    model: UsableModel,
    values: Float32Array,
    level: float,
    variance: Float64Array,
    stretch: Float64Array,
) -> tuple[Float32Array, Float32Array] | tuple[None, None]:
    experience = model.experience
    if experience is None or experience.intervals is None:
        return None, None
    widths = experience.intervals.half_widths(values, level) * stretch
    if np.count_nonzero(variance):
        widths = np.hypot(widths, normal_width(level) * np.sqrt(variance))
    low = values - widths
    if experience.floor is not None:
        low = np.maximum(low, experience.floor)
    high = values + widths
    if experience.ceiling is not None:
        high = np.minimum(high, experience.ceiling)
    return low.astype(np.float32), high.astype(np.float32)


def _answers(model: UsableModel, outputs: Float32Array) -> Float64Array:
    if model.manifest.schema.classes:
        return probabilities(outputs)
    if model.manifest.loss == "binary":
        return label_probabilities(outputs)
    return outputs.astype(np.float64)


def _answer_rows(model: UsableModel, outputs: Outputs, rows: Float32Array) -> Float64Array:
    return _answers(model, outputs(np.ascontiguousarray(rows)))


def explain(model: UsableModel, rows: Float32Array, outputs: Outputs | None = None) -> Reasons:
    """For filled examples. Raises ConfigError for too many columns.

    outputs: stands in for `model.outputs`.
    """
    columns = columns_of(model)
    count = len(columns.names)
    if count > EXPLAINED_COLUMNS_MAX:
        raise ConfigError(
            f"the model has {count:,} inputs, and at most {EXPLAINED_COLUMNS_MAX} can be "
            "explained: ask without reasons"
        )
    function = partial(_answer_rows, model, outputs or model.outputs)
    background = columns.background
    schema = model.manifest.schema
    if schema.history_s and not rows[:, schema.present_width :].any():
        # Single rows are compared with single rows, so history explains nothing.
        background = background.copy()
        background[:, schema.present_width :] = 0
    baseline = function(background).mean(0)
    values = [shapley_values(function, row, background, columns.owners) for row in rows]
    contributions = np.reshape(values, (len(rows), count, len(baseline)))
    return Reasons(columns=columns.names, baseline=baseline, contributions=contributions)


def _added_variance(
    model: UsableModel, columns: Columns, rows: Float32Array, gaps: Mask, outputs: Float32Array
) -> Float64Array:
    """f64[n, outputs]: the mean squared change of the outputs, if the rows were familiar ones.

    A gap then has the readings that it could have had, and a far reading lies at the edge.
    rows: f32[n, inputs], whose gaps bool[n, inputs] are filled.
    """
    inside = columns.check.nearest_inside(rows)
    variance = np.zeros(outputs.shape)
    doubtful = np.flatnonzero((gaps | (inside != rows)).any(1))
    for part in pieces(len(doubtful), columns.background.size):
        places = doubtful[part]
        drawn = _draw(model, columns.background, inside[places], gaps[places])
        others = model.outputs(drawn).reshape(len(places), -1, outputs.shape[1])
        changes = others.astype(np.float64) - outputs[places, None]
        if model.manifest.schema.classes and outputs.shape[1] > 1:  # only differences count
            changes -= np.take_along_axis(changes, outputs[places].argmax(1)[:, None, None], 2)
        variance[places] = np.square(changes).mean(1)
    return variance


def _extrapolation_variance(model: UsableModel, beyond: Float64Array) -> Float64Array:
    """f64[n, values] for inputs that lie f64[n, columns] deviations beyond the known readings.

    No error is known there. This assumes that the model's slope is off by about one deviation of
    the target for each deviation of an input.
    """
    schema = model.manifest.schema
    deviations = deviations_of(schema.target_scale, schema.values).astype(np.float64)
    return np.outer(np.square(beyond).sum(1), np.square(deviations))


def _draw(
    model: UsableModel, background: Float32Array, rows: Float32Array, gaps: Mask
) -> Float32Array:
    """Multiple imputation: each estimate gets the errors that it makes on the background."""
    others = np.tile(background, (len(rows), 1))
    rows = np.repeat(rows, len(background), axis=0)
    gaps = np.repeat(gaps, len(background), axis=0)
    imputer = model.experience.imputer if model.experience else None
    if imputer is not None:
        width = len(imputer.mean)
        present = others[:, :width]
        estimates = present.copy()
        imputer.fill(estimates, gaps[:, :width])
        present += (rows[:, :width] - estimates) * imputer.estimated
        np.clip(present, imputer.low, imputer.high, out=present)
    return np.where(gaps, others, rows)


def _softened(logits: Float32Array, variance: Float64Array, stretch: Float64Array) -> Float32Array:
    """Logits of this variance as certain ones, by the probit approximation (MacKay 1992).

    stretch: f64[n, 1], a further temperature.
    """
    margins = logits - logits.max(1, keepdims=True) if logits.shape[1] > 1 else logits
    softened = margins / (stretch * np.sqrt(1 + math.pi / 8 * variance))
    return np.asarray(softened, np.float32)
