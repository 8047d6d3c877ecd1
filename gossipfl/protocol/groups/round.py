"""The rounds of one member of a group, for nodes and the simulator.

A driver decides who hosts, carries messages, runs the training and passes the time. In a round:

| role | steps |
| --- | --- |
| host | `begin`; then `call`, wait while it `lacks_answers`, and `conclude`, until that ends it |
| each seat | `receive` a call, and answer it as `Seat.due` says |
| other seats | `follow`, which takes the model of a new sum |
| all | `end` and `weigh` |
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from typing import Final, Literal

from gossipfl.protocol.gossip.choice import weight_between
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.groups.census import Substitute, Summary
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.groups.pace import DOUBLINGS_MAX, TAKEOVER, WAIT_ROUNDS, Pace
from gossipfl.protocol.groups.seat import Seat
from gossipfl.protocol.wire.groups import Answer, Call
from gossipfl.protocol.wire.messages import encode

# Calls in one round: nonces, statistics and the first update.
CALLS_MAX: Final = 3
# Most links lose no frames, and a needless copy of a model would block a slow one for long.
SLOW_BYTES_PER_S: Final = 5_000

# For each seat, the link to it. None for the own seat, and for those out of reach.
Links = Sequence[object | None]


class GroupRound:
    """step_size: that of the cluster's settings after a number of rounds; see `Host.finish`.

    seat, host: None without a group, and unless this member hosts.
    sums: those of its present group that it has made or received.
    waits: whether the group has had no sum for more than `patience_s`.
    called_s: when the newest call was first sent.
    """

    def __init__(
        self,
        replica: Replica,
        step_size: Callable[[int], float],
        interval_s: float,
        resend_s: float,
        substitute: Substitute | None = None,
    ) -> None:
        self._substitute = substitute
        self._replica = replica
        self._step_size = step_size
        self._interval_s = interval_s
        self._resend_s = resend_s
        self._pace = Pace(interval_s)
        self.patience_s = max(WAIT_ROUNDS * interval_s, TAKEOVER * resend_s)
        self.called_s = self._latency_s = 0.0
        self._calls_left = 0
        self.join(None, 0.0)

    def join(self, seat: Seat | None, now_s: float) -> None:
        """Begin in another group, or in none."""
        self.seat, self.sums, self.waits, self._has_news = seat, 0, False, False
        self._summed_s = deque([now_s], maxlen=3)
        self._rests_since_s: float | None = None
        self.set_role(hosts=False)

    def set_role(self, *, hosts: bool) -> None:
        """A host begins with a new session, which brings its whole model to the seats."""
        self.host: Host | None = None
        if hosts and (seat := self.seat):
            self.host = Host(seat.terms, seat.census.group, seat.size, self._substitute)
        self._call: Call | None = None
        # For each seat its link, when to repeat the call, and how often that was done.
        self._sent: dict[int, tuple[object | None, float, int]] = {}

    def leave_session(self) -> None:
        """The member's model has jumped. A late sum must not bring the former one back."""
        self.set_role(hosts=False)
        if self.seat is not None:
            self.seat.leave_session()

    @property
    def trains(self) -> bool:
        """Whether the member gets its model from its group. Otherwise it follows the others."""
        return self.sums > 0 and not self.waits

    def review(self, now_s: float, *, host_trains: bool) -> None:
        """A group that is always slow does not wait, nor one whose host has a long interval.

        host_trains: whether another member hosts, and says that the group makes sums.
        """
        if self._rests_since_s is not None:
            return
        usual_s = min((b - a for a, b in pairwise(self._summed_s)), default=0.0)
        is_overdue = now_s - self._summed_s[-1] >= max(self.patience_s, 2 * usual_s)
        self.waits = self.seat is not None and (self.waits or (is_overdue and not host_trains))

    def begin_rest(self, now_s: float) -> None:
        """A host's time until `end_rest` is neither a wait, nor made up for."""
        if self.host is not None:
            self._rests_since_s = now_s
            self._pace = Pace(self._interval_s)

    def end_rest(self, now_s: float) -> None:
        if self._rests_since_s is not None:
            rested_s = now_s - self._rests_since_s
            self._summed_s = deque((at_s + rested_s for at_s in self._summed_s), maxlen=3)
            self._rests_since_s = None

    def has_rare_sums(self, now_s: float) -> bool:
        """Whether the present gap between sums, or a recent one, shows that the host rests."""
        times = [*self._summed_s, now_s]
        return any(b - a >= self.patience_s for a, b in pairwise(times))

    def pause_s(self, usual_s: float, now_s: float) -> float:
        """The pause before the next round. A host makes up for lost ones."""
        return usual_s if self.host is None else self._pace.pause_s(usual_s, now_s)

    def is_due(self, links: Links) -> bool:
        """Whether a host ends its pause: it has not called yet, or a late seat has turned up."""
        if (host := self.host) is None or not self._sent:
            return host is not None
        has_link = any(self._sent[x][0] is not links[x] for x in self._sent if x in host.missing)
        return host.is_open(self._call) and (has_link or not host.missing)

    def begin(self) -> None:
        self._calls_left = CALLS_MAX

    def call(self, links: Links, now_s: float) -> tuple[Call, list[int], float]:
        """The host's call, the seats to send it to, and until when answers are worth the wait.

        An open call is repeated with backoff, and at once on a new link.
        """
        assert self.host is not None
        call = self.host.call(self._replica.parameters)
        seats = []
        if call is not self._call:
            self._call = call
            self._sent = {}
            self.called_s = now_s
        self._calls_left -= 1
        usual_s = min(self._resend_s, max(self._interval_s, 2 * self._latency_s))
        patience_s = usual_s + len(encode(call)) / SLOW_BYTES_PER_S
        for seat in self.host.missing:
            link, due_s, repeats = self._sent.get(seat, (None, now_s, -1))
            if link is not links[seat] or now_s >= due_s:
                repeats = repeats + 1 if link is links[seat] else 0
                due_s = now_s + patience_s * 2 ** min(repeats, DOUBLINGS_MAX)
                self._sent[seat] = links[seat], due_s, repeats
                seats.append(seat)
        is_complete = sum(link is None for link in links) == 1
        return call, seats, now_s + usual_s if seats and is_complete else now_s

    @property
    def lacks_answers(self) -> bool:
        return self.host is not None and bool(self.host.missing) and self.host.is_open(self._call)

    def conclude(self, now_s: float) -> Literal["call again", "sum", "no sum"]:
        """Ends the wait for answers. A sum changes the host's model."""
        if self.host is None or self._call is None or self.lacks_answers:
            return "no sum"
        self._call = None
        self._latency_s = now_s - self.called_s
        if not self.host.is_summing:
            return "call again" if self._calls_left > 0 else "no sum"
        has_sum = self.host.finish(self._replica, self._step_size(self._replica.rounds))
        return "sum" if has_sum else "no sum"

    def receive(self, call: Call, rows: Summary) -> Answer | None:
        """See `Seat.receive`."""
        assert self.seat is not None
        sums = self.seat.sums
        answer = self.seat.receive(call, rows)
        self._has_news = self.host is None and self.seat.sums > sums
        return answer

    def follow(self) -> bool:
        """Whether another host has sent a new sum. Its model then replaces this member's."""
        has_news = self._has_news and self.host is None
        self._has_news = False
        if not has_news or self.seat is None or self.seat.session is None:
            return False
        replica = self._replica
        model = self.seat.session.model
        replica.parameters[:] = model
        replica.control[:] = 0
        replica.note_anchor(model)  # the member predicts with a running mean
        replica.rested()
        return True

    def end(self, now_s: float, *, has_sum: bool) -> None:
        if has_sum:
            self.sums = self.sums + 1
            self.waits = False
            self._summed_s.append(now_s)
            self._pace.note_sum(now_s)
        else:
            self._replica.rested()

    def weigh(self, hosts: Iterable[int]) -> None:
        """Claim the rows of the whole group, and never those of one device.

        hosts: the claims of neighbouring hosts. A host without sums passes their models on.
        """
        if self.trains and self.seat and self.seat.totals:
            self._replica.samples = self.seat.totals.samples
        else:
            self._replica.samples = weight_between(hosts if self.host else ())
