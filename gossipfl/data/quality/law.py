"""A small regression on a machine's own rows, which says what each label should be."""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final, Self

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset, pieces

# The regression has the inputs, their distances from the mean, and this many random ReLU units.
UNITS: Final = 32
PENALTIES: Final = (1.0, 30.0)
# The fewest and the most rows of a regression.
FIRST_ROWS: Final = 40
FITTED_MAX: Final = 600
# Wider rows are signals or pictures, which such a small regression cannot judge.
WIDTH_MAX: Final = 128
# A value is wrong if its squared error is this many times the usual one. No usual error counts as
# less than the second number, a share of the labels' variance.
WRONG: Final = 9.0
USUAL_MIN: Final = 0.0025
# Answers have shifted if they move by this many times the usual squared error.
SHIFTED: Final = 2.5
# A value is wild if its error is this many times the usual one.
WILD: Final = 50.0
# No label is wrong in a row with an input this many deviations from the mean, and no class in
# one with this leverage.
UNFAMILIAR: Final = 8.0
LEVERAGE_MAX: Final = 4.0
# A stretch begins where this share of the values is wrong. Chance makes it about a half.
WRONG_SHARE: Final = 0.25
# It needs this many wrong rows beyond that share.
EXCESS_MIN: Final = 6.0
# A law can judge labels if it leaves at most this share of their variance unexplained.
LAWFUL: Final = 0.5
# The share of the values within a `Band`. Normal noise reaches FAR widths at 8 deviations.
WITHIN: Final = 0.9
FAR: Final = 5.0
# A band knows inputs up to this many deviations beyond those of its rows.
BEYOND: Final = 0.5


@frozen(eq=False, kw_only=True)
class Law:
    """A ridge regression of labels f64[n, k] on inputs.

    usual: its mean squared error on rows that it has left out.  variance: that of the labels.
    wrong_share: from this share of wrong rows on, labels are nearer to chance than to the law.
    """

    centre: Float64Array
    factors: Float64Array
    means: Float64Array
    inverse: Float64Array
    weights: Float64Array
    level: Float64Array
    usual: float
    variance: float
    wrong_share: float
    has_classes: bool

    @classmethod
    def fit(
        cls, inputs: Float32Array | Float64Array, labels: Float64Array, *, has_classes: bool
    ) -> Self:
        centre = inputs.mean(0, dtype=np.float64)
        factors = 1 / np.maximum(inputs.std(0, dtype=np.float64), 1e-4 * np.abs(centre) + 1e-9)
        basis = _expand((inputs - centre) * factors)
        means = basis.mean(0)
        basis -= means
        level = labels.mean(0)
        gram = basis.T @ basis
        fits = [_ridge(basis, gram, labels - level, penalty) for penalty in PENALTIES]
        inverse, weights, errors = min(fits, key=lambda fit: np.square(fit[2]).sum())
        variance = float(labels.var(0).sum())
        wrong_share = WRONG_SHARE
        if has_classes:  # there, the variance is the error of guessing
            wrong = (labels - errors).argmax(1) != labels.argmax(1)
            wrong_share = (float(wrong.mean()) + variance) / 2
        return cls(
            centre=centre,
            factors=factors,
            means=means,
            inverse=inverse,
            weights=weights,
            level=level,
            usual=max(float(np.square(errors).sum(1).mean()), USUAL_MIN * variance),
            variance=variance,
            wrong_share=wrong_share,
            has_classes=has_classes,
        )

    @classmethod
    def of(cls, rows: Dataset, is_sound: Mask, outputs: int) -> Self:
        """The law of the sound rows.  outputs: the number of classes or values."""
        sound = rows.take(spread(np.flatnonzero(is_sound)))
        labels = sound.target_matrix(outputs)
        return cls.fit(sound.features, labels, has_classes=rows.classification)

    @property
    def is_lawful(self) -> bool:
        """Whether it explains enough to call labels nonsense."""
        return self.usual < LAWFUL * self.variance

    def answer(self, inputs: Float32Array) -> Float64Array:
        """f64[n, k]: the expected labels."""
        expected = np.empty((len(inputs), len(self.level)))
        width = len(self.centre)
        linear, bent, random = np.split(self.weights, [width, 2 * width])
        level = self.level - self.means @ self.weights
        for piece in pieces(len(inputs), len(self.means)):  # joining the parts would take longer
            scores = (inputs[piece] - self.centre) * self.factors
            expected[piece] = scores @ linear + np.abs(scores) @ bent + _units(scores) @ random
        expected += level
        return expected

    def relies_on(self, inputs: Float32Array, place: int) -> bool:
        """Whether this input explains more of these rows' labels than stays unexplained."""
        shuffled = inputs.copy()
        np.random.default_rng(0).shuffle(shuffled[:, place])
        changes = self.answer(shuffled) - self.answer(inputs)
        return bool(np.square(changes).sum(1).mean() / 2 > self.usual)

    def is_shifted_in(self, other: Law, inputs: Float32Array) -> bool:
        """Whether a law that has learnt further rows answers differently for these inputs."""
        shifts = other.answer(inputs) - self.answer(inputs)
        return bool(np.square(shifts).sum(1).mean() > SHIFTED * self.usual)

    def are_wrong(self, rows: Dataset) -> Mask:
        return self.check(rows.features, rows.target_matrix(len(self.level)))[1]

    def leverage(self, inputs: Float32Array) -> Float64Array:
        """f64[n]: large for inputs unlike the fitted ones, so that no label is wrong there."""
        leverage = np.empty(len(inputs))
        for piece in pieces(len(inputs), len(self.means)):
            standardised = (inputs[piece] - self.centre) * self.factors
            basis = _expand(standardised) - self.means
            leverage[piece] = (basis @ self.inverse * basis).sum(1)
            leverage[piece][np.abs(standardised).max(1) > UNFAMILIAR] = np.inf
        return leverage

    def check(self, inputs: Float32Array, labels: Float64Array) -> tuple[Float64Array, Mask, Mask]:
        """The expected labels, and which ones are wrong, and wild."""
        expected = self.answer(inputs)
        # Leverage only excuses a label, so it is measured for the few that look wrong.
        if self.has_classes:
            is_wrong = expected.argmax(1) != labels.argmax(1)
            is_wrong[is_wrong] = self.leverage(inputs[is_wrong]) < LEVERAGE_MAX
            return expected, is_wrong, np.zeros_like(is_wrong)
        errors = np.square(labels - expected).sum(1)
        is_large = errors > WRONG * self.usual
        errors[is_large] /= 1 + self.leverage(inputs[is_large])
        is_wrong = (errors > WRONG * self.usual) & (self.variance > 0)
        return expected, is_wrong, is_wrong & (errors > WILD**2 * self.usual)


@lru_cache(maxsize=8)
def _random_weights(width: int) -> Float64Array:
    return np.random.default_rng(0).normal(size=(width + 1, UNITS))


def _units(inputs: Float64Array) -> Float64Array:
    width = inputs.shape[1]
    weights = _random_weights(width)
    units: Float64Array = inputs @ (weights[1:] / np.sqrt(width))
    units += weights[0] / 2
    return np.maximum(units, 0, out=units)


def _expand(inputs: Float64Array) -> Float64Array:
    return np.hstack([inputs, np.abs(inputs), _units(inputs)])


def _ridge(
    basis: Float64Array, gram: Float64Array, labels: Float64Array, penalty: float
) -> tuple[Float64Array, Float64Array, Float64Array]:
    """The inverse of the Gram matrix, the weights, and the error of each row if it is left out."""
    inverse = np.asarray(np.linalg.inv(gram + penalty * np.eye(len(gram))), np.float64)
    weights = inverse @ (basis.T @ labels)
    leverage = (basis @ inverse * basis).sum(1, keepdims=True) + 1 / len(basis)
    return inverse, weights, (labels - basis @ weights) / np.maximum(1 - leverage, 1e-3)


def spread(places: IndexArray) -> IndexArray:
    return places[:: -(-len(places) // FITTED_MAX)]


def marked(parts: Sequence[slice], count: int) -> Mask:
    """bool[count]: which rows lie in one of these parts."""
    flags = np.zeros(count, np.bool_)
    for part in parts:
        flags[part] = True
    return flags


def stretches(excess: NDArray[np.floating], least: float) -> list[slice]:
    """The stretches whose excess adds up to at least this, by Page's cumulative sum."""
    sums = np.zeros(len(excess) + 1)
    sums[1:] = excess.cumsum()
    heights = sums - np.minimum.accumulate(sums)
    if heights.max() < least:
        return []
    (starts,) = (heights == 0).nonzero()
    is_high = np.maximum.reduceat(heights, starts) >= least
    ends = np.concatenate([starts[1:], [len(heights)]])
    high = zip(starts[is_high].tolist(), ends[is_high].tolist(), strict=True)
    return [slice(start, start + int(heights[start:end].argmax())) for start, end in high]


@frozen(eq=False)
class Band:
    """A law of values that a few faults do not move.

    width: f64[k], the errors of most rows.  lowest, highest: f64[k], of the fitted values.
    known: f64[2, d], the range of each input within which it can judge a value.
    """

    law: Law
    width: Float64Array
    lowest: Float64Array
    highest: Float64Array
    known: Float64Array

    @classmethod
    def fit(cls, rows: Dataset) -> Self:
        """Clipped values only name the suspects, because they bend the law away from true peaks.

        The law of the other rows judges these, and then learns those that it explains.
        """
        labels = rows.targets.astype(np.float64)
        clipped = np.clip(labels, *np.quantile(labels, (1 - WITHIN, WITHIN), axis=0))
        band = cls._taught_by(rows.features, clipped, rows)
        taught = np.zeros(len(rows), np.bool_)
        for _ in range(2):
            errors = np.abs(labels - band.law.answer(rows.features))
            is_near = np.asarray((errors <= FAR * band.width).all(1))
            # With many targets, most rows can have a far one.
            if is_near.mean() < 0.5 or np.array_equal(is_near, taught):
                break
            taught = is_near
            band = cls._taught_by(rows.features[taught], labels[taught], rows)
        # A value that is nearly always the same has no usual error.
        return evolve(band, width=np.where(band.width > 0, band.width, np.inf))

    @classmethod
    def _taught_by(cls, inputs: Float32Array, values: Float64Array, rows: Dataset) -> Self:
        """The law of these inputs and values, with the width that it has on all rows."""
        law = Law.fit(inputs, values, has_classes=False)
        labels = rows.targets.astype(np.float64)
        width = np.quantile(np.abs(labels - law.answer(rows.features)), WITHIN, axis=0)
        # With many inputs for its rows, a law fits these much better than any others.
        width = np.maximum(width, np.sqrt(law.usual * values.var(0) / max(law.variance, 1e-30)))
        margin = BEYOND / law.factors
        known = np.array([inputs.min(0) - margin, inputs.max(0) + margin])
        return cls(law, width, labels.min(0), labels.max(0), known)

    def knows(self, inputs: Float32Array) -> Mask:
        """Whether sound rows have such inputs. Elsewhere, the machine can follow any law."""
        lowest, highest = self.known
        return np.asarray(((lowest <= inputs) & (inputs <= highest)).all(1))

    def errors(self, rows: Dataset) -> Float64Array:
        """f64[n, k], in widths. Far ones shrink where the inputs are unlike the known ones."""
        errors: Float64Array = (rows.targets - self.law.answer(rows.features)) / self.width
        is_far = (np.abs(errors) > FAR).any(1)
        errors[is_far] /= np.sqrt(1 + self.law.leverage(rows.features[is_far]))[:, None]
        return errors

    def limit(self, rows: Dataset) -> Float32Array:
        """f32[n, k]: the nearest values within the band."""
        # The regression can overshoot, such as below 0 for a power or a probability.
        expected = np.clip(self.law.answer(rows.features), self.lowest, self.highest)
        limited = np.clip(rows.targets, expected - self.width, expected + self.width)
        return np.asarray(limited, np.float32)
