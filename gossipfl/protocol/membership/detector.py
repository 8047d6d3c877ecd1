"""Failure detection: SWIM's probes over the existing links, with the extensions of Lifeguard.

Das, Gupta and Motivala, "SWIM: scalable weakly-consistent infection-style process group membership
protocol" (2002); Dadgar, Phillips and Currey, "Lifeguard" (2018).

Only its neighbours watch a member, so the cost per node does not grow with the cluster. In each
interval, a node probes the neighbour that has been silent longest. Neighbours that sent a frame
shortly before are not probed. An exchange is a probe too, since its request expects an answer.
If no reply arrives in time, the node asks some other members to probe as well. They use their own
link or open a connection. If they fail too, they count as witnesses, which shorten the suspicion
timeout.
"""

from collections.abc import Callable, Iterator
from typing import Final

import numpy as np
from attrs import define

from gossipfl.protocol.membership.effects import Dead, Effect, End, LogEvent, ProbeConnection, Send
from gossipfl.protocol.membership.probes import Probe, RelayedProbe, Watched
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.membership.suspicion import Suspicion, suspect
from gossipfl.protocol.wire.messages import NUMBER_MAX, Ping, PingRequest, PingResult

RELAYED_PROBES_MAX: Final = 32  # requests beyond this are ignored
# If relays reach a neighbour but this node's probes fail this often in a row, the link is stuck.
FAILED_PROBES_MAX: Final = 3
# The same if this node itself reached the neighbour with a new connection. The limit is lower
# because no other member's word is needed.
FAILED_PROBES_REACHED_MAX: Final = 2

# Silence before a neighbour is probed, in probe intervals. Exchanges notice most failures earlier.
PATIENCE: Final = 2.0


@define
class LocalHealth:
    """A score for this node's own delays, because a slow node must not declare others dead.

    0 is healthy, and `worst` is the maximum. It is the local health of Lifeguard, section IV.A.
    """

    worst: int
    score: int = 0

    @property
    def factor(self) -> int:
        """The factor for probe timeouts and intervals."""
        return 1 + self.score

    def note(self, change: int) -> None:
        """Add to the score: positive after a sign that this node is slow, negative after one
        that it is not.
        """
        self.score = min(self.worst, max(0, self.score + change))


class Detector:
    """Watches the neighbours between `watch` and `unwatch`. Call `tick` at `wake_s`.

    pace: factor by which a quiet node probes and shuffles less often.
    """

    def __init__(
        self,
        settings: Settings,
        rng: np.random.Generator,
        members: Callable[[], int],
        now_s: float,
    ) -> None:
        """members: returns the number of known members of the cluster, including this one."""
        self._settings = settings
        self._rng = rng
        self._members = members
        self.health = LocalHealth(settings.health_max - 1)
        self._watched: dict[Id, Watched] = {}
        self._suspects: dict[Id, Suspicion] = {}
        self._probes: list[Probe] = []
        self._relayed: list[RelayedProbe] = []
        self._number = 0
        self.pace = 1.0
        self._period_s = now_s + settings.probe_interval_s * float(rng.uniform())

    @property
    def wake_s(self) -> float:
        """When `tick` is due."""
        times = [self._period_s]
        times += [probe.due_s for probe in self._probes]
        times += [probe.until_s for probe in self._relayed]
        times += [suspicion.until_s for suspicion in self._suspects.values()]
        return min(times)

    def set_pace(self, pace: float, now_s: float) -> None:
        """A quicker pace applies at once, and a slower one after the next probe."""
        if pace < self.pace:
            self._hasten(pace, now_s)
        self.pace = pace

    def _hasten(self, pace: float, now_s: float) -> None:
        interval_s = self._settings.probe_interval_s * self.health.factor
        self._period_s = min(self._period_s, now_s + pace * interval_s)

    def is_suspect(self, peer: Id) -> bool:
        """Whether the neighbour is suspected. It may need a replacement."""
        return peer in self._suspects

    def spacing_s(self, peer: Id) -> float:
        """The seconds between requests that a neighbour with a lower limit on bytes wants, or 0."""
        watched = self._watched.get(peer)
        return 0.0 if watched is None else watched.spacing_s

    def watch(self, peer: Id, now_s: float) -> None:
        """Start to watch a neighbour, because a link to it exists."""
        self._watched[peer] = Watched(now_s, now_s)

    def unwatch(self, peer: Id) -> None:
        """Stop to watch a neighbour, because its link has ended."""
        self._watched.pop(peer, None)
        self._forget_probes(peer)

    def handle_frame(self, peer: Id, now_s: float) -> list[Effect]:
        """A frame from a neighbour arrived. It proves that the neighbour is alive, whatever the
        frame contains.
        """
        watched = self._watched.get(peer)
        if watched is None:
            return []
        watched.heard_s = now_s
        watched.failed_probes = 0
        if not (self._probes or self._suspects or self._relayed):
            return []
        return [*self._clear(peer), *self._answer_requesters(peer)]

    def handle_request(self, peer: Id, now_s: float) -> None:
        """This node has sent a request that the neighbour answers at once. It replaces a ping."""
        if peer in self._watched and peer not in self._suspects:
            interval_s = self._settings.probe_interval_s * self.health.factor
            self._begin_probe(peer, now_s, interval_s)

    def handle_ping_result(self, peer: Id, answer: PingResult) -> list[Effect]:
        """A relay reports whether it reached the target of a probe."""
        for probe in self._probes:
            if probe.number == answer.number and probe.relays and peer in probe.relays:
                if answer.alive:
                    reason = "it answers other members, but not on this link"
                    ended = self._end_if_stuck(FAILED_PROBES_MAX, probe.target, reason)
                    return [*self._clear(probe.target), *ended]
                probe.relays[peer] = True
                if probe.target in self._suspects:
                    self._suspects[probe.target].witnesses.add(peer)
        return []

    def handle_ping_request(self, by: Id, request: PingRequest, now_s: float) -> list[Effect]:
        """Another member asks this node to probe a target.

        Requests beyond RELAYED_PROBES_MAX are ignored.
        """
        if request.target == by:
            if by in self._watched and request.number > self._settings.spacing_s:
                self._watched[by].spacing_s = request.number
            return []
        if len(self._relayed) >= RELAYED_PROBES_MAX:
            return []
        until_s = now_s + self._settings.probe_timeout_s
        self._relayed.append(RelayedProbe(by, request.number, request.target, until_s))
        linked = request.target in self._watched
        return [Send(request.target, Ping()) if linked else ProbeConnection(request.target)]

    def handle_probe_connection(self, peer: Id, answered: bool) -> list[Effect]:
        if not answered:
            # the failure is reported at the timeout, because a frame may still arrive until then
            return []
        ended = self._end_if_stuck(
            FAILED_PROBES_REACHED_MAX, peer, "it answers new connections, but not on this link"
        )
        return [*self._answer_requesters(peer), *self._clear(peer), *ended]

    def tick(self, now_s: float) -> list[Effect]:
        """Execute all steps that are due."""
        self._postpone_if_late(now_s)
        effects = [
            effect for probe in list(self._probes) for effect in self._continue_probe(probe, now_s)
        ]
        effects += self._report_dead(now_s)
        effects += self._expire_relayed(now_s)
        if now_s >= self._period_s:
            interval_s = self._settings.probe_interval_s * self.health.factor
            self._period_s = now_s + self.pace * interval_s * float(self._rng.uniform(0.9, 1.1))
            effects += self._begin_period(now_s, interval_s)
        if self._suspects and self.pace > 1:  # a suspect gets as many chances as ever
            self._hasten(1.0, now_s)
        return effects

    def _postpone_if_late(self, now_s: float) -> None:
        """If `tick` runs late, this process was suspended and could not read frames. So all
        deadlines move.
        """
        late_s = now_s - self.wake_s
        if late_s < self._settings.probe_timeout_s / 2:
            return
        self.health.note(1)
        for probe in self._probes:
            probe.delay(late_s)
        for suspicion in self._suspects.values():
            suspicion.since_s += late_s

    def _begin_period(self, now_s: float, interval_s: float) -> Iterator[Effect]:
        """Probe the neighbour that has been silent longest, and each suspect again."""
        calm = [peer for peer in self._watched if peer not in self._suspects]
        if calm:
            target = min(calm, key=self._last_sign_s)
            if now_s - self._last_sign_s(target) >= self._patience_s(calm, now_s, interval_s):
                yield from self._probe(target, now_s, interval_s)
        for target in list(self._suspects):
            yield from self._probe(target, now_s, interval_s)

    def _patience_s(self, calm: list[Id], now_s: float, interval_s: float) -> float:
        """The silence before a probe. It follows the pace while other neighbours are heard."""
        period_s = self.pace * interval_s
        is_heard = any(now_s - self._watched[peer].heard_s < period_s for peer in calm)
        periods = min(PATIENCE, len(calm) - 1) if is_heard else 0.0
        return max(PATIENCE * interval_s, periods * period_s)

    def _last_sign_s(self, peer: Id) -> float:
        watched = self._watched[peer]
        return max(watched.heard_s, watched.probed_s) + watched.spacing_s

    def _probe(self, target: Id, now_s: float, interval_s: float) -> Iterator[Effect]:
        if self._begin_probe(target, now_s, interval_s):
            yield Send(target, Ping())

    def _begin_probe(self, target: Id, now_s: float, interval_s: float) -> bool:
        """Expect a frame from the target. Returns False if a probe of it is running already."""
        if any(probe.target == target for probe in self._probes):
            return False
        timeout_s = self._settings.probe_timeout_s * self.health.factor
        self._number = self._number % NUMBER_MAX + 1
        times = now_s + timeout_s / 2, now_s + timeout_s, now_s + 0.9 * interval_s
        self._probes.append(Probe(target, self._number, *times))
        self._watched[target].probed_s = now_s
        return True

    def _continue_probe(self, probe: Probe, now_s: float) -> Iterator[Effect]:
        if not probe.repeated and now_s >= probe.repeat_s:
            probe.repeated = True
            yield Send(probe.target, Ping())
        if probe.relays is None and now_s >= probe.relay_s:
            yield from self._request_relays(probe)
        if now_s >= probe.end_s:
            self._probes.remove(probe)
            yield from self._suspect(probe, now_s)

    def _request_relays(self, probe: Probe) -> Iterator[Effect]:
        """Ask other neighbours to probe the target.

        If there are too few of them, the node also opens a new connection itself, because the link
        may be stuck.
        """
        others = [p for p in self._watched if p != probe.target and p not in self._suspects]
        count = min(self._settings.relays, len(others))
        chosen = self._rng.choice(len(others), count, replace=False).tolist() if count else []
        probe.relays = {others[place]: False for place in chosen}
        self._watched[probe.target].failed_probes += 1
        for relay in probe.relays:
            yield Send(relay, PingRequest(probe.number, probe.target))
        if count < self._settings.relays:
            yield ProbeConnection(probe.target)

    def _suspect(self, probe: Probe, now_s: float) -> Iterator[Effect]:
        """A probe has failed on all ways, so the target becomes a suspect."""
        relays = len(probe.relays or ())
        self.health.note(probe.silent_relays if relays else 1)
        known = self._suspects.get(probe.target)
        if known is None:
            known = suspect(self._settings, self._members(), now_s, relays)
            self._suspects[probe.target] = known
            yield LogEvent("member.suspected", probe.target)
            yield from self._probe_silent(now_s)
        known.witnesses |= probe.witnesses

    def _probe_silent(self, now_s: float) -> Iterator[Effect]:
        """Probe all silent neighbours at once, because failures often come in groups."""
        interval_s = self._settings.probe_interval_s * self.health.factor
        for peer in list(self._watched):
            if now_s - self._last_sign_s(peer) >= interval_s and peer not in self._suspects:
                yield from self._probe(peer, now_s, interval_s)

    def _clear(self, peer: Id) -> Iterator[Effect]:
        """The member is alive: end its probes and any suspicion."""
        if any(probe.target == peer for probe in self._probes):
            self.health.note(-1)
        if self._forget_probes(peer):
            yield LogEvent("member.cleared", peer)

    def _forget_probes(self, peer: Id) -> bool:
        """Remove all probes of a member, and the suspicion. Returns whether it was suspected."""
        self._probes = [probe for probe in self._probes if probe.target != peer]
        return self._suspects.pop(peer, None) is not None

    def _end_if_stuck(self, failed_probes: int, peer: Id, reason: str) -> Iterator[Effect]:
        """End the link to a living neighbour if this many successive probes on it have failed."""
        if peer in self._watched and self._watched[peer].failed_probes >= failed_probes:
            yield End(peer, reason)

    def _report_dead(self, now_s: float) -> Iterator[Effect]:
        for peer in [p for p, each in self._suspects.items() if now_s >= each.until_s]:
            self.unwatch(peer)
            yield Dead(peer)

    def _answer_requesters(self, target: Id) -> Iterator[Effect]:
        for probe in [each for each in self._relayed if each.target == target]:
            self._relayed.remove(probe)
            yield Send(probe.requester, PingResult(probe.number, True))

    def _expire_relayed(self, now_s: float) -> Iterator[Effect]:
        for probe in [each for each in self._relayed if now_s >= each.until_s]:
            self._relayed.remove(probe)
            yield Send(probe.requester, PingResult(probe.number, False))
