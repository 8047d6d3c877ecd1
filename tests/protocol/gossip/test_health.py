"""Ruined and new models do not harm their neighbours' models."""

import numpy as np
import pytest

from gossipfl.protocol.gossip.health import CLAIM_ALL, PROBATION, YOUNG_ROUNDS, Health
from gossipfl.protocol.gossip.link import Applied
from gossipfl.runtime.state.saved import Row, decode_row, encode_row
from tests.protocol.gossip.pair import SIZE, End, initial_model, make_pair

OPTIMUM = initial_model() + np.random.default_rng(8).normal(size=SIZE).astype("f4")


def relative_loss(model: np.ndarray) -> float:
    return float(np.square(model - OPTIMUM).sum() / np.square(initial_model() - OPTIMUM).sum())


def protect(end: End, rounds: int = 100) -> Health:
    """A node with `rounds` rounds."""
    end.exchange.health = Health(relative_loss)
    end.replica.rounds = rounds
    return end.exchange.health


def learnt(end: End) -> np.ndarray:
    end.replica.parameters[:] = OPTIMUM
    return end.replica.parameters


def begin(*ends: End) -> None:
    """Some exchanges between equal models, which define the usual length of deltas."""
    rng = np.random.default_rng(3)
    for end in ends:
        end.replica.parameters[:] = OPTIMUM
        end.exchange.state.anchor[:] = OPTIMUM
    for _ in range(5):
        for end in ends:
            end.replica.parameters += 0.02 * rng.normal(size=SIZE).astype("f4")
        exchange(*ends)
    for end in ends:
        end.replica.control[:] = 0


def exchange(opener: End, answerer: End) -> None:
    opener.take(answerer.take(opener.open_or_repeat()) or b"")


def assert_in_step(first: End, second: End) -> None:
    here, there = first.exchange.state, second.exchange.state
    assert (here.sequence, here.digest) == (there.sequence, there.digest)
    assert here.anchor.tobytes() == there.anchor.tobytes()


@pytest.mark.parametrize("opens", [0, 1])
@pytest.mark.parametrize("factor", [30, 1e4, 1e9])
def test_a_ruined_model_does_not_harm_its_neighbour(opens, factor):
    ends = sound, ruined = make_pair("anchored")
    protect(sound)
    begin(*ends)
    model = sound.replica.parameters
    ruined.replica.parameters[:] = OPTIMUM * np.float32(factor)
    for _ in range(30):
        exchange(ends[opens], ends[1 - opens])
        assert np.abs(sound.replica.control).max() < 0.1
        assert relative_loss(model) < 0.02
    assert_in_step(*ends)


def test_a_ruined_model_of_a_node_with_an_older_version_recovers():
    """It does not check models, but it weighs by the samples that the healthy end claims."""
    sound, ruined = make_pair("anchored")
    health = protect(sound)
    begin(sound, ruined)
    ruined.replica.parameters[:] = OPTIMUM * 30
    for _ in range(100):
        exchange(sound, ruined)
    assert relative_loss(ruined.replica.parameters) < 0.1
    assert not health.doubts(b"peer")


def test_a_refused_delta_stays_refused_after_a_crash():
    sound, ruined = make_pair("anchored")
    protect(sound)
    ruined.replica.parameters[:] = 1e6
    exchange(sound, ruined)
    assert [each.merged for each in sound.records if isinstance(each, Applied)] == [False]
    sound.crash_and_restart()
    np.testing.assert_array_equal(sound.replica.parameters, initial_model())
    assert_in_step(sound, ruined)


def test_the_journal_stores_whether_an_exchange_was_merged():
    sound, ruined = make_pair("anchored")
    protect(sound)
    ruined.replica.parameters[:] = 1e6
    exchange(sound, ruined)
    for record in sound.records + ruined.records:
        row = Row(7, b"peer", record)
        assert decode_row(7, b"peer", encode_row(row)) == row


@pytest.mark.parametrize("opens", [0, 1])
def test_a_new_node_adopts_its_neighbours_model(opens):
    ends = old, new = make_pair("anchored")
    protect(old)
    protect(new, rounds=0)
    model = learnt(old)
    for _ in range(YOUNG_ROUNDS - 1):
        new.replica.rounds += 1
        exchange(ends[opens], ends[1 - opens])
        assert relative_loss(model) < 0.1
    assert relative_loss(new.replica.parameters) < 0.1


def test_a_doubted_neighbour_is_trusted_again_after_short_deltas():
    sound, ruined = make_pair("anchored")
    health = protect(sound)
    learnt(sound)
    exchange(sound, ruined)
    ruined.replica.parameters[:] = 1e6
    exchange(sound, ruined)
    assert health.doubts(b"peer")
    claims = []
    while health.doubts(b"peer"):
        ruined.replica.parameters[:] = OPTIMUM
        sound.exchange.state.anchor[:] = ruined.exchange.state.anchor[:] = OPTIMUM
        exchange(sound, ruined)
        claims.append(sound.exchange.state.last.ours.samples)
    assert claims == [CLAIM_ALL] * PROBATION


def test_two_nodes_that_doubt_each_other_converge():
    ends = make_pair("anchored")
    for end, sign in zip(ends, (1, -1), strict=True):
        health = protect(end)
        end.replica.parameters[:] = OPTIMUM + sign * 0.3
        health._doubted[b"peer"] = PROBATION
    for turn in range(80):
        exchange(ends[turn % 2], ends[1 - turn % 2])
    first, second = (end.replica.parameters for end in ends)
    assert np.abs(first - second).max() < 0.1


@pytest.mark.parametrize(("distance", "do_merge"), [(5, True), (100, False)])
def test_devices_that_differ_merge_again_after_training_apart(distance, do_merge):
    """Each finds the other's model worse than none. Only absurd models stay apart."""
    ends = first, second = make_pair("anchored")
    other_optimum = OPTIMUM + distance * (initial_model() - OPTIMUM)
    protect(first)
    protect(second)
    begin(*ends)
    second.replica.parameters[:] = other_optimum
    second.exchange.health._relative_loss = lambda model: relative_loss(
        OPTIMUM + (model - other_optimum)
    )
    for turn in range(200):
        exchange(ends[turn % 2], ends[1 - turn % 2])
    assert_in_step(*ends)
    is_near = np.abs(first.replica.parameters - second.replica.parameters).max() < 0.1
    assert is_near == do_merge
    assert first.exchange.health.doubts(b"peer") != do_merge


def test_each_exchange_is_checked_once_at_each_end():
    ends = first, second = make_pair("anchored")
    begin(*ends)
    checked = []
    second.exchange.health = Health(lambda model: checked.append(model) or 0.0)
    exchange(first, second)
    assert len(checked) == 1
    exchange(second, first)
    assert len(checked) == 2
