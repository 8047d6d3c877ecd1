"""The main loop of a node with secure aggregation. Its own update leaves it only under masks.

A host exchanges with other hosts. The other members get the model from it. A node whose group makes
no sums exchanges with a weight of almost 0, and so follows the others.

- A session begins with the host's model. If the host is more than 20 rounds behind a member, for
  example after it was wiped, it first takes that member's model.
- After a release of a model is adopted or undone, each member leaves its session, because a late
  sum would bring the former model back. A seat joins the next one once both have the same release.
- A group that stops, or gets another host, takes its control variate along. The neighbouring hosts
  then let theirs fade, as for absent nodes.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Protocol, runtime_checkable

import numpy as np
import trio

from gossipfl.cluster.groups import Group
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.listing import first_names
from gossipfl.data.transforms.coarse import FLOAT32_MAX
from gossipfl.errors import RemoteProtocolError, TrainingFailed
from gossipfl.gossip.groups.roles import Delay
from gossipfl.gossip.groups.service import GroupService, ReleasedGroups
from gossipfl.gossip.links.job_messages import Rollouts
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.gossip.loop.judge import Judge
from gossipfl.gossip.loop.rounds import Rounds
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.gossip.mixing.training import Gathering
from gossipfl.protocol.coordinator.fallback import Mode
from gossipfl.protocol.groups.census import Summary, Totals, moments_in, oversized
from gossipfl.protocol.groups.promise import has_enough
from gossipfl.protocol.groups.seat import Seat, pledge_of
from gossipfl.protocol.wire.groups import Answer, GroupSum
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import Flag


@runtime_checkable
class GroupSummaries(Protocol):
    """The service that rehearses."""

    async def add_up(self) -> Float64Array | None:
        """The device's contribution to the summaries of its group; None if it withholds that."""

    async def choose(self) -> tuple[bytes, ...]:
        """On a host: `Totals.rehearsed`."""

    def follow(self, group: Group, totals: Totals) -> None:
        """Use the summaries of this session from the next refresh of the inputs on."""


class GroupRounds(Rounds):
    """The rounds of a group's member. One task does all work, so learner calls never overlap."""

    def __init__(
        self,
        context: Context,
        peers: Peers,
        model: NodeModel,
        releases: Rollouts,
        judge: Judge,
        sharing: Sharing,
        track: ReleasedGroups,
        summaries: GroupSummaries | None,
    ) -> None:
        super().__init__(context, peers, model, releases, judge)
        self._boards = self._learner if isinstance(self._learner, Gathering) else None
        self.group = GroupService(context, peers, track, model.mixer.replica, self._substitute)
        self._manifest = context.job.manifest
        self._sharing = sharing
        self._summaries = summaries
        self._round = self.group.round
        self._fallback.partners = self._partners
        self._fallback.may_join = False
        self._rounds_before = 0
        self._has_started = False
        self._has_days = context.agreement.protection.privacy.has_days
        # Rows often arrive soon after a start, and an idle seat would leave them unused for long.
        self._expects_rows_until_s = trio.current_time() + self._round.patience_s

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            await nursery.start(self.group.run)
            await super().run()
            await self._await_answers(self._call())  # it brings the last sum to the others
            nursery.cancel_scope.cancel()

    def _rounds_done(self) -> int:
        """The number of rounds, without those in which the node followed until its group formed."""
        return self._mixer.replica.rounds - self._rounds_before

    def _note_start(self) -> None:
        """Training begins with the first sum."""
        if self._round.sums and not self._has_started:
            self._has_started = True
            super()._note_start()

    async def _settle(self, settle_s: float) -> None:
        """There are no statistics to wait for until groups have added them."""

    async def _run_round(self, nursery: trio.Nursery) -> None:
        group = self.group
        replica = self._mixer.replica
        was_forming = group.is_forming
        release = self._progress.release
        await self._pauses.measure()
        self._note_pause()
        await self._inputs.refresh()
        has_sum = await self._wait()
        if self._round.host is not None:
            await self._fallback.ready()
            has_sum = await self._collect()
        self._round.end(trio.current_time(), has_sum=has_sum)
        if has_sum:
            await self._note_sum()
        group.review()
        self._weigh(has_sum=has_sum)
        if has_sum or self._follows_model():
            await self._end_round()
        if was_forming:
            self._rounds_before = replica.rounds - has_sum
        await self._releases.attend()
        if self._progress.release != release:  # a new session brings the whole model at once
            self._round.leave_session()
            group.review()
        self._checkpoints.note_round()
        if self._round.host is not None or not self._round.trains or self._fallback.has_joined:
            await self._exchange(nursery, is_quiet=False)  # only hosts are offered exchanges
        rests = self._progress.pause is not None and self._fallback.mode is Mode.GOSSIP
        self._rest.note_round(rests=rests)
        self._note_pace(has_sum=has_sum)

    async def _note_sum(self) -> None:
        self.group.note_sum()
        self._note_start()

    def _note_pace(self, *, has_sum: bool) -> None:
        pace = self._public_pace
        seat = self._round.seat
        if pace is None:
            return
        if self._round.trains and self._round.host is None:
            pace.follow_host(rests=self._round.has_rare_sums(trio.current_time()))
        elif has_sum or not self._round.trains:
            pace.note_round(has_steps=has_sum and seat is not None and seat.has_steps)

    def _why_steady(self) -> str:
        lacks_answers = self._round.trains and self._round.lacks_answers
        return super()._why_steady() or ("a member's answer is late" if lacks_answers else "")

    async def _learn_locally(self) -> None:
        await super()._learn_locally()
        if self.group.lacks_labels != self._lacks_labels:  # its state tells the group in any case
            self.group.news.set()

    def _follows_model(self) -> bool:
        """Whether a round without a sum counts. Short waits do not, nor any without a model."""
        replica = self._mixer.replica
        initial = self.group.terms.initial
        if self._round.seat is not None and not self._round.waits:
            return False
        return replica.rounds > 0 or not np.array_equal(replica.parameters, initial)

    def _weigh(self, *, has_sum: bool) -> None:
        """Update the node's weight. Only a host that makes sums may be a client of a seed."""
        hosts = filter(self.group.roles.is_other_host, self._mesh.peers)
        self._round.weigh(host.samples for host in hosts)
        self._mixer.central.is_idle = not has_sum
        self._fallback.may_join = self._round.trains and self._round.host is not None
        self._note_pause()

    def _share_idle(self) -> float:
        return max(self._peers.share_idle(rests=False), self.group.roles.share_lost())

    def _note_activity(self, *, is_paused: bool) -> None:
        self._progress.state = "training" if self._round.trains else "following"

    def _candidates(self) -> list[Neighbour]:
        """The other hosts. Without any, a node that only follows prefers neighbours that train."""
        peers = self._mesh.peers
        hosts = []
        if self._round.host:
            hosts = list(filter(self.group.roles.is_other_host, peers))
        if hosts or self._round.trains:
            return hosts
        training = [peer for peer in peers if peer.group and peer.group.trains]
        return training or peers

    def _partners(self) -> tuple[list[Neighbour], int] | None:
        """A member needs no link besides that to its host, which the group's state covers."""
        roles = self.group.roles
        count = roles.count_partners() if roles.hosts else 0
        if not count:
            # While the only group waits, no member has news. A seed can still have some.
            needs_none = self._round.trains or (roles.is_only and not self._mesh.central)
            return ([], 0) if needs_none else None
        return list(filter(roles.is_other_host, self._mesh.living)), count

    async def _wait(self) -> bool:
        """Answer calls for the time of a pause. A sum from another host ends it, and gives True."""
        pace = self._public_pace
        if pace is not None and not self._why_steady():
            self._round.begin_rest(trio.current_time())
            has_sum = await self._serve_during(partial(pace.rest, pace.begin_rest()))
            self._round.end_rest(trio.current_time())
            return has_sum
        self._rest.pace_probes()
        pause_s = self._steady_pause_s()
        if self._fallback.mode is not Mode.CENTRAL:
            pause_s = self._round.pause_s(pause_s, trio.current_time())
        return await self._serve_during(partial(_pause, trio.current_time() + pause_s))

    async def _serve_during(self, pause: Callable[[Flag], Awaitable[bool]]) -> bool:
        """pause: returns when the flag is set or the pause is over, and whether it is over."""
        group = self.group
        while True:
            group.news = Flag()
            await self._serve()
            if self._round.follow():
                return True
            if self._round.is_due(group.roles.links) or await pause(group.news):
                return False

    async def _collect(self) -> bool:
        """Call the seats, and wait a little for their answers. Returns whether there was a sum."""
        if self._summaries is not None and (host := self._round.host):
            host.rehearsed = await self._summaries.choose()
        self._round.begin()
        while True:
            await self._catch_up()
            until_s = self._call()
            await self._serve()
            await self._await_answers(until_s)
            outcome = self._round.conclude(trio.current_time())
            if outcome != "call again":
                return outcome == "sum"

    def _call(self) -> float:
        """Send the call, if the node hosts. Returns until when answers are worth the wait."""
        if self._round.host is None:
            return trio.current_time()
        call, seats, until_s = self._round.call(self.group.roles.links, trio.current_time())
        for seat in seats:
            self.group.send(seat, call)
        return until_s

    async def _await_answers(self, until_s: float) -> None:
        with trio.move_on_at(until_s):
            while self._round.lacks_answers:
                self.group.news = Flag()
                await self.group.news.wait()

    async def _catch_up(self) -> None:
        """Take the model of a member that is ahead. An open exchange would add a part again."""
        group = self.group
        replica = self._mixer.replica
        if group.handed is None:
            return
        with trio.move_on_after(self._config.resend_s):
            for neighbour in filter(self._mixer.owes_answer, self._mesh.alike):
                await neighbour.answered.wait()
        replica.rounds, model = group.handed
        group.handed = None
        replica.shift(model - replica.parameters)

    async def _serve(self) -> None:
        """Answer the newest call of the host if the device can, or tell the group why not."""
        group = self.group
        seat = self._round.seat
        delay = self._delay()
        if seat is not None and delay is not Delay.NO_ROWS:
            answer = self._receive()
            if seat.due == "statistics" and not delay:
                await self._inputs.refresh()  # the weight has to include the new rows too
                answer = await self._share_statistics(seat)
            if not await group.store(seat.census):
                answer = None
                delay = Delay.DISK
            elif seat.due == "update" and not delay and await self._has_gathered():
                answer = await self._share_update(seat)
                if answer is None:
                    delay = Delay.FAILS
            if answer is not None and self._round.seat is seat:
                group.answer(answer)
            if not seat.census.totals and self._is_idle():
                delay = delay or Delay.NO_ROWS  # the others may be too few
        if (delay, self._lacks_labels) != (group.delay, group.lacks_labels):
            group.delay = delay
            group.lacks_labels = self._lacks_labels
            group.review()

    def _receive(self) -> Answer | None:
        roles = self.group.roles
        host = None if roles.host is None else roles.mate(roles.host)
        # Until both have adopted a release, the host's model is no model for this node.
        if host is not None and self._releases.keeps_from(host):
            return None
        call = self.group.calls.pop(roles.host, None)
        if isinstance(call, GroupSum) and not call.total:
            # The seats have scaled their inputs differently. An announcement can have been lost.
            for mate in filter(None, map(roles.mate, roles.mates)):
                self.group.post(mate, self._sharing.greeting(mate))
        try:
            return None if call is None else self._round.receive(call, self._summary())
        except RemoteProtocolError as error:
            if host is not None:
                self._fail(host, error)
            return None

    async def _has_gathered(self) -> bool:
        return self._boards is None or await self._boards.gather()

    def _delay(self) -> Delay:
        """Why the node sends no share now. One without content would leave a smaller group."""
        if self._app is not None and self._app.trainings.are_over:
            return Delay.FINISHED
        if self._boards is not None and not self._boards.is_awake:
            return Delay.NO_BOARDS
        if self._is_idle():
            return Delay.NONE
        lacks_moments = self.group.terms.inputs and self._sharing.own is None
        if lacks_moments or not self._may_share():
            return Delay.NO_ROWS
        return Delay.NONE if self._progress.may_train else Delay.PAUSED

    def _is_idle(self) -> bool:
        seat = self._round.seat
        return seat is not None and seat.terms.allows_idle and seat.is_idle(self._summary())

    @property
    def _lacks_labels(self) -> bool:
        if self._boards is not None or self._has_days:  # a day without rows looks like any other
            return False
        lacks_statistics = self.group.terms.inputs > 0 and not has_enough(self._inputs.summed)
        return lacks_statistics or not has_enough(len(self._inputs.train or ()))

    def _may_share(self) -> bool:
        seat = self._round.seat
        return has_enough(self._held) or (seat is not None and seat.may_share(self._summary()))

    @property
    def _held(self) -> int:
        """The number of rows that the node trains on."""
        if self._private is not None:
            return self._private.rows
        if self._boards:
            return self._boards.samples
        return len(self._inputs.train or ())

    @property
    def _seen(self) -> int:
        """The number of rows that the node's statistics stand for.

        The rows of a course stay the same, so no new edition drops its unsent noise.
        """
        if self._private is not None and self._held:
            return self._private.samples  # with batches, also the rows of the others
        return self._held if self._boards or self._private else self._inputs.summed

    def _summary(self) -> Summary:
        moments = self._sharing.own if self.group.terms.inputs else None
        pledge = pledge_of(self._learner, self._private)
        samples = max(1, self._learner.samples)
        weight = self._inputs.weight or samples
        readings = self._inputs.readings if moments else None
        lacks_labels = self._lacks_labels and trio.current_time() >= self._expects_rows_until_s
        is_in_course = self._private is not None and self._private.is_in_course
        return Summary(
            weight,
            self._seen,
            moments,
            self._held,
            pledge,
            samples,
            readings,
            lacks_labels,
            is_in_course,
        )

    def _substitute(self, blank: Mask) -> Float64Array:
        """The scale that the cluster has already, or else that of the operator's example."""
        moments = self._sharing.moments
        assert self._manifest is not None  # an app has no input statistics
        example = self._manifest.schema.input_scale
        if moments.entries():
            scale = moments.scale()
            return np.array([scale.mean, scale.inverse_deviation.astype(np.float64) ** -2])
        if example and not len(blank) % len(example):
            mean, deviation = np.resize(example, (len(blank), 2)).T
            return np.array([mean, np.minimum(deviation**2, FLOAT32_MAX)])
        self._warn(
            "not scaled, because a member of the group has too few readings of it",
            np.flatnonzero(blank).tolist(),
            "use groups of devices with the same sensors",
        )
        return np.zeros((2, len(blank)))

    def _warn(self, problem: str, places: list[int], advice: str) -> None:
        assert self._manifest is not None
        names = first_names([self._manifest.schema.names[place] for place in places], 3)
        warning = f"{problem}: {names}; {advice}, or a cluster with --standardise example"
        self._observer.emit("data.warning", warning=warning)

    async def _share_statistics(self, seat: Seat) -> Answer:
        sums = None if self._summaries is None else await self._summaries.add_up()
        summary = self._summary()
        places = [] if summary.moments is None else oversized(summary.moments)
        if places:
            problem = "too large for the statistics of secure aggregation, and scaled wrongly"
            self._warn(problem, places, "use a larger unit")
        return seat.share_statistics(summary, sums)

    async def _share_update(self, seat: Seat) -> Answer | None:
        """Train, and mask the update. Returns None if training fails or too few rows are left."""
        group = self.group
        sharing = self._sharing
        assert seat.totals is not None
        if moments := moments_in(seat.totals, group.terms.inputs):
            sharing.add(moments)
        if self._summaries is not None and self._round.seat is seat:
            self._summaries.follow(group.roles.group, seat.totals)
        statistics = sharing.moments.digest() if group.terms.inputs else b""
        await self._inputs.refresh()
        if seat.census.is_idle:
            return seat.share_masks(statistics)
        if not self._may_share():
            return None
        try:
            update, fit = await self._run_blocking(
                seat.train, self._learner, self._rates, self._private
            )
        except TrainingFailed as error:
            self._note_failure(error)
            return None
        await self._count_training()
        await self._note_fit(fit)
        if not self._may_share():  # only its training shows how many rows an app has
            return None
        return seat.share_update(update, statistics, self._seen)


async def _pause(until_s: float, news: Flag) -> bool:
    with trio.move_on_at(until_s):
        await news.wait()
    return trio.current_time() >= until_s
