"""The ranges of columns as masked sums, and the rule that no difference shows one device."""

import itertools
import os

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.cells.units import conversion
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.groups.masks import Masks, hashed
from gossipfl.protocol.groups.promise import half_for
from gossipfl.protocol.groups.ranges import (
    RangeSeat,
    Series,
    add_ranges,
    next_call,
    read_state,
    restore_shared,
    state_bytes,
)

KEYS = [bytes([number]) * 32 for number in range(3)]


class Device:
    """Only `stored` survives a restart."""

    def __init__(self, number, values, unit="°C", gaps=0):
        key = KEYS[number]
        self.masks = Masks(
            b"id", KEYS, key, lambda other, _: hashed(b"".join(sorted((key, other))))
        )
        self.values, self.unit, self.gaps, self.stored = np.asarray(values, float), unit, gaps, None
        self.seat = RangeSeat(os.urandom)

    @property
    def series(self):
        return Series(self.unit, self.values, np.arange(len(self.values), dtype=float), self.gaps)

    def state(self):
        found = self.seat.state(
            restore_shared(self.stored, b"g"), {"air": (self.unit, self.series.mark)}
        )
        assert len(found.encode()) <= state_bytes() + state_bytes("air")
        return read_state(found.encode())

    def answer(self, call):
        shared = restore_shared(self.stored, b"g")
        self.stored = self.seat.answer(call, shared, self.masks, {"air": [self.series]}).stored()

    def grow(self, count):
        self.values = np.append(self.values, np.linspace(9, 9.1, count))


def group(rows=200):
    rng = np.random.default_rng(1)
    return [Device(number, rng.normal(4, 1, rows)) for number in range(3)]


def survey(devices, answering=None):
    if call := next_call([each.state() for each in devices]):
        for each in answering or devices:
            each.answer(call)
    return list(add_ranges([each.state() for each in devices]))


@pytest.mark.parametrize(("mean", "deviation"), [(4, 1), (101_300, 20), (-3e15, 1e15), (0, 1e-6)])
def test_the_sum_has_the_range_of_all_seats_in_one_unit_and_without_codes(mean, deviation):
    values = np.random.default_rng(1).normal(mean, deviation, (3, 4000))
    values[0, :9] = 1e30
    devices = [
        Device(0, values[0], "Pa"),
        Device(1, values[1] / 1000, "kPa"),
        Device(2, values[2], "Pa", 3000),
    ]
    (found,) = survey(devices)
    assert (np.array(found.bounds) - mean) / deviation == pytest.approx([-2, 2], abs=0.15)
    assert (found.unit, found.rows, found.share) == (
        "Pa",
        pytest.approx(15_000, rel=0.05),
        pytest.approx(0.8, abs=0.02),
    )


@pytest.mark.parametrize("units", sorted({*itertools.permutations(("W", "W", ""))}))
def test_a_seat_without_a_unit_is_added_to_seats_that_share_one(units):
    devices = group()
    for device, unit in zip(devices, units, strict=True):
        device.unit = unit
    (found,) = survey(devices)
    assert found.unit == "W"
    assert found.bounds == pytest.approx((2, 6), abs=0.4)


def test_no_share_is_spent_on_units_that_cannot_be_added():
    devices = group()
    for device, unit in zip(devices, ("W", "kW", ""), strict=True):
        device.unit = unit
    assert next_call([each.state() for each in devices]) is None


@pytest.mark.long
@pytest.mark.parametrize("units", [("", "W", "kW", "MW"), ("", "°C", "K", "Δ°C")])
def test_no_call_of_a_viewer_gives_a_sum_in_which_a_seat_has_another_scale(units):
    """All seats measure the same. So any sum that separates them has another width than theirs."""
    rng = np.random.default_rng(2)
    entries = list(itertools.product(("air", "AIR"), units))
    sums = 0
    for own in itertools.combinations_with_replacement(units, 3):
        usual = next(filter(None, own), "")
        for _ in range(20):
            devices = group(rows=60)
            for device, unit in zip(devices, own, strict=True):
                factor, offset = conversion(usual, unit)
                device.values = (device.values + 1000) * factor + offset
                device.unit = unit
            nonces = tuple(each.state().wanted.nonces[0] for each in devices)
            asked = tuple(entries[x] for x in rng.choice(len(entries), rng.integers(1, 4)))
            for each in devices:
                each.answer(evolve(each.state().wanted, nonces=nonces, columns=asked))
            for found in add_ranges([each.state() for each in devices]):
                low, high = found.bounds
                factor, _ = conversion(found.unit, usual)
                assert (high - low) * factor == pytest.approx(4, abs=1.5), (own, asked)
                sums += 1
    assert sums > 50


def test_a_door_that_is_mostly_closed_has_its_range_around_zero():
    door = np.zeros(20_000)
    door[:150] = np.linspace(0.5, 1, 150)
    (found,) = survey([Device(number, door, "") for number in range(3)])
    assert sum(found.bounds) / 2 == pytest.approx(door.mean(), abs=0.003)


def test_shares_say_nothing_until_all_are_added():
    devices = group()
    assert survey(devices)
    states = [each.state() for each in devices]
    assert not list(add_ranges(states[:2]))
    assert not list(add_ranges(states[:1]))
    assert all(each.shares[0].numbers.count(0) < 8 for each in states)


def test_there_is_no_sum_while_a_seat_has_too_few_readings():
    devices = group()
    devices[2].values = devices[2].values[:19]
    assert not survey(devices)
    call = evolve(
        devices[0].state().wanted, nonces=tuple(x.state().wanted.nonces[0] for x in devices)
    )
    for each in devices:
        each.answer(call)
    assert [len(each.state().shares) for each in devices] == [1, 1, 0]


@pytest.mark.parametrize("is_wiped", [False, True])
def test_no_viewer_gets_a_second_sum_unless_every_seat_has_new_readings(is_wiped):
    devices = group()
    first, before = survey(devices), [each.state().shares for each in devices]
    devices[0].grow(100)
    devices[0].stored = None if is_wiped else devices[0].stored
    devices[1].grow(19)
    assert survey(devices) == ([] if is_wiped else first)
    nonces = tuple(each.state().wanted.nonces[0] for each in devices)
    for each in devices:  # this viewer ignores what the seats offer, and tries other spellings
        each.answer(
            evolve(each.state().wanted, nonces=nonces, columns=(("AIR", "°F"), ("air", "")))
        )
    assert [each.state().shares for each in devices[1:]] == before[1:]
    assert not list(add_ranges([each.state() for each in devices]))
    for each in devices:
        each.grow(50)
    assert survey(devices)[0].bounds[1] > first[0].bounds[1] + 1


def test_a_constant_is_no_reading_neither_in_a_sum_nor_in_a_difference():
    devices = group()
    devices[1].values[:] = devices[2].values[:] = 0
    assert not survey(devices)
    devices = group()
    first = survey(devices)
    devices[0].grow(100)
    for each in devices[1:]:
        each.values = np.append(each.values, np.zeros(100))
    assert survey(devices) == first != []


def test_a_seat_that_has_missed_the_call_gets_it_again():
    devices = group()
    assert not survey(devices, devices[:2])
    assert survey(devices)


def test_a_restored_seat_does_not_answer_a_former_call():
    devices = group()
    call = next_call([each.state() for each in devices])
    devices[0].answer(call)
    for seat in (devices[0].seat, RangeSeat(os.urandom)):
        devices[0].stored, devices[0].seat = None, seat
        devices[0].answer(call)
        assert not devices[0].state().shares


def test_two_tasks_differ_in_many_rows_of_a_device_and_new_rows_change_no_earlier_choice():
    one, other = (set(half_for(hashed(name)[:16], 400).tolist()) for name in (b"a", b"b"))
    assert all(60 < len(each) < 140 for each in (one - other, other - one, one & other))
    assert {x for x in half_for(hashed(b"a")[:16], 900).tolist() if x < 400} == one


@pytest.mark.parametrize(
    "packed", [b"", b"\x01", b"\x93\x92\x90\x90\x92\x90\x90\x90", b"\x93\x01\x02\x03"]
)
def test_a_malformed_state_is_the_fault_of_its_sender(packed):
    with pytest.raises(RemoteProtocolError):
        read_state(packed)
