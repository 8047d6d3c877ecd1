"""The rounds of an app with secure aggregation. Each sum is one epoch of all members."""

from typing import Final

import trio
from attrs import evolve

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import TrainingFailed
from gossipfl.gossip.groups.roles import Delay
from gossipfl.gossip.groups.rounds import GroupRounds
from gossipfl.gossip.groups.service import ReleasedGroups
from gossipfl.gossip.links.job_messages import Rollouts
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.gossip.loop.epochs import EpochRounds
from gossipfl.gossip.loop.judge import Judge
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.protocol.groups.census import Summary
from gossipfl.protocol.groups.epochs import EpochSeat
from gossipfl.protocol.groups.promise import Pledge, has_enough
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.runtime.context import Context

# An epoch takes far longer than an interval, so a group waits only after this time without a sum.
PATIENCE_MIN_S: Final = 60.0
# With --rounds, a node ends if no other device has linked to it within this time.
LONELY_S: Final = 60.0


class EpochGroupRounds(GroupRounds, EpochRounds):
    """After each sum, the host exchanges as the node of an app does after its epoch."""

    def __init__(
        self,
        context: Context,
        peers: Peers,
        model: NodeModel,
        releases: Rollouts,
        judge: Judge,
        sharing: Sharing,
        track: ReleasedGroups,
    ) -> None:
        super().__init__(context, peers, model, releases, judge, sharing, track, None)
        assert isinstance(context.agreement, ForeignManifest)
        self._is_flower = context.agreement.framework == "flower"
        self._round.patience_s = max(self._round.patience_s, PATIENCE_MIN_S)

    async def _settle(self, settle_s: float) -> None:
        """Raises TrainingFailed if the node would wait for its --rounds for ever."""
        if not self._config.rounds or self._round.seat is not None:
            return
        with trio.move_on_after(LONELY_S):
            while not self._mesh:
                await self._mesh.changed.wait()
            return
        mod = ", which also replaces Flower's secaggplus_mod," if self._is_flower else ""
        raise TrainingFailed(
            f"secure aggregation{mod} needs at least {SIZE_MIN} devices, and this one is alone, "
            "so it cannot make its --rounds. Start it without --rounds, and add devices with "
            "`gossipfl cluster invite`, or try the app with `gossipfl swarm 3`"
        )

    def _rounds_done(self) -> int:
        """No sum follows a member's last training, so --rounds ends the node then too."""
        is_over = self._round.waits and Delay.FINISHED in self.group.delays()
        return (self._config.rounds or 0) if is_over else super()._rounds_done()

    async def _run_round(self, nursery: trio.Nursery) -> None:
        self._nursery = nursery
        await super()._run_round(nursery)
        if self._round.seat is not None and self._progress.may_train and self._lacks_labels:
            await self._count_rows()

    async def _wait(self) -> bool:
        has_sum = await super()._wait()
        self._begun_s = trio.current_time()
        return has_sum

    async def _count_rows(self) -> None:
        """Only a training shows that the app has got rows."""
        assert self._app is not None
        try:
            await self._run_blocking(self._app.try_out, self._replica.parameters.copy())
        except TrainingFailed as error:
            self._note_failure(error)

    async def _note_sum(self) -> None:
        await super()._note_sum()
        seat = self._round.seat
        is_host = self._round.host is not None
        if isinstance(seat, EpochSeat) and seat.epochs is not None:
            epochs = seat.epochs + is_host  # a host's seat gets the sum with the next call
            self._trainings.made = max(self._trainings.made, epochs)
            await self._count_training()
        if is_host:  # it can have waited for this sum during several rounds
            self._begun_s = self._round.called_s
        hosts = self._candidates()
        self._replica.note_neighbours([host.samples for host in hosts])
        if hosts and not self._fallback.replaces_neighbours():
            self._weigh(has_sum=True)
            epoch_s = trio.current_time() - self._begun_s
            await self._spread(epoch_s)
            await self._await_epochs(epoch_s)

    async def _exchange(self, nursery: trio.Nursery, *, is_quiet: bool) -> None:
        self._has_spread = self._round.trains
        await super()._exchange(nursery, is_quiet=is_quiet)

    async def _end_round(self) -> None:
        """A member counts only sums as rounds, because its rounds stand for epochs."""
        if self._round.seat is None or self._round.trains:
            await super()._end_round()
        else:
            await self._measure_news()

    def _note_activity(self, *, is_paused: bool) -> None:
        trains = self._round.trains and not any(self.group.delays())
        self._progress.state = "training" if trains else "following"

    async def _watch_chance(self) -> None:
        if self._replica.rounds:  # otherwise the group waits, and the status says why
            await super()._watch_chance()

    def _rounds_of_app(self) -> int:
        return self._trainings.made

    def _summary(self) -> Summary:
        return evolve(super()._summary(), pledge=Pledge(self._trainings.made))

    @property
    def _held(self) -> int:
        return self._learner.samples

    @property
    def _seen(self) -> int:
        return self._learner.samples

    @property
    def _lacks_labels(self) -> bool:
        return not has_enough(self._learner.samples)
