"""The quick layer at one moment, and the correction that follows from it at each age."""

from bisect import bisect_right
from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.kernels.reference.curves import FLAT
from gossipfl.learning.quick.candidates import HORIZONS, State
from gossipfl.learning.quick.correction import UNBOUNDED, AnsweredRows, Correction, Curves
from gossipfl.learning.quick.evidence import SMALL, Evidence
from gossipfl.learning.quick.lessons import Lessons
from gossipfl.learning.quick.weighing import (
    earlier_shares,
    lasting_shares,
    log_losses,
    present_shares,
)

# The stage of a correction is the place of its horizon, or this one beyond all of them.
LASTING: Final = len(HORIZONS)
# The ages, in lessons, at which the second and the further stages begin.
STAGE_AGES: Final = 4, 24, 96


def stage_of(age: float) -> int:
    """age: the lessons that would usually have come since the newest one."""
    return bisect_right(STAGE_AGES, age)


@frozen(eq=False, kw_only=True, slots=False, getstate_setstate=True)
class Outlook:
    """Later lessons do not change it.

    lessons: those that the candidates have learnt.
    first: f64[n, outputs], NaN for rows that the model had learnt before.
    present: the same of the present model.
    said: see `Candidates.learn`.  usual: f64[outputs], a usual error, or 1 for logits.
    ends: see `Stored`.
    """

    lessons: Lessons
    first: Float64Array
    present: Float64Array
    said: Float64Array
    state: State
    usual: Float64Array
    stored: AnsweredRows
    ends: Float64Array
    has_classes: bool
    has_model: bool

    def correction(self, stage: int) -> Correction | None:
        """None if it is too small to matter, or if its numbers overflow."""
        with np.errstate(all="ignore"):
            heights = self.state.heights(self._changed, self._present_shares(stage))
        if not np.abs(heights).max() < 1e30:
            return None
        grid = self.state.grid
        level, curves = Curves.simplify(grid, heights, self.usual)
        if not curves and (np.abs(level) <= FLAT * self.usual).all():
            return None
        targets = np.sort(self.lessons.targets, axis=0)
        second = min(1, (len(targets) - 1) // 2)  # one lesson can be a typo
        extent = grid.extent(self.lessons.readings)
        values = targets[[second, -1 - second]]
        bounds = UNBOUNDED.repeat(values.shape[1], 1)
        correction = Correction(
            level=level, curves=curves, readings=extent, values=values, bounds=bounds
        )
        if self.has_classes:
            return correction
        return correction.within(self.ends, self.stored, self.usual)

    @cached_property
    def _changed(self) -> Float64Array:
        """The sum of the changes, as far as the lessons show them."""
        changes = self.state.changes
        is_small = np.abs(changes).max((0, 1)) * len(self.state.grid.columns) <= SMALL * self.usual
        # Without a model, there is no better answer beyond the lessons.
        if not self.has_model or not changes.any() or (is_small.all() and not self.has_classes):
            return np.asarray(changes.sum(0))
        changes = changes[changes.any((1, 2))]
        grid = self.state.grid
        _, tents = grid.locate(self.lessons.readings)
        targets = self.lessons.targets
        if self.has_classes:
            return Evidence(grid, tents, self.present, targets, 1.0).limit(changes)
        limited = []
        for lane, usual in enumerate(self.usual.tolist()):
            evidence = Evidence(grid, tents, self.present[:, [lane]], targets[:, [lane]], usual)
            limited.append(evidence.limit(changes[:, :, [lane]]))
        return np.hstack(limited)

    def first_answers(self) -> dict[int, Float64Array]:
        """By the key of each lesson."""
        return dict(zip(self.lessons.keys.tolist(), self.first, strict=True))

    def answers(
        self, stage: int, is_wanted: Mask | bool = True
    ) -> tuple[Float64Array, Float64Array, Float64Array]:
        """Targets, first answers, and those with the layer, for the rows that have all three."""
        with np.errstate(all="ignore"):
            said = self.said[:, min(stage, LASTING - 1)]
            mixed = (self._earlier_shares(stage) * said).sum(1)
        is_known = np.isfinite(self.first + mixed).all(1) & is_wanted
        return self.lessons.targets[is_known], self.first[is_known], mixed[is_known]

    def _present_shares(self, stage: int) -> Float64Array:
        if stage == LASTING:
            return self._lasting_shares()
        kinds = {"has_classes": self.has_classes, "has_model": self.has_model}
        return present_shares(self.said, stage, self.lessons.targets, **kinds)

    def _earlier_shares(self, stage: int) -> Float64Array:
        if stage == LASTING:
            return self._lasting_shares()
        return earlier_shares(self._losses(stage), has_model=self.has_model)

    def _lasting_shares(self) -> Float64Array:
        return lasting_shares([*map(self._losses, range(LASTING))])

    def _losses(self, stage: int) -> Float64Array:
        return log_losses(self.said, stage, self.lessons.targets, has_classes=self.has_classes)
