"""Protects a model from honest neighbours whose models are ruined or new.

Normally an exchange weighs both models by their samples. That is wrong if training has ruined one
of them, or if one has just begun to learn. The end that replies knows both sides, so it corrects
the weights: it claims the maximum number of samples (CLAIM_ALL) or only one (CLAIM_ONE). Both ends
weigh by this claim. Such exchanges do not change the control variates, so their weighted sum over
the cluster stays zero.

A harmful delta can also arrive in a reply, when the weights are fixed already. Then this end
changes the anchor, as the link requires, but not its model. From then on it claims CLAIM_ALL on
this link, until the neighbour's model is close again.

If both ends claim that, each model suits its own rows: the devices differ, and have drifted apart.
Then the limit for usual deltas applies, as if they had never been apart.
"""

import math
from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.kernels.engine import scatter
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme
from gossipfl.protocol.wire.messages import SAMPLES_MAX

CLAIM_ALL: Final = SAMPLES_MAX
CLAIM_ONE: Final = 1
# Limits for the relative loss after adopting a neighbour's delta. Above the limit, the delta is
# harmful. Between nodes that hold two of ten classes each, the relative loss stays below RUIN.
RUIN: Final = 3.0
# The limit on new links, and for neighbours that have sent a harmful delta.
RUIN_UNKNOWN: Final = 1.0
# The limit for deltas of usual length, as between nodes that hold one class each, and in a node's
# first rounds, when the loss varies strongly. If the node's own loss is above 1, the limit is
# multiplied by it, because such a model has little to lose.
RUIN_USUAL: Final = 100.0
# Without a loss, a delta of this many times the length of the model has the relative loss 1.
DELTA_MAX: Final = 20.0
# A delta is long if its norm is above this multiple of the usual norm.
LONG: Final = 3.0
# Share of the usual norm that each exchange keeps.
MEMORY: Final = 0.9
# Successive exchanges without a long delta until a neighbour is trusted again.
PROBATION: Final = 10
# On a new link, the length of a delta shows how far a model is from the initial one. A model is
# ahead of another if its delta is this many times as long.
AHEAD: Final = 4.0
# A node with fewer rounds may be new in an older cluster. Then it follows its neighbours for
# `Replica.following_rounds`.
YOUNG_ROUNDS: Final = 20
# It stops following after this number of exchanges, if that is sooner. Exchanges bring the model,
# and at equal paces a round has two. So the rows of a slow node are not left out for hours.
YOUNG_EXCHANGES: Final = 2 * YOUNG_ROUNDS


class Health:
    """Checks what exchanges do to the model of one node.

    relative_loss: returns the loss of a model, float32[d], on a few of this node's rows, divided by
        the loss of a model that outputs only zeros.
    """

    def __init__(self, relative_loss: Callable[[Vector], float]) -> None:
        self._relative_loss = relative_loss
        self._usual_length = 0.0
        self._follows_until = 0
        self._exchanges_to_follow = 0
        self._doubted: dict[bytes, int] = {}
        # The record of the latest `answer` and its result of `_ruins`, for the merge that follows.
        self._answered: tuple[Applied, bool] | None = None

    def is_worse(self, model: Vector, initial: Vector) -> bool:
        """Whether `model` float32[d] is worse than the initial model, and worse than a model
        that outputs only zeros.
        """
        limit = max(1.0, self._relative_loss(initial))
        return not self._relative_loss(model) <= limit  # also if the loss is NaN

    def doubts(self, link: bytes) -> bool:
        """Whether the neighbour sent a harmful delta, and its model has not been close since."""
        return link in self._doubted

    def follow(self, replica: Replica) -> None:
        """Give our model almost no weight for some rounds, because it starts anew."""
        self._follows_until = replica.rounds + replica.following_rounds
        self._exchanges_to_follow = YOUNG_EXCHANGES

    def claim(self, replica: Replica, link: bytes, ours: Side) -> Side:
        """Our side with corrected samples, before theirs is known."""
        if link in self._doubted:
            return Side(CLAIM_ALL, 0, ours.payload)
        follows = replica.rounds < self._follows_until and self._exchanges_to_follow > 0
        if follows:
            return Side(CLAIM_ONE, 0, ours.payload)
        return ours

    def answer(
        self, replica: Replica, scheme: Scheme, link: bytes, record: Applied, theirs: Delta
    ) -> Side:
        """Our side of the record with corrected samples, when theirs is known."""
        ours = self.claim(replica, link, record.ours)
        mix = scheme.mix(record, theirs, True)
        ruins = self._ruins(replica, link, record, mix)
        self._answered = record, ruins
        if ruins:
            return Side(CLAIM_ALL, 0, ours.payload)
        has_claimed = ours is not record.ours
        if record.sequence == 1 and not has_claimed:
            if _is_ahead(replica, mix):
                return Side(CLAIM_ALL, 0, ours.payload)
            if _is_behind(replica, mix):
                return Side(CLAIM_ONE, 0, ours.payload)
        return ours

    def merge(
        self,
        replica: Replica,
        scheme: Scheme,
        link: bytes,
        anchor: Vector,
        record: Applied,
        theirs: Delta,
        ours_first: bool,
    ) -> None:
        """Like `Scheme.merge`, but a harmful delta changes only the anchor. `record.merged`
        stores which.
        """
        mix = scheme.mix(record, theirs, ours_first)
        is_long = self._is_long(mix)
        record.merged = self._admits(replica, link, record, mix)
        if not record.merged:
            scheme.mix_anchor(anchor, mix)
            return
        self._note_length(_length(mix))
        self._exchanges_to_follow = max(self._exchanges_to_follow - 1, 0)
        if record.sequence == 1 and _is_behind(replica, mix):
            self.follow(replica)
        if is_long and replica.rounds >= YOUNG_ROUNDS:
            # The anchor is still far from both models, so it is left out of the average.
            scheme.mix_replica(replica, link, mix)
            scheme.mix_anchor(anchor, mix)
        else:
            scheme.merge(replica, link, anchor, record, theirs, ours_first)

    def _admits(self, replica: Replica, link: bytes, record: Applied, mix: Mix) -> bool:
        """Whether the exchange may change our model."""
        answered, ruins = self._answered or (None, False)
        self._answered = None
        if answered is not record:
            ruins = self._ruins(replica, link, record, mix)
        if ruins:
            self._doubted[link] = PROBATION
            return False
        if link in self._doubted:
            self._count_probation(link, mix)
        # If both ends claim CLAIM_ALL, they get equal weights. Otherwise their models would never
        # approach.
        if record.theirs.samples == CLAIM_ALL:
            return True
        if record.ours.samples == CLAIM_ALL:
            return False
        neighbour_is_new = record.sequence == 1 and _is_ahead(replica, mix)
        return not neighbour_is_new

    def _count_probation(self, link: bytes, mix: Mix) -> None:
        """Count an exchange with a doubted neighbour. A long delta restarts its probation."""
        if self._is_long(mix):
            self._doubted[link] = PROBATION
        else:
            self._doubted[link] -= 1
        if not self._doubted[link]:
            del self._doubted[link]

    def _ruins(self, replica: Replica, link: bytes, record: Applied, mix: Mix) -> bool:
        """Whether the neighbour's delta would ruin our model.

        The delta is applied in full, whatever its weight, because small damage adds up over many
        merges.
        """
        loss = self._loss_after(replica, mix)
        if loss <= RUIN_UNKNOWN:  # the strictest limit; almost all exchanges pass it
            return False
        own_loss = max(1.0, self._relative_loss(replica.parameters))
        is_mutual = link in self._doubted and record.theirs.samples == CLAIM_ALL
        if replica.rounds < YOUNG_ROUNDS or own_loss > 1 or is_mutual or not self._is_long(mix):
            limit = RUIN_USUAL * own_loss
        elif record.sequence == 1 or link in self._doubted:
            limit = RUIN_UNKNOWN
        else:
            limit = RUIN
        return not loss <= limit  # also if the loss is NaN

    def _loss_after(self, replica: Replica, mix: Mix) -> float:
        adopted = replica.parameters.copy()
        scatter.scatter_add(adopted, mix.theirs.indices, mix.theirs.values, 1.0)
        scatter.scatter_add(adopted, mix.ours.indices, mix.ours.values, -1.0)
        return self._relative_loss(adopted)

    def _is_long(self, mix: Mix) -> bool:
        usual = self._usual_length
        return usual > 0 and _length(mix) > LONG * usual

    def _note_length(self, length: float) -> None:
        usual = self._usual_length or length
        limited = min(length, LONG * usual)
        self._usual_length = MEMORY * usual + (1 - MEMORY) * limited


class AppHealth(Health):
    """`Health` for an app, whose loss is not at hand and whose weights can have any scale.

    Only a model that is not finite is ruined. A delta is harmful if it is far longer than the
    model that this node has trained. A node without rows knows no scale.
    """

    def __init__(self, has_rows: Callable[[], bool]) -> None:
        super().__init__(lambda model: 0.0 if np.isfinite(model).all() else math.inf)
        self._has_rows = has_rows
        self._model_length = 0.0
        self._used_links: set[bytes] = set()

    def claim(self, replica: Replica, link: bytes, ours: Side) -> Side:
        """A link's first request leaves the control variate alone.

        If it crosses the neighbour's, only one end may merge, and the sum would not stay zero.
        """
        if link not in self._used_links:
            self._used_links.add(link)
            ours = Side(ours.samples, 0, ours.payload)
        return super().claim(replica, link, ours)

    def answer(
        self, replica: Replica, scheme: Scheme, link: bytes, record: Applied, theirs: Delta
    ) -> Side:
        self._used_links.add(link)
        return super().answer(replica, scheme, link, record, theirs)

    def _loss_after(self, replica: Replica, mix: Mix) -> float:
        length = mix.theirs.norm()
        if length > self._model_length:  # rare, so a large model is seldom read for this
            with np.errstate(over="ignore"):
                self._model_length = float(np.linalg.norm(replica.parameters))
        knows_scale = replica.rounds > 0 and self._has_rows()
        if math.isfinite(length) and not knows_scale:
            return 0.0
        return length / (DELTA_MAX * (1 + self._model_length))


def _length(mix: Mix) -> float:
    return max(mix.ours.norm(), mix.theirs.norm())


def _is_ahead(replica: Replica, mix: Mix) -> bool:
    """Whether the first exchange of a link shows that only our model has learnt much."""
    return replica.rounds >= YOUNG_ROUNDS and mix.ours.norm() > AHEAD * mix.theirs.norm()


def _is_behind(replica: Replica, mix: Mix) -> bool:
    """Whether the first exchange of a link shows that only the neighbour's has learnt much."""
    return replica.rounds < YOUNG_ROUNDS and mix.theirs.norm() > AHEAD * mix.ours.norm()
