"""Releases, reports and models reach every node, and only with valid signatures."""

from collections import deque
from functools import partial
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.cluster.releases.bounds import ModelBounds
from gossipfl.cluster.releases.distribution import (
    APART_MAX_S,
    COPIES_MAX,
    REFUSALS_MAX,
    Distribution,
    Effect,
    Refused,
)
from gossipfl.cluster.releases.release import KIND, open_release, place_of, sign_release, slice_of
from gossipfl.cluster.releases.reports import Finding
from gossipfl.cluster.releases.rollout import Rollout
from gossipfl.errors import RemoteProtocolError, Untrusted
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.wire.messages import decode, encode
from gossipfl.protocol.wire.releases import KnownRelease, PartsWanted, ReleasePart, ReleaseUpdate
from tests.cluster.releases.members import MANIFEST_ID, PARAMETERS, Cluster

CLUSTER = Cluster(8)
RELEASE, SIGNED, CONTENT = CLUSTER.release()
PARTS = len(RELEASE.parts)


class Node:
    """One node's two state machines, and what they wanted."""

    def __init__(self, number: int, affords: bool = True) -> None:
        self.reporter = CLUSTER.reporters[number]
        self.rollout = Rollout(self.reporter.id, ModelBounds(MANIFEST_ID, PARAMETERS))
        self.distribution = Distribution(
            self.rollout,
            partial(open_release, authority=CLUSTER.authority.public),
            CLUSTER.read_report,
            lambda size: affords,
            np.random.default_rng(number),
        )
        self.refused: list[str] = []

    def signed_report(self, *, worse: bool = False) -> bytes:
        stage = slice_of(RELEASE.stages, place_of(RELEASE.salt, self.reporter.id))
        return self.reporter.sign(Finding(RELEASE.id, stage, worse, 0))


class Wire:
    """Links between nodes; messages are encoded, queued, and may be lost."""

    def __init__(self, *nodes: Node) -> None:
        self.nodes = {node.reporter.id: node for node in nodes}
        self.links: set[tuple[bytes, bytes]] = set()
        self.queue: deque[tuple[bytes, bytes, bytes]] = deque()
        self.sent: list[object] = []
        self.now_s = 0.0

    def link(self, one: Node, other: Node) -> None:
        for a, b in ((one, other), (other, one)):
            self.links.add((a.reporter.id, b.reporter.id))
            self.do(a, a.distribution.linked(b.reporter.id, self.now_s))

    def cut(self, one: Node, other: Node) -> None:
        for a, b in ((one, other), (other, one)):
            self.links.discard((a.reporter.id, b.reporter.id))
            a.distribution.unlinked(b.reporter.id)
        pair = {one.reporter.id, other.reporter.id}
        self.queue = deque(each for each in self.queue if {*each[:2]} != pair)

    def do(self, node: Node, effects: list[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Send):
                self.sent.append(effect.message)
                self.queue.append((node.reporter.id, effect.to, encode(effect.message)))
            else:
                node.refused.append(effect.reason)

    def settle(self) -> None:
        while self.queue:
            sender, to, frame = self.queue.popleft()
            if (sender, to) in self.links:
                node = self.nodes[to]
                self.do(node, node.distribution.receive(sender, decode(frame), self.now_s))

    def wait(self) -> None:
        self.now_s += 6
        for node in self.nodes.values():
            self.do(node, node.distribution.tick(self.now_s))
        self.settle()


def pair() -> tuple[Wire, Node, Node]:
    one, other = Node(0), Node(1)
    wire = Wire(one, other)
    wire.link(one, other)
    return wire, one, other


def line(count: int) -> tuple[Wire, list[Node]]:
    nodes = [Node(number) for number in range(count)]
    wire = Wire(*nodes)
    for one, other in pairwise(nodes):
        wire.link(one, other)
    return wire, nodes


def test_a_release_and_its_model_reach_all_nodes_of_a_line() -> None:
    wire, nodes = line(8)
    wire.do(nodes[0], nodes[0].distribution.publish(SIGNED, CONTENT))
    wire.settle()
    assert all(node.rollout.number == 1 for node in nodes)
    assert all(node.rollout.content.encode() == CONTENT for node in nodes)
    assert sum(isinstance(each, ReleasePart) for each in wire.sent) == 7 * PARTS
    assert sum(isinstance(each, ReleaseUpdate) and bool(each.signed) for each in wire.sent) <= 14


def test_reports_reach_all_nodes_and_are_sent_once_per_link() -> None:
    wire, nodes = line(8)
    wire.do(nodes[0], nodes[0].distribution.publish(SIGNED, CONTENT))
    wire.settle()
    wire.sent.clear()
    wire.do(nodes[3], nodes[3].distribution.report(nodes[3].signed_report()))
    wire.settle()
    assert all(len(list(node.rollout.reports)) == 1 for node in nodes)
    assert len(wire.sent) == 7


def test_a_node_that_connects_later_gets_the_release_and_all_reports() -> None:
    wire, nodes = line(3)
    wire.do(nodes[0], nodes[0].distribution.publish(SIGNED, CONTENT))
    for node in nodes:
        wire.settle()
        wire.do(node, node.distribution.report(node.signed_report()))
    wire.settle()
    late = Node(7)
    wire.nodes[late.reporter.id] = late
    wire.link(nodes[2], late)
    wire.settle()
    assert late.rollout.content.is_whole
    assert len(list(late.rollout.reports)) == 3


def test_without_a_release_nothing_is_sent() -> None:
    wire, _ = line(4)
    wire.wait()
    assert wire.sent == []


@pytest.mark.long
@settings(max_examples=40)
@given(st.data())
def test_interrupted_links_delay_releases_but_lose_nothing(data: st.DataObject) -> None:
    nodes = [Node(number) for number in range(5)]
    wire = Wire(*nodes)
    wire.do(nodes[0], nodes[0].distribution.publish(SIGNED, CONTENT))
    said: set[bytes] = set()
    for _ in range(data.draw(st.integers(1, 12))):
        one, other = data.draw(st.permutations(nodes))[:2]
        if (one.reporter.id, other.reporter.id) in wire.links:
            wire.cut(one, other)
        else:
            wire.link(one, other)
        for _ in range(data.draw(st.integers(0, 6))):
            if wire.queue:
                sender, to, frame = wire.queue.popleft()
                wire.do(
                    wire.nodes[to],
                    wire.nodes[to].distribution.receive(sender, decode(frame), wire.now_s),
                )
        if one.rollout.number and one.reporter.id not in said:
            said.add(one.reporter.id)
            wire.do(one, one.distribution.report(one.signed_report(worse=data.draw(st.booleans()))))
    for one, other in pairwise(nodes):
        if (one.reporter.id, other.reporter.id) not in wire.links:
            wire.link(one, other)
    wire.settle()
    for _ in range(6):
        wire.wait()
    assert all(node.rollout.content.is_whole for node in nodes)
    assert {len(list(node.rollout.reports)) for node in nodes} == {len(said)}
    assert len({node.rollout.reports.verdict for node in nodes}) == 1
    assert not any(node.refused for node in nodes)


def test_nodes_with_different_adopted_releases_pause_their_exchanges() -> None:
    wire, one, other = pair()
    wire.do(one, one.distribution.publish(SIGNED, CONTENT))
    wire.settle()
    assert not one.distribution.is_apart(other.reporter.id, wire.now_s)
    one.rollout.note_done("adopt")
    wire.do(one, one.distribution.announce_adoption())
    wire.settle()
    assert one.distribution.is_apart(other.reporter.id, wire.now_s)
    assert other.distribution.is_apart(one.reporter.id, wire.now_s)
    wire.now_s += APART_MAX_S
    assert not other.distribution.is_apart(one.reporter.id, wire.now_s)
    wire.now_s = 0.0
    other.rollout.note_done("adopt")
    wire.do(other, other.distribution.announce_adoption())
    wire.settle()
    assert not one.distribution.is_apart(other.reporter.id, wire.now_s)
    assert not other.distribution.is_apart(one.reporter.id, wire.now_s)


def test_a_release_that_a_newcomer_can_no_longer_get_pauses_no_exchange() -> None:
    wire, one, newcomer = pair()
    withdrawal, signed = CLUSTER.withdrawal(3, 2)
    one.rollout.take(signed, withdrawal)
    one.rollout.note_done("undo", resumed=1)
    wire.do(one, one.distribution.announce_adoption())
    wire.settle()
    assert newcomer.rollout.number == 3
    assert not one.distribution.is_apart(newcomer.reporter.id, wire.now_s)
    assert not newcomer.distribution.is_apart(one.reporter.id, wire.now_s)


def test_parts_are_requested_from_another_neighbour_after_a_timeout() -> None:
    wire, one, other = pair()
    wire.do(one, one.distribution.publish(SIGNED, CONTENT))
    third = Node(2)
    third.distribution.publish(SIGNED, CONTENT)
    wire.nodes[third.reporter.id] = third
    wire.link(third, other)
    holders = {one.reporter.id, third.reporter.id}
    asked = []
    while wire.queue:
        sender, to, frame = wire.queue.popleft()
        message = decode(frame)
        if isinstance(message, PartsWanted) and not asked:
            asked.append(to)
            continue
        wire.do(wire.nodes[to], wire.nodes[to].distribution.receive(sender, message, 0))
    assert not other.rollout.content.is_whole
    wire.wait()
    assert other.rollout.content.is_whole
    assert {*asked} < holders


def test_parts_are_sent_when_the_byte_limit_allows_it() -> None:
    poor, other = Node(0, affords=False), Node(1)
    wire = Wire(poor, other)
    wire.link(poor, other)
    wire.do(poor, poor.distribution.publish(SIGNED, CONTENT))
    wire.settle()
    assert not any(isinstance(each, ReleasePart) for each in wire.sent)


def test_each_part_is_sent_a_limited_number_of_times() -> None:
    wire, one, other = pair()
    wire.do(one, one.distribution.publish(SIGNED, CONTENT))
    served = [
        effect
        for _ in range(50)
        for effect in one.distribution.receive(
            other.reporter.id, PartsWanted(1, tuple(range(PARTS))), 0
        )
    ]
    assert len(served) == COPIES_MAX * PARTS
    wanted = PartsWanted(1, (PARTS, 63))
    assert one.distribution.receive(other.reporter.id, wanted, 0) == []
    assert one.distribution.receive(other.reporter.id, PartsWanted(2, (0,)), 0) == []


def test_forged_releases_raise_an_error() -> None:
    _, one, other = pair()
    forged = Authority.create().sign(KIND, RELEASE.body)
    with pytest.raises(Untrusted, match="signature"):
        one.distribution.receive(other.reporter.id, ReleaseUpdate(1, forged, ()), 0)
    assert one.rollout.number == 0


def test_parts_with_a_wrong_hash_raise_an_error() -> None:
    _, one, other = pair()
    one.distribution.receive(other.reporter.id, ReleaseUpdate(1, SIGNED, ()), 0)
    with pytest.raises(RemoteProtocolError, match="signed hash"):
        one.distribution.receive(other.reporter.id, ReleasePart(1, 0, b"x"), 0)


def test_older_releases_are_refused_and_counted() -> None:
    _, one, other = pair()
    newer, signed, content = CLUSTER.release(number=2)
    one.distribution.publish(signed, content)
    (refused,) = one.distribution.receive(other.reporter.id, ReleaseUpdate(1, SIGNED, ()), 0)
    assert isinstance(refused, Refused)
    assert refused.by == other.reporter.id
    assert "older" in refused.reason
    with pytest.raises(Untrusted, match="not newer"):
        one.distribution.publish(SIGNED, CONTENT)
    assert one.rollout.release == newer
    assert one.distribution.publish(signed, content) == []


def test_false_reports_are_refused_and_too_many_raise_an_error() -> None:
    _, one, other = pair()
    one.distribution.publish(SIGNED, CONTENT)
    forged = bytearray(other.signed_report(worse=True))
    forged[-1] ^= 1
    update = ReleaseUpdate(1, b"", (bytes(forged),))
    for _ in range(REFUSALS_MAX):
        (refused,) = one.distribution.receive(other.reporter.id, update, 0)
        assert isinstance(refused, Refused)
    with pytest.raises(RemoteProtocolError, match="too many refused"):
        one.distribution.receive(other.reporter.id, update, 0)
    assert not list(one.rollout.reports)


def test_the_number_of_verified_reports_is_limited() -> None:
    _, one, other = pair()
    one.distribution.publish(SIGNED, CONTENT)
    read = []
    one.distribution._read_report = lambda blob: read.append(blob) or CLUSTER.read_report(blob)
    for _ in range(20):
        batch = tuple(other.signed_report() for _ in range(64))
        one.distribution.receive(other.reporter.id, ReleaseUpdate(1, b"", batch), 0)
    assert len(read) == 512


def test_the_number_of_stored_digests_is_limited() -> None:
    _, one, other = pair()
    one.distribution.publish(SIGNED, CONTENT)
    for number in range(5):
        digests = tuple((number * 1024 + i).to_bytes(8, "big") for i in range(1024))
        one.distribution.receive(other.reporter.id, KnownRelease(1, False, 0, digests), 0)
    assert len(one.distribution._peers[other.reporter.id].known) <= 1024


def test_neighbours_with_an_older_release_get_the_newest_or_its_withdrawal() -> None:
    wire, nodes = line(4)
    wire.do(nodes[0], nodes[0].distribution.publish(SIGNED, CONTENT))
    wire.settle()
    withdrawal, signed = CLUSTER.withdrawal(2, 1)
    assert signed == sign_release(CLUSTER.authority, withdrawal)
    wire.do(nodes[3], nodes[3].distribution.publish(signed, b""))
    wire.settle()
    assert {node.rollout.phase for node in nodes} == {"withdrawn"}
