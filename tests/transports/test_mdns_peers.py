"""Peers that are announced by several packets or on several interfaces."""

import attrs
import pytest

from gossipfl.transports.discovery import Announcement, Sighting
from gossipfl.transports.mdns_peers import LIFE_S, SILENCE_S, MdnsPeers

OURS = Announcement(port=7411, cluster_tag="ab12", instance="0" * 16)
PEER = Announcement(port=7411, cluster_tag="ab12", instance="1" * 16)


class Listener:
    """The announced peers at a time that the test sets."""

    def __init__(self) -> None:
        self.peers = MdnsPeers(OURS)

    def receive(self, now_s: float, host: str, port: str = "eth0", of: Announcement = PEER):
        """Handles a sighting and returns the addresses that are reported."""
        sighting = Sighting(of.instance, (f"{host}:{of.port}",), of.cluster_tag, of.version, True)
        found = self.peers.take(sighting, port, now_s)
        return [each.addresses for each in found]


@pytest.fixture
def listener() -> Listener:
    return Listener()


def test_a_peer_is_reported_once(listener: Listener) -> None:
    assert listener.receive(0.0, "10.0.0.2") == [("10.0.0.2:7411",)]
    assert listener.receive(1.0, "10.0.0.2") == []


def test_a_peer_is_reported_again_after_a_silence(listener: Listener) -> None:
    """After an interruption of the network, a dial that failed before may succeed."""
    listener.receive(0.0, "10.0.0.2")
    assert listener.receive(SILENCE_S - 1, "10.0.0.2") == []
    assert listener.receive(2 * SILENCE_S, "10.0.0.2") == [("10.0.0.2:7411",)]


def test_packets_from_two_interfaces_are_one_peer(listener: Listener) -> None:
    """Both interfaces are in our network, and each packet contains the address of one."""
    listener.receive(0.0, "10.0.0.2")
    assert listener.receive(0.1, "10.0.0.3", port="wlan0") == [("10.0.0.3:7411", "10.0.0.2:7411")]
    assert listener.receive(5.0, "10.0.0.2") == []
    assert listener.receive(5.1, "10.0.0.3", port="wlan0") == []


def test_old_addresses_of_a_peer_are_removed(listener: Listener) -> None:
    listener.receive(0.0, "10.0.0.2")
    assert listener.receive(7.0, "10.0.0.9") == [("10.0.0.9:7411",)]


def test_other_clusters_are_noticed_and_not_reported(listener: Listener) -> None:
    assert listener.receive(0.0, "10.0.0.2", of=Announcement(port=1, cluster_tag="cd")) == []
    assert listener.peers.others


def test_goodbyes_and_long_silence_end_a_peer(listener: Listener) -> None:
    gone = Sighting(PEER.instance, (), "ab12", 1, False)
    listener.receive(0.0, "10.0.0.2")
    assert list(listener.peers.take(gone, "eth0", 1.0)) == [gone]
    assert list(listener.peers.take(gone, "eth0", 1.0)) == []
    listener.receive(2.0, "10.0.0.2")
    assert list(listener.peers.expire(LIFE_S)) == []
    assert list(listener.peers.expire(LIFE_S + 3)) == [attrs.evolve(gone, has_expired=True)]


def test_queries_contain_recently_seen_peers(listener: Listener) -> None:
    listener.receive(0.0, "10.0.0.2")
    assert listener.peers.known(10.0, within_s=30.0) == {PEER.instance: 4490}
    assert listener.peers.known(40.0, within_s=30.0) == {}
