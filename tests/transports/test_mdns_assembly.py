"""The records of a node can arrive in several packets, and some only after a question."""

import itertools

import pytest
from zeroconf import DNSRecord, DNSService

from gossipfl.transports.discovery import Announcement
from gossipfl.transports.mdns_assembly import INSTANCES_MAX, Assembly
from gossipfl.transports.mdns_records import HOST_TTL_S, announce, read, say_goodbye
from tests.transports.test_mdns_responder import PEER, response

POINTER, SERVICE, TEXT, ADDRESS = read(announce(PEER, ["10.0.0.2"])).answers()
FOUND = [("10.0.0.2:7411",)]


def take(assembly: Assembly, *records: DNSRecord, now_s: float = 0.0) -> list[tuple[str, ...]]:
    return [each.addresses for each in assembly.take(read(response(*records)), "eth0", now_s)]


def questions(assembly: Assembly, now_s: float = 0.0) -> list[str]:
    return list(assembly.questions([PEER.instance], now_s))


def test_records_make_one_sighting_in_any_order() -> None:
    for records in itertools.permutations((POINTER, SERVICE, TEXT, ADDRESS)):
        assembly = Assembly()
        assert [found for record in records for found in take(assembly, record)] == FOUND
        assert questions(assembly) == []


def test_a_later_address_replaces_the_reported_one() -> None:
    assembly = Assembly()
    take(assembly, SERVICE, TEXT, ADDRESS)
    *_, other = read(announce(PEER, ["fe80::2"])).answers()
    assert take(assembly, other) == [("[fe80::2%eth0]:7411",)]


def test_each_missing_part_is_asked_for() -> None:
    assembly = Assembly()
    take(assembly, SERVICE)
    assert questions(assembly) == [SERVICE.name]
    take(assembly, TEXT)
    assert questions(assembly) == [ADDRESS.name]


def test_answers_that_stay_incomplete_cause_questions_at_growing_intervals() -> None:
    assembly = Assembly()
    asked_s = []
    for now_s in range(100):
        take(assembly, POINTER, SERVICE, TEXT, now_s=now_s)
        if questions(assembly, now_s):
            asked_s.append(now_s)
    assert asked_s == [0, 1, 2, 4, 8, 16, 32, 64]


@pytest.mark.parametrize(("server", "is_asked"), [("pi.local.", True), ("example.org.", False)])
def test_only_a_plain_local_name_is_asked_for(server: str, is_asked: bool) -> None:
    assembly = Assembly()
    take(assembly, DNSService(SERVICE.name, 33, 1, 120, 0, 0, 7411, server), TEXT, ADDRESS)
    assert questions(assembly) == ([server] if is_asked else [])


def test_parts_end_with_their_lifetime_and_with_a_goodbye() -> None:
    assembly = Assembly()
    take(assembly, SERVICE, TEXT)
    assert take(assembly, ADDRESS, now_s=HOST_TTL_S) == []
    assembly.take(read(say_goodbye(PEER.instance)), "eth0", HOST_TTL_S)
    assert take(assembly, SERVICE, TEXT, now_s=HOST_TTL_S) == []


def test_many_incomplete_nodes_are_bounded_and_hide_no_complete_one() -> None:
    assembly = Assembly()
    for number in range(INSTANCES_MAX + 10):
        other = Announcement(port=1, cluster_tag="ab", instance=f"{number:016x}")
        assembly.take(read(announce(other, [])), "eth0", 0.0)
    assert len(assembly) == INSTANCES_MAX
    assert take(assembly, SERVICE, TEXT, ADDRESS) == FOUND
