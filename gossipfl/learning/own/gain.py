"""Compares the answers of a device with the cluster and alone, on the same rows.

The rows are cut into blocks, and the range is Fieller's for the ratio of the blocks' mean errors.
With squared errors, one outlier would hide a gain. Absolute errors would miss a gain that lies in
the hardest rows. The estimate is that of the shown errors, so the range is widened towards it, and
a verdict needs both to agree.

Errors last for many rows, so the variance of the blocks is prewhitened (Andrews and Monahan 1992).
An owner looks at a node again and again, so on new rows the range is an asymptotic confidence
sequence (Waudby-Smith et al. 2024, arXiv:2103.06476). Both have the constants of their papers.
"""

import math
from collections.abc import Collection
from functools import partial
from typing import Final, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.learning.quality import ROWS_MIN, Basis
from gossipfl.learning.verdicts import NEGLIGIBLE, Gain, Helped, Verdict

# Successive rows have similar errors, so chance is estimated from blocks. As usual for batch means,
# their number is a factor times the square root of the rows.
BLOCKS_FACTOR: Final = 2.0
BLOCKS_MIN: Final = 12
# The fewest rows for a gain. A loss needs ROWS_MIN, since a new device's first rows mislead.
VERDICT_ROWS: Final = 5
# Of two equal classifiers, one often has this many more wrong answers. Blocks cannot show that.
CHANCE_ANSWERS: Final = 2
# The probability that a range misses the truth, and the standard errors for one look.
ALPHA: Final = 0.05
STANDARD_ERRORS: Final = 1.96
# The confidence sequence is narrowest at this number of rows, which a full record has.
PLANNED_ROWS: Final = 1000
CORRELATION_MAX: Final = 0.97
# Two fits of one method differ by about this share of their error, however many rows judge them.
FIT_DEVIATION: Final = 0.05
NODE_MARGIN: Final = NEGLIGIBLE + FIT_DEVIATION
# "No gain" needs enough rows to exclude a gain of this share of the error, or else of this share
# of the rows for classes.
LARGE: Final = 0.15
LARGE_SHARE_OF_ROWS: Final = 0.02
# A value's error that is this many times the other's needs no test, with at least this many rows.
# The test takes one long spell of unmet conditions for a single observation, however large it is.
PLAIN_FACTOR: Final = 2.0
PLAIN_ROWS: Final = 100
# The ends of a range are among these ratios of the errors.
RATIOS: Final = np.concatenate([np.linspace(0, 2, 201), np.linspace(2.1, 10, 80)])


def counted_gain(rows: int, helped: Helped, words: tuple[str, ...] = ()) -> Gain:
    """The gain in anomaly detection.  words: those that only other devices have taught."""
    verdict: Verdict = "no gain" if rows >= ROWS_MIN else "too few rows"
    if helped.early or helped.spared or words:
        verdict = "gain"
    return Gain(
        verdict=verdict,
        rows=rows,
        helped=helped,
        classes_from_others=words,
        classes_from_others_count=len(words),
    )


def summed_gain(machines: Collection[Gain], words: tuple[str, ...]) -> Gain:
    """The `counted_gain` of a device, from those of its machines."""
    counts = [gain.helped for gain in machines if gain.helped is not None]
    early = sum(count.early for count in counts)
    spared = sum(count.spared for count in counts)
    return counted_gain(sum(gain.rows for gain in machines), Helped(early, spared), words)


def without_shared(gain: Gain) -> Gain:
    """The gain of an own model that does not use the shared one.

    The device could have that model alone, so it is no gain of the cluster if it beats the twin.
    """
    if (gain.saving or 0) <= 0:
        return gain
    return attrs.evolve(gain, verdict="no gain", alone=gain.together, least=None, most=None)


def node_gain(
    together: Float64Array,
    alone: Float64Array,
    *,
    is_share: bool,
    unit: str,
    basis: Basis,
    weights: Float64Array | None = None,
    window: float = 1,
) -> Gain:
    """The `measure_gain` that a node shows.  window: see `sequence_width`."""
    measure = partial(measure_gain, together, alone, is_share=is_share, unit=unit, basis=basis)
    measure = partial(measure, weights=weights, margin=NODE_MARGIN)
    if basis in ("last", "recent"):
        return measure(width=sequence_width(max(len(alone), 1), window))
    # Held-out rows stay the same, so they are one look, at one pair of fits.
    return measure(deviation=FIT_DEVIATION)


def sequence_width(rows: int, window: float) -> float:
    """Half the width of the confidence sequence, in standard errors.

    window: all rows so far, divided by those that are still judged. Each new set of rows is a new
        chance, so it gets a share of ALPHA. These shares have a sum of 1.
    """
    alpha = ALPHA / (window * (window + 1))
    level = -2 * math.log(alpha)
    information = rows * (level + math.log(level + 1)) / PLANNED_ROWS
    return math.sqrt((1 + 1 / information) * (math.log(information + 1) + level))


def measure_gain(
    together: Float64Array,
    alone: Float64Array,
    *,
    is_share: bool,
    unit: str = "",
    basis: Basis = "validation",
    weights: Float64Array | None = None,
    width: float = STANDARD_ERRORS,
    deviation: float = 0.0,
    margin: float = NEGLIGIBLE,
) -> Gain:
    """The gain for the losses f64[n] of the same rows, in the order of time.

    A loss is 1 for a wrong class and 0 for a right one if `is_share`, otherwise a squared error.
    weights: f64[n], for the estimate. The range has none, because they waste rows.
    width: half that of the range, in standard errors.
    deviation: the share of the error that is chance, beside that of the rows. See FIT_DEVIATION.
    margin: the share by which the errors must differ for a verdict, without the weights.
    """
    rows = len(alone)
    gain = Gain(verdict="too few rows", rows=rows, basis=basis, is_share=is_share, unit=unit)
    if not rows:
        return gain
    power = 1.0 if is_share else 0.5
    errors = [float(np.average(losses, weights=weights)) ** power for losses in (together, alone)]
    gain = attrs.evolve(gain, together=errors[0], alone=errors[1])
    blocks = _Blocks.of(together, alone, deviation, is_share=is_share)
    if gain.saving is not None:
        least, most = blocks.range_around(gain.saving, width)
        gain = attrs.evolve(gain, least=least, most=most)
    if rows < VERDICT_ROWS:
        return gain
    (score,) = blocks.scores(np.ones(1))
    if is_share and abs(together.sum() - alone.sum()) <= CHANCE_ANSWERS:
        score = 0.0
    if not is_share and rows >= PLAIN_ROWS:
        score = blocks.plain_score() or score
    unweighted = [float(losses.mean()) ** power for losses in (together, alone)]
    comparisons = (*unweighted, margin), (*errors, NEGLIGIBLE)
    is_less = all(own < (1 - share) * twin for own, twin, share in comparisons)
    is_more = all(own > (1 + share) * twin for own, twin, share in comparisons)
    # The test has excluded the other sign, so the widened range ends at 0.
    if score < -width and is_less:
        return attrs.evolve(gain, verdict="gain", least=gain.least and max(0.0, gain.least))
    if score > width and is_more and rows >= ROWS_MIN:
        return attrs.evolve(gain, verdict="worse", most=gain.most and min(0.0, gain.most))
    large = max(LARGE * errors[1], LARGE_SHARE_OF_ROWS * is_share)
    is_small = rows >= ROWS_MIN and (gain.most or 0) * errors[1] <= large
    return attrs.evolve(gain, verdict="no gain") if is_small else gain


def _variances_of_sums(centred: Float64Array) -> Float64Array:
    """f64[k] for the series f64[k, blocks], each taken as an autoregression of order 1."""
    squares = np.square(centred).sum(1)
    products = (centred[:, 1:] * centred[:, :-1]).sum(1)
    correlations = np.clip(products / np.maximum(squares, np.finfo(float).tiny), 0, CORRELATION_MAX)
    variances: Float64Array = squares * (1 + correlations) / (1 - correlations)
    return variances


@attrs.frozen(eq=False)
class _Blocks:
    """Successive rows. See `measure_gain` for the other fields.

    rows: i64[blocks].  together, alone: f64[blocks], the error of each block times its rows.
    """

    rows: IndexArray
    together: Float64Array
    alone: Float64Array
    deviation: float
    is_share: bool

    @classmethod
    def of(
        cls, together: Float64Array, alone: Float64Array, deviation: float, *, is_share: bool
    ) -> Self:
        """For the losses f64[n]."""
        count = len(alone)
        blocks = min(count, max(BLOCKS_MIN, int(BLOCKS_FACTOR * math.sqrt(count))))
        places = np.arange(count) * blocks // count
        rows = np.bincount(places)
        means = np.array([np.bincount(places, losses) / rows for losses in (together, alone)])
        errors = means if is_share else np.sqrt(means)
        return cls(rows, rows * errors[0], rows * errors[1], deviation, is_share)

    def scores(self, ratios: Float64Array) -> Float64Array:
        """For each ratio: the standard errors by which together exceeds ratio times alone."""
        blocks = len(self.rows)
        count = self.rows.sum()
        excesses = self.together - ratios[:, None] * self.alone
        totals = excesses.sum(1)
        variances = _variances_of_sums(excesses - totals[:, None] * self.rows / count)
        variances *= blocks / max(blocks - 1, 1)
        # Rows that were not seen can differ more: one more in which only either model has an error.
        one_together = 1.0 if self.is_share else self.together.sum() / count
        one_alone = 1.0 if self.is_share else self.alone.sum() / count
        variances += one_together**2 + np.square(ratios * one_alone)
        variances += (self.deviation * self.together.sum()) ** 2
        scores: Float64Array = totals / np.sqrt(np.maximum(variances, np.finfo(float).tiny))
        return scores

    def plain_score(self) -> float:
        """Infinite, with the sign of `scores`, if the errors differ by PLAIN_FACTOR. Otherwise 0.

        That has to hold without the block that differs most, which can be a single outlier.
        """
        is_kept = np.arange(len(self.rows)) != np.abs(self.together - self.alone).argmax()
        together = self.together[is_kept].sum()
        alone = self.alone[is_kept].sum()
        if max(together, alone) <= PLAIN_FACTOR * min(together, alone):
            return 0.0
        return math.copysign(math.inf, together - alone)

    def range_around(self, saving: float, width: float) -> tuple[float, float]:
        """The least and the most saving. Not all of `alone` may be 0."""
        rejected = RATIOS[np.abs(self.scores(RATIOS)) > width]
        ratio = float(self.together.sum() / self.alone.sum())
        low = rejected[rejected < ratio].max(initial=0.0)
        high = rejected[rejected > ratio].min(initial=math.inf)
        # The range also covers the same factors around the estimate.
        shift = (1 - saving) / ratio if ratio else 1.0
        least = max(1 - high * max(shift, 1.0), min(1 - RATIOS[-1], saving))
        most = 1 - low * min(shift, 1.0)
        return round(float(least), 2), round(float(most), 2)
