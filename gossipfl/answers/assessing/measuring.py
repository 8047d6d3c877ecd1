"""Makes the `Experience` of a model from rows and answers, for `train`, nodes and simulations."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.assessing.row_statistics import (
    GROUP_ROWS,
    IMPUTED_MAX,
    fit_imputer,
    joined_extent,
    make_background,
)
from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.measured.intervals import calibrate, find_repeats
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.vocabulary.quantities import may_name_signed
from gossipfl.data.cells.unit_table import DIFFERENCE, TEMPERATURE
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.filling import agreed_scale
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.outliers import extent_of
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.learning.rehearsal.summary import Summary

# With fewer rows, statistics say little about later ones, and much about these.
ROWS_MIN: Final = 2 * GROUP_ROWS
# These bound the memory, and the size of model files.
SAMPLE_ROWS: Final = 1000
SAMPLE_CELLS: Final = 16_384
WIDTH_MAX: Final = 256
VALUES_MAX: Final = 256
# Readings of which only mean and deviation are known reach this many deviations.
ASSUMED_DEVIATIONS: Final = 3.0
# The same for the small groups of summaries. Their levels can be off by this share of a deviation.
SUMMARY_DEVIATIONS: Final = 2.0
LEVEL_ROUNDING: Final = 0.02
# An effect is probed at this many readings, from the middle of the extent to an edge. It is a line
# if one slope explains this share of it in all usual rows, and if it has this share of the target's
# deviation. The slope of a smaller effect is mostly noise.
PROBES: Final = 7
STRAIGHT: Final = 0.95
EFFECT_MIN: Final = 0.1

# For `find_bounds`.
# Rounded readings repeat anyway. So an end needs over this many times the next value's rows.
PILE_TIMES: Final = 3
# The least share and number of such rows at a bound.
BOUND_SHARE_MIN: Final = 0.05
BOUND_ROWS_MIN: Final = 10
# Values crowd at 0 if over this share of them, and some rows more, lie within this many deviations
# of it. Values that are spread evenly from 0 on have 7 % there, and exponential ones 22 %.
CROWD_SHARE: Final = 0.12
CROWD_ROWS: Final = 3
NEAR_DEVIATIONS: Final = 0.25
# The 0 of these scales is only a convention, like that of °C. "level" is that of decibels.
_ARBITRARY_ZERO: Final = (DIFFERENCE, "level", "angle")
_OUTWARDS: Final = np.array([[-1.0], [1.0]])


@frozen(eq=False)
class Ends:
    """values: f64[2, k], the lowest and highest targets.  piled: how many of the rows sit there."""

    values: Float64Array
    piled: Float64Array | float = 0.0
    rows: int = 0

    @classmethod
    def of(cls, targets: Float32Array) -> Ends:
        """For f32[n, k], n >= 1."""
        piled = np.zeros((2, targets.shape[1]))
        for place, column in enumerate(targets.T):
            _, counts = np.unique(column, return_counts=True)
            if len(counts) > 1:  # a machine that has not run yet shows no bound
                piled[:, place] = counts[[0, -1]] - PILE_TIMES * counts[[1, -2]]
        return cls(np.array([targets.min(0), targets.max(0)], np.float64), piled, len(targets))

    @classmethod
    def unknown(cls, values: int) -> Ends:
        """Those of a device that can have any targets."""
        return cls(np.tile(_OUTWARDS * UNLIMITED, values))


def find_bounds(parts: Sequence[Ends]) -> Float32Array:
    """f32[2, k] for at least one part. Unlimited where few rows sit at the end of all parts."""
    ends = _OUTWARDS * np.max([_OUTWARDS * part.values for part in parts], axis=0)
    piled = np.sum([np.where(part.values == ends, part.piled, 0) for part in parts], axis=0)
    needed = max(BOUND_ROWS_MIN, BOUND_SHARE_MIN * sum(part.rows for part in parts))
    bounds: Float32Array = np.where(piled >= needed, ends, _OUTWARDS * UNLIMITED).astype(np.float32)
    return bounds


def _crowd_at_zero(values: Float32Array | Float64Array) -> Mask:
    """bool[k]: whether the values f[n, k] pile up at 0 or just above it, as those of rain do."""
    near = np.abs(values) < NEAR_DEVIATIONS * values.std(0, dtype=np.float64)
    is_crowded = near.sum(0) >= CROWD_SHARE * len(values) + CROWD_ROWS
    # Rounded readings repeat anyway, so the zeros have to outnumber the next value.
    lowest_other = np.where(values > 0, values, np.inf).min(0)
    piled = (values == 0).sum(0) - PILE_TIMES * (values == lowest_other).sum(0)
    return np.asarray(is_crowded | (piled >= CROWD_ROWS))


def _stops_at_zero(name: str, unit: str, is_crowded: bool) -> bool:
    """Whether 0 is the floor of a target that was never negative. No name makes it one."""
    quantity = quantity_of(unit)
    if quantity == TEMPERATURE and unit != "K":
        return False
    has_true_zero = quantity not in ("", *_ARBITRARY_ZERO)
    return is_crowded or (has_true_zero and not may_name_signed(name))


@frozen(eq=False)
class Met:
    """What some rows have held.

    extent: f64[2, width], NaN where it is unknown.  lowest: f64[values], or None.
    ends: of the values, for their bounds.  is_crowded: see `_crowd_at_zero`.
    """

    extent: Float64Array
    lowest: Float64Array | None = None
    ends: Ends | None = None
    is_crowded: Mask | None = None

    @classmethod
    def in_rows(cls, features: Float32Array, targets: np.ndarray, width: int) -> Met:
        extent = np.full((2, width), np.nan)
        if width <= min(WIDTH_MAX, features.shape[1]):
            extent = extent_of(features[:, -width:])
        if targets.ndim != 2 or not targets.size:
            return cls(extent)
        lowest = targets.min(0).astype(np.float64)
        return cls(extent, lowest, Ends.of(targets), _crowd_at_zero(targets))

    @classmethod
    def unknown(cls, schema: Schema) -> Met:
        """By devices that have taught the model, and have published no summaries."""
        return cls(np.full((2, schema.width), np.nan), ends=Ends.unknown(schema.values))

    @classmethod
    def around(cls, mean: Float32Array, reach: Float32Array | Float64Array, width: int) -> Met:
        """The vectors are those of an example, a row or a group of inputs."""
        ends = mean + np.outer([-1.0, 1.0], reach)
        return cls(ends.take(np.arange(-width, 0), axis=1, mode="wrap"))


def met_in_summaries(summaries: Sequence[Summary], manifest: Manifest) -> tuple[Met, ...]:
    """One for all of them, or none. Of the targets, summaries show only the mean of each group."""
    if not summaries:
        return ()
    schema = manifest.schema
    parts = (Met.around(x.mean, SUMMARY_DEVIATIONS * x.deviation, schema.width) for x in summaries)
    ends = np.concatenate([part.extent for part in parts])
    extent = np.array([np.fmin.reduce(ends), np.fmax.reduce(ends)])
    if not _has_values(manifest):
        return (Met(extent),)
    rounding = LEVEL_ROUNDING * deviations_of(schema.target_scale, schema.values)
    levels = np.array([summary.level for summary in summaries])
    lowest = levels.min(0) + rounding
    level_ends = Ends(np.array([lowest, levels.max(0) - rounding]))
    is_crowded = _crowd_at_zero(levels) | (np.abs(levels) <= rounding).any(0)
    return (Met(extent, lowest, level_ends, is_crowded),)


def can_have_experience(manifest: Manifest) -> bool:
    """Whether there is something to measure. Its task needs `has_plain_outputs`, too."""
    return _has_values(manifest) or _has_rows(manifest)


def _has_values(manifest: Manifest) -> bool:
    schema = manifest.schema
    return not (schema.classes or manifest.claims_probabilities) and schema.values <= VALUES_MAX


def _has_rows(manifest: Manifest) -> bool:
    schema = manifest.schema
    is_table = not (schema.has_features or schema.is_signal or schema.dimensions or schema.pictures)
    return is_table and schema.width <= WIDTH_MAX


def with_experience(
    model: TrainedModel, learnt: Dataset, held: Dataset | None, others: Sequence[Met] = ()
) -> TrainedModel:
    """The model with the experience of these rows.  held: those that it has not learnt."""
    if not can_have_experience(model.manifest):
        return model
    parts = [learnt] if held is None else [learnt, held]
    width = model.manifest.schema.width
    met = [Met.in_rows(rows.features, rows.targets, width) for rows in parts]
    features = np.concatenate([sample_of(rows.features, sum(map(len, parts))) for rows in parts])
    experience = measure_rows(model, features, [*met, *others])
    if held is not None:
        held = held.newest(SAMPLE_ROWS)
        experience = with_errors(
            model.manifest, experience, model.outputs(held.features), held.targets
        )
    return evolve(model, experience=experience)


def sample_of(rows: np.ndarray, total: int, inputs: int = 0) -> np.ndarray:
    """The share of these rows in a sample of all parts.  inputs: of a row, if these are places."""
    room = min(SAMPLE_ROWS, max(SAMPLE_CELLS // (inputs or rows.shape[1]), 8 * ROWS_MIN))
    if total <= room:
        return rows
    # Every tenth row could have the same phase of a cycle.
    return rows[np.random.default_rng(0).choice(len(rows), len(rows) * room // total, False)]


def measure_rows(
    model: TrainedModel, sample: Float32Array, met: Sequence[Met], former: Experience | None = None
) -> Experience:
    """All but the intervals.  sample: f32[n, inputs] of the device.  met: by all devices.

    former: of the same model. Its slopes, which take most of the time, last as long as its extent.
    """
    manifest = model.manifest
    schema = manifest.schema
    floor, ceiling = _find_limits(manifest, met)
    is_known = bool(met) and np.isfinite([part.extent[0] for part in met]).any(0).all()
    if len(sample) < ROWS_MIN or not _has_rows(manifest) or not is_known:
        return Experience(floor=floor, ceiling=ceiling)
    extent = joined_extent([part.extent for part in (*met, *met_before(manifest))])
    rows = np.clip(sample[:, -schema.width :], *extent).astype(np.float64)
    background = make_background(schema, rows)
    if former is not None and former.extent is not None and (former.extent == extent).all():
        slopes = former.slopes
    else:
        slopes = _find_slopes(evolve(model, experience=None), extent, background)
    return Experience(
        extent=extent,
        background=background,
        slopes=slopes,
        floor=floor,
        ceiling=ceiling,
        history_effects=_find_history_effects(model, sample),
        imputer=fit_imputer(schema, rows, extent)
        if model.row_scale or schema.independent
        else None,
    )


def _find_history_effects(model: TrainedModel, sample: Float32Array) -> Float32Array | None:
    """The variances add up, because the answer to a single row is the mean over its histories."""
    schema = model.manifest.schema
    if not (schema.history_s and _has_values(model.manifest)):
        return None
    single = sample.copy()
    single[:, schema.present_width :] = 0
    changes = model.outputs(sample).astype(np.float64) - model.outputs(single)
    return np.minimum(np.sqrt(np.square(changes).mean(0)), UNLIMITED).astype(np.float32)


def with_errors(
    manifest: Manifest,
    experience: Experience,
    answers: Float32Array,
    targets: np.ndarray,
    widening: float = 1.0,
) -> Experience:
    """With the intervals that follow from these answers; see `calibrate`."""
    if not _has_values(manifest):
        return experience
    counts = ~find_repeats(np.column_stack([answers, targets]))
    answers = answers[counts]
    targets = targets[counts]
    if experience.limits is not None:
        answers = np.clip(answers, *experience.limits)
    intervals = calibrate(answers, targets, widening)
    return evolve(experience, intervals=intervals or experience.intervals)


def met_before(manifest: Manifest) -> list[Met]:
    """By the model with which the cluster began, or in the ranges that its operator has stated."""
    scale = manifest.given_scale or agreed_scale(manifest.schema)
    if scale is None or not scale.inverse_deviation.all():
        return []
    reach = ASSUMED_DEVIATIONS / scale.inverse_deviation
    return [Met.around(scale.mean, reach, manifest.schema.width)]


def within_limits(manifest: Manifest, met: Sequence[Met], outputs: Float32Array) -> Float32Array:
    """The outputs f32[n, k] as a model answers that knows only these rows."""
    floor, ceiling = _find_limits(manifest, met)
    limits = Experience(floor=floor, ceiling=ceiling).limits
    return outputs if limits is None else outputs.clip(*limits)


def _find_limits(
    manifest: Manifest, met: Sequence[Met]
) -> tuple[Float32Array | None, Float32Array | None]:
    """The floor and the ceiling of `Experience`."""
    lowest = [part.lowest for part in met if part.lowest is not None]
    if not _has_values(manifest) or not lowest:
        return None, None
    if scale := manifest.schema.target_scale:
        lowest.append(np.array([mean for mean, _ in scale]))
    was_negative = np.min(lowest, axis=0) < 0
    floor, ceiling = find_bounds([part.ends for part in met if part.ends is not None])
    is_crowded = np.any([part.is_crowded for part in met if part.is_crowded is not None], axis=0)
    targets = np.broadcast(manifest.schema.target, manifest.schema.units, is_crowded)
    stops = np.array([_stops_at_zero(*each) for each in targets]) & ~was_negative
    floor = np.where(stops, np.maximum(floor, np.float32(0)), floor)
    has_floor = (floor > -UNLIMITED).any()
    has_ceiling = (ceiling < UNLIMITED).any()
    return floor if has_floor else None, ceiling if has_ceiling else None


def _find_slopes(
    model: TrainedModel, extent: Float32Array, background: Float32Array
) -> Float32Array | None:
    """Only for models with pieces. Others are straight far out, or are meant to be otherwise."""
    schema = model.manifest.schema
    is_narrow = schema.inputs == schema.width and schema.present_width <= IMPUTED_MAX
    if not (_has_values(model.manifest) and schema.knots and is_narrow):
        return None
    slopes = np.zeros((2, schema.width, schema.values), np.float32)
    for rule, (place, *_) in zip(schema.rules, schema.places, strict=True):
        ends = extent[:, place].astype(np.float64)
        if rule.kind == "number" and schema.knots[place] and ends[0] < ends[1]:
            for side, edge in enumerate(ends):
                readings = np.linspace(ends.mean(), edge, PROBES)
                slopes[side, place] = _slope(model, background, place, readings)
    return slopes if slopes.any() and np.isfinite(slopes).all() else None


def _slope(
    model: TrainedModel, background: Float32Array, place: int, readings: Float64Array
) -> Float64Array:
    """f64[values] along these readings of one input. 0 unless its effect is a line."""
    rows = np.repeat(background, PROBES, axis=0)
    rows[:, place] = np.tile(readings, len(background))
    effects = model.outputs(rows).astype(np.float64).reshape(len(background), PROBES, -1)
    effects -= effects.mean(1, keepdims=True)
    centred = readings - readings.mean()
    slope = centred @ effects.mean(0) / (centred @ centred)
    deviations = deviations_of(model.manifest.model().target_scale, len(slope))
    explained = np.square(np.outer(centred, slope) / deviations).mean()
    is_straight = explained >= STRAIGHT * np.square(effects / deviations).mean()
    # A curve that levels off just before the edge is nearly straight, too.
    last = (effects[:, -1] - effects[:, -3]).mean(0) / (readings[-1] - readings[-3])
    goes_on = (last / deviations) @ (slope / deviations) >= np.square(slope / deviations).sum() / 2
    matters = (np.abs(slope) * np.ptp(readings) >= EFFECT_MIN * deviations).any()
    return np.asarray(slope * (is_straight and goes_on and matters))
