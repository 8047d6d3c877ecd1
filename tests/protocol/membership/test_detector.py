"""Probes, relays, suspicion and local health, second by second."""

import math

import attrs
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.protocol.membership.detector import FAILED_PROBES_MAX, RELAYED_PROBES_MAX, Detector
from gossipfl.protocol.membership.effects import Dead, Effect, End, LogEvent, ProbeConnection, Send
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.membership.suspicion import Suspicion, shortest_s, suspect
from gossipfl.protocol.wire.messages import Ping, PingRequest, PingResult

SETTINGS = Settings(probe_interval_s=1.0, probe_timeout_s=0.3)
PEERS = tuple(bytes([i]) * 8 for i in range(1, 6))
A, B, C, D, E = PEERS


def detector(settings: Settings = SETTINGS, peers: tuple[bytes, ...] = PEERS) -> Detector:
    made = Detector(settings, np.random.default_rng(0), lambda: 10, 0.0)
    for peer in peers:
        made.watch(peer, 0.0)
    return made


class Run:
    """Time passes; those who are in `answering` answer each ping at once."""

    def __init__(self, subject: Detector, answering: tuple[bytes, ...]) -> None:
        self.subject, self.answering = subject, answering
        self.now_s, self.log = 0.0, list[tuple[float, Effect]]()

    def until(self, end_s: float) -> None:
        while self.subject.wake_s <= end_s:
            self.now_s = max(self.now_s, self.subject.wake_s)
            for effect in self.subject.tick(self.now_s):
                self.do(effect)
        self.now_s = end_s

    def do(self, effect: Effect) -> None:
        self.log.append((self.now_s, effect))
        match effect:
            case Send(peer, Ping()) if peer in self.answering:
                self.more(self.subject.handle_frame(peer, self.now_s))
            case Send(peer, PingRequest(number, target)) if peer in self.answering:
                result = PingResult(number, target in self.answering)
                self.more(self.subject.handle_frame(peer, self.now_s))
                self.more(self.subject.handle_ping_result(peer, result))

    def more(self, effects: list[Effect]) -> None:
        for effect in effects:
            self.do(effect)

    def times(self, kind: type[Effect], about: bytes) -> list[float]:
        return [s for s, e in self.log if isinstance(e, kind) and about in attrs.astuple(e)]


def test_neighbours_are_probed_in_turn_and_living_ones_are_not_suspected() -> None:
    run = Run(detector(), PEERS)
    run.until(100)
    pings = [effect.to for _, effect in run.log if isinstance(effect, Send)]
    assert 90 <= len(pings) <= 112  # one an interval, whatever the number of neighbours
    assert all(set(pings[i : i + 5]) == set(PEERS) for i in range(0, 90, 5))
    assert len(pings) == len(run.log)


def test_a_neighbour_that_sent_a_frame_recently_is_not_probed() -> None:
    run = Run(detector(peers=(A,)), ())
    for tenth in range(1, 300):
        run.until(tenth / 10)
        run.subject.handle_frame(A, run.now_s)
    assert run.log == []


def test_a_silent_neighbour_is_suspected_and_then_declared_dead() -> None:
    run = Run(detector(), (B, C, D, E))
    run.until(60)
    (suspected_s,), (dead_s,) = run.times(LogEvent, A), run.times(Dead, A)
    assert suspected_s <= 5 * 1.1 + 1  # its turn, and the length of a probe
    # Relays that fail as well are the witnesses that shorten its time to the shortest.
    assert dead_s - suspected_s == pytest.approx(shortest_s(SETTINGS, 10), abs=1.1)
    assert not [e for _, e in run.log if isinstance(e, Dead) and e.peer != A]


def test_a_suspicion_without_witnesses_takes_longer() -> None:
    """All others are silent as well: more likely it is we who are cut off."""
    run = Run(detector(), ())
    run.until(200)
    for peer in PEERS:
        (dead_s,) = run.times(Dead, peer)
        assert dead_s >= SETTINGS.suspicion_max * shortest_s(SETTINGS, 10)
    alone = Run(detector(peers=(A,)), ())  # but who knows nobody else need not wait for them
    alone.until(200)
    assert alone.times(Dead, A)[0] < 2.5 * shortest_s(SETTINGS, 10)


def test_a_relay_that_reaches_the_target_prevents_a_suspicion() -> None:
    subject = detector(peers=(A, B))
    run = Run(subject, (B,))
    run.until(0.5)
    while not run.times(Send, A):
        run.until(run.now_s + 0.1)
    run.answering = ()
    while not (requests := [e for _, e in run.log if isinstance(e, Send) and e.to == B]):
        run.until(run.now_s + 0.1)
    request = requests[-1].message
    run.until(run.now_s + 0.05)
    if isinstance(request, PingRequest):
        assert request.target == A
        subject.handle_ping_result(B, PingResult(request.number, True))
    run.until(run.now_s + 0.8)
    assert not subject.is_suspect(A)


def test_a_stuck_link_to_a_living_peer_is_ended() -> None:
    subject = detector(peers=(A, B, C, D))
    run = Run(subject, (B, C, D))

    def reach(effect: Effect) -> None:
        run.log.append((run.now_s, effect))
        match effect:
            case Send(peer, Ping()) if peer != A:
                run.more(subject.handle_frame(peer, run.now_s))
            case Send(peer, PingRequest(number, _)):
                run.more(subject.handle_ping_result(peer, PingResult(number, True)))

    run.do = reach  # type: ignore[method-assign]
    run.until(4.5 * 1.1 * FAILED_PROBES_MAX)
    assert run.times(End, A)
    assert not subject.is_suspect(A)


def test_any_frame_clears_a_suspect() -> None:
    run = Run(detector(), (B, C, D, E))
    while not run.subject.is_suspect(A):
        run.until(run.now_s + 0.1)
    run.more(run.subject.handle_frame(A, run.now_s))
    assert not run.subject.is_suspect(A)
    assert [e for _, e in run.log if e == LogEvent("member.cleared", A)]


@pytest.mark.parametrize("linked", [True, False])
def test_a_requested_probe_uses_a_link_or_a_new_connection(linked: bool) -> None:
    """Over our link if there is one, else by a dial; yes at once, no when the time is up."""
    subject = detector(peers=(A, B) if linked else (A,))
    (effect,) = subject.handle_ping_request(A, PingRequest(7, B), 10.0)
    assert effect == (Send(B, Ping()) if linked else ProbeConnection(B))
    answer = subject.handle_frame(B, 10.1) if linked else subject.handle_probe_connection(B, True)
    assert Send(A, PingResult(7, True)) in answer
    subject.handle_ping_request(A, PingRequest(8, B), 20.0)
    assert Send(A, PingResult(8, False)) in subject.tick(20.0 + SETTINGS.probe_timeout_s)
    assert Send(A, PingResult(8, False)) not in subject.tick(21.0)


def test_a_silent_link_ends_if_its_peer_answers_new_connections() -> None:
    """As after a change of address: the peer lives, and the old link never will again."""
    run = Run(detector(peers=(A,)), ())
    for visits in (1, 2):
        while sum(isinstance(effect, ProbeConnection) for _, effect in run.log) < visits:
            run.until(run.now_s + 0.1)
        run.more(run.subject.handle_probe_connection(A, True))
        assert any(isinstance(effect, End) for _, effect in run.log) == (visits == 2)
    assert run.now_s < 30


def test_the_number_of_requested_probes_is_limited() -> None:
    subject = detector(peers=(A,))
    taken = [
        subject.handle_ping_request(A, PingRequest(i + 1, B), 0.0)
        for i in range(3 * RELAYED_PROBES_MAX)
    ]
    assert sum(map(bool, taken)) == RELAYED_PROBES_MAX


def test_results_without_a_probe_are_ignored() -> None:
    subject = detector()
    assert subject.handle_ping_result(A, PingResult(1, True)) == []
    assert subject.handle_ping_result(A, PingResult(65_535, False)) == []
    assert subject.handle_probe_connection(A, False) == []
    assert subject.handle_frame(bytes(8), 1.0) == []


def test_deadlines_are_postponed_while_this_process_is_suspended() -> None:
    run = Run(detector(), (B, C, D, E))
    while not run.subject.is_suspect(A):
        run.until(run.now_s + 0.1)
    effects = run.subject.tick(run.now_s + 1000)
    assert not [e for e in effects if isinstance(e, Dead)]
    assert run.subject.health.score > 0


def test_a_node_without_any_answers_probes_less_often() -> None:
    run = Run(detector(), ())
    run.until(20)
    assert run.subject.health.score > 3
    run.answering = PEERS
    run.until(200)
    assert run.subject.health.score == 0


@given(st.integers(0, 6), st.integers(1, 10_000), st.integers(0, 5))
def test_suspicion_shortens_with_witnesses_and_stays_in_bounds(
    witnesses: int, members: int, relays: int
) -> None:
    case = suspect(SETTINGS, members, 5.0, relays)
    times = []
    for i in range(witnesses + 1):
        times.append(case.until_s)
        case.witnesses.add(bytes([i]) * 8)
    assert times == sorted(times, reverse=True)
    least = 5.0 + shortest_s(SETTINGS, members)
    assert all(least <= s + 1e-9 for s in times)
    assert times[0] <= 5.0 + SETTINGS.suspicion_max * shortest_s(SETTINGS, members) + 1e-9


def test_the_suspicion_timeout_follows_lifeguards_formula() -> None:
    assert shortest_s(SETTINGS, 128) == pytest.approx(4 * math.log10(128))
    case = Suspicion(0.0, 8.4, 50.4, 2)
    assert case.until_s == pytest.approx(50.4)
    case.witnesses.add(A)
    assert case.until_s == pytest.approx(50.4 - 42 * math.log(2) / math.log(3))
    case.witnesses.add(B)
    assert case.until_s == pytest.approx(8.4)


def test_a_request_without_an_answer_is_followed_by_probes() -> None:
    run = Run(detector(), (A, C, D, E))
    run.subject.handle_request(A, 0.0)
    run.more(run.subject.handle_frame(A, 0.0))  # the answer
    run.subject.handle_request(B, 0.0)
    run.until(0.5)
    pings = [
        (s, each.to) for s, each in run.log if isinstance(each, Send) and each.message == Ping()
    ]
    assert pings == [(pytest.approx(0.15), B)]
    asked = [
        each for _, each in run.log if isinstance(each, Send) and each.message == PingRequest(2, B)
    ]
    assert len(asked) == SETTINGS.relays
