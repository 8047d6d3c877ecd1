"""Finds where a model has become wrong: in which range of which column, and by how much.

A hypothesis is one range of knots with one shift. Its odds against "no change" follow the
Shiryaev-Roberts recursion of change-point detection. The correction is the mean of all hypotheses,
as in single-effect regression (Wang et al. 2020). When a change is sure, a further search begins on
the errors that it leaves.

People record one class after another, so it is no evidence that a class comes again (label shift).
Within a run, the likelihood is therefore that of the readings given the class, p(y | x) / p(y).
"""

from functools import cache
from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.kernels import engine
from gossipfl.kernels.reference.quick import SLIPS, softmax
from gossipfl.learning.quick.grid import KNOTS, Grid

# The chance that a change begins with a lesson.
HAZARD: Final = 0.01
# Of these changes, this share concerns all rows.
WHOLE: Final = 0.2
# This share of them goes to the columns by their relevance, and the rest evenly.
TELLING: Final = 0.5
# A range is this much likelier if it has an end of the column, or only one knot.
ENDS: Final = 4.0
SEARCHES: Final = 4
# The shifts of a value, in deviations of the targets, and those of one class's logit.
VALUE_SHIFTS: Final = np.outer([-1, 1], np.geomspace(0.25, 6, 16)).ravel()
LOGIT_SHIFTS: Final = np.array([2.0, 4, 6, 9, 13, 18, 25, 35])
# The noise is measured on this many rows. In each quarter, the overall one adds a few rows.
NOISE_ROWS: Final = 128
PRIOR_ROWS: Final = 4
# The least noise, in deviations of the targets.
NOISE_MIN: Final = 0.01


class Changes:
    """The searches for one value, or for the logits of all classes.

    effects: f64[SEARCHES + 1, knots of all columns, outputs], the heights of each, newest first.
    """

    def __init__(
        self, grid: Grid, shifts: Float64Array, growths: Float32Array, noise: _Noise
    ) -> None:
        """growths: see `_growths`."""
        counts = grid.counts
        width = growths.shape[2]
        outputs = width // len(shifts)
        prior = np.array([_prior_of(count) for count in counts.tolist()])
        prior *= (1 - TELLING + TELLING * len(counts) * grid.relevance)[:, None, None]
        prior *= HAZARD / (width * prior.sum())
        self._noise = noise
        self._last_target = np.zeros((1, outputs))
        self._hypotheses = counts, prior, shifts, growths, noise.of_slips
        self.effects = np.zeros((SEARCHES + 1, len(counts) * KNOTS, outputs))
        self._searches = (
            np.zeros((SEARCHES, prior.size, width), np.float32),
            np.zeros((2, SEARCHES)),
            self.effects,
        )

    @classmethod
    def of_value(
        cls,
        grid: Grid,
        answers: Float64Array,
        errors: Float64Array,
        deviation: float,
        least_noise: float,
    ) -> Self:
        """answers, errors: f64[n] of earlier rows.  deviation: of their targets."""
        growths = np.zeros((len(grid.columns), KNOTS + 1, len(VALUE_SHIFTS)), np.float32)
        noise = _Noise.measure(answers, errors, deviation, least_noise)
        return cls(grid, deviation * VALUE_SHIFTS, growths, noise)

    @classmethod
    def of_classes(cls, grid: Grid, readings: Float32Array, logits: Float64Array) -> Self:
        """readings, logits: of a sample of all stored rows."""
        _, shares = grid.locate(readings)
        growths = _growths(shares, softmax(logits))
        return cls(grid, LOGIT_SHIFTS, growths, _Noise(np.zeros(0), np.zeros(1), 1.0))

    def learn(
        self, places: Float64Array, answers: Float64Array, targets: Float64Array
    ) -> Float64Array:
        """The heights f64[n, knots of all columns, outputs] of the correction after each row."""
        heights = np.empty((len(places), *self.effects.shape[1:]))
        noises = self._noise.sizes[np.searchsorted(self._noise.borders, answers[:, 0])]
        targets = np.ascontiguousarray(targets)
        runs = np.zeros(targets.shape)
        if targets.shape[1] > 1:
            runs = targets * np.concatenate([self._last_target, targets[:-1]])
            self._last_target = targets[-1:]
        lessons = places, np.ascontiguousarray(answers), targets, runs, noises
        engine.quick().find_changes(lessons, self._hypotheses, self._searches, heights)
        return heights


def _growths(shares: Float64Array, probabilities: Float64Array) -> Float32Array:
    """f32[columns, KNOTS + 1, classes x shifts]: by which part a shift makes its class more common.

    Each entry is for a shift at all earlier knots, so that a range has the difference of two.
    shares: f64[n, columns x KNOTS], see `Grid.locate`.  probabilities: f64[n, classes].
    """
    count, classes = probabilities.shape
    before = probabilities[:, :, None]
    after = before / (before + (1 - before) * np.exp(-LOGIT_SHIFTS))
    usual = (1 - SLIPS) * before.mean(0) + SLIPS / classes
    added = ((1 - SLIPS) * (after - before) / usual).reshape(count, -1)
    at_knots = (shares.T @ added / count).reshape(-1, KNOTS, added.shape[1])
    growths = np.zeros((len(at_knots), KNOTS + 1, added.shape[1]), np.float32)
    growths[:, 1:] = at_knots.cumsum(1)
    return growths


@frozen(eq=False)
class _Noise:
    """Each quarter of the answers has its own. With one for all, noisy ranges seem to change."""

    borders: Float64Array
    sizes: Float64Array
    of_slips: float

    @classmethod
    def measure(
        cls, answers: Float64Array, errors: Float64Array, deviation: float, least: float
    ) -> Self:
        """The lesser of the oldest and the newest rows, or a change would pass for noise."""
        borders = np.sort(answers)[np.arange(1, 4) * len(answers) // 4]
        quarters = np.searchsorted(borders, answers)
        parts = slice(NOISE_ROWS), slice(-NOISE_ROWS, None)
        sizes = [_scales(quarters[part], np.abs(errors[part]), deviation) for part in parts]
        return cls(borders, np.minimum(*sizes).clip(min=least), deviation)


def _scales(quarters: IndexArray, errors: Float64Array, deviation: float) -> Float64Array:
    """f64[4] of Student's t with 4 degrees of freedom, by expectation-maximisation."""
    counts = np.bincount(quarters, minlength=4) + PRIOR_ROWS
    overall = max(1.3 * np.sort(errors)[len(errors) // 2], NOISE_MIN * deviation)
    sizes = np.full(4, overall)
    for _ in range(4):
        squares = np.square(errors / sizes[quarters])
        sums = np.bincount(quarters, 5 * squares / (4 + squares), 4) * np.square(sizes)
        sizes = np.sqrt((sums + PRIOR_ROWS * overall**2) / counts)
    return sizes


@cache
def _prior_of(count: int) -> Float32Array:
    """f32[KNOTS, KNOTS] by the first and the last knot. The outer ones go with their neighbours."""
    prior = np.zeros((KNOTS, KNOTS), np.float32)
    inner = count - 2
    for first in range(inner):
        for last in range(first, inner - (first == 0)):
            has_end = first == 0 or last == inner - 1
            start = first + (first > 0)
            end = last + 1 + (last == inner - 1)
            prior[start, end] = ENDS if has_end or first == last else 1
    prior *= (1 - WHOLE) / np.maximum(prior.sum(), 1)
    prior[0, count - 1] = WHOLE
    return prior
