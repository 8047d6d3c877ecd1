"""A meter that holds its last value is told from a machine that rests or is limited."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.finding import Cause, Reference
from gossipfl.data.quality.screen import screen
from gossipfl.data.schema import Schema

SCHEMA = Schema(columns=("sun",), target="power", target_scale=[(700, 900)])


def panel() -> Dataset:
    rng = np.random.default_rng(0)
    sun = 900 * np.maximum(0, np.sin((np.arange(840) - 6) * np.pi / 12)).round(3)
    sun = (sun * rng.uniform(0.3, 1, 35).repeat(24))[:, None].astype("f4")
    power = sun * rng.normal(4, 0.12, sun.shape).astype("f4")
    return Dataset(features=sun, targets=power, columns=SCHEMA.names, source="")


@pytest.mark.parametrize(("first", "end"), [(612, 840), (12, 840), (300, 540)])
def test_held_nights_are_left_out_and_a_problem_while_they_recur(first, end):
    rows = panel()
    held = [row for row in range(first, end) if rows.features[row, 0] < 150]
    for row in held:
        rows.targets[row] = rows.targets[row - 1]
    screened = screen(rows, SCHEMA, Reference())
    assert np.flatnonzero(screened.skipped).tolist() == held
    finding, *problems = screened.findings
    assert finding.text.endswith("in which power only repeats its last value")
    assert finding.among(rows)[held].mean() > 0.9
    assert [x.text for x in problems] == ["power sticks again and again"] * (end == 840)


@pytest.mark.parametrize("limits", [(0, 1200), (400, None)])
def test_a_new_limit_is_not_held(limits):
    rows = panel()
    rows.targets[600:] = rows.targets[600:].clip(*limits)
    assert not any("repeats" in x.text for x in screen(rows, SCHEMA, Reference()).findings)


@pytest.mark.parametrize(("power", "is_stuck"), [(None, True), (1200, False), (0, False)])
def test_a_steady_input_was_stuck_only_if_the_target_moved_on(power, is_stuck):
    rows = panel()
    rows.features[300:400] = 300
    if power is not None:
        rows.targets[300:400] = power
    texts = [finding.text for finding in screen(rows, SCHEMA, Reference()).findings]
    assert ("100 rows in which sun was stuck or missing" in texts) == is_stuck


@pytest.mark.parametrize("reported", [(), (("sun", "4 days"),)])
def test_an_input_that_is_still_stuck_is_left_out_and_one_problem(reported):
    rows = panel()
    rows.features[740:] = 300
    screened = screen(rows, SCHEMA, Reference(stuck=reported))
    assert np.flatnonzero(screened.skipped).tolist() == [*range(740, 840)]
    assert [x.column for x in screened.findings if x.cause is Cause.STUCK] == ["sun"]


def test_one_row_that_is_corrected_again_and_again_is_no_stuck_input():
    rows = panel()
    rows.features[740:] = 300
    rows.targets[740:790] = 1500
    rows.targets[790:] = 2500
    assert not any(x.column == "sun" for x in screen(rows, SCHEMA, Reference()).findings)


PUMP = Schema(columns=("speed", "load"), target="power", target_scale=[(50, 10)])


def pump(shown, true, offsets=0.0, noise=0.2) -> Dataset:
    """250 sound rows, and then rows with these shown and true speeds."""
    rng = np.random.default_rng(0)
    sound = rng.uniform(15, 30, 250).round(2)
    load = rng.uniform(0, 10, 250 + len(shown))
    power = 2 * np.append(sound, true) + load + rng.normal(0, noise, len(load))
    power[250:] += offsets
    features = np.column_stack([np.append(sound, shown), load]).astype("f4")
    targets = power[:, None].astype("f4")
    return Dataset(features=features, targets=targets, columns=PUMP.names, source="")


def blames_speed(rows: Dataset) -> bool:
    return any(x.column == "speed" for x in screen(rows, PUMP, Reference()).findings)


@pytest.mark.parametrize("flicker", [0, 0.01])
@pytest.mark.parametrize("noise", [0.2, 1.5])
@pytest.mark.parametrize(
    ("levels", "lengths"),
    [((0, 6), (120, 60)), ((0, 20), (120, 2)), ((0, -6, 0), (60, 60, 60)), ((0, 6, 12), (50,) * 3)],
)
def test_a_step_of_the_target_beside_a_held_input_is_no_stuck_input(
    levels, lengths, noise, flicker
):
    offsets = np.repeat(levels, lengths)
    speed = 22 + flicker * (np.arange(len(offsets)) % 2)
    assert not blames_speed(pump(speed, speed, offsets, noise))


@pytest.mark.parametrize("numbers", [(22.5,), (22.5, 22.51), (22.49, 22.5, 22.51), (19.9, 20.0)])
def test_a_stuck_input_is_found_beside_a_slow_drift_although_it_flickers(numbers):
    shown = np.random.default_rng(1).choice(numbers, 120)
    screened = screen(pump(shown, np.linspace(26, 29, 120)), PUMP, Reference())
    assert np.flatnonzero(screened.skipped).tolist() == [*range(250, 370)]
    assert [x.column for x in screened.findings if x.cause is Cause.STUCK] == ["speed"]


def test_a_steady_input_with_noise_is_not_stuck_although_the_target_drifts():
    speed = np.random.default_rng(1).normal(22, 0.04, 120).round(2)
    assert not blames_speed(pump(speed, speed, np.linspace(0, 8, 120)))


@pytest.mark.parametrize("has_classes", [False, True])
def test_a_slow_input_that_rests_while_something_else_happens_is_not_stuck(has_classes):
    """A thermometer wavers while the air moves. Smoke comes and goes in still air."""
    rng = np.random.default_rng(0)
    is_still = np.isin(np.arange(2400) % 200, np.arange(50, 110))
    drift = np.cumsum(np.where(is_still, 0, rng.normal(-0.003, 0.01, 2400)))
    room = (25 + drift + rng.normal(0, np.where(is_still, 0, 0.08))).round(1)
    smoke = drift + 2.5 + rng.normal(0, np.where(is_still, 2, 0.1))
    features = np.column_stack([room, rng.normal(size=2400)]).astype("f4")
    schema = evolve(PUMP, classes=("clean", "smoke"), target_scale=()) if has_classes else PUMP
    targets = (smoke > 0).astype(np.int64) if has_classes else smoke[:, None].astype("f4")
    rows = Dataset(features=features, targets=targets, columns=PUMP.names, source="")
    assert not any(x.column == "speed" for x in screen(rows, schema, Reference()).findings)


def test_an_input_whose_rests_each_have_one_label_is_not_stuck():
    """Such as the light in a room, while the same people sit there."""
    speeds = np.repeat([18.0, 22.0, 26.0, 20.0, 24.0], 60)
    rows = pump(speeds, speeds)
    rows.targets[250:, 0] = np.repeat([70, 40, 80, 30, 75], 60) + np.arange(300) % 3 / 10
    assert not blames_speed(rows)
