"""Limits each change to what its lessons show.

Lessons at one point agree with a change of all rows as well as with one of that point. The search
keeps both hypotheses, so a change spreads with the first lesson elsewhere that agrees. Until then,
the answers get it only in one column, between the outermost lessons that show it.
"""

import math
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.kernels.reference.quick import SLIPS, softmax
from gossipfl.learning.quick.grid import KNOTS, NUMBERS, Grid

# A change of up to this many usual errors needs no limit, because an interval is wider.
SMALL: Final = 2.0
# A lesson shows a change if it has at least this share of the change's full size.
INSIDE: Final = 0.5
# The limits may add only a small error to this many of the newest lessons. There are no limits
# if those of them that gain by the changes span this share of the rows.
NEWEST: Final = 8
MOST: Final = 0.7
# The weight of all other lessons of a class at a knot without any.
DISTANT: Final = 1e-6


@frozen(eq=False)
class Evidence:
    """The lessons for one value, or for all classes, oldest first.

    tents: see `Grid.locate`.  answers, targets: f64[n, outputs].  usual: see `Outlook`.
    """

    grid: Grid
    tents: Float64Array
    answers: Float64Array
    targets: Float64Array
    usual: float

    @property
    def _has_classes(self) -> bool:
        return len(self.targets.T) > 1

    def limit(self, changes: Float64Array) -> Float64Array:
        """The sum of f64[searches, knots of all columns, outputs], whose newest is first."""
        effects = self.tents @ changes
        if not self._has_classes and self._shows_everywhere(effects.sum(0)):
            return np.asarray(changes.sum(0))
        total = np.zeros(changes.shape[1:])
        found = np.zeros(self.answers.shape)  # what the changes so far add without a limit
        parts = zip(changes, effects, self._find_beginnings(effects), strict=True)
        for heights, effect, first in reversed([*parts]):
            found += effect
            if first is None:
                total += heights
            else:
                limited = self.tents @ total
                total += self._limit_one(heights, self.answers + limited, found - limited, first)
        if self._has_classes:
            return total
        total += self._find_lost(total, found)
        # A change that has passed can remain as two opposite ones, whose limits differ.
        is_larger = np.abs(self.tents @ total).sum() > np.abs(found).sum()
        return np.asarray(changes.sum(0)) if is_larger else total

    def _shows_everywhere(self, effect: Float64Array) -> bool:
        """Whether the newest lessons that gain by it span most rows in each column."""
        shows = self._gains(self.answers, effect) > self.usual
        shows[:-NEWEST] = False
        return bool(shows.any() and self._find_reaches(shows)[1].min() > MOST)

    def _find_lost(self, total: Float64Array, found: Float64Array) -> Float64Array:
        """What the limits have taken from the newest lessons, as one further change.

        Changes that partly cancel each other can be right only as a whole.
        """
        limited = self.tents @ total
        answers = self.answers + limited
        wanted = found - limited
        first = max(0, len(answers) - NEWEST)
        least = np.maximum(SMALL * self.usual, INSIDE * np.abs(self.targets - answers)[:, 0])
        is_lost = self._gains(answers, wanted) > least
        is_lost[:first] = False
        if not is_lost.any():
            return np.zeros(total.shape)
        return self._fit(np.ones(total.shape), is_lost, answers, wanted, first)

    def _find_beginnings(self, effects: Float64Array) -> list[int | None]:
        """The first lesson of each change, by its cumulative sum of gains. None for a small one."""
        answers = self.answers + effects.sum(0)
        beginnings: list[int | None] = []
        for effect in effects:
            if np.abs(effect).max() <= (0 if self._has_classes else SMALL * self.usual):
                beginnings.append(None)
                continue
            gains = self._gains(answers - effect, effect)
            first = len(gains) - 1 - int(gains[::-1].cumsum().argmax())
            answers[:first] -= effect[:first]
            beginnings.append(first)
        return beginnings

    def _gains(self, answers: Float64Array, effect: Float64Array) -> Float64Array:
        """f64[n]: how much better each answer gets. No slip outweighs several other lessons."""
        if self._has_classes:
            before = (softmax(answers) * self.targets).sum(1)
            after = (softmax(answers + effect) * self.targets).sum(1)
            return np.asarray(np.log((after + SLIPS) / (before + SLIPS)))
        errors = self.targets - answers
        return np.asarray((np.abs(errors) - np.abs(errors - effect))[:, 0])

    def _limit_one(
        self, heights: Float64Array, answers: Float64Array, wanted: Float64Array, first: int
    ) -> Float64Array:
        """answers: with the earlier changes.  wanted: what this one would add to them."""
        sizes = np.abs(self.tents[first:] @ heights).max(1)
        shows = np.zeros(len(answers), np.bool_)
        shows[first:] = sizes >= INSIDE * sizes.max()
        shows &= self._gains(answers, wanted) > 0
        if not (shows.any() and sizes.any()):
            return np.zeros(heights.shape)
        return self._fit(heights, shows, answers, wanted, first)

    def _fit(
        self,
        heights: Float64Array,
        shows: Mask,
        answers: Float64Array,
        wanted: Float64Array,
        first: int,
    ) -> Float64Array:
        """A curve of this form in one column, which adds what is wanted to these lessons."""
        output = int(np.abs(heights).sum(0).argmax())
        knots, shape = self._choose_range(np.abs(heights[:, output]), shows)
        tents = self.tents[shows, knots]
        shares = tents @ shape
        curve = shape * (shares @ wanted[shows, output]) / (shares @ shares)
        if self._has_classes:
            curve = curve.clip(0, _largest_shifts(tents, answers[shows], output))
        gains = self._gains(answers, wanted)
        is_refuted = gains[first:] @ self.tents[first:, knots] < -SMALL * self.usual
        limited = np.zeros(heights.shape)
        limited[knots, output] = np.where(is_refuted, 0, curve)
        return limited

    def _choose_range(self, sizes: Float64Array, shows: Mask) -> tuple[slice, Float64Array]:
        """The knots of one column, and the change's sizes f64[KNOTS] there, or 0 beyond its reach.

        A column is likelier if it tells much, and if these lessons lie close together in it.
        """
        sizes = sizes.reshape(-1, KNOTS)
        shown = self.tents[shows].sum(0).reshape(-1, KNOTS)
        reaches, covered = self._find_reaches(shows)
        column = int(((shown * sizes).sum(1) * self.grid.relevance / covered).argmax())
        return slice(column * KNOTS, (column + 1) * KNOTS), sizes[column] * reaches[column]

    def _find_reaches(self, shows: Mask) -> tuple[Mask, Float64Array]:
        """The knots that these lessons span in each column, and the share of all lessons there."""
        reaches = _between(self.tents[shows].any(0).reshape(-1, KNOTS), self.grid)
        return reaches, (self.tents.mean(0).reshape(-1, KNOTS) * reaches).sum(1)


def _between(is_shown: Mask, grid: Grid) -> Mask:
    """bool[columns, KNOTS]: the knots from the first of these to the last one of each column.

    The outer knots go with their neighbours.
    """
    first = is_shown.argmax(1)
    last = KNOTS - 1 - is_shown[:, ::-1].argmax(1)
    first[first == 1] = 0
    last[last == grid.counts - 2] += 1
    return np.asarray((first[:, None] <= NUMBERS) & (last[:, None] >= NUMBERS))


def _largest_shifts(tents: Float64Array, logits: Float64Array, code: int) -> Float64Array:
    """f64[KNOTS]: the shifts that give n lessons of a class the probability (n + 1) / (n + 2).

    That is Laplace's rule of succession. A knot has few lessons, so each may also have the shift
    that gives the least likely of all an even chance.
    """
    others = np.logaddexp.reduce(np.delete(logits, code, axis=1), axis=1)
    odds_against = np.exp(others - logits[:, code])
    weights = tents + DISTANT
    shifts = math.log(len(logits) + 1) + np.log(odds_against @ weights / weights.sum(0))
    return np.asarray(shifts.clip(min=math.log(max(1, odds_against.max()))))
