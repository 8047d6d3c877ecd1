"""A node's model, and how merges and training change it."""

from functools import lru_cache
from typing import TYPE_CHECKING, Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.kernels.engine import scatter, updates
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.compression.scales import decode_activity, encode_activity
from gossipfl.protocol.gossip.activity import Activity
from gossipfl.protocol.gossip.guard import ResidualGuard
from gossipfl.protocol.gossip.reuse import UpdateReuse

if TYPE_CHECKING:
    from gossipfl.protocol.gossip.robust_mixing import RobustMixing

# Memory of the mean over the node's own models, in rounds without an exchange.
AVERAGE_MEMORY: Final = 0.9
# Memory of the mean over the anchors of a few links. Anchors change slowly, so it is shorter.
# Otherwise training would start from an outdated model.
ANCHORS_MEMORY: Final = 0.8
# From this round on, predictions use a mean over a quarter of the further rounds, at most 50. Then
# models hardly improve from round to round, and their random differences cost more than a delay.
# The mean starts again when the model changes much, for example because a link was cold.
STEADY_ROUNDS = 100
STEADY_PART = 4
STEADY_MAX = 50
# After a shift, an anchor is left out of the average while it lacks more than this share of the
# shift, for at most SHIFT_ROUNDS.
SHIFT_MISSING: Final = 0.1
SHIFT_ROUNDS: Final = 100
# Part of the control variate that is removed in each round while nodes are idle: IDLE times their
# share of all nodes, at most IDLE_MAX. Also in the next rounds, because they bring theirs back.
# With a larger part, less is corrected. With a smaller one, models drift further.
IDLE = 0.06
IDLE_MAX = 0.01
IDLE_ROUNDS = 500
# What remains of the sum would add up over millions of rounds.
ALWAYS: Final = 1e-4


class Replica:
    """The model x, its control variate h, and the average that is used for predictions.

    parameters: x, float32[d]. Local training and merges add to it, in any order.
    control: h, float32[d], the control variate. Training adds it outside the optimizer (Scaffnew,
        arXiv:2202.09357; here h follows from the displacements of merges).
    anchored: float32[d], a running mean of the anchors of used links. It is closer to the mean of
        all models than x, because anchors lack the local differences that were not sent yet. While
        the node has no exchanges, and in open clusters, it is a running mean of x.
    average: float32[d], the model for predictions. It is the same array as `anchored` until
        STEADY_ROUNDS, and always in open clusters. Then it is a running mean of it.
    has_exchanged: whether there was an exchange since the last round.
    samples: number of training rows, which is this node's weight in merges.
    step_size: sum of the learning rates of the latest local steps. A displacement divided by it is
        a gradient. So h stays a gradient, and a learning-rate schedule needs no rescaling.
    reuse: the last update, which a node that is slower than its neighbours adds again.
    robust: limits the pull of neighbours that are not trusted; None in closed clusters.
    shifts: number of large displacements since the start, see `shift`.
    needs_checks: whether the effect of an exchange depends on the neighbour or the anchor.
    """

    # Rounds for which a new model follows its neighbours, see health.py.
    following_rounds = 20

    def __init__(
        self,
        initial: Vector,
        *,
        samples: int,
        step_size: float,
        activity: float,
        robust: "RobustMixing | None" = None,
    ) -> None:
        self.parameters = initial.copy()
        self.control = np.zeros_like(initial)
        self.anchored = self.average = initial.copy()
        self._anchors_memory = ANCHORS_MEMORY
        self._average_memory = AVERAGE_MEMORY
        self._is_held = False
        self.rounds = 0
        self.has_exchanged = False
        self.samples = samples
        self.step_size = step_size
        self.activity = Activity(activity)
        self.guard = ResidualGuard()
        self.reuse = UpdateReuse()
        self.robust = robust
        self._shift: Vector | None = None
        self._shifted = 0
        self.shifts = 0
        self._idle = 0.0
        self._idle_at = 0
        self._control_kept = np.float32(1)  # by the latest `fade`
        self.needs_checks = robust is not None

    def start(self) -> Vector:
        """The model from which local training starts (not a copy).

        It is the mean of the anchors if there were exchanges since the last round. As with error
        feedback (arXiv:1901.09847), gradients are computed at the model that the neighbours know.
        The rest is kept in x.
        """
        return self.anchored if self.has_exchanged else self.parameters

    def newest(self) -> Vector:
        """The model with all training so far, also what no neighbour has yet (not a copy)."""
        return self.parameters

    def denser_ratio(self, residual: float) -> float | None:
        """The keep ratio for a residual of this length, or None for that of the cluster."""
        return None

    def count_request(self, samples: int) -> bool:
        """Count a request of a neighbour with these samples. Returns whether it stands for a round.

        Each does, because a round opens one exchange.
        """
        return True

    def note_anchor(self, anchor: Vector) -> None:
        """An exchange has changed a link's anchor to this value, float32[d]."""
        if self.robust is None and not self.is_outdated(anchor):
            self.has_exchanged = True
            self._average_in(anchor, self._anchors_memory)

    def merge_all(
        self,
        anchor: Vector,
        ours: Delta,
        theirs: Delta,
        our_weight: float,
        their_weight: float,
        activity: float,
        ours_first: bool,
    ) -> None:
        """`merge`, `Scheme.mix_anchor` and `note_anchor` in one kernel call.

        The arguments are the anchor and the fields of a `Mix`.
        """
        scatter.merge(
            self.parameters,
            self.control,
            activity,
            self.anchored,
            _share(self.rounds, self._anchors_memory),
            anchor,
            (theirs.indices, theirs.values, their_weight),
            (ours.indices, ours.values, our_weight),
            ours_first,
        )
        self.has_exchanged = True
        if activity:
            self.activity.touched += len(theirs.indices) + len(ours.indices)

    def hold_average(self) -> None:
        """The last round has ended. Late exchanges no longer change the model for predictions."""
        self.average = self.average.copy()
        self._is_held = True

    def restore(self, model: Vector) -> None:
        """Replace the model by an earlier one, float32[d]."""
        self.parameters[:] = self.anchored[:] = self.average[:] = model
        self.control[:] = 0
        self.reuse.forget()

    def shift(self, displacement: Vector) -> None:
        """Add a large displacement, float32[d], when a release is adopted or undone."""
        self.parameters += displacement
        self.shifts += 1
        self.anchored = self.average = self.parameters.copy()
        self.note_shift(displacement)

    def note_shift(self, displacement: Vector) -> None:
        """The model has moved by this displacement, float32[d], without exchanges with neighbours.

        The links receive it gradually, in their next deltas. Until their anchors have most of it,
        they are left out of the average.
        """
        # Scaled like this, its dot product with a difference is the share of the shift in it.
        squared_length = float(displacement @ displacement)
        self._shift = displacement / np.float32(squared_length) if squared_length > 0 else None
        self.needs_checks = True
        self._shifted = self.rounds
        self.reuse.forget()

    def is_outdated(self, anchor: Vector) -> bool:
        """Whether the anchor does not contain the last shift yet."""
        if self._shift is None or self.rounds - self._shifted >= SHIFT_ROUNDS:
            self._shift = None
            self.needs_checks = self.robust is not None
            return False
        missing_share = float((self.parameters - anchor) @ self._shift)
        return missing_share > SHIFT_MISSING

    def adopt(self, model: Vector) -> None:
        """A seed or a rule has given this model, float32[d]. The next training starts from it."""
        self.has_exchanged = True
        self.anchored[:] = model
        self.reuse.forget()
        if not self._is_held:
            self.average[:] = model

    def correction(self) -> Vector:
        """h for the next training (not a copy)."""
        if self.robust is not None:
            self.robust.cap(self.control)
        return self.control

    def activity_code(self) -> int:
        """The gain of the control variate, encoded for messages; 0 switches it off."""
        if self.step_size <= 0:
            return 0
        # Robust mixing limits h. There, the larger gain for rare corrections was never better.
        gain = self.activity.gain if self.robust is None else self.activity.phi
        code = encode_activity(self.guard.gain * gain / self.step_size)
        return max(1, code)  # the gain grows again only with exchanges that change h

    def trained(self, start: Vector, end: Vector, step_size: float) -> None:
        """Add the result of local training, which went from `start` to `end`. Merges may have
        happened meanwhile.
        """
        if self.robust is not None:
            self.robust.note_trained(end - start, self.control, step_size)
        updates.advance(self.parameters, start, end)
        self.step_size = step_size

    def keep_update(self, start: Vector, end: Vector, correction: Vector, step_size: float) -> None:
        """Keep the result of local training for reuse, if this node is slow.

        Training went from `start` to `end`, with `correction` as h. All are f32[d].
        """
        if self.reuse.is_slow:
            update = end - start - np.float32(step_size) * correction
            self.reuse.keep(update, start)

    def reuse_update(self) -> None:
        """Add the kept update again, in place of a round, if this node is slow."""
        update = self.reuse.take(self.start())
        if update is None:
            return
        self.parameters += update
        # In open clusters neighbours can fill h, and must not decide how often it is applied.
        if self.robust is None and self.step_size > 0:
            # h is applied, measured and reduced as in a round, so that rows times h sums to zero.
            self.parameters += np.float32(self.step_size) * self.control
            self.activity.end_round(len(self.parameters))
            self.control *= self._control_kept

    def merge(
        self, link: bytes, theirs: Delta, ours: Delta, weight: float, activity: float
    ) -> None:
        """x += weight * (theirs - ours), or the part of it that robust mixing allows."""
        if self.robust is None:
            self.displace(theirs, weight, ours, -weight, activity)
        else:
            their_weight, our_weight = self.robust.weigh(link, theirs, ours, weight)
            self.displace(theirs, their_weight, ours, -our_weight, activity)

    def fade(self, idle: float) -> None:
        """Reduce the control variate at the end of a round.

        The part of nodes that do not train is missing from the sum of all control variates, so the
        other models would drift.

        idle: their share of all nodes, 0 to 1.
        """
        if self.robust is not None:  # it limits the control variate
            return
        if idle > 0:
            self._idle_at = self.rounds
            self._idle = idle
        is_recent = self.rounds - self._idle_at <= IDLE_ROUNDS
        part = min(IDLE * self._idle, IDLE_MAX) if is_recent else 0.0
        self._control_kept = np.float32(1 - max(part, ALWAYS))
        self.control *= self._control_kept

    def rested(self) -> None:
        """A round had no training, so displacements cannot be converted to gradients."""
        self.step_size = 0.0
        self.reuse.forget()

    def granted(self, link: bytes) -> float:
        """The share of the link's displacements that is applied, from 0 to 1."""
        return 1.0 if self.robust is None else self.robust.share(link)

    def displace(
        self, delta: Delta, weight: float, other: Delta, other_weight: float, activity: float
    ) -> None:
        """Add both weighted deltas to x, and the same displacements times `activity` to h."""
        indices = delta.indices
        others = other.indices
        first = (indices, delta.values, weight)
        second = (others, other.values, other_weight)
        scatter.displace(self.parameters, self.control, activity, first, second)
        if activity:
            self.activity.touched += len(indices) + len(others)

    def end_round(self) -> bool:
        """End a round. Returns whether the guard halved the gain."""
        if not self.has_exchanged:
            self._average_in(self.parameters, self._average_memory)
        self.has_exchanged = False
        self.rounds += 1
        self.reuse.end_round()
        if self.step_size > 0:  # a node that rests keeps its gain for later
            self.activity.end_round(len(self.parameters))
        has_halved = self.guard.end_round()
        if self.rounds >= STEADY_ROUNDS and self.robust is None:
            self._steady()
        return has_halved

    def _steady(self) -> None:
        """Update the mean for predictions."""
        if self.average is self.anchored:
            self.average = self.anchored.copy()
            return
        steady_since = max(STEADY_ROUNDS, self._shifted)
        calm_rounds = min(self.rounds - steady_since, self.guard.calm_rounds)
        averaged_rounds = min(1 + calm_rounds / STEADY_PART, STEADY_MAX)
        updates.approach(self.average, self.anchored, 1 / averaged_rounds)

    def _average_in(self, model: Vector, longest: float) -> None:
        updates.approach(self.anchored, model, _share(self.rounds, longest))


@lru_cache(maxsize=4096)
def _share(rounds: int, longest: float) -> float:
    """The weight of a new model in the average, which starts as a plain mean."""
    return 1 - min(longest, 1 - 1 / (rounds + 1))


@lru_cache(maxsize=4096)
def shared_activity(ours: int, theirs: int) -> float:
    """The gain that both ends use: the smaller one. So the sum of n * h stays zero.

    Code 0 at either end switches the control variate off for this exchange.
    """
    if ours == 0 or theirs == 0:
        return 0.0
    return decode_activity(min(ours, theirs))
