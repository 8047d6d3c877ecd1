"""Finds the stretches in which a machine departs from normal in the way of a pattern.

Two numbers decide. The strength is how far a window departs along the pattern; it must pass a
gate that the machine's own history sets. The fit is the cosine between pattern and departure,
after the noise of normal windows is taken off: 1 if nothing else is unusual.

A pattern that swings has up to six directions. All that they span counts, of either sign.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.tasks.teaching.baseline import Normal
from gossipfl.tasks.teaching.usual import usual_peak
from gossipfl.tasks.teaching.windows import BLOCKS, CELLS_MAX, LEVELS, TRAITS, Flags, Floats

# Machines differ, so a pattern from another one is not trusted in the finest correlations.
SHRINKAGE: Final = 0.3
# The weights of the traits. Residuals differ more between machines than the others do.
TRUST: Final = tuple(0.5 if each == "residual" else 1.0 for each in TRAITS)
# The gate is this multiple of the usual peak, and at least WEAKEST of the pattern's own strength.
GATE: Final = 1.2
WEAKEST: Final = 0.35
# A window with this fit adds its strength, in gates, to the credit of a match. Each window costs
# HOLD. The match ends when its credit is used up, so it outlasts a dip.
HOLD: Final = 0.6
HOLD_FIT: Final = 0.4
CREDIT_MAX: Final = 0.8
# A match is followed back as long as the strength is on average this share of the gate.
TRACE: Final = 0.3
# A match is proven by this number of windows above the gate. After a short history, a machine
# still drifts into states that it has not seen, so a match must last longer.
PROOF: Final = 3
PROOF_ROWS_IN_DOUBT: Final = 40
# Together they must exceed the gate by this number of gates. So a faint match must last longer.
EXCESS: Final = 2.0
# The fit of a match is that of the mean of its last windows. So it changes slowly.
MEMORY: Final = 5 * BLOCKS
# A slow swing stays on one side for a while, so it is judged over more windows.
SWING_MEMORY: Final = 3 * MEMORY
# The fit of one window counts this much less, and that of n independent ones by 1/n of it.
EARLY: Final = 0.1
# A pattern that swings fits this much less where the levels stay on one side.
STEADY: Final = 0.4
# A fault that is three times stronger than its pattern fits this much less. For a weaker one it is
# half as much, because many faults grow.
UNEQUAL: Final = 0.15


@frozen(eq=False)
class Space:
    """The traits that a machine and a pattern both have, whitened.

    whitening: f32[traits, known]. It shrinks what varies together anyway, as in a defrost.
    usual: the squared lengths of the normal windows.  noise: their median.
    """

    whitening: Floats
    noise: float
    usual: Floats

    @classmethod
    def of(cls, normal: Normal, is_known: Flags) -> Space:
        sizes = np.linalg.norm(normal.usual, axis=1)
        plain = normal.usual[np.ix_(sizes <= 1.2 * usual_peak(sizes), is_known)]
        trust = np.resize(TRUST, len(is_known))[is_known]
        plain *= trust
        variances, axes = np.linalg.eigh(plain.T @ plain / len(plain))
        whitening = np.zeros((len(is_known), len(axes)), np.float32)
        whitening[is_known] = (
            trust[:, None] * axes / np.sqrt((1 - SHRINKAGE) * variances + SHRINKAGE)
        )
        squares = _squares(normal.usual, whitening)
        return cls(whitening, float(np.median(squares)), squares)

    def squares(self, departures: Floats) -> Floats:
        return _squares(departures, self.whitening)

    def fits(self, squares: Floats, strengths: Floats, counts: Floats | float = 1.0) -> Floats:
        """counts: the number of independent windows of which each departure is the mean."""
        whole = np.maximum(squares - self.noise / counts, strengths**2 + 1e-9)
        return np.asarray(strengths / np.sqrt(whole))


def _squares(departures: Floats, whitening: Floats) -> Floats:
    parts = np.array_split(departures, 1 + departures.size // CELLS_MAX)
    return np.concatenate([((each @ whitening) ** 2).sum(axis=1) for each in parts])


def steadiness(departures: Floats, count: int) -> Floats:
    """For each window, 1 if the last `count` levels are on one side, and 0 if they swing evenly."""
    levels = departures[:, np.arange(departures.shape[1]) % len(TRAITS) < LEVELS.stop]
    steady = _recent_means(levels, count) ** 2
    whole = _recent_means(levels**2, count)
    return np.asarray(steady.sum(axis=1) / (whole.sum(axis=1) + 1e-9))


def _recent_means(rows: Floats, count: int) -> Floats:
    """For each row, the mean of the last `count`."""
    sums = np.cumsum(rows, axis=0)
    sums[count:] = sums[count:] - sums[:-count]
    return sums / np.minimum(np.arange(1, len(sums) + 1, dtype=np.float32), count)[:, None]


@frozen(eq=False)
class Match:
    """Successive windows that depart along a pattern.

    first: the number of the first one.  fits: 0 until one has passed the gate.
    onset: that of the window in which the departure began.
    """

    onset: int
    first: int
    fits: Floats
    is_proven: Flags


@frozen(eq=False)
class Template:
    """A pattern on one machine.

    weights: f32[traits, directions]. Their product with departures is the strength.
    size: the strength of the pattern itself.  proof: the windows that prove a match.
    """

    space: Space
    weights: Floats
    swings: bool
    size: float
    gate: float = 0.0
    proof: int = PROOF

    @classmethod
    def of(cls, pattern: Floats, normal: Normal, space: Space, *, swings: bool) -> Template:
        """What the machine does anyway, or what was labelled as normal, stays below the gate.

        pattern: f64[directions, traits].
        """
        white = pattern @ space.whitening
        axes, sizes = np.linalg.qr(white.T)
        weights = (space.whitening @ axes * np.sign(sizes.diagonal())).astype(np.float32)
        made = cls(space, weights, swings, max(float(np.linalg.norm(white)), 1e-9))
        peak = normal.doubt * max(usual_peak(made.gains(normal.usual, space.usual)), 1)
        gate = GATE * max(peak, float(made.gains(normal.accepted).max(initial=0)))
        proof = max(PROOF, round((normal.doubt > 1) * PROOF_ROWS_IN_DOUBT / normal.block_rows))
        return evolve(made, gate=max(gate, WEAKEST * normal.doubt**2 * made.size), proof=proof)

    def strengths(self, departures: Floats) -> Floats:
        along = departures @ self.weights
        return np.linalg.norm(along, axis=1) if self.swings else along[:, 0]

    def gains(self, departures: Floats, squares: Floats | None = None) -> Floats:
        """The strengths, or 0 for windows that depart mostly in another way."""
        strengths = self.strengths(departures)
        squares = self.space.squares(departures) if squares is None else squares
        return np.where(self.space.fits(squares, strengths) > HOLD_FIT, strengths, 0)

    def fits(self, departures: Floats) -> Floats:
        """For each window of a match, the fit of the recent ones."""
        apart = 1 + np.minimum(np.arange(len(departures)), MEMORY - 1) / BLOCKS
        if self.swings:
            each = np.column_stack(
                [self.space.squares(departures), self.strengths(departures) ** 2]
            )
            squares, along = _recent_means(each, SWING_MEMORY).T
            strengths = np.sqrt(np.maximum(along, 0))
            steady = steadiness(departures, SWING_MEMORY)
            fits = self.space.fits(squares, strengths) - STEADY * steady
        else:
            means = _recent_means(departures, MEMORY)
            strengths = self.strengths(means)
            fits = self.space.fits(self.space.squares(means), strengths, apart)
        stronger = np.log(np.maximum(strengths / self.size, 1e-3))
        unequal = np.maximum(stronger, -stronger / 2).clip(0, 1)
        # A fifth is the usual difference between two events of one kind.
        return np.asarray(fits - UNEQUAL * (unequal - 0.2) - EARLY / apart)

    def matches(self, departures: Floats) -> Iterator[Match]:
        # The rows can begin within a match, which then need not pass the gate again to be found.
        gates = np.where(np.arange(len(departures)) < PROOF, HOLD, 1)
        if not (self.strengths(departures) > gates * self.gate).any():
            return
        gains = self.gains(departures) / self.gate
        end = 0
        for first in np.flatnonzero(gains > gates).tolist():
            if first < end:
                continue
            end = first
            credit = 0.0
            while end < len(gains) and (credit := min(credit + gains[end] - HOLD, CREDIT_MAX)) > 0:
                end += 1
            onset = first - int(np.cumsum(gains[first::-1] - TRACE).argmax())
            # Windows in a dip say nothing about the kind of fault.
            shows = gains[first:end] > HOLD
            fits = self.fits(departures[first:end][shows])[np.cumsum(shows) - 1]
            passed = np.cumsum(gains[first:end] > 1)
            excess = np.cumsum(np.maximum(gains[first:end] - 1, 0))
            is_proven = (passed >= self.proof) & (excess >= EXCESS)
            yield Match(onset, first, fits * (passed > 0), is_proven)
