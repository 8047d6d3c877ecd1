"""The main loop of a node: train, choose a neighbour, exchange models."""

import math
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.common.conditions.language import Pause
from gossipfl.common.recycling import copy_vector
from gossipfl.errors import PeerError, TrainingFailed
from gossipfl.gossip.links.job_messages import Rollouts
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.loop.following import Following
from gossipfl.gossip.loop.judge import Judge
from gossipfl.gossip.loop.pace import LearningPace, why_fixed
from gossipfl.gossip.loop.rest import Pauses, Rest
from gossipfl.gossip.loop.seed_fallback import SeedFallback
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.learning.learner import CountsRounds, Fit
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged
from gossipfl.protocol.coordinator.fallback import Mode
from gossipfl.protocol.coordinator.links import Purpose
from gossipfl.protocol.gossip.choice import choose_neighbour, prefer_training
from gossipfl.protocol.gossip.selection import Selector
from gossipfl.runtime.context import Context
from gossipfl.runtime.environment import has_threads, run_inline
from gossipfl.runtime.flags import until_set
from gossipfl.runtime.locks import QuickLock
from gossipfl.runtime.service import running

if TYPE_CHECKING:
    from gossipfl.gossip.loop.public_pace import PublicPace

# The least seconds between two evaluations, and the same while the rounds slow down.
EVALUATION_INTERVAL_S: Final = 1.0
SLOWING_EVALUATION_S: Final = 5.0
# A node without any neighbour starts to train after this: the first time if it knows no address to
# connect to. mDNS finds others within a second.
ALONE_S = 1.5
UNLINKED_S = 5.0
SETTLE_MAX_S: Final = 30.0
# The first answer of a new node needs its first round, however long the interval is.
FIRST_PAUSE_MAX_S: Final = 5.0
# The pause of --stop-after.
STALE: Final = Pause(
    "the model no longer improves", "it improves again or there are new validation rows"
)


class Rounds:
    """Local training, and the exchanges that follow it.

    has_finished: whether `finish` is complete.  last_error: that of its evaluation, if it failed.
    """

    def __init__(
        self, context: Context, peers: Peers, model: NodeModel, releases: Rollouts, judge: Judge
    ) -> None:
        self._config = context.config
        self._silence_s = context.config.membership.probe_interval_s
        self._observer = context.observer
        self._rng = context.rng
        self._selector = Selector(context.config.selection, context.rng.spawn(1)[0])
        self._run_blocking = context.run_blocking
        self._progress = context.progress
        self._may_show_scores = context.agreement.protection.is_plain("scores")
        self._training = model.training
        self._private = model.training.private
        self._peers = peers
        self._mesh = peers.mesh
        self._topology_view = peers.topology_view
        self._learner = model.training.learner
        self._inputs = model.training.inputs
        self._best = model.training.best
        self._judge = judge
        self._mixer = model.mixer
        self._checkpoints = model.checkpoints
        self._releases = releases
        self._fallback = SeedFallback(context, peers, model.mixer)
        self._following = Following(context, peers.mesh, model)
        self._pauses = Pauses(context)
        self._rest = Rest(context, peers)
        self._why_fixed = why_fixed(context, self._learner)
        self._pace: LearningPace | None = None
        self._public_pace: PublicPace | None = None
        if not self._why_fixed and self._may_show_scores:
            self._pace = LearningPace(context, peers, model, self._fallback)
        elif not self._why_fixed:
            from gossipfl.gossip.loop import public_pace  # only protected nodes need it

            self._public_pace = public_pace.PublicPace(
                context, peers, model, self._fallback, self._learn_locally
            )
        self._asked: Neighbour | None = None
        self._pause_max_s = math.inf if model.mixer.replica.rounds else FIRST_PAUSE_MAX_S
        self._is_stale = False
        self._learning = QuickLock()
        self._rates = RateControl(self._learner, context.agreement.initial)
        self._evaluated_s = -EVALUATION_INTERVAL_S
        self._app = self._learner if isinstance(self._learner, CountsRounds) else None
        self._until_finished = trio.CancelScope()
        self._has_news = False  # that no round has taken
        self.has_finished = False
        self.last_error: str | None = None
        # A reduced rate that was saved has been reported before the restart.
        self._lowest_rate = (self._rates.rate or 0.0) if self._rates.is_limited else math.inf
        self._note_rate()

    async def run(self) -> None:
        """Run until cancelled, or until the configured number of rounds is done."""
        async with running(self._fallback) as nursery:
            await self._settle(self._config.settle_s)
            self._note_activity(is_paused=False)
            self._note_start()
            with self._until_finished:
                while not self._config.rounds or self._rounds_done() < self._config.rounds:
                    await self._run_round(nursery)
                return
            await self._evaluate_last()
            await trio.sleep_forever()

    def finish(self) -> None:
        """End the rounds, and evaluate the model that the node will store. It keeps running."""
        self._until_finished.cancel()

    async def _evaluate_last(self) -> None:
        replica = self._mixer.replica
        progress = self._progress
        replica.hold_average()
        try:
            await self._measure()
        except TrainingFailed as error:
            progress.validation_loss = None
            progress.accuracy = None
            progress.metrics = {}
            self.last_error = str(error)
        self.has_finished = True

    def _note_start(self) -> None:
        if not self._following.only_acts:
            self._observer.emit("training.started", samples=self._learner.samples)

    @property
    def _has_converged(self) -> bool:
        return self._pace is not None and self._pace.has_converged and not self._why_steady()

    def _rounds_done(self) -> int:
        return self._mixer.replica.rounds

    async def _run_round(self, nursery: trio.Nursery) -> None:
        await self._wait_for_round()
        await self._checkpoints.wait_for_memory()
        await self._fallback.ready()
        if self._progress.news.is_set():
            self._progress.news = trio.Event()
            self._has_news = True
        if self._has_news and not self._inputs.defers_rows:
            self._has_news = False
            self._best.stale = 0
            self._is_stale = False  # there is something to learn again
        await self._pauses.measure()
        self._note_pause()
        self._mixer.apply_rule(self._candidates(), self._releases.keeps_from)
        async with self._learning:
            await self._learn()
        if self._pace is not None and self._progress.pause is None:
            self._pace.note_round()
        await self._releases.attend()  # first: it waits until no exchange is open
        self._checkpoints.note_round(has_converged=self._has_converged)
        await self._exchange(nursery, is_quiet=self._pauses.is_quiet)
        if self._public_pace is not None:
            has_steps = self._private is not None and self._private.steps_left.total > 0
            self._public_pace.note_round(has_steps=has_steps)
        # A seed waits for all its clients.
        rests = self._progress.pause is not None and self._fallback.mode is Mode.GOSSIP
        self._rest.note_round(rests=rests)

    async def _wait_for_round(self) -> None:
        if self._public_pace is not None and not self._why_steady():
            await self._public_pace.rest(self._public_pace.begin_rest(), self._fallback.call)
        elif self._pace is None or self._why_steady():
            await self._rest.wait(self._steady_pause_s(), self._fallback.called)
        else:
            with until_set(self._fallback.call):
                await self._pace.wait(self._asked)
        self._asked = None

    def _why_steady(self) -> str:
        """Why the pace does not follow the progress now, or ""."""
        if self._progress.pause is not None:
            return "the node rests"
        if self._fallback.mode is Mode.CENTRAL:
            return self._why_fixed or "a seed waits for all its clients"
        return self._why_fixed if self._public_pace is None else self._public_pace.why_awake()

    async def update_answers(self) -> None:
        """Do that for the device's own model which would otherwise wait for the next round."""
        async with self._learning:
            await self._learn_locally()

    async def _learn_locally(self) -> None:
        """The part of a round that serves the device's own answers."""
        await self._inputs.refresh()
        if self._mixer.replica.rounds:
            await self._try_to_measure()

    def _candidates(self) -> list[Neighbour]:
        return self._mesh.peers

    async def _exchange(self, nursery: trio.Nursery, *, is_quiet: bool) -> None:
        if not self._fallback.replaces_neighbours() and not is_quiet:
            drawn = self._draw_neighbour()
            if drawn is not None:
                ready = filter(self._is_ready, self._candidates())
                neighbour = self._selector.choose(drawn, ready, self._mixer.describe)
                await self._offer(nursery, neighbour)
        turn = self._fallback.turn()
        if turn is not None and not self._releases.keeps_from(turn[0]):
            await self._offer(nursery, *turn)

    def _draw_neighbour(self) -> Neighbour | None:
        """A ready one at random. New links and silent neighbours have priority."""
        candidates = prefer_training(self._candidates(), lambda peer: peer.follows, self._rng)
        silent = [peer for peer in candidates if self._is_silent(peer)]
        fresh = [] if self._pace is None else self._pace.take_new_links()
        neighbour = choose_neighbour(fresh or silent, self._is_ready, self._rng)
        return neighbour or choose_neighbour(candidates, self._is_ready, self._rng)

    async def _settle(self, settle_s: float) -> None:
        """Wait until the cluster agrees on input statistics, or until this node seems to be alone.

        The wait is bounded: statistics may keep changing, and a neighbour may stay silent.
        """
        if not self._inputs.shared:
            return
        start_s = trio.current_time()
        while not self._inputs.is_settled(settle_s):
            if trio.current_time() - start_s >= self._patience_s(settle_s):
                return
            await trio.sleep(min(0.1, settle_s + 0.01))

    def _patience_s(self, settle_s: float) -> float:
        if self._mesh.alike:
            return max(SETTLE_MAX_S, 2 * settle_s)
        return UNLINKED_S if len(self._peers.book) or self._peers.others() else ALONE_S

    def _steady_pause_s(self) -> float:
        """The pause is random, to spread the messages. A seed waits for all, so there it is not."""
        interval_s = self._rest.factor * self._config.usual_interval_s
        if interval_s < self._progress.interval_s:  # other services have slowed down too
            self._progress.stir()
        self._progress.note_pace(interval_s, self._why_steady())
        if self._fallback.mode is Mode.CENTRAL:
            return interval_s
        return self._random_pause_s(interval_s)

    def _random_pause_s(self, mean_s: float) -> float:
        pause_s = min(float(self._rng.exponential(mean_s)), self._pause_max_s)
        self._pause_max_s = math.inf
        return pause_s

    def _is_silent(self, neighbour: Neighbour) -> bool:
        """Whether the neighbour would soon be probed. An exchange replaces the probe."""
        last_s = max(neighbour.heard_s, neighbour.offered_s or 0.0)
        return trio.current_time() - last_s >= self._silence_s

    def _is_ready(self, neighbour: Neighbour) -> bool:
        is_turn = self._topology_view.is_turn(neighbour.hello.instance)
        if self._releases.keeps_from(neighbour) or self._is_spared(neighbour):
            return False
        return is_turn and self._mixer.is_ready(neighbour)

    def _is_spared(self, neighbour: Neighbour) -> bool:
        """Whether its limit on bytes allows no request yet. It opens exchanges when it can."""
        spacing_s = self._peers.overlay.detector.spacing_s(neighbour.id)
        return trio.current_time() - (neighbour.offered_s or neighbour.since_s) < spacing_s

    async def _learn(self) -> None:
        """Train, unless this node pauses, and judge the result."""
        replica = self._mixer.replica
        if not self._pauses.is_quiet:
            shared = partial(self._learner.complete, replica.average)
            await self._inputs.review(shared, replica.rounds)
            if self._pace is None or self._pace.take_refresh():
                await self._inputs.refresh()
            self._following.weigh()
        if self._progress.pause is not None or not self._following.trains:
            replica.rested()
            if self._following.activity == "waiting":  # it exchanges, but these are no rounds
                self._note_pause()
                return
        elif not await self._train():
            return
        await self._end_round()

    async def _end_round(self) -> None:
        replica = self._mixer.replica
        replica.fade(self._share_idle())
        if replica.end_round():
            self._observer.emit("training.guarded", gain=replica.guard.gain)
        if not self._pauses.is_quiet:
            await self._evaluate()

    def _share_idle(self) -> float:
        return self._peers.share_idle(self._progress.pause is not None)

    async def _train(self) -> bool:
        """Take local steps. Returns False when they failed."""
        replica = self._mixer.replica
        start = copy_vector(replica.start())
        correction = copy_vector(replica.correction())
        if self._app is not None:
            self._app.note_rounds(self._rounds_of_app())
        is_brief = isinstance(self._learner, Trainer) and self._learner.is_brief
        run = run_inline if is_brief and has_threads(self._run_blocking) else self._run_blocking
        try:
            fit = await run(self._rates.fit, start, correction)
        except TrainingFailed as error:
            replica.reuse.forget()
            self._note_failure(error)
            return False
        await self._count_training()
        replica.reuse.forget()
        if self._rates.restored is not None:
            start = self._rates.restored
            self._mixer.begin_from(start)
            self._observer.emit("training.restored")
        elif fit.steps and self._private is None:  # reuse would repeat the noise of private steps
            replica.keep_update(start, fit.parameters, correction, self._learner.step_size)
        replica.trained(start, fit.parameters, self._learner.step_size)
        await self._note_fit(fit)
        return True

    async def _count_training(self) -> None:
        """Returns when the result of a training may leave the device."""

    def _note_failure(self, error: TrainingFailed) -> None:
        progress = self._progress
        former = progress.trouble
        progress.trouble = str(error)
        if progress.trouble == former:  # it would be reported in every round
            return
        if isinstance(error, TrainingDiverged):
            self._observer.emit("training.diverged", error=str(error))
        else:
            self._observer.emit("training.failed", error=str(error))

    async def _note_fit(self, fit: Fit) -> None:
        if fit.steps and self._private is not None:
            await self._checkpoints.save()  # a power cut would lose the step, but not its cost
            if self._private.has_ended:
                self._observer.emit("training.ended", reason="the privacy budget is spent")
        self._progress.loss = fit.loss
        self._progress.trouble = None
        self._note_rate()

    def _note_rate(self) -> None:
        """Report each new lowest rate once."""
        progress = self._progress
        rate = self._rates.rate
        progress.learning_rate = rate
        progress.slowed = self._rates.is_limited
        if rate is None or not self._rates.is_limited or rate >= self._lowest_rate:
            return
        self._lowest_rate = rate
        reason = "training diverged at a higher rate"
        self._observer.emit("training.slowed", learning_rate=rate, reason=reason)

    async def _evaluate(self) -> None:
        """Judge the model and report the round, at most once a second unless an app trains."""
        is_slowing = self._pace is not None and self._pace.is_slowing
        interval_s = SLOWING_EVALUATION_S if is_slowing else EVALUATION_INTERVAL_S
        if self._app is None and trio.current_time() - self._evaluated_s < interval_s:
            return
        self._evaluated_s = trio.current_time()
        if await self._try_to_measure():
            self._judge.report_round(neighbours=len(self._mesh))

    async def _try_to_measure(self) -> bool:
        try:
            await self._measure()
        except TrainingFailed as error:
            self._observer.emit("evaluation.failed", error=str(error))
            return False
        return True

    def _rounds_of_app(self) -> int:
        return self._mixer.replica.rounds

    async def _measure(self) -> None:
        """Judge the model, and rest if it no longer improves. Raises TrainingFailed."""
        if self._app is not None:
            self._app.note_rounds(self._rounds_of_app())
        is_starting = self._pace is not None and self._pace.is_starting
        await self._judge.measure(may_train=self._pauses.pause is None, is_starting=is_starting)
        if self._training.must_beat_constant and not self._progress.has_local_rows:
            self._progress.constant_loss = (self._private or self._rates).constant_loss
        stop_after = self._config.stop_after if self._may_show_scores else 0  # others notice a rest
        self._is_stale = 0 < stop_after <= self._best.stale
        self._note_pause()

    def _note_pause(self) -> None:
        """Report when training pauses or continues. The conditions of the device come first."""
        progress = self._progress
        device_pause = self._pauses.pause
        former = progress.pause
        progress.pause = device_pause or (STALE if self._is_stale else None)
        progress.may_train = device_pause is None
        self._note_activity(is_paused=device_pause is not None)
        if progress.pause is None:
            if former is not None:
                self._observer.emit("training.resumed")
            return
        progress.state = "resting"
        if device_pause is None:
            if former is not STALE:
                self._observer.emit("training.rests")
        elif former is None or former is STALE:
            reason = device_pause.reason
            self._observer.emit("training.paused", reason=reason, until=device_pause.until)

    def _note_activity(self, *, is_paused: bool) -> None:
        self._mixer.central.is_idle = is_paused or not self._following.trains
        self._progress.state = self._following.activity

    async def _offer(
        self, nursery: trio.Nursery, neighbour: Neighbour, purpose: Purpose = Purpose.VISIT
    ) -> None:
        request = await self._mixer.open(neighbour, purpose)
        try:
            has_left = request is None or neighbour.put(request)
        except PeerError as error:
            self._fail(neighbour, error)
            return
        if request is not None and not neighbour.is_central:  # seeds answer at the end of a round
            self._peers.membership.asked(neighbour)
            self._asked = neighbour
        if not has_left:  # a peer that reads slowly must not delay our rounds
            nursery.start_soon(self._drain, neighbour)

    async def _drain(self, neighbour: Neighbour) -> None:
        try:
            await neighbour.drain()
        except PeerError as error:
            self._fail(neighbour, error)

    def _fail(self, neighbour: Neighbour, error: PeerError) -> None:
        self._observer.emit("exchange.failed", peer=neighbour.name, reason=str(error))
        neighbour.end(str(error))
