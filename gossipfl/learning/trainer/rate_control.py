"""Lowers the learning rate of a node whose training diverges.

If a round diverges, the node drops its steps, lowers its limit and repeats the round from the same
model. Later it doubles the limit again, as long as this does not increase the training loss, up to
half of the cluster's rate. It does not return to the full rate, because diverging steps can ruin a
model permanently: hidden units that no row activates any more learn nothing.
"""

import math
from collections.abc import Callable
from typing import Final

import numpy as np
from attrs import define

from gossipfl.common.arrays import Vector
from gossipfl.learning.learner import Fit, Learner, RateLimited
from gossipfl.learning.trainer.training import TrainingDiverged

# After a cut to one half, steps often still oscillate. After a cut to a quarter, they rarely do.
CUT: Final = 4.0
# If even this rate diverges, the cause is the scale of the readings.
RATE_MIN: Final = 1e-12
# Number of fits before a limit is judged. It is doubled each time a higher limit was harmful.
TRIAL_FITS: Final = 100
TRIAL_FITS_MAX: Final = 100_000
# Number of fits between two models that are kept for a restart. Checking a model takes a forward
# pass.
KEPT_EVERY: Final = 50
# Noise can increase the mean training loss by up to this factor.
TOLERANCE: Final = 1.05


@define(kw_only=True)
class _Trial:
    """Fits with one limit.  before: mean loss with half of it, if the limit was doubled."""

    length: int = TRIAL_FITS
    before: float | None = None
    fits: int = 0
    total: float = 0.0

    def note(self, loss: float) -> float | None:
        """Count a fit. Returns the mean loss, or None until there are enough fits."""
        self.fits += 1
        self.total += loss
        return self.total / self.fits if self.fits >= self.length else None

    def following(self, *, failed: bool) -> _Trial:
        """The next trial, which is longer if a doubled limit was harmful."""
        longer = failed and self.before is not None
        return _Trial(length=min(2 * self.length, TRIAL_FITS_MAX) if longer else self.length)


class RateControl:
    """Fits a learner. One call at a time.

    restored: f32[d], the last sound model, if the latest fit started from it instead of its
        argument. Otherwise None.
    dropped: number of fits that diverged.
    fits: number of the other ones.
    sound: f32[d], the model of the latest check that it passed, or None.

    Learners of other frameworks choose their own rates, and their errors are passed on.
    """

    def __init__(self, learner: Learner, initial: Callable[[], Vector]) -> None:
        """initial: returns the cluster's initial model."""
        self.restored: Vector | None = None
        self.dropped = 0
        self._learner = learner
        self._limited = learner if isinstance(learner, RateLimited) else None
        self._initial = initial
        self.fits = 0
        self.sound: Vector | None = None
        self._trial = _Trial()

    @property
    def rate(self) -> float | None:
        """The learning rate of this node, or None if the learner chooses it."""
        if self._limited is None:
            return None
        return min(self._limited.settings.learning_rate, self._limited.rate_limit)

    @property
    def is_limited(self) -> bool:
        """Whether the rate is lower than the cluster's."""
        return self._limited is not None and self.rate != self._limited.settings.learning_rate

    @property
    def constant_loss(self) -> float | None:
        """The training loss of the best constant output, or None if only an app knows it."""
        return self._limited.constant_loss if self._limited else None

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Train as `Learner.fit` does, with a lower rate if necessary.

        If `parameters` themselves have diverged, for example by merges, the fit starts from the
        last sound model. It then omits the correction, which results from the same merges. Raises
        TrainingDiverged if no rate helps, and TrainingFailed like the learner.
        """
        start = parameters
        self.restored = None
        while True:
            try:
                fit = self._learner.fit(start, correction)
            except TrainingDiverged:
                self.dropped += 1
                if self._limited is None:
                    raise
                self._lower(self._limited)
                if self.restored is None and not self._limited.is_sound(parameters):
                    self._limited.step_back()
                    start = self._initial() if self.sound is None else self.sound
                    self.restored = start
                    correction = np.zeros_like(correction)
            else:
                if self._limited is not None:
                    self._keep(self._limited, fit)
                return fit

    def forget(self) -> None:
        """Discard the optimizer's state and the limit that earlier models have caused."""
        if self._limited is not None:
            self._limited.step_back()
            self._limited.rate_limit = math.inf
            self._trial = _Trial()

    def _keep(self, learner: RateLimited, fit: Fit) -> None:
        self.fits += 1
        if self.fits % KEPT_EVERY == 0 and learner.is_sound(fit.parameters):
            self.sound = fit.parameters
        if learner.rate_limit < math.inf:
            self._note(learner, fit.loss)

    def _lower(self, learner: RateLimited) -> None:
        rate = min(learner.settings.learning_rate, learner.rate_limit)
        if rate <= RATE_MIN:
            raise TrainingDiverged(
                "training diverges at any learning rate: the readings are too large as they are; "
                "make a cluster that standardises them (--standardise feature)"
            )
        learner.rate_limit = rate / CUT
        self._trial = self._trial.following(failed=True)

    def _note(self, learner: RateLimited, loss: float) -> None:
        """At the end of a trial, halve a limit that was harmful, or try a doubled one."""
        trial = self._trial
        mean = trial.note(loss)
        if mean is None:
            return
        if trial.before is not None and mean > TOLERANCE * trial.before:
            learner.rate_limit /= 2
            self._trial = trial.following(failed=True)
        else:
            self._trial = trial.following(failed=False)
            highest = learner.settings.learning_rate / 2
            if learner.rate_limit < highest:
                learner.rate_limit = min(highest, 2 * learner.rate_limit)
                self._trial.before = mean
