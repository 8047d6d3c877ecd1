"""No input of a sum, or of the difference of two, has the readings of only one seat."""

import attrs
import numpy as np
import pytest

from gossipfl.data.transforms.statistics import Moments
from gossipfl.protocol.groups.census import Census, Summary, moments_in, restore_census
from gossipfl.protocol.groups.columns import count_readings, find_blank, recount
from gossipfl.protocol.groups.host import Host
from gossipfl.protocol.groups.promise import Pledge, Steps, pledge_in
from tests.protocol.groups.group import INPUTS, Group

EXAMPLE = -64.0


class Sensors(Group):
    """Three seats. All that a seat gets in one `add` is around one level."""

    def __init__(self):
        super().__init__((10, 10, 10))
        self.values = [np.zeros((0, INPUTS), "f4")] * 3
        self.new_host()

    def new_host(self):
        self.host = Host(self.terms, self.id, 3, lambda x: np.outer([EXAMPLE, 1], np.ones(len(x))))

    def add_rows(self, level, dead=(), count=40):
        for place in range(3):
            new = self._rng.normal(level, 1, (count, INPUTS)).astype("f4")
            new[:, 1] *= place not in dead
            own = self.values[place] = np.concatenate([self.values[place], new])
            moments = Moments(owner=b"", count=len(own), mean=own.mean(0), variance=own.var(0))
            readings = count_readings(own, np.arange(len(own)), INPUTS)
            self.rows[place] = Summary(len(own), len(own), moments, readings=readings)
        return self

    def regroup(self):
        for place, seat in enumerate(self.seats):
            stored = attrs.astuple(attrs.evolve(seat.census, group=b"former"))
            self.seats[place] = self.open_seat(place, restore_census(stored, self.id))
        self.new_host()
        return self

    def means(self):
        return moments_in(self.train(3).host.totals, INPUTS).mean.tolist()


def near(*means):
    return pytest.approx(means, abs=1.5)


@pytest.mark.parametrize("dead", [(0,), (1, 2), (0, 1, 2)])
def test_an_input_that_a_seat_has_no_readings_of_gets_the_scale_of_the_example(dead):
    assert Sensors().add_rows(8, dead).means() == near(8, EXAMPLE, 8)


def test_an_input_keeps_its_scale_until_every_seat_has_new_readings_of_it():
    group = Sensors().add_rows(8)
    before = group.means()[1]
    after = group.add_rows(16, dead=(1, 2)).means()
    assert (after, after[1]) == (near(12, 8, 12), before)
    assert group.regroup().means() == near(12, EXAMPLE, 12)
    assert group.add_rows(12).means() == near(12, 8.4, 12)


def test_what_a_seat_sends_for_a_blank_input_is_new_noise_each_time():
    group = Sensors().add_rows(8, dead=(0,))
    census = Census(b"").contributing(1, group.rows[0])
    one, other = (np.frombuffer(census.with_noise(group._rng.bytes).numbers, "u1") for _ in "ab")
    assert 28 < np.count_nonzero(one != other) <= 12 + 21


def test_no_pledge_keeps_the_other_seats_from_hiding_a_column():
    group = Sensors().add_rows(9, dead=(1, 2))
    group.rows[0] = attrs.evolve(group.rows[0], readings=None)
    assert group.means() == Sensors().add_rows(9, dead=(1, 2)).means()


def test_another_group_repeats_the_statistics_if_all_seats_know_them():
    group = Sensors().add_rows(8)
    assert group.means() == group.add_rows(16, count=5).regroup().means()


def test_another_group_does_not_show_the_new_rows_of_a_seat_that_has_missed_the_totals():
    group = Sensors().add_rows(8).train().add_rows(16)
    while not group.seats[2].census.numbers:
        group.step()
    for place in (0, 1):
        group.answer(place, group.call())
    assert group.regroup().means() == near(*[EXAMPLE] * INPUTS)
    assert group.add_rows(12).means() == near(12, 12, 12)


@pytest.mark.parametrize(
    ("has_returned", "has_backup"), [(False, False), (True, False), (True, True)]
)
def test_another_group_does_not_show_the_new_rows_of_a_seat_that_was_wiped(
    has_returned, has_backup
):
    group = Sensors().add_rows(8).train()
    backup = group.seats[2].census if has_backup else Census(group.id)
    group.add_rows(8).train(3).add_rows(16, count=5).seats[2] = group.open_seat(2, backup)
    assert group.train(has_returned).regroup().means() == near(*[EXAMPLE] * INPUTS)


@pytest.mark.parametrize("is_shuffled", [False, True])
@pytest.mark.parametrize("levels", [2, 1000])
def test_a_sensor_that_has_failed_gives_no_new_readings(is_shuffled, levels):
    rng = np.random.default_rng(0)
    values = rng.integers(0, levels, (200, 1)).astype("f4")
    values[:30] = 0
    counted = recount(b"", count_readings(values, np.arange(200), 1))
    for new, is_blank in ((np.zeros_like(values), True), (values, False)):
        both = np.concatenate([values, new])
        order = rng.permutation(400) if is_shuffled else np.arange(400)
        assert find_blank(counted, count_readings(both, order, 1)).tolist() == [is_blank]


@pytest.mark.parametrize("pledge", [Pledge(0, None, True), Pledge(0, Steps(4095, 7), True, True)])
def test_a_nonce_holds_the_whole_pledge(pledge):
    assert pledge_in(pledge.written_into(b"\xff" * 16)) == pledge
