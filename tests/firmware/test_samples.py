"""Samples with wrong classes, samples that arrive while the device runs, and raw readings."""

import ctypes

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import REACH, Scale, apply
from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.devices.messages import Offer
from tests.firmware.conftest import Build
from tests.firmware.device import CODE, Device, Wire, check_link, plan_of, session_for
from tests.firmware.library import SMALL, Firmware, Sizes, pointer
from tests.firmware.test_model import READ, Samples

WIDTHS = (5, 4, 3)
DIVERGED, WRONG_CLASS = 249, 250
LINE = "not learning: classes count from 0, and that of this sample does not exist:"


def wire_with(firmware: Firmware, classes: list[int], widths: tuple[int, ...] = WIDTHS) -> Wire:
    """An enrolled device with these classes, of which the cluster knows three."""
    features = np.random.default_rng(1).normal(size=(len(classes), 5)).astype(np.float32)
    device = Device(firmware, features, np.array(classes).astype(np.uint16), class_count=3)
    wire = Wire(device, session_for(plan_of(widths)))
    assert device.enrol(print_code(CODE))
    return wire


@pytest.mark.long
@pytest.mark.parametrize("fixed", [0, 1])
@pytest.mark.parametrize("wrong", [-1, 3, 30_000])
def test_a_device_does_not_learn_a_wrong_class(build: Build, fixed: int, wrong: int) -> None:
    wire = wire_with(build(evolve(SMALL, fixed=fixed)), [0, 1, 2, wrong, 1, 2])
    assert isinstance(wire.device, Device)
    lines = wire.device.log()
    look = wire.run_until(lambda look: look.phase == "resting")
    assert look.refusal == WRONG_CLASS
    assert wire.device.wrong_sample == 3
    assert lines[-1].endswith("does not exist: 3")
    for _ in range(200):
        wire.step()
    assert not any(isinstance(message, Offer) for message in wire.messages)


@pytest.mark.parametrize("place", [0, 9, 10, 70_123])
def test_the_log_names_the_wrong_sample(build: Build, place: int) -> None:
    classes = np.zeros(place + 1, np.uint16)
    classes[place] = 7
    firmware = build(SMALL)
    device = Device(firmware, np.zeros((place + 1, 5), np.float32), classes, class_count=3)
    wire = Wire(device, session_for(plan_of(WIDTHS)))
    assert device.enrol(print_code(CODE))
    wire.run_until(lambda look: look.refusal == WRONG_CLASS, steps=60_000)
    assert device.log() == [f"{LINE} {place}"]


@pytest.mark.parametrize(("inputs", "classes"), [(0, 3), (6, 3), (5, 1)])
def test_samples_that_no_gateway_accepts_are_reported_at_the_start(
    build: Build, inputs: int, classes: int
) -> None:
    features, labels = np.zeros((4, inputs), np.float32), np.zeros(4, np.uint16)
    device = Device(build(SMALL), features, labels, class_count=classes)
    assert device.look().phase == "failed"
    assert "GFL_INPUTS_MAX" in device.log()[0]


@pytest.mark.long
def test_a_device_learns_again_after_a_reading_that_was_no_number(build: Build) -> None:
    """Also with momentum, which would keep the fault."""
    features, classes = np.ones((6, 5), np.float32), np.arange(6) % 3
    features[2, 1] = np.nan
    device = Device(build(Sizes(layers=3, momentum=1)), features, classes)
    wire = Wire(device, session_for(plan_of(WIDTHS)))
    assert device.enrol(print_code(CODE))
    wire.run_until(lambda look: look.refusal == DIVERGED)
    features[2, 1] = 1
    wire.run_until(lambda look: look.exchanges == 3)


class Ring(ctypes.Structure):
    _fields_ = (
        ("samples", Samples),
        ("features", ctypes.c_void_p),
        ("classes", ctypes.c_void_p),
        ("room", ctypes.c_uint32),
        ("next", ctypes.c_uint32),
    )


class Sensor:
    """A ring buffer in C for the newest four samples of five features and three classes."""

    def __init__(self, firmware: Firmware) -> None:
        self.c, self.ring = firmware.c, Ring()
        self._features, self._classes = np.zeros((4, 5), np.float32), np.zeros(4, np.uint16)
        classes = self._classes.ctypes.data_as(ctypes.c_void_p)
        self.c.gfl_ring_add.restype = ctypes.c_bool
        self.c.gfl_ring_start(ctypes.byref(self.ring), 5, 3, pointer(self._features), classes, 4)

    def add(self, value: float, label: int) -> bool:
        features = np.full(5, value, np.float32)
        return bool(self.c.gfl_ring_add(ctypes.byref(self.ring), pointer(features), label))

    def rows(self) -> list[tuple[float, int]]:
        features, samples = np.zeros(5, np.float32), self.ring.samples
        read = ctypes.cast(samples.read, READ)
        return [
            (float(features[4]), label)
            for place in range(samples.count)
            for label in [read(samples.context, place, pointer(features))]
        ]


def test_a_ring_buffer_keeps_the_newest_samples(firmware: Firmware) -> None:
    sensor = Sensor(firmware)
    assert not sensor.rows()
    assert all(sensor.add(value, value % 3) for value in range(6))
    assert sorted(sensor.rows()) == [(2, 2), (3, 0), (4, 1), (5, 2)]


@pytest.mark.parametrize(
    ("value", "label"), [(1, -1), (1, 3), (1, 65_536), (np.nan, 0), (-np.inf, 0)]
)
def test_a_ring_buffer_rejects_invalid_samples(
    firmware: Firmware, value: float, label: int
) -> None:
    sensor = Sensor(firmware)
    assert not sensor.add(value, label)
    assert not sensor.rows()


def test_a_device_learns_from_samples_that_arrive_while_it_runs(build: Build) -> None:
    """It gets the cluster's model before it has any."""
    wire = wire_with(build(SMALL), [0, 1, 2, 0, 1, 2])
    device = wire.device
    assert isinstance(device, Device)
    device.keep_samples(0)
    device.reset()
    wire.run_until(lambda look: look.phase == "resting")
    assert device.classify(np.zeros(5, np.float32)) >= 0
    assert wire.device.look().steps == 0
    for count in (1, 2, 6, 3):
        device.keep_samples(count)
        before = len(wire.messages)
        target = device.look().exchanges + 2
        wire.run_until(lambda look, target=target: look.exchanges == target)
        offers = [each for each in wire.messages[before:] if isinstance(each, Offer)]
        assert offers[-1].samples == count
    check_link(wire)


@pytest.mark.long
def test_raw_readings_are_standardised_like_those_of_other_nodes(build: Build) -> None:
    scale = Scale(
        mean=np.array([1013.2, -4.5], np.float32),
        inverse_deviation=np.array([0.11, 3.0], np.float32),
    )
    firmware = build(Sizes(scale=((1013.2, 0.11), (-4.5, 3.0))))
    raw = np.random.default_rng(2).normal([1013, -4] * 3, [9, 1] * 3, (50, 6)).astype(np.float32)
    raw[0, :2] = 1e9, -1e9  # faults of a sensor
    found = raw.copy()
    for row in found:
        firmware.c.gfl_standardise(pointer(row), 6)
    np.testing.assert_allclose(found, apply(scale, raw), rtol=1e-6, atol=1e-6)
    assert np.abs(found).max() < REACH


@pytest.mark.long
def test_pieces_of_a_range_are_inputs_like_those_of_other_nodes(build: Build) -> None:
    scale, knots = ((20.0, 0.2), (5.0, 1.0)), ((-1500, 0, 900), (-700, -100, 200, 2000))
    firmware = build(Sizes(scale=scale, knots=knots))
    raw = np.random.default_rng(4).normal([20, 5], [9, 2], (50, 2)).astype(np.float32)
    found = np.zeros((50, 7), np.float32)
    found[:, :2] = raw
    for row in found:
        firmware.c.gfl_standardise(pointer(row), 2)
    means, inverses = np.array(scale, np.float32).T
    expected = transform(Pieces(knots), raw, Scale(mean=means, inverse_deviation=inverses))
    np.testing.assert_allclose(found, expected, rtol=1e-6, atol=1e-6)


@pytest.mark.long
def test_a_device_learns_with_pieces(build: Build) -> None:
    sizes = evolve(SMALL, knots=((-500, 0, 500),), inputs=7, parameters=60)
    wire = wire_with(build(sizes), [0, 1, 2, 0, 1, 2], (7, 4, 3))
    wire.run_until(lambda look: look.exchanges == 2)
    check_link(wire)
