"""The statistics of a group are exact, and no two sums differ by the rows of only one seat."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.statistics import Moments
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.groups.census import (
    Census,
    add_statistics,
    moments_in,
    oversized,
    restore_census,
)
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.wire.groups import EDITION_MAX, NONCE_BYTES, GroupBegin, GroupJoin
from tests.protocol.groups.group import INPUTS, Group, make_terms, summary


@pytest.mark.parametrize("unit", [1e-9, 1e-4, 1.0, 1e5, 1e10, 4e12])
@pytest.mark.parametrize(("mean", "deviation"), [(0, 1), (-1, 0.01), (1, 0.5)])
@pytest.mark.parametrize("count", [10, 100_000])
def test_the_totals_are_the_moments_of_all_rows(unit, mean, deviation, count):
    deviation = max(deviation * unit, 1e-9)
    counts, means = [count, count, 10], mean * unit + deviation * np.array([0.1, -0.7, 0.3])
    group = Group(counts)
    group.rows = [summary(n, m, deviation**2) for n, m in zip(counts, means, strict=True)]
    group.step(), group.step(), group.call()
    centre = np.average(means, weights=counts)
    variance = deviation**2 + np.average((means - centre) ** 2, weights=counts)
    exact = summary(sum(counts), centre, variance).moments.rounded()
    found = moments_in(group.host.totals, INPUTS)
    assert isinstance(found, Moments)
    assert group.host.totals.samples == found.count == sum(counts)
    assert (found.mean.tolist(), found.variance.tolist()) == (
        exact.mean.tolist(),
        exact.variance.tolist(),
    )


@pytest.mark.parametrize(
    ("value", "rounded", "step"),
    [(0.0, 0, 0), (0.1, 205 / 2048, 0), (1013.25, 1012, 4), (-1e9, -238 * 2**22, 2**22)],
)
def test_a_constant_input_is_rounded_as_that_of_one_device(value, rounded, step):
    group = Group()
    group.rows = [summary(each.samples, value, 0) for each in group.rows]
    found = moments_in(group.train().host.totals, INPUTS)
    assert found.mean.tolist() == [rounded] * INPUTS
    assert found.variance.tolist() == [step**2] * INPUTS


@pytest.mark.parametrize(
    ("count", "mean", "deviation", "fits"),
    [(10**5, 4e12, 4e12, True), (10**6, -4e12, 1, False), (10**5, 0, 1e13, False)],
)
def test_readings_that_do_not_fit_into_a_sum_are_known(count, mean, deviation, fits):
    found = oversized(summary(count, mean, deviation**2).moments)
    assert found == ([] if fits else [*range(INPUTS)])


def test_statistics_add_up_only_with_all_shares():
    group = Group()
    group.step()
    masked = [group.answer(place, group.call()).body[NONCE_BYTES:] for place in range(4)]
    assert add_statistics(masked, INPUTS, 1, group.id).samples == 140
    for count in range(1, 4):
        with pytest.raises(RemoteProtocolError):
            add_statistics(masked[:count], INPUTS, 1, group.id)


def grow(group: Group, *new: int) -> Group:
    group.rows = [summary(old.samples + n) for old, n in zip(group.rows, new, strict=True)]
    return group


@pytest.mark.parametrize("corrects", [True, False])
def test_the_next_edition_needs_new_rows_of_every_seat(corrects):
    group = Group(terms=make_terms(corrects=corrects)).train()
    grow(group, 50, 50, 50, 9).train(3).restart(0)
    assert (group.train().host.totals.edition, group.host.totals.samples) == (1, 140)
    grow(group, 0, 0, 0, 1).train(3)
    assert (group.host.totals.edition, group.host.totals.samples) == (2, 300)


def test_a_seat_refuses_an_edition_for_which_it_has_no_new_rows():
    group = Group().train()
    for edition in (1, 2, 3):
        nonces = tuple(group.answer(place, GroupBegin()).nonce for place in range(4))
        assert isinstance(group.answer(1, GroupBegin(nonces, edition)), GroupJoin)


def test_a_host_that_asks_again_gets_the_same_numbers_although_rows_were_added():
    group, found = Group(), []
    for _ in range(2):
        nonces = tuple(group.answer(place, GroupBegin()).nonce for place in range(4))
        shares = [group.answer(place, GroupBegin(nonces, 1)) for place in range(4)]
        found.append(add_statistics([x.body[NONCE_BYTES:] for x in shares], INPUTS, 1, group.id))
        grow(group, 0, 1, 0, 0).restart(1)
    assert found[0] == found[1]


def test_a_seat_that_has_lost_its_state_gets_the_totals_and_adds_nothing():
    group = grow(Group().train(), 0, 1, 0, 0)
    totals, group.seats[1] = group.host.totals, group.open_seat(1, Census(group.id))
    assert group.train().seats[1].totals == totals
    assert group.seats[1].census.offer(group.rows[1].seen) == 0


def test_false_totals_do_not_change_the_weight_of_one_seat():
    group = grow(Group().train(), 0, 0, 1, 0)
    before = group.seats[2].census.samples
    nonces = tuple(group.answer(place, GroupBegin()).nonce for place in range(group.size))
    group.answer(2, GroupBegin(nonces, 0, attrs.evolve(group.host.totals, edition=2).encode()))
    assert group.seats[2].census.edition == 2
    assert group.seats[2].census.samples == before < group.rows[2].samples


def test_there_is_no_edition_after_the_last_one():
    assert Census(b"", EDITION_MAX).offer(1000) == 0


def test_a_stored_census_counts_only_for_its_group():
    census = Group().train().seats[0].census
    assert restore_census(attrs.astuple(census), census.group) == census
    moved = restore_census(attrs.astuple(census), b"another")
    assert (moved.group, moved.edition, moved.totals, moved.offer(0)) == (b"another", 0, b"", 1)
    assert restore_census(attrs.astuple(census)[:6], b"another") == Census(b"another")  # of 0.4


def test_the_first_edition_of_another_group_has_no_new_rows():
    group = Group().train()
    before = [each.census.added for each in group.seats]
    grow(group, 0, 50, 0, 0).host = Host(group.terms, group.id, group.size)
    for place, seat in enumerate(group.seats):
        stored = attrs.astuple(attrs.evolve(seat.census, group=b"former"))
        group.seats[place] = group.open_seat(place, restore_census(stored, group.id))
    assert group.train().host.totals.samples == 140
    assert [each.census.added for each in group.seats] == before


def test_rows_that_a_reset_seat_gets_back_are_not_new():
    group = Group().train()
    group.seats[3], group.rows[3] = group.open_seat(3, Census(group.id)), summary(10)
    grow(group.train(), 20, 20, 20, 40).train(3)
    assert group.host.totals.edition == 1
    assert grow(group, 0, 0, 0, 120).train(3).host.totals.edition == 2
