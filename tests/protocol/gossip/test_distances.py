"""Distances between models, and the exclusion of at most a third of the links."""

import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.pull_sketch import LINKS_MAX
from gossipfl.protocol.gossip.robust_mixing import DISTANCE_MEMORY, SLACK, Distances, RobustMixing
from tests.protocol.gossip.pair import SIZE, End, make_pair


def known(*means: float) -> Distances:
    distances = Distances(SIZE, 1)
    for number, mean in enumerate(means):
        distances.note(bytes([number]), mean)
    return distances


def left_out(distances: Distances) -> list[int]:
    return [link[0] for link in distances.means if distances.is_outlier(link)]


@pytest.mark.parametrize(
    ("means", "expected"),
    [
        ((), []),
        ((1.0, 1.0, 9.0), []),  # too few to know what is usual
        ((1.0, 1.0, 1.0, 9.0), [3]),
        ((1.0, 1.0, 1.0, 1.0, 1.0), []),
        ((1.0, 1.0, 1.0, 1.0, 1.19), []),
        ((1.0, 1.0, 1.0, 1.0, 1.21), [4]),
        ((1.0, 1.0, 1.0, 7.0, 8.0, 9.0), [4, 5]),  # a third, and no more
        ((1.0, 1.0, 1.0, 1.0, 7.0, 8.0, 9.0), [4, 5, 6]),  # or what comes to one link more
        ((0.0, 0.0, 0.0, 0.0), []),
    ],
)
def test_links_far_beyond_the_usual_distance_are_excluded(means, expected):
    assert left_out(known(*means)) == expected


@given(st.lists(st.floats(0, 1e6), min_size=4, max_size=LINKS_MAX, unique=True))
def test_at_most_a_third_of_the_links_are_excluded(means):
    distances = known(*means)
    outside = left_out(distances)
    assert len(outside) <= np.ceil(len(means) / 3)
    assert all(means[link] > SLACK * np.quantile(means, 1 / 3) for link in outside)


def test_a_link_without_exchanges_is_not_an_outlier():
    assert not known(1.0, 1.0, 1.0, 9.0).is_outlier(b"new")


def test_newer_distances_have_more_weight():
    distances = known(4.0)
    distances.note(b"\0", 8.0)
    assert distances.means == {b"\0": 4 * DISTANCE_MEMORY + 8 * (1 - DISTANCE_MEMORY)}


def test_only_the_links_used_last_are_kept():
    distances = known(*range(LINKS_MAX))
    distances.note(b"\0", 1.0)
    distances.note(b"new", 1.0)
    assert len(distances.means) == LINKS_MAX
    assert b"\1" not in distances.means
    assert list(distances.means)[-2:] == [b"\0", b"new"]


def models(rng: np.random.Generator, count: int) -> np.ndarray:
    return rng.normal(size=(count, SIZE)).astype("f4")


def test_a_model_beside_the_others_is_farthest_although_attackers_agree():
    rng = np.random.default_rng(1)
    distances, aside = Distances(SIZE, 3), np.float32(2)
    for _ in range(6):
        own, *honest = models(rng, 6)
        for number, model in enumerate([*honest, aside, aside, aside]):
            claimed = np.broadcast_to(model, SIZE)
            distances.note(bytes([number]), distances.measure(bytes([number]), own, claimed))
    assert left_out(distances) == [5, 6, 7]


def test_noise_is_averaged_out():
    rng = np.random.default_rng(1)
    distances = Distances(SIZE, 3)
    found = []
    for _ in range(20):
        own, *others = models(rng, 5)
        found = [distances.measure(bytes([n]), own, each) for n, each in enumerate(others)]
    assert max(found) < 0.6 * np.linalg.norm(own - others[0])


def test_an_exchange_measures_the_model_that_the_neighbour_claims():
    first, second = make_pair("anchored", robust=True)
    exchange_once(first, second)
    robust = first.replica.robust
    assert robust is not None
    assert list(robust.distances.means) == [b"peer"]
    assert robust.distances.means[b"peer"] > 0


def exchange_once(first: End, second: End) -> None:
    rng = np.random.default_rng(3)
    for end in (first, second):
        end.train(rng)
    answer = second.take(first.open_or_repeat())
    assert answer is not None
    first.take(answer)


def test_a_model_that_does_badly_on_our_rows_counts_as_farther_away():
    own, half = np.zeros(SIZE, "f4"), Delta(np.arange(4, dtype="i4"), np.ones(4, "f4"), SIZE)
    losses = [0.0, 0.0, 0.0, 1.0, math.nan]
    robust = RobustMixing(SIZE, 7, lambda model: losses[int(model[-1])])
    for number in range(len(losses)):
        anchor = own.copy()
        anchor[-1] = number
        robust.note_model(bytes([number]), own, anchor, half)
    assert left_out(robust.distances) == [3, 4]


def test_replaying_a_journal_does_not_change_distances():
    """The anchor of that time is not known. The next exchange measures the distance again."""
    first, second = make_pair("anchored", robust=True)
    exchange_once(first, second)
    first.crash_and_restart()
    assert first.replica.robust is not None
    assert first.replica.robust.distances.means == {}


def test_an_outlier_does_not_change_the_model():
    robust = RobustMixing(SIZE, 7)
    half = Delta(np.arange(4, dtype="i4"), np.ones(4, "f4"), SIZE)
    for number, distance in enumerate([1.0, 1.0, 1.0, 9.0]):
        link = bytes([number])
        robust.weigh(link, half, half, 0.5)
        robust.distances.note(link, distance)
    shares = [robust.share(bytes([number])) for number in range(4)]
    assert shares == [1, 1, 1, 0]
    assert robust.weigh(b"\3", half, half, 0.5) == (0, 0)
    assert robust.weigh(b"\2", half, half, 0.5) == (0.5, 0.5)
