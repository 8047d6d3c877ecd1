"""The rounds of a node that runs an app: an epoch, exchanges with its neighbours, an evaluation.

`protocol/gossip/epochs.py` has the reasons. Neighbours answer while they train, so a slow one
delays no exchange.
"""

import math
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Final

import trio

from gossipfl.common.conditions.language import FINISHED
from gossipfl.errors import TrainingFailed
from gossipfl.gossip.links.job_messages import Rollouts
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.loop.judge import Judge
from gossipfl.gossip.loop.rounds import Rounds
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.learning.divergence import (
    GROWTH,
    OVERSIZED,
    SETBACK_ROUNDS,
    USELESS,
    USELESS_ROUNDS,
    describe_divergence,
    has_collapsed,
    has_lost_all,
    is_setback,
    is_useless,
    may_be_chance,
)
from gossipfl.learning.learner import Evaluation
from gossipfl.protocol.compression.scales import SCALE_MAX
from gossipfl.protocol.gossip.epochs import EXCHANGES_MAX, EpochReplica
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import until_set
from gossipfl.runtime.state.journal import RETRY_S
from gossipfl.runtime.state.saved import Kept

# Name under which the store keeps `Trainings.made`.
EPOCHS: Final = "epochs"
# Pauses vary by this share. With more, some nodes would make several epochs in one of another.
PAUSE_SPREAD: Final = 0.25
# A shorter interval is meant to limit the pace, and not to spare the device. So the time of a round
# counts toward it.
RESTFUL_S: Final = 1.0
# Looks for the epochs of neighbours, during the longest wait.
LOOKS: Final = 20
# A difference that needs this number of exchanges is reported.
EXCESS: Final = 100
# An answer is late after this multiple of the median time of the recent ones.
LATE: Final = 4
RECENT_ANSWERS: Final = 9
PATIENCE_MAX_S: Final = 60.0


class EpochRounds(Rounds):
    """`Rounds` for an `EpochReplica`."""

    _nursery: trio.Nursery

    def __init__(
        self, context: Context, peers: Peers, model: NodeModel, releases: Rollouts, judge: Judge
    ) -> None:
        super().__init__(context, peers, model, releases, judge)
        assert isinstance(model.mixer.replica, EpochReplica)
        self._replica = model.mixer.replica
        self._initial = context.agreement.initial
        self._is_plain = context.agreement.scheme == "plain"
        self._has_spread = False
        self._begun_s = trio.current_time()
        self._former_middle_s = -math.inf
        self._is_in_step = True
        self._setbacks = 0
        self._setback_loss: float | None = None  # at the first review of the present setback
        self._untrained: Evaluation | None = None
        self._divergence: str | None = None
        self._useless_rounds = 0
        self._is_useless = False
        self._measured_exchanges = 0
        self._journal = context.journal
        assert self._app is not None
        trainings = self._trainings = self._app.trainings
        # Release 0.13 counted only in groups. Elsewhere, any round can have been a training.
        uncounted = 0 if context.agreement.has_groups else self._replica.rounds
        trainings.made = trainings.stored = context.saved.kept.get(EPOCHS, uncounted)
        if trainings.planned is not None:
            self._journal.put(Kept(EPOCHS, trainings.made, can_wait=True))
            # The rounds that a kill has lost are not made again.
            self._replica.rounds = max(self._replica.rounds, trainings.made)

    async def _settle(self, settle_s: float) -> None:
        """Wait briefly for a first link, so that nodes that start together train together."""
        least_s = 0.0 if self._replica.rounds else settle_s
        with trio.move_on_after(max(least_s, self._patience_s(settle_s))):
            while not self._mesh:
                await self._mesh.changed.wait()

    def _random_pause_s(self, mean_s: float) -> float:
        pause_s = mean_s * float(self._rng.uniform(1 - PAUSE_SPREAD, 1 + PAUSE_SPREAD))
        if mean_s >= RESTFUL_S:
            return pause_s
        return max(0.0, self._begun_s + pause_s - trio.current_time())

    async def _wait_for_round(self) -> None:
        await super()._wait_for_round()
        self._begun_s = trio.current_time()

    async def _run_round(self, nursery: trio.Nursery) -> None:
        self._nursery = nursery
        self._has_spread = False
        await super()._run_round(nursery)

    async def _learn(self) -> None:
        """After the last training, the node only exchanges. These are no rounds."""
        if not self._trainings.are_over:
            await super()._learn()
            return
        self._replica.rested()
        self._replica.fade(1.0)
        if self._divergence is None and not self._until_finished.cancel_called:
            self._replica.predict_with(None)  # only rounds would move the mean
        await self._measure_news()

    async def _measure_news(self) -> None:
        if self._mixer.applied > self._measured_exchanges:
            self._measured_exchanges = self._mixer.applied
            await self._try_to_measure()

    async def _count_training(self) -> None:
        trainings = self._trainings
        is_saved = trainings.planned is None or trainings.stored == trainings.made
        self._journal.put(Kept(EPOCHS, trainings.made, can_wait=is_saved))
        while not is_saved:
            with trio.CancelScope(shield=True):  # a stop would lose a training that has counted
                is_saved = await self._journal.save()
            if not is_saved:
                await trio.sleep(RETRY_S)
        trainings.stored = trainings.made

    def _rounds_of_app(self) -> int:
        """Pauses must not move a schedule beyond its end."""
        return self._replica.rounds if self._trainings.planned is None else self._trainings.made

    def _note_pause(self) -> None:
        progress = self._progress
        if not self._trainings.are_over:
            super()._note_pause()
        elif progress.pause is not FINISHED:
            self._note_activity(is_paused=True)
            progress.pause = FINISHED
            progress.state = "resting"
            self._observer.emit("training.ended", reason=FINISHED.reason)

    async def _train(self) -> bool:
        self._replica.note_neighbours([peer.samples for peer in self._candidates()])
        if not await super()._train():
            await self._review_failure()
            return False
        self._progress.trouble = self._describe_trouble()
        if not self._learner.samples:
            self._replica.rested()
        elif not self._fallback.replaces_neighbours():
            epoch_s = trio.current_time() - self._begun_s
            await self._spread(epoch_s)
            await self._await_epochs(epoch_s)
        return True

    async def _spread(self, epoch_s: float) -> None:
        """Exchange with one neighbour after the other.

        Each open request gives away a part of the same epoch, so several at once would overshoot.
        That is also why a late answer ends the exchanges of this round.
        """
        self._has_spread = True
        for neighbour in self._choose_neighbours():
            if neighbour not in self._candidates():  # the link has ended meanwhile
                continue
            is_repeated = self._mixer.owes_answer(neighbour)
            await self._offer(self._nursery, neighbour)
            if is_repeated or not self._mixer.owes_answer(neighbour):
                continue
            with trio.move_on_after(max(epoch_s, self._answer_patience_s())) as waiting:
                await neighbour.answered.wait()
            if waiting.cancelled_caught:
                return

    def _answer_patience_s(self) -> float:
        """Seconds after which an answer is late. That is relative to the usual ones.

        On an overloaded computer all answers are slow. If no node waited for them, epochs would
        follow each other without averaging, and a high learning rate would ruin the model.
        """
        recent_ms = [*islice(reversed(self._mixer.latencies.newest_ms), RECENT_ANSWERS)]
        if not recent_ms:
            return self._config.resend_s
        usual_s = sorted(recent_ms)[len(recent_ms) // 2] / 1000
        patience_s = min(LATE * usual_s, PATIENCE_MAX_S)
        return max(patience_s, self._config.membership.probe_timeout_s)

    async def _await_epochs(self, epoch_s: float) -> None:
        """Wait for the epochs of neighbours with a like pace, at most half as long as ours took.

        An epoch that starts without theirs repeats their progress, so the mean of all models
        overshoots. Nodes that have once waited for each other go on together. After a longer
        wait, the neighbour would take our epoch for an old one, and both would take turns.
        """
        middle_s = self._begun_s + epoch_s / 2
        former_s = self._former_middle_s
        self._former_middle_s = middle_s
        # If all nodes waited in vain for equally long, they would stay apart.
        looks = LOOKS if self._is_in_step else self._rng.integers(1, LOOKS + 1)
        look_s = epoch_s / 2 / LOOKS
        with trio.move_on_after(int(looks) * look_s) as waiting:
            while any(former_s <= end_s < middle_s for end_s in self._epoch_ends_s()):
                with until_set(self._progress.prompted):  # as by a neighbour's request
                    await trio.sleep(look_s)
        self._is_in_step = not waiting.cancelled_caught

    def _epoch_ends_s(self) -> list[float]:
        """When each neighbour that trains has sent its latest epoch."""
        training = (peer for peer in self._candidates() if not (peer.follows or peer.rests))
        return [peer.requested_s or peer.since_s for peer in training]

    def _choose_neighbours(self) -> list[Neighbour]:
        """Ready ones, by default in random order. Those that only follow then come last."""
        ready = [peer for peer in self._candidates() if self._is_ready(peer)]
        ready.sort(key=lambda peer: (peer.follows, self._rng.random()))
        chosen: list[Neighbour] = []
        while ready and len(chosen) < (1 if self._is_plain else EXCHANGES_MAX):
            chosen.append(self._selector.choose(ready[0], ready, self._mixer.describe))
            ready.remove(chosen[-1])
        if self._pace is not None:
            self._pace.take_new_links()
            self._pace.exchanges_a_round = max(1, len(chosen))
        return chosen

    async def _exchange(self, nursery: trio.Nursery, *, is_quiet: bool) -> None:
        await super()._exchange(nursery, is_quiet=is_quiet or self._has_spread)

    async def _measure(self) -> None:
        try:
            await super()._measure()
        except TrainingFailed:
            await self._review_failure()
            raise
        await self._watch_setbacks()
        await self._watch_chance()

    def _describe_trouble(self) -> str | None:
        useless = USELESS if self._is_useless else None
        return self._divergence or self._describe_excess() or useless

    async def _watch_chance(self) -> None:
        """Report a model that stays as bad as the untrained one, or that ends so.

        A network that dies in its first epochs has no setback, because it never was good.
        """
        progress = self._progress
        rounds = self._replica.rounds
        is_last = self._until_finished.cancel_called or rounds == self._config.rounds
        loss = progress.validation_loss
        if loss is None or not (is_last or rounds > USELESS_ROUNDS):
            return
        rows = progress.validation_rows or 0
        present = Evaluation(loss=loss, accuracy=progress.accuracy, error=None, samples=rows)
        if self._untrained is None and may_be_chance(present):
            with suppress(TrainingFailed):
                self._untrained = await self._run_blocking(self._learner.evaluate, self._initial())
            await super()._measure()  # some apps store the arrays of their last evaluation
        is_bad = self._untrained is not None and is_useless(present, self._untrained)
        self._useless_rounds = self._useless_rounds + 1 if is_bad else 0
        was_useless = self._is_useless
        self._is_useless = is_bad and (is_last or self._useless_rounds >= USELESS_ROUNDS)
        if progress.trouble in (None, USELESS):
            progress.trouble = USELESS if self._is_useless else None
        if self._is_useless and not was_useless:
            self._observer.emit("training.useless", error=USELESS)

    async def _watch_setbacks(self) -> None:
        loss = self._progress.validation_loss
        best = self._best.kept
        if loss is None or best is None:
            return
        self._setbacks = self._setbacks + 1 if is_setback(loss, best.loss) else 0
        if not self._setbacks:
            self._setback_loss = None
        is_due = self._setbacks >= SETBACK_ROUNDS or self._has_grown(loss)
        if self._divergence is None and not is_due:
            return
        former = self._divergence
        with suppress(TrainingFailed):
            present = await self._run_blocking(
                self._learner.evaluate, self._replica.anchored.copy()
            )
            await self._review(present)
        if self._divergence != former:  # scores are those of the model for predictions
            self._progress.trouble = self._divergence
            await super()._measure()

    def _has_grown(self, loss: float) -> bool:
        return self._setback_loss is not None and loss > GROWTH * abs(self._setback_loss)

    async def _review_failure(self) -> None:
        """Values can overflow before a setback has lasted. Then one evaluation decides."""
        best = self._best.kept
        if best is None or self._divergence is not None:
            return
        evaluate = partial(self._run_blocking, self._learner.evaluate)
        with suppress(TrainingFailed):
            try:
                present = await evaluate(self._replica.anchored.copy())
            except TrainingFailed:
                await evaluate(best.parameters)  # if this fails too, the model is not the cause
                present = Evaluation(loss=math.inf, accuracy=None, error=None, samples=0)
            await self._review(present, has_failed=True)

    def _describe_excess(self) -> str | None:
        """Why exchanges cannot keep up with a sound training, or None."""
        is_sound = not self._setbacks and self._setback_loss is None
        if self._is_plain or not is_sound or self._replica.rounds < SETBACK_ROUNDS:
            return None
        if not self._candidates() or self._replica.largest_unsent() < EXCESS * SCALE_MAX:
            return None
        return (
            f"{OVERSIZED}, which move one by at most {SCALE_MAX:.0f}: scale the targets, or "
            "create a cluster with --scheme plain"
        )

    async def _review(self, present: Evaluation, *, has_failed: bool = False) -> None:
        """Hold the best model while the trained one has diverged. Raises TrainingFailed."""
        best = self._best.kept
        assert best is not None
        self._setbacks = 0
        if self._untrained is None:
            self._untrained = await self._run_blocking(self._learner.evaluate, self._initial())
        if self._setback_loss is None:
            self._setback_loss = present.loss
        is_suspect = self._divergence is None and has_lost_all(present, self._untrained, best.loss)
        is_certain = has_failed or self._has_grown(present.loss)
        if is_suspect and not is_certain and present.accuracy is not None:
            at_best = await self._run_blocking(self._learner.evaluate, best.parameters)
            is_certain = has_collapsed(present, self._untrained, at_best)
        if is_suspect and is_certain:
            self._divergence = describe_divergence(present.loss, best.loss, best.round)
            self._replica.predict_with(best.parameters)
            self._observer.emit("training.diverged", error=self._divergence)
        elif self._divergence is not None and not is_setback(present.loss, best.loss):
            self._divergence = None
            self._replica.predict_with(None)
            if self._until_finished.cancel_called:
                self._replica.hold_average()
