"""mDNS packets: ours, those of other programs, damaged ones, and random bytes."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st
from zeroconf import DNSOutgoing, DNSQuestion

from gossipfl.transports.discovery import Announcement
from gossipfl.transports.mdns_assembly import Assembly
from gossipfl.transports.mdns_records import (
    SERVICE,
    announce,
    ask,
    goodbyes_in,
    is_asked,
    named_in,
    read,
    say_goodbye,
    service_name,
)

A, PTR, TXT, AAAA, SRV = 1, 12, 16, 28, 33
OURS = Announcement(port=7411, cluster_tag="ab12", instance="0123456789abcdef")
NAME = service_name(OURS.instance)
# Written by earlier releases, for 192.168.1.20 and fd00::2.
RELEASED = bytes.fromhex(
    "000084000000000500000000095f676f73736970666c045f746370056c6f63616c00000c0001000011940013"
    "1030313233343536373839616263646566c00cc02c00218001000000780019000000001cf310303132333435"
    "36373839616263646566c01bc02c0010800100001194000b03763d3106633d61623132c05100018001000000"
    "780004c0a80114c051001c8001000000780010fd000000000000000000000000000002"
)


def header(questions: int = 0, records: int = 0, flags: int = 0x8400) -> bytes:
    return struct.pack(">6H", 0, flags, questions, records, 0, 0)


def test_our_packets_have_the_records_of_a_service() -> None:
    packet = announce(OURS, ["192.168.1.20", "fd00::2"])
    assert packet.count(b"_gossipfl") == 1
    assert len(packet) < 200
    assert {(each.type, each.name, each.ttl, each.unique) for each in read(packet).answers()} == {
        (PTR, SERVICE, 4500, False),
        (SRV, NAME, 120, True),
        (TXT, NAME, 4500, True),
        (A, "0123456789abcdef.local.", 120, True),
        (AAAA, "0123456789abcdef.local.", 120, True),
    }


def test_an_announcement_has_the_bytes_of_earlier_releases() -> None:
    assert announce(OURS, ["192.168.1.20", "fd00::2%eth0"]) == RELEASED


@pytest.mark.parametrize("packet", [RELEASED, announce(OURS, ["192.168.1.20", "fd00::2"])])
def test_nodes_of_all_releases_are_found(packet: bytes) -> None:
    (sighting,) = Assembly().take(read(packet), "eth0", 0.0)
    assert (sighting.instance, sighting.cluster_tag) == (OURS.instance, "ab12")
    assert sighting.addresses == ("192.168.1.20:7411", "[fd00::2]:7411")


def test_goodbyes_name_the_instance() -> None:
    goodbye = read(say_goodbye(OURS.instance))
    assert list(goodbyes_in(goodbye)) == [OURS.instance]
    assert named_in(goodbye) == set()


def test_a_query_names_who_need_not_answer() -> None:
    assert is_asked(read(ask()), OURS.instance)
    assert is_asked(read(ask([(OURS.instance, 100), ("f" * 16, 4000)])), OURS.instance)
    assert not is_asked(read(ask([(OURS.instance, 4000)])), OURS.instance)


def test_a_query_for_a_unicast_answer_is_answered() -> None:
    query = DNSOutgoing(0)
    question = DNSQuestion(SERVICE.upper(), PTR, 1)
    question.unicast = True
    query.add_question(question)
    assert is_asked(read(query.packets()[0]), OURS.instance)


@pytest.mark.parametrize(
    "packet",
    [
        b"",
        header()[:-1],
        header(questions=1),
        header(questions=1) + b"\xc0\x0c" + b"\0\x0c\0\x01",  # a name that points to itself
        header(questions=1) + b"\x02ab\xc0\x0c" + b"\0\x0c\0\x01",
        header(questions=1) + b"\x7fab\0" + b"\0\x0c\0\x01",
        header(questions=1) + (b"\x3f" + b"a" * 63) * 5 + b"\0" + b"\0\x0c\0\x01",
        header(questions=0xFFFF),
        header(flags=0x8403),
        header(flags=0x2800),
        announce(OURS, ["192.168.1.20"]) + b"\0" * 9000,
    ],
)
def test_damaged_packets_are_refused(packet: bytes) -> None:
    assert read(packet) is None


def test_an_incomplete_address_is_left_out() -> None:
    message = read(header(records=1) + b"\0" + struct.pack(">2HIH", A, 1, 120, 4) + b"\x0a\0\0")
    assert message.answers() == []


@given(st.binary(max_size=300), st.booleans())
def test_any_bytes_are_read_or_refused(data: bytes, is_headed: bool) -> None:
    message = read(header(2, 3) + data if is_headed else data)
    if message is not None:
        is_asked(message, OURS.instance)
        assert all(goodbyes_in(message))
        for sighting in Assembly().take(message, "eth0", 0.0):
            assert sighting.instance
            assert bool(sighting.addresses) == sighting.present
