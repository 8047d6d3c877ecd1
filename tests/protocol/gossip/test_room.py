"""Full sets keep what adds most, and all nodes end with the same entries."""

import numpy as np
import pytest

from gossipfl.data.transforms.statistics import Moments, MomentSet
from gossipfl.protocol.gossip.room import GRADE_MAX, novelty_topic
from gossipfl.protocol.gossip.spreading import ANSWER_MAX_S, Contact, Spreading
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX
from gossipfl.protocol.wire.messages import KnownMoments, MomentsWanted
from tests.protocol.gossip.test_summary_set import set_of, sign

OWNERS = MomentSet.ranked(number.to_bytes(8) for number in range(200))


class Line:
    """Sets of which each is linked to the next.  fetched: the number of entries that were sent."""

    def __init__(self, sets) -> None:
        self.fetched = 0
        self._now_s = 0.0
        self._nodes = [*map(Spreading, sets)]
        self.link()

    def link(self) -> None:
        places = range(len(self._nodes))
        self._contacts = [{y: Contact() for y in places if abs(x - y) == 1} for x in places]
        for sender, contacts in enumerate(self._contacts):
            for receiver, contact in contacts.items():
                self._send(sender, receiver, self._nodes[sender].greet(contact))

    def _send(self, sender: int, receiver: int, message) -> None:
        node = self._nodes[receiver]
        contact = self._contacts[receiver][sender]
        if isinstance(message, KnownMoments):
            node.note_announced(contact, message.digests)
        elif isinstance(message, MomentsWanted):
            for update in node.serve(contact, message):
                self._send(receiver, sender, update)
        else:
            self.fetched += len(message.entries)
            node.add(contact, message.entries)

    def settle(self) -> None:
        for _ in range(30):
            self._now_s += ANSWER_MAX_S
            due = [
                (sender, [*contacts][place], message)
                for sender, contacts in enumerate(self._contacts)
                for place, message in self._nodes[sender].plan([*contacts.values()], self._now_s)
            ]
            if not due:
                return
            for parcel in due:
                self._send(*parcel)
        raise AssertionError("still spreading")


def serials(summaries) -> set[int]:
    return {entry.serial for entry in summaries.held.values() if entry.content}


def test_the_highest_grades_stay_beside_the_only_owner_of_a_class():
    slight = [sign(x, topics=(0, novelty_topic(1, x))) for x in range(1, 41)]
    summaries = set_of(*slight, sign(50, topics=(0, novelty_topic(2, 0))), sign(51, topics=(1,)))
    assert serials(summaries) == {*range(1, ENTRIES_MAX - 1), 50, 51}
    assert len(summaries.left_out()) == 10


def test_a_crowd_with_one_novelty_leaves_room_for_another():
    crowd = [sign(x, topics=(0, novelty_topic(GRADE_MAX, 0))) for x in range(1, 41)]
    assert 50 in serials(set_of(*crowd, sign(50, topics=(0, novelty_topic(1, 0)))))


def test_a_member_that_names_all_topics_takes_one_place():
    topics = 0, 1, *(novelty_topic(GRADE_MAX, kind) for kind in range(62))
    others = *map(sign, range(2, 41)), sign(50, topics=(1,))
    kept = serials(set_of(*others, sign(1, bytes(CONTENT_MAX), topics)))
    assert kept == {*range(1, ENTRIES_MAX), 50}


def test_the_only_owners_of_128_classes_reach_a_neighbour():
    sets = [set_of(*(sign(x, topics=(0, x)) for x in range(130, 0, -1))), set_of(sign(200))]
    Line(sets).settle()
    assert serials(sets[0]) == serials(sets[1]) == {*range(1, 129)}
    assert len(sets[0].left_out()) == 3


def test_a_revoked_key_cannot_replace_its_dropped_entry_which_can_still_return():
    genuine = sign(50)
    summaries = set_of(genuine, *map(sign, range(1, 1 + ENTRIES_MAX)), revoked=[50])
    assert not summaries.add(summaries.decode(sign(50, b"new", (0, 1), version=2)))
    summaries.add(summaries.decode(sign(5, b"", (), version=2)))
    assert summaries.add(summaries.decode(genuine))


def test_an_entry_without_a_place_stays_at_home_until_one_is_free():
    sets = [set_of(sign(9999)), set_of(), set_of()]
    line = Line(sets)
    line.settle()
    for device in range(1, 1 + ENTRIES_MAX):
        sets[2].add(sets[2].decode(sign(device)))
    line.settle()
    fetched = line.fetched
    for device in range(10_000, 10_168):
        sets[0].add(sets[0].decode(sign(device)))
    line.settle()
    assert line.fetched == fetched
    sets[2].add(sets[2].decode(sign(5, b"", (), version=2)))
    line.settle()
    assert all(9999 in {entry.serial for entry in summaries.entries()} for summaries in sets)


@pytest.mark.parametrize("seed", range(12))
def test_nodes_agree_on_summaries_after_any_order_of_versions(seed, monkeypatch):
    monkeypatch.setattr("gossipfl.protocol.gossip.summaries.ENTRIES_MAX", 5)
    rng = np.random.default_rng(seed)
    topics = [0, 1, 2, 3, *(novelty_topic(grade, 0) for grade in (1, 2, 3))]
    sets = [set_of() for _ in range(4)]
    line = Line(sets)
    for version in range(40):
        named = tuple(sorted(set(rng.choice(topics, 2).tolist())))
        device = int(rng.integers(1, 13))
        home = sets[device % len(sets)]
        home.add(home.decode(sign(device, b"x", named, version)))
        if version == 20:  # one link serves an entry only three times
            line.link()
        if version % 8 == 7:
            line.settle()
            held = {frozenset(x.checksum for x in summaries.held.values()) for summaries in sets}
            assert len(held) == 1


def statistics(place: int, variances, version: int = 0) -> Moments:
    variance = np.array(variances, np.float32)
    return Moments(
        owner=OWNERS[place], count=10, mean=0 * variance, variance=variance, version=version
    )


def test_a_column_of_only_the_last_of_200_devices_keeps_its_scale():
    sets = [MomentSet(2) for _ in range(3)]
    sample = MomentSet(2)
    for place in range(199):
        for moments in (sets[0], sample):
            moments.add(statistics(place, (1 + place, 0)))
    line = Line(sets)
    sets[0].add(statistics(199, (1e3, 65e6)))
    line.settle()
    for moments in sets:
        usual, rare = moments.scale().inverse_deviation
        assert usual == sample.scale().inverse_deviation[0]
        assert 1 / rare == pytest.approx(1000)
    assert line.fetched == 2 * 65
    assert sets[0].left_out() == (135, 0)


def test_further_statistics_are_bounded_and_their_loss_is_counted():
    moments = MomentSet(7, limit=2)
    for place, variances in enumerate(np.eye(7)):
        moments.add(statistics(place, variances))
    assert len(moments.entries()) == 4
    assert moments.left_out() == (3, 3)
    assert not moments.missed()


@pytest.mark.parametrize("seed", range(12))
def test_nodes_agree_on_the_scale_while_columns_come_and_go(seed):
    rng = np.random.default_rng(seed)
    sets = [MomentSet(3, limit=6) for _ in range(4)]
    line = Line(sets)
    newest = {}
    for version in range(80):
        place = int(rng.integers(16))
        variances = (rng.random(3) < 0.15) * (1 + place)
        newest[place] = statistics(place, variances, version)
        sets[place % len(sets)].add(newest[place])
        if version % 8 == 7:
            line.settle()
            for place, own in newest.items():  # an owner repeats what its node misses
                if sets[place % len(sets)].missed():
                    sets[place % len(sets)].add(own)
            line.settle()
            assert len({(x.digest(), x.scale().inverse_deviation.tobytes()) for x in sets}) == 1
