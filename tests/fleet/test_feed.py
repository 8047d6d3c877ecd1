"""Vitals are sent at intervals, and at once if the state of a node changes."""

from attrs import evolve

from gossipfl.fleet.feed import INTERVAL_S, URGENT_MAX, VitalsFeed
from gossipfl.fleet.vitals import Activity, Exchanges, Trouble, Vitals, decode, from_codes, to_codes

VITALS = Vitals(activity=Activity.TRAINING, exchanging=Exchanges.GOSSIP, rounds=1, accuracy=0.5)
# Bytes of a message around its body: length, counter, tag, type and lengths.
OVERHEAD_BYTES = 25


def test_ordinary_changes_wait_for_the_interval() -> None:
    feed = VitalsFeed(0.0)
    assert feed.next(VITALS, 0.0)
    assert feed.next(evolve(VITALS, rounds=2), INTERVAL_S - 1) is None
    assert feed.next(evolve(VITALS, rounds=2), INTERVAL_S)


def test_a_new_node_reports_sooner_at_first() -> None:
    feed = VitalsFeed(0.0, age_s=5.0)
    sent_s = [now_s for now_s in range(200) if feed.next(evolve(VITALS, rounds=now_s), now_s)]
    assert sent_s == [0, 15, 30, 45, INTERVAL_S, 2 * INTERVAL_S]


def test_a_new_problem_is_sent_at_once() -> None:
    feed, known = VitalsFeed(0.0), {}
    for now_s, troubles in ((0.0, Trouble.NONE), (5.0, Trouble.DISK)):
        body = feed.next(evolve(VITALS, troubles=troubles), now_s)
        assert body is not None
        known = decode(body, known)
    assert from_codes(known).troubles == Trouble.DISK


def test_a_new_link_clears_values_that_are_unknown_now() -> None:
    former = to_codes(evolve(VITALS, drift=0.5))
    body = VitalsFeed(0.0).next(VITALS, 0.0)
    assert body is not None
    assert from_codes(decode(body, former)).drift is None


def test_a_state_that_changes_all_the_time_costs_little() -> None:
    feed, sent = VitalsFeed(0.0), []
    for second in range(3600):
        troubles = Trouble.DISK if second % 2 else Trouble.NONE
        body = feed.next(evolve(VITALS, troubles=troubles, rounds=second), float(second))
        if body is not None:
            sent.append(OVERHEAD_BYTES + len(body))
    assert len(sent) > URGENT_MAX
    assert sum(sent) / 60 <= 50


def test_devices_with_long_intervals_send_less() -> None:
    feed = VitalsFeed(0.0, interval_s=900.0, age_s=5.0)
    assert feed.next(VITALS, 0.0)
    assert feed.next(evolve(VITALS, rounds=9), 800.0) is None
