"""Compares the answers of a device with the cluster and alone, on the same rows."""

import math
from collections.abc import Collection
from typing import Final, Literal

import numpy as np

from gossipfl.common.arrays import Exact
from gossipfl.common.records import frozen
from gossipfl.learning.quality import ROWS_MIN

Verdict = Literal["gain", "no gain", "worse", "too few rows"]

# Successive rows have similar errors, so chance is estimated from this many blocks.
BLOCKS: Final = 30
# A difference counts if it is this many standard errors, which chance reaches once in 20 cases.
STANDARD_ERRORS: Final = 2.0
# Smaller differences do not matter, however sure they are. It is a share of the loss alone, and
# about 2 % of a root mean squared error.
NEGLIGIBLE: Final = 0.04
# "No gain" needs enough rows to exclude a gain of this share of the loss alone, or else of this
# share of the rows for classes.
LARGE: Final = 0.3
LARGE_SHARE_OF_ROWS: Final = 0.02
# Two classifiers that agree on all of n rows can still differ on this number of n further ones.
UNSEEN_DIFFERENCES: Final = 4.0


@frozen
class Helped:
    """Anomaly detection has no right answers, so it counts those that other machines changed.

    early: the rows that were judged while a lone machine would still have been learning.
    spared: those that were normal, but would have been unusual without other machines.
    """

    early: int = 0
    spared: int = 0


@frozen(kw_only=True)
class Gain:
    """What the cluster gains one device.

    together, alone: the share of wrong classes if `is_share`, otherwise the root mean squared
        error in `unit`. None without rows.
    rows: the number of held-out rows on which both were measured.
    classes_from_others: the classes that the model knows although the device has no row of them.
    classes_from_others_count: their number. Other devices get it without the names.
    helped: replaces the errors in anomaly detection. `rows` are then all that were judged, and the
        classes are taught words.
    """

    verdict: Verdict
    together: float | None = None
    alone: float | None = None
    rows: int = 0
    is_share: bool = False
    unit: str = ""
    classes_from_others: tuple[str, ...] = ()
    classes_from_others_count: int = 0
    helped: Helped | None = None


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


def measure_gain(together: Exact, alone: Exact, *, is_share: bool, unit: str = "") -> Gain:
    """The gain for the losses f64[n] of the same rows, in the order of time.

    A loss is 1 for a wrong class and 0 for a right one if `is_share`, otherwise a squared error.
    """
    if not len(alone):
        return Gain(verdict="too few rows", is_share=is_share, unit=unit)
    power = 1.0 if is_share else 0.5
    return Gain(
        verdict=_verdict(together, alone, is_share=is_share),
        together=float(together.mean()) ** power,
        alone=float(alone.mean()) ** power,
        rows=len(alone),
        is_share=is_share,
        unit=unit,
    )


def _verdict(together: Exact, alone: Exact, *, is_share: bool) -> Verdict:
    if len(alone) < ROWS_MIN:
        return "too few rows"
    savings = alone - together
    saving = savings.mean()
    # Sums, because the blocks of few rows differ in length.
    blocks = [block.sum() for block in np.array_split(savings - saving, BLOCKS)]
    chance = STANDARD_ERRORS * np.std(blocks, ddof=1) * math.sqrt(BLOCKS) / len(savings)
    if abs(saving) > max(chance, NEGLIGIBLE * alone.mean()):
        return "gain" if saving > 0 else "worse"
    if not alone.any():  # there is nothing to gain
        return "no gain"
    large = LARGE * alone.mean()
    if is_share:
        large = max(large, LARGE_SHARE_OF_ROWS)
        chance = math.hypot(chance, UNSEEN_DIFFERENCES / len(alone))
    return "no gain" if saving + chance <= large else "too few rows"
