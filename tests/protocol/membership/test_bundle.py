"""Announcements that wait for one neighbour become few messages, and none is lost."""

from hypothesis import given
from hypothesis import strategies as st

from gossipfl.protocol.membership.bundle import Bundle
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.membership.records import Obituary, sign_obituary
from gossipfl.protocol.wire.messages import MEMBERS_MAX, Members, Ping, decode, encode

ids = st.integers(0, 200).map(lambda number: number.to_bytes(8, "big"))
news = st.builds(
    Members,
    known=st.lists(st.tuples(ids, st.integers(0, 9)), max_size=MEMBERS_MAX).map(tuple),
    obituaries=st.lists(ids, max_size=16).map(tuple),
)


@given(st.lists(st.tuples(st.sampled_from([b"a" * 8, b"b" * 8]), news), max_size=12))
def test_each_neighbour_receives_each_announcement_once(said):
    bundle = Bundle()
    assert all(bundle.add(to, message) for to, message in said)
    sends = bundle.take()
    for peer in (b"a" * 8, b"b" * 8):
        told = [decode(encode(each.message)) for each in sends if each.to == peer]
        known = [entry for each in told for entry in each.known]
        wanted: dict[bytes, int] = {}
        for _, message in [each for each in said if each[0] == peer]:
            for member, incarnation in message.known:
                wanted[member] = max(incarnation, wanted.get(member, 0))
        assert dict(known) == wanted
        assert len(known) == len(wanted)
        deaths = [entry for each in told for entry in each.obituaries]
        assert len(deaths) == len(set(deaths))
        assert set(deaths) == {e for to, m in said if to == peer for e in m.obituaries}
        assert Members() not in told
    assert not bundle
    assert bundle.take() == []


def test_messages_with_more_than_announcements_are_not_bundled():
    bundle = Bundle()
    for message in (
        Ping(),
        Members(asks=True),
        Members(wanted=(b"a" * 8,)),
        Members(((b"a" * 8, 1),), records=((b"record", 3),)),
    ):
        assert not bundle.add(b"b" * 8, message)
    assert not bundle


def test_many_announcements_become_few_messages():
    bundle = Bundle()
    for number in range(3 * MEMBERS_MAX):
        bundle.add(b"b" * 8, Members(((number.to_bytes(8, "big"), 1),)))
    assert len(bundle) == 1
    assert len(bundle.take()) == 3


def test_a_neighbour_does_not_get_back_what_it_has_announced():
    informed, other, dead, moved, outdated = (bytes([number]) * 8 for number in range(5))
    ours, theirs = (sign_obituary(bytes(32), Obituary(dead, 1, by)) for by in (informed, other))
    news = Members(((moved, 2), (outdated, 2)), obituaries=(ours,))
    bundle = Bundle()
    bundle.add(informed, news)
    bundle.add(other, news)
    bundle.note_received(informed, Members(((moved, 2), (outdated, 1)), obituaries=(theirs, b"?")))
    assert bundle.take() == [Send(informed, Members(((outdated, 2),))), Send(other, news)]


def test_each_neighbour_has_its_own_deadline_and_further_news_postpone_nothing():
    early, late, moved = (bytes([number]) * 8 for number in range(3))
    bundle = Bundle()
    bundle.add(early, Members(((moved, 1),)), 10)
    news = Members(((moved, 2),))
    bundle.add(late, news, 50)
    bundle.add(early, news, 50)
    assert bundle.take(109, held_s=100) == []
    assert bundle.take(110, held_s=100) == [Send(early, news)]
    assert bundle.since_s == 50
    bundle.note_received(late, news)
    assert not bundle


def test_a_member_gets_its_own_obituary_at_once():
    obituary = sign_obituary(bytes(32), Obituary(b"a" * 8, 1, b"b" * 8))
    assert not Bundle().add(b"a" * 8, Members(obituaries=(obituary,)))
