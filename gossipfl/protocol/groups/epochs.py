"""The shares of an app, whose rounds are whole epochs.

An app makes few rounds, and each moves the model far. An update that waited unsent would be
trained again. So each share has the whole update, with one byte for each parameter:

- Each tensor has its own step, because an app's arrays can have any scale. So has each entry of
  a running statistic, because each channel has its own unit.
- Numbers are rounded at random. A seat with few rows would otherwise add only zeros.
- What exceeds the range is cut off and lost. The votes widen the range for the next round.

Calls, masks and the rule of `promise.py` are those of all groups.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.errors import RemoteProtocolError
from gossipfl.learning.learner import CountsRounds, Fit, Learner
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.protocol.groups.masks import Numbers
from gossipfl.protocol.groups.promise import joint
from gossipfl.protocol.groups.seat import PrivateSteps, Seat
from gossipfl.protocol.groups.session import RENEWS, STEP_MIN, Session, Terms
from gossipfl.protocol.wire.groups import GroupBegin

# The first step suits the usual networks. A step that is too small shortens one epoch, whereas a
# large one would add noise to the model.
FIRST_STEP: Final = 2e-4
STEP_MAX: Final = 1e9
# Votes count in these parts of a doubling. A seat can vote for only one part less: those with few
# rows would prefer a far smaller step, and the numbers of the others would be cut off.
VOTES_A_DOUBLING: Final = 4
SUM_MAX: Final = 127
SEED_BYTES: Final = 16


class EpochSession(Session):
    """A share has the update, a vote on each step, and `RENEWS`."""

    def __init__(self, terms: Terms, begin: GroupBegin) -> None:
        super().__init__(terms, begin)
        self.bits = 8
        self.levels = SUM_MAX // self._size
        self._starts = np.union1d(terms.ends[:-1], terms.statistics)
        self._lengths = np.diff(self._starts, append=len(self.model))
        self._steps = np.full(len(self._starts), FIRST_STEP)

    def read(self, packed: bytes) -> Numbers:
        count = len(self.model) + len(self._steps) + 1
        if len(packed) != count:
            raise RemoteProtocolError(f"a share or sum must have {count} numbers")
        return np.frombuffer(packed, np.int8)

    def expand(self, numbers: Numbers) -> Vector:
        update = self._step_of_each()
        update *= numbers[: len(update)]
        return update

    def _step_of_each(self) -> Vector:
        return np.repeat(self._steps.astype(np.float32), self._lengths)

    def rounded(self, update: Vector, rng: np.random.Generator) -> Numbers:
        """The numbers for a weighted update f32[d], without `RENEWS`."""
        with np.errstate(over="ignore", divide="ignore"):
            exact = update / self._step_of_each()
            excess = np.log2(np.maximum.reduceat(np.abs(exact), self._starts) / self.levels)
        votes = np.ceil(VOTES_A_DOUBLING * excess).clip(-1, self.levels)
        exact += rng.random(len(exact), np.float32)
        np.floor(exact, out=exact).clip(-self.levels, self.levels, out=exact)
        return np.concatenate([exact, votes], dtype=np.int8, casting="unsafe")

    def _adapt(self, numbers: Numbers, update: Vector) -> None:
        votes = numbers[len(update) : RENEWS] / self._size
        self._steps = (self._steps * 2 ** (votes / VOTES_A_DOUBLING)).clip(STEP_MIN, STEP_MAX)


class EpochSeat(Seat):
    """It keeps nothing of an update for later shares."""

    kind_of_session = EpochSession

    @property
    def epochs(self) -> int | None:
        """The epochs behind the session's model, which all seats count alike."""
        if self.session is None:
            return None
        return joint(self.pledges).rounds + self.session.sums

    def train(
        self, learner: Learner, rates: RateControl, private: PrivateSteps | None
    ) -> tuple[Vector, Fit]:
        session = self.session
        epochs = self.epochs
        assert session is not None
        assert epochs is not None
        assert isinstance(learner, CountsRounds)
        learner.note_rounds(epochs)
        fit = rates.fit(session.model, np.zeros_like(session.model))
        with np.errstate(over="ignore"):  # `rounded` cuts it off
            return fit.parameters - session.model, fit

    def _rounded(self, update: Vector) -> Numbers:
        assert isinstance(self.session, EpochSession)
        rng = np.random.default_rng(int.from_bytes(self._random_bytes(SEED_BYTES)))
        return self.session.rounded(self._weight() * update, rng)

    def _note_sum(self, gain: np.float32) -> None:
        pass
