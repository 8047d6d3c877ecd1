"""Input statistics reach all nodes, each entry once, over links of any shape."""

from collections import Counter

import numpy as np
import pytest

from gossipfl.data.transforms.statistics import Moments, MomentSet
from gossipfl.protocol.gossip.spreading import ANSWER_MAX_S, TRIES_MAX, Contact, Spreading
from gossipfl.protocol.wire.messages import (
    KnownMoments,
    MomentsUpdate,
    MomentsWanted,
)
from gossipfl.topologies.members import members_for
from gossipfl.topologies.named import parse_topology


def moments(owner: int, version: int = 0) -> Moments:
    numbers = np.array([owner, 1], np.float32)
    name = owner.to_bytes(8, "big")
    return Moments(owner=name, count=10, mean=numbers, variance=numbers, version=version).rounded()


class Node:
    """A node without a network."""

    def __init__(self, number: int) -> None:
        self.moments = MomentSet(2)
        self.moments.add(moments(number))
        self.spreading = Spreading(self.moments)
        self.contacts: dict[int, Contact] = {}
        self.received = Counter[bytes]()

    def greet(self, other: int) -> KnownMoments:
        contact = self.contacts[other] = Contact()
        return self.spreading.greet(contact)

    def take(self, other: int, message: object) -> list[object]:
        """Handle a message. Returns the answers."""
        contact = self.contacts[other]
        if isinstance(message, KnownMoments):
            self.spreading.note_announced(contact, message.digests)
        elif isinstance(message, MomentsUpdate):
            entries = [self.moments.decode(each, contact.reference) for each in message.entries]
            self.received.update(entry.owner for entry in entries)
            self.spreading.add(contact, message.entries)
        else:
            assert isinstance(message, MomentsWanted)
            return list(self.spreading.serve(contact, message))
        return []

    def plan(self, now_s: float) -> list[tuple[int, object]]:
        others = list(self.contacts)
        planned = self.spreading.plan(list(self.contacts.values()), now_s)
        return [(others[place], message) for place, message in planned]


def connect(nodes: list[Node], topology: str) -> None:
    """Link all nodes and spread their entries until none has anything to send."""
    made = parse_topology(topology, 0)
    links = made.adjacency(members_for(made, len(nodes)), 0)
    post = [(i, other, nodes[i].greet(other)) for i, row in enumerate(links) for other in row]
    for now_s in range(99):
        while post:
            sender, receiver, message = post.pop(0)
            answers = nodes[receiver].take(sender, message)
            post += [(receiver, sender, answer) for answer in answers]
        post = [(i, other, m) for i, node in enumerate(nodes) for other, m in node.plan(now_s)]
        if not post:
            return
    raise AssertionError("still spreading")


@pytest.mark.parametrize("topology", ["ring", "random:4", "complete"])
@pytest.mark.parametrize("count", [2, 16, pytest.param(40, marks=pytest.mark.long)])
def test_each_entry_reaches_each_node_once(topology, count):
    nodes = [Node(i) for i in range(count)]
    connect(nodes, topology)
    assert len({node.moments.digest() for node in nodes}) == 1
    for number, node in enumerate(nodes):
        assert len(node.moments.entries()) == count
        others = {i.to_bytes(8, "big"): 1 for i in range(count) if i != number}
        assert node.received == others


@pytest.mark.long
def test_large_clusters_agree_on_a_sample():
    nodes = [Node(i) for i in range(100)]
    connect(nodes, "random:6")
    assert len({node.moments.digest() for node in nodes}) == 1
    assert max(node.received.total() for node in nodes) < 100


def test_another_neighbour_is_asked_if_one_is_silent():
    node, entry = Node(0), moments(1)
    silent, honest = Contact(), Contact()
    for contact in (silent, honest):
        node.spreading.note_announced(contact, (entry.digest(),))
    requests = [
        (place, message)
        for now_s in (0, 1, ANSWER_MAX_S, ANSWER_MAX_S + 1)
        for place, message in node.spreading.plan([silent, honest], now_s)
        if isinstance(message, MomentsWanted)
    ]
    assert [(place, message.digests) for place, message in requests] == [
        (place, (entry.digest(),)) for place in (0, 1)
    ]
    assert node.spreading.waits
    node.spreading.add(honest, [entry.pack()])
    assert not node.spreading.waits


def test_a_neighbour_that_is_gone_is_waited_for_no_longer():
    node, gone, entry = Node(0), Contact(), moments(1)
    node.spreading.note_announced(gone, (entry.digest(),))
    assert len(list(node.spreading.plan([gone], 0))) == 2
    assert list(node.spreading.plan([], 1)) == []
    assert not node.spreading.waits


def test_entries_that_do_not_exist_are_soon_forgotten():
    node, liar = Node(0), Contact()
    asked = 0
    for second in range(1000):
        digests = tuple(bytes([i]) + second.to_bytes(7, "big") for i in range(64))
        node.spreading.note_announced(liar, digests[1:] if not second else digests)
        for _, message in node.spreading.plan([liar], second):
            asked += len(message.digests) * isinstance(message, MomentsWanted)
    assert asked <= 64 * 1000 / ANSWER_MAX_S
    for second in range(1000, 1200):
        list(node.spreading.plan([liar], second))
    assert not node.spreading.waits


def test_a_neighbour_gets_an_entry_a_few_times_at_most():
    node, greedy = Node(0), Contact()
    node.spreading.greet(greedy)
    wanted = MomentsWanted(node.moments.digests())
    answers = [len(list(node.spreading.serve(greedy, wanted))) for _ in range(9)]
    assert answers == [1] * TRIES_MAX + [0] * (9 - TRIES_MAX)
    assert not list(node.spreading.serve(Contact(), wanted))


def test_answers_can_be_differences_to_an_entry_that_both_have():
    node, neighbour, entry = Node(0), Contact(), moments(1)
    node.spreading.greet(neighbour)
    node.spreading.note_announced(neighbour, (entry.digest(),))
    (_, request), *_ = node.spreading.plan([neighbour], 0)
    assert request == MomentsWanted((entry.digest(),), moments(0).digest())
    node.moments.publish(moments(0))  # the answer is on its way
    assert node.spreading.add(neighbour, [entry.pack(moments(0))])
    assert node.moments.digests()[1] == entry.digest()
