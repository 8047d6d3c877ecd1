"""Ids in Home Assistant differ, and existing ones stay."""

import json
from itertools import permutations

import pytest

from gossipfl.fleet.home_assistant import Topics, describe
from gossipfl.monitoring.home_assistant.shown import OwnId
from gossipfl.protocol.devices.mqtt import Published
from gossipfl.tasks.live.live_task import LiveTask

DOT, HYPHEN = ("home", "kitchen.pi"), ("home", "kitchen-pi")
PAIRS = [(DOT, HYPHEN), (("a_b", "c"), ("a", "b_c"))]


class Broker:
    """Stores the newest message of each topic, as the real one does for descriptions."""

    def __init__(self) -> None:
        self.stored: dict[str, bytes] = {}
        self.clients: list[OwnId] = []

    def connect(self, node: OwnId) -> None:
        for topic, payload in self.stored.items():
            node.note(Published(topic, payload, retained=True))
        self.clients.append(node)

    def describe(self, node: OwnId) -> None:
        payload = describe(node.topics, "0.1.0", LiveTask()).encode()
        topic = node.topics.discovery
        self.stored[topic] = payload
        for client in self.clients:
            if client.note(Published(topic, payload, retained=False)):
                self.describe(client)

    def ids(self) -> dict[str, str]:
        """The id of each described node."""
        found = [json.loads(payload) for payload in self.stored.values()]
        return {each["state_topic"]: each["device"]["identifiers"][0] for each in found}


@pytest.mark.parametrize("pair", [order for pair in PAIRS for order in permutations(pair)])
def test_the_first_of_two_nodes_keeps_the_id_that_both_would_have(pair) -> None:
    broker = Broker()
    for _ in range(2):  # also after a restart, in whatever order
        for names in pair:
            node = OwnId(*names)
            broker.connect(node)
            broker.describe(node)
        pair = pair[::-1]
        broker.clients.clear()
    first, second = (Topics(*names) for names in pair)
    ids = broker.ids()
    assert ids[first.state] == first.id
    assert ids[second.state] not in (first.id, second.id)
    assert len(broker.stored) == 2


@pytest.mark.parametrize("pair", [order for pair in PAIRS for order in permutations(pair)])
def test_ids_differ_if_both_nodes_start_at_the_same_time(pair) -> None:
    broker, nodes = Broker(), [OwnId(*names) for names in pair]
    for node in nodes:
        broker.connect(node)
    for node in nodes:
        broker.describe(node)
    assert len(broker.stored) == len(set(broker.ids().values())) == 2


def test_other_messages_change_nothing() -> None:
    node = OwnId(*DOT)
    own = describe(node.topics, "0.1.0", LiveTask()).encode()
    for payload in (own, b"", b"{", b"[]", b'{"state_topic": 1}', b"[" * 10_000, b"\xff"):
        assert not node.note(Published(node.topics.discovery, payload, retained=True))
    assert node.topics == Topics(*DOT)
