"""A seat without labels adds only its masks, where three others contribute."""

import numpy as np
import pytest
from attrs import astuple, evolve

from gossipfl.protocol.groups.census import Census, Summary, restore_census
from gossipfl.protocol.groups.promise import Pledge, Steps
from gossipfl.protocol.wire.groups import CONTINUAL, GroupBegin, GroupJoin
from tests.protocol.groups.group import Group, make_terms, summary

TERMS = evolve(make_terms(), allows_idle=True)
UNLABELLED = Summary(3, 3, None, lacks_labels=True)


def group_with(*counts: int) -> Group:
    """counts: 0 for a seat that lacks labels."""
    group = Group([count or 10 for count in counts], TERMS)
    group.rows = [summary(count) if count else UNLABELLED for count in counts]
    return group


def is_stopped(group: Group) -> bool:
    return not any(group.step() for _ in range(10))


@pytest.mark.parametrize("counts", [(0, 20, 30, 40), (20, 0, 30, 0, 40)])
def test_the_sums_are_those_of_the_other_seats(counts):
    group = group_with(*counts).train(200)
    assert group.host.totals.samples == 90
    expected = np.average(group.updates, 0, counts)
    assert np.corrcoef(group.replica.parameters, expected)[0, 1] > 0.98


@pytest.mark.parametrize("counts", [(20, 30, 0), (20, 30, 0, 0), (20, 30, 0, 0, 0)])
def test_two_seats_with_labels_wait_for_a_third(counts):
    group = group_with(*counts)
    assert is_stopped(group)
    assert not any(seat.census.edition for seat in group.seats)
    group.rows[2] = summary(40)
    assert group.train().host.totals.samples == 90


@pytest.mark.parametrize("hides_one", [False, True])
def test_a_host_that_lies_gets_no_sum_of_two_seats(hides_one):
    group = group_with(20, 30, 0, 0)
    nonces = [group.answer(place, group.call()).nonce for place in range(4)]
    if hides_one:
        nonces[3] = Pledge(knows_blanks=True).written_into(nonces[3])
    call = GroupBegin(tuple(nonces), 1, model=CONTINUAL)
    assert isinstance(group.answer(3, call), GroupJoin)


def test_a_host_sends_the_mark_that_seats_require():
    group = group_with(20, 30, 40)
    assert group.call().model == CONTINUAL


def test_late_labels_count_only_together_with_new_rows_of_all_others():
    group = group_with(20, 30, 40, 0).train()
    group.rows[2:] = summary(60), summary(50)
    group.restart(3)
    assert group.train(3).seats[3].census.is_idle
    group.rows[:2] = summary(40), summary(50)
    totals = group.train(3).host.totals
    assert (totals.samples, totals.idle) == (200, 0)


def test_with_consent_late_labels_train_at_once():
    group = group_with(20, 30, 40, 0).train()
    seat = group.seats[3]
    seat.has_consent = True
    assert group.train().seats[3].census.is_idle
    group.rows[3] = summary(50)
    assert not group.train().seats[0].pledges[3].is_idle


def test_a_seat_that_enters_a_course_adds_the_noise_that_it_owes():
    group = group_with(20, 30, 40, 0).train()
    group.rows[3] = evolve(UNLABELLED, pledge=Pledge(steps=Steps(5, 0)), is_in_course=True)
    assert group.train().seats[0].pledges[3].is_only_noise


@pytest.mark.parametrize("is_wiped", [False, True])
def test_a_seat_that_has_contributed_never_becomes_idle(is_wiped):
    group = group_with(20, 30, 40, 50).train()
    group.rows[3] = UNLABELLED
    if is_wiped:
        group.seats[3] = group.open_seat(3, Census(group.id))
    assert is_stopped(group)


def test_an_idle_seat_does_not_repeat_its_zeros_in_another_group():
    census = group_with(20, 30, 40, 0).train().seats[3].census
    assert restore_census(astuple(census), b"other") == Census(b"other")


@pytest.mark.parametrize("place", [0, 3])
def test_no_seat_adds_statistics_for_a_call_without_the_mark(place):
    group = group_with(20, 30, 40, 0)
    nonces = [group.answer(each, group.call()).nonce for each in range(4)]
    assert group.answer(place, GroupBegin(tuple(nonces), 1)) is None
    assert not group.seats[place].census.edition
