"""Shares hide their content, and their sum is the weighted mean of the updates."""

import attrs
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.protocol.groups.masks import LEVELS, bits_for, pack_numbers, unpack_numbers
from gossipfl.protocol.groups.session import Directions, Session
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN, GroupBegin, GroupSum
from tests.protocol.groups.group import Group, make_terms, summary

SIZES = range(SIZE_MIN, SIZE_MAX + 1)
# Of the sum of 60 updates, this part can still be unsent.
LAG = 0.2


def error(group: Group, sums: int) -> float:
    """Of the model after these sums, relative to the sum of the exact updates."""
    exact = sums * group.mean_update()
    return np.linalg.norm(group.train(sums).replica.parameters - exact) / np.linalg.norm(exact)


@pytest.mark.smoke
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("sign", [1, -1])
def test_masks_cancel_also_if_all_numbers_are_at_their_limit(size, sign):
    group = Group([20] * size)
    group.updates[:] = 0
    group.updates[:, -20:] = sign * 1e6  # the biases are sent whole
    group.train()
    numbers = group.seats[0].session.read(group.call().total)
    assert numbers[:-2].tolist() == [0] * 40 + [sign * LEVELS * size] * 20


@pytest.mark.parametrize("counts", [(20, 30, 40), (10,) * 8, (1000, 10, 10, 10), (900, *[10] * 7)])
def test_the_sums_add_up_to_the_mean_update_weighted_by_rows(counts):
    assert error(Group(counts), 60) < LAG


@pytest.mark.parametrize("factor", [1e-3, 1e3])
def test_the_step_adapts_to_the_size_of_updates(factor):
    group = Group()
    group.updates *= factor
    assert error(group, 80) < LAG


def test_an_update_is_weighted_by_the_rows_of_its_private_step():
    """Noise that cancels between two seats, each of which divides it by its rows."""
    group = Group()
    noise, group.updates[:] = group.updates[0] * 30, 0
    group.train()
    group.rows[0] = summary(80)
    group.updates[:2] = noise / 80, -noise / 30
    group.train(40)
    assert np.linalg.norm(group.replica.parameters) < 0.02 * 40 * np.linalg.norm(noise / 140)


@pytest.mark.parametrize("value", [np.nan, np.inf, 3e38])
def test_an_update_that_is_not_finite_is_left_out(value):
    group = Group()
    sound, group.updates[1, :5] = group.updates[1].copy(), value
    group.train()
    group.updates[1] = sound
    assert error(group, 60) < LAG


def test_seats_have_one_model_which_follows_that_of_the_host():
    group = Group(terms=make_terms(corrects=True)).train(3)
    group.replica.parameters += 1  # as by exchanges with other hosts
    group.train(30)
    first, *others = (seat.session.model for seat in group.seats)
    assert all(np.array_equal(first, each) for each in others)
    assert np.abs(first - group.replica.parameters).mean() < 0.1


def is_uniform(numbers, bits: int) -> bool:
    """Chi-squared is within five deviations of its mean."""
    counts, free = np.bincount(np.ravel(numbers) % 2**bits, minlength=2**bits), 2**bits - 1
    return ((counts - counts.mean()) ** 2 / counts.mean()).sum() < free + 5 * (2 * free) ** 0.5


def test_a_share_and_the_sum_of_all_but_one_are_uniform_and_never_repeat():
    group, rounds = Group(), []
    group.updates[:] = 0
    group.train()
    for _ in range(30):
        call = group.call()
        shares = [group.answer(place, call) for place in range(4)]
        rounds.append([group.add(shares[:count])[:50] for count in (1, 3, 4)])
        assert group.step()
    one, three, four = np.array(rounds).transpose(1, 0, 2)
    assert is_uniform(one, 5)
    assert is_uniform(three, 5)
    assert not is_uniform(four, 5)
    assert is_uniform(np.diff(one, axis=0), 5)


def other_news(group, call):
    ones = np.ones_like(group.updates[0])
    return attrs.evolve(call, news=group.terms.codec.encode_difference(ones, 0 * ones)[0])


@pytest.mark.parametrize(
    "change",
    [
        other_news,
        lambda group, call: attrs.evolve(call, total=call.total[::-1]),
        lambda group, call: group.statistics.__setitem__(3, b"12abcdef") or call,
    ],
    ids=["model", "sum", "statistics"],
)
def test_seats_that_are_told_different_things_give_a_random_sum(change):
    group = Group()
    group.updates[:] = 0
    call = group.train().call()
    shares = [group.answer(place, call) for place in range(3)]
    shares.append(group.answer(3, change(group, call)))
    assert np.count_nonzero(group.add(shares)) > 45
    assert np.abs(group.add(shares)).max() > LEVELS * 4


@pytest.mark.parametrize("statistics", [b"abcdefgh", b"12abcdef"], ids=["other tag", "same tag"])
def test_a_host_leaves_out_a_sum_whose_masks_do_not_cancel(statistics):
    group = Group().train()
    before, usual = group.replica.parameters.copy(), group.statistics[2]
    group.statistics[2] = statistics
    assert not any(group.step() for _ in range(3))
    assert np.array_equal(group.replica.parameters, before)
    group.statistics[2] = usual
    assert group.step()


def test_no_message_of_the_host_changes_if_two_seats_swap_their_rows():
    first, second = (Group(terms=make_terms(corrects=True)) for _ in range(2))
    second.rows[1:3], second.updates[1:3] = first.rows[2:0:-1], first.updates[2:0:-1]
    for _ in range(10):
        assert first.call() == second.call()
        first.step(), second.step()
    assert isinstance(first.call(), GroupSum)


@given(st.sampled_from(SIZES), st.data())
def test_packed_numbers_are_read_back(size, data):
    most, bits = LEVELS * size, bits_for(size)
    numbers = np.array(data.draw(st.lists(st.integers(-most, most), min_size=1)))
    assert np.array_equal(unpack_numbers(pack_numbers(numbers, bits), len(numbers), bits), numbers)


@given(
    st.lists(st.lists(st.integers(1, 6), min_size=1, max_size=4).map(tuple), min_size=1, max_size=4)
)
def test_directions_are_a_projection_for_tensors_of_any_shape(shapes):
    directions, rng = Directions(shapes, bytes(32)), np.random.default_rng(0)
    for total in (0, 1, 12):  # also sums without a direction, and with only one
        numbers = rng.normal(size=directions.count).astype("f4")
        vector = directions.expand(numbers)
        assert directions.count <= directions.size == len(vector)
        assert directions.project(vector) == pytest.approx(numbers, abs=1e-3)
        directions.advance(np.full(directions.count, total), bytes(32))


def test_a_session_begins_with_the_model_of_the_host_in_eight_bits():
    group = Group()
    group.replica.parameters[:] = group.updates[0]
    group.step(), group.step()
    call = group.call()
    assert isinstance(call, GroupBegin)
    found = Session(group.terms, call).model
    assert found == pytest.approx(group.updates[0], abs=float(np.abs(group.updates[0]).max()) / 250)
