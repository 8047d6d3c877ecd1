"""Members inform each other about members: joins, deaths, refutations, new addresses, false
statements.
"""

from collections import Counter, deque

import attrs
import pytest

from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.membership.effects import Effect, LogEvent, Send
from gossipfl.protocol.membership.member_table import ACCUSATIONS_MAX, NEWS_MAX
from gossipfl.protocol.membership.overlay import (
    FORWARDED_MAX,
    HUB_LINKS,
    REFUSED_MAX,
    SHUFFLE_SAMPLE,
)
from gossipfl.protocol.membership.own_record import CORRECTIONS_MAX, OwnRecord
from gossipfl.protocol.membership.records import LIFETIME_S, Obituary, sign_obituary
from gossipfl.protocol.membership.settings import Settings
from gossipfl.protocol.security.revocations import RevocationList
from gossipfl.protocol.wire.messages import Members, Ping, PingRequest, decode, encode
from tests.protocol.membership.member import FakeCluster, FakeMember


class DirectNetwork:
    """Members whose messages arrive at once, encoded and decoded as on the wire."""

    def __init__(self, count: int, settings: Settings = Settings()) -> None:  # noqa: B008
        self.cluster = FakeCluster()
        self.all = [self.cluster.admit(f"m{i}", settings) for i in range(count)]
        self.links: set[tuple[bytes, bytes]] = set()
        self.noted: list[tuple[str, LogEvent]] = []
        self.messages = 0

    def link(self, one: FakeMember, other: FakeMember, now_s: float = 0.0) -> None:
        self.links |= {(one.id, other.id), (other.id, one.id)}
        first = one.overlay.linked(other.id, other.own_record.instance, now_s)
        second = other.overlay.linked(one.id, one.own_record.instance, now_s)
        self.settle([(one, first), (other, second)], now_s)

    def settle(self, work: list[tuple[FakeMember, list[Effect]]], now_s: float) -> None:
        by_id = {each.id: each for each in self.all}
        queue = deque(work)
        while queue:
            actor, effects = queue.popleft()
            for effect in effects:
                if isinstance(effect, LogEvent):
                    self.noted.append((actor.name, effect))
                if isinstance(effect, Send) and (actor.id, effect.to) in self.links:
                    self.messages += 1
                    assert self.messages < 20_000, "a flood without end"
                    message = decode(encode(effect.message))
                    assert isinstance(message, Members)
                    target = by_id[effect.to]
                    queue.append((target, target.overlay.receive(actor.id, message, now_s)))

    def events(self, event: str) -> list[str]:
        return [name for name, noted in self.noted if noted.event == event]

    def ring(self) -> None:
        for one, other in zip(self.all, [*self.all[1:], self.all[0]], strict=True):
            self.link(one, other)

    def shuffle(self, seconds: float, now_s: float = 0.0) -> None:
        """Run the shuffles of all members, one second at a time."""
        for second in range(int(seconds)):
            for each in self.all:
                effects = each.overlay.tick(now_s + second)
                told = [e for e in effects if not (isinstance(e, Send) and is_ping(e))]
                self.settle([(each, told)], now_s + second)


def is_ping(effect: Send) -> bool:
    return isinstance(effect.message, Ping | PingRequest)


QUIET = Settings(probe_interval_s=1e6, probe_timeout_s=1.0)


def living(one: FakeMember) -> set[bytes]:
    return set(one.overlay.members.living())


def test_a_member_with_one_link_learns_all_members() -> None:
    network = DirectNetwork(12)
    for before, newcomer in zip(network.all, network.all[1:], strict=False):
        network.link(before, newcomer)
    everybody = {each.id for each in network.all}
    for each in network.all:
        assert living(each) == everybody - {each.id}
        assert len(each.book) == 11


def test_a_new_record_costs_about_one_message_per_link() -> None:
    network = DirectNetwork(20)
    network.ring()
    for i in range(20):
        network.link(network.all[i], network.all[(i + 7) % 20])
    network.messages = 0
    mover = network.all[3]
    network.settle([(mover, mover.overlay.announce(("elsewhere:1",), 1.0))], 1.0)
    assert len(network.events("member.moved")) == 19
    # Each link carries the news at most once each way; each member asks for it and gets it once.
    assert network.messages <= 2 * 40 + 2 * 19 + 10


def test_a_new_address_replaces_the_old_one_everywhere() -> None:
    network = DirectNetwork(4)
    network.ring()
    mover, *others = network.all
    network.settle([(mover, mover.overlay.announce(("10.0.0.9:1",), 5.0))], 5.0)
    for each in others:
        assert each.book.due(10.0) is not None
        member = each.overlay.members.get(mover.id)
        assert member is not None
        assert member.record.presence.addresses == ("10.0.0.9:1",)


def bury(network: DirectNetwork, accuser: FakeMember, accused: FakeMember, now_s: float) -> bytes:
    """Announces an obituary, as if the suspicion had timed out at the accuser."""
    incarnation = accused.own_record.incarnation
    blob = sign_obituary(accuser.key.secret, Obituary(accused.id, incarnation, accuser.id))
    effects = [Send(peer, Members(obituaries=(blob,))) for _, peer in sorted(network.links)]
    network.settle([(accuser, effects)], now_s)
    return blob


def test_a_false_obituary_reaches_the_accused_member_which_refutes_it() -> None:
    network = DirectNetwork(8)
    network.ring()
    accused, accuser = network.all[0], network.all[4]
    incarnation = accused.own_record.incarnation
    bury(network, accuser, accused, 1.0)
    assert accused.own_record.incarnation > incarnation
    assert network.events("member.accused_us") == ["m0"]
    assert accused.overlay.detector.health.score > 0
    assert all(accused.id in living(each) for each in network.all[1:])
    # Its neighbours hear it themselves: they never believed it.
    assert not {"m1", "m7"} & set(network.events("member.died"))


def test_a_dead_member_counts_as_dead_until_it_returns() -> None:
    network = DirectNetwork(8)
    network.ring()
    dead, accuser = network.all[0], network.all[4]
    for neighbour in (network.all[1], network.all[7]):
        neighbour.overlay.unlinked(dead.id)
    network.links = {pair for pair in network.links if dead.id not in pair}
    bury(network, accuser, dead, 1.0)
    assert all(dead.id not in living(each) for each in network.all[1:] if each is not accuser)
    network.link(dead, network.all[2], 2.0)
    assert all(dead.id in living(each) for each in network.all[1:])


def test_all_living_members_together_draw_each_dead_member_about_once() -> None:
    """Whom all others died for always draws one; where all live nobody is drawn."""
    network, draws = DirectNetwork(8), 6000
    network.ring()
    one, *others = network.all
    assert draw(one, 100).total() == 0
    hold_dead(one, others[2], others[4])
    drawn = draw(one, draws)
    assert set(drawn) == {others[2].id, others[4].id}
    assert all(count == pytest.approx(draws / 6, rel=0.15) for count in drawn.values())  # six live
    hold_dead(one, *others)
    assert draw(one, 100).total() == 100


@pytest.mark.parametrize(("dead", "chance"), [(1, 1 / 9 / 8), (5, 1), (8, 1)])
def test_a_quiet_node_seeks_a_few_dead_seldom_but_its_other_half_each_time(dead, chance):
    network = DirectNetwork(10)
    network.ring()
    one, *others = network.all
    hold_dead(one, *others[:dead])
    assert draw(one, 4000, pace=8).total() == pytest.approx(4000 * chance, abs=30)


def draw(one: FakeMember, times: int, pace: float = 1.0) -> Counter[bytes]:
    found = (one.overlay.members.draw_dead(pace) for _ in range(times))
    return Counter(each.id for each in found if each is not None)


def hold_dead(one: FakeMember, *others: FakeMember) -> None:
    for other in others:
        entry = one.overlay.members.get(other.id)
        assert entry is not None
        entry.obituary = b"an obituary"


def test_a_restarted_member_supersedes_its_old_record() -> None:
    network = DirectNetwork(5)
    network.ring()
    old = network.all[0]
    for second in range(3):
        network.settle([(old, old.overlay.announce(("somewhere:1",), second))], second)
    network.links = {pair for pair in network.links if old.id not in pair}
    # The same device, started anew: its incarnations begin again.
    again = FakeMember(network.cluster, "m0", old.key, Settings(), 100.0)
    network.all[0] = again
    network.link(again, network.all[1], 100.0)
    assert again.own_record.incarnation > old.own_record.incarnation
    for each in network.all[1:]:
        member = each.overlay.members.get(again.id)
        assert member is not None
        assert member.record.presence.instance == again.own_record.instance


def test_two_devices_with_one_key_stop_superseding_each_other() -> None:
    network = DirectNetwork(3)
    one, _, witness = network.all
    copy = FakeMember(network.cluster, "copy", one.key, Settings(), 0.0)
    copied = 0
    for _ in range(100):
        for each, other in ((one, copy), (copy, one)):
            each.overlay.linked(witness.id, witness.own_record.instance, 0.0)
            said = Members(records=((other.own_record.record, 0),))
            effects = each.overlay.receive(witness.id, said, 1.0)
            copied += any(isinstance(e, LogEvent) and e.event == "member.copied" for e in effects)
    assert copied > 50
    assert max(one.own_record.incarnation, copy.own_record.incarnation) <= 2 + 2 * CORRECTIONS_MAX


def test_duplicate_names_are_logged_once() -> None:
    network = DirectNetwork(2)
    twin = network.cluster.admit("m0")
    network.all.append(twin)
    network.ring()
    network.shuffle(200)
    assert network.events("member.same_name") == ["m1"]
    assert {network.all[0].id, twin.id} <= living(network.all[1])


@pytest.mark.parametrize("revoked_s", [-1, 1])
def test_the_successor_of_a_revoked_member_may_have_its_name(revoked_s: int) -> None:
    """Also if its record arrives before the revocation."""
    network = DirectNetwork(2)
    network.ring()
    successor = network.cluster.admit("m0")
    for second in range(-1, 10):
        if second == revoked_s:
            network.cluster.revoked = RevocationList(1, frozenset({network.all[0].serial}))
        if second == 0:
            network.all.append(successor)
            network.link(network.all[1], successor)
        network.shuffle(1, second)
    assert successor.id in living(network.all[1])
    assert not network.events("member.same_name")


def test_a_member_that_sends_false_statements_loses_its_link() -> None:
    network = DirectNetwork(3)
    network.ring()
    victim, liar, third = network.all
    elsewhere = FakeCluster(seed=9).admit("stranger")
    forged = sign_obituary(liar.key.secret, Obituary(third.id, 1, victim.id))
    lies = Members(records=((elsewhere.own_record.record, 0),), obituaries=(forged,))
    for _ in range(REFUSED_MAX):
        victim.overlay.receive(liar.id, lies, 1.0)
    with pytest.raises(RemoteProtocolError, match="again and again"):
        victim.overlay.receive(liar.id, lies, 1.0)
    assert living(victim) == {liar.id, third.id}


def test_the_number_of_accusations_per_member_is_limited() -> None:
    """A member that buries everybody is believed for a few only, until it is known."""
    network = DirectNetwork(30, QUIET)
    for before, newcomer in zip(network.all, network.all[1:], strict=False):
        network.link(before, newcomer)
    victim, liar = network.all[0], network.all[1]
    for each in network.all[2:]:
        blob = sign_obituary(
            liar.key.secret, Obituary(each.id, each.own_record.incarnation, liar.id)
        )
        victim.overlay.receive(liar.id, Members(obituaries=(blob,)), 1.0)
    assert len(living(victim)) == 29 - ACCUSATIONS_MAX


def test_the_number_of_new_records_per_member_is_limited() -> None:
    network = DirectNetwork(2)
    network.ring()
    victim, liar = network.all
    before = liar.own_record.incarnation
    for _ in range(REFUSED_MAX):
        liar.own_record.announce(("a:1",), 1.0)
        victim.overlay.receive(liar.id, Members(records=((liar.own_record.record, 0),)), 1.0)
    member = victim.overlay.members.get(liar.id)
    assert member is not None
    assert member.record.presence.incarnation <= before + NEWS_MAX


def test_expired_records_are_removed_and_refused() -> None:
    network = DirectNetwork(2, QUIET)
    network.ring()
    one, other = network.all
    own_record: OwnRecord = network.cluster.admit("gone").own_record
    old = Members(records=((own_record.record, LIFETIME_S - 100),))
    one.overlay.receive(other.id, old, 0.0)
    assert len(one.overlay.members) == 2
    network.shuffle(200)
    assert len(one.overlay.members) == 1
    one.overlay.receive(other.id, Members(records=((own_record.record, LIFETIME_S + 1),)), 300.0)
    assert len(one.overlay.members) == 1


def test_a_full_member_table_keeps_members_with_links() -> None:
    network = DirectNetwork(20, attrs.evolve(QUIET, members_max=5))
    network.ring()
    for each in network.all:
        assert len(each.overlay.members) <= 5
    assert all(len(living(each)) >= 2 for each in network.all)


def test_the_number_of_records_a_neighbour_can_request_is_limited() -> None:
    network = DirectNetwork(40, QUIET)
    for before, newcomer in zip(network.all, network.all[1:], strict=False):
        network.link(before, newcomer)
    hub, greedy = network.all[0], network.all[1]
    ids = tuple(each.id for each in network.all[2:])
    sent = 0
    for _ in range(200):
        for effect in hub.overlay.receive(greedy.id, Members(wanted=ids), 1.0):
            assert isinstance(effect, Send)
            sent += len(effect.message.records)  # type: ignore[union-attr]
    assert 38 <= sent <= 512


@pytest.mark.long
def test_a_hub_announces_a_new_member_to_some_links_and_shuffles_inform_the_others() -> None:
    network = DirectNetwork(HUB_LINKS + 3, QUIET)
    hub, *others, newcomer = network.all
    for other in others:
        network.link(hub, other)
    before = network.messages
    network.link(hub, newcomer)
    # To each: the news, its question and the record; and the newcomer's own questions.
    assert network.messages - before <= 3 * FORWARDED_MAX + SHUFFLE_SAMPLE
    told = sum(newcomer.id in living(other) for other in others)
    assert told == FORWARDED_MAX
    assert len(living(newcomer)) == SHUFFLE_SAMPLE
    network.shuffle(300)
    assert sum(newcomer.id in living(other) for other in others) > 2 * FORWARDED_MAX


def test_after_a_start_a_node_first_dials_those_with_which_it_has_exchanged_most():
    network = DirectNetwork(8)
    network.ring()
    own, *others = network.all
    former = others[4], others[2], others[3]
    exchanges = {member.key.public: 9 - place for place, member in enumerate(former)}
    restarted = FakeMember(network.cluster, own.name, own.key, Settings(), 0.0)
    restarted.overlay.recall(own.overlay.remember(lambda key: exchanges.get(key, 0)), 0.0)
    assert len(restarted.overlay.members) == len(others)
    for member in former:
        instance, address = restarted.book.due(10.0)
        assert address == f"{member.name}:1"
        restarted.book.note_tried(instance, 10.0)


def test_a_former_neighbour_that_has_left_is_not_stored():
    network = DirectNetwork(3)
    network.ring()
    own, retired, other = network.all
    own.overlay.unlinked(retired.id)
    own.book.note_goodbye(retired.own_record.instance.hex())
    assert own.overlay.remember(lambda key: 100) == (other.own_record.record,)


@pytest.mark.parametrize(
    ("pace", "past", "named"),
    [(8, "ran on", SHUFFLE_SAMPLE), (1, "ran on", 20), (8, "restarted", 20), (8, "dead", 20)],
)
def test_a_quiet_node_names_few_members_to_one_that_was_never_away(pace, past, named):
    network = DirectNetwork(20)
    network.ring()
    own, peer = network.all[0], network.all[5]
    own.overlay.set_pace(pace, 0.0)
    if past == "dead":
        hold_dead(own, peer)
    instance = bytes(8) if past == "restarted" else peer.own_record.instance
    *_, greeting = own.overlay.linked(peer.id, instance, 0.0)
    assert len(greeting.message.known) == named


def test_a_node_knows_200_members_again_after_a_start():
    network = DirectNetwork(200)
    own, *others = network.all
    own.overlay.recall(tuple(other.own_record.record for other in others), 0.0)
    restarted = FakeMember(network.cluster, own.name, own.key, Settings(), 0.0)
    restarted.overlay.recall(own.overlay.remember(), 0.0)
    assert len(restarted.overlay.members) == len(others)
