"""Labels that have become nonsense are found, and those of a machine that has changed are not."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import Labels, Nonsense, find_nonsense
from gossipfl.data.schema import Schema

HEAT = Schema(columns=(*"abc",), target="heat", target_scale=[(190, 60)])
SOUND = 600
LATER = 150


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng(0)


def heat(rng, rows: int = SOUND + LATER) -> Dataset:
    inputs = rng.uniform((-10, 1, 0), (15, 3, 1), (rows, 3)).astype("f4")
    values = 200 - 8 * inputs[:, :1] + 5 * inputs[:, 1:2] + rng.normal(0, 3, (rows, 1))
    return Dataset(features=inputs, targets=values.astype("f4"), columns=(*"abc",), source="")


def states(rng) -> Dataset:
    rows = heat(rng)
    return evolve(rows, targets=np.digitize(rows.targets[:, 0], (150, 230)))


def changed(rows: Dataset, change, stretch: slice = slice(SOUND, None)) -> Dataset:
    targets = rows.targets.copy()
    targets[stretch] = change(targets[stretch], rows.features[stretch], np.random.default_rng(1))
    return evolve(rows, targets=targets)


BROKEN = {
    "wild": lambda values, _, rng: rng.uniform(0, 65535, values.shape),
    "shuffled": lambda values, _, rng: rng.permutation(values),
    "stuck": lambda values, *_: values[0],
    "zero": lambda *_: 0,
}
HONEST = {
    "level": lambda values, *_: values + 100,
    "far level": lambda values, *_: values + 10_000,
    "factor": lambda values, *_: 30 * values,
    "law": lambda values, inputs, _: values + 16 * inputs[:, :1] + 150 * inputs[:, 2:],
    "noise": lambda values, _, rng: values + rng.normal(0, 15, values.shape),
    "drift": lambda values, *_: values + 300 * np.sin(np.arange(len(values)) / 20)[:, None],
}


@pytest.mark.parametrize("kind", BROKEN)
def test_the_rows_of_a_broken_meter_are_found(rng, kind):
    found = find_nonsense(changed(heat(rng), BROKEN[kind]), 1)
    assert found.is_broken
    assert found.rows[SOUND:].mean() > 0.9
    assert found.rows[:SOUND].sum() < 10


@pytest.mark.parametrize("kind", ["shuffled", "stuck"])
def test_broken_classes_are_found(rng, kind):
    assert find_nonsense(states(rng), 3).rows is None
    assert find_nonsense(changed(states(rng), BROKEN[kind]), 3).is_broken


@pytest.mark.parametrize("kind", HONEST)
def test_a_machine_that_has_changed_is_sound(rng, kind):
    assert find_nonsense(changed(heat(rng), HONEST[kind]), 1).rows is None


def test_a_new_class_that_lasts_is_sound(rng):
    assert find_nonsense(changed(states(rng), lambda *_: 3), 4).rows is None


def test_a_heating_that_rests_in_summer_is_sound(rng):
    rows = heat(rng)
    rows.features[SOUND:, 0] = rng.uniform(28, 40, LATER)
    rows.targets[SOUND:] = 0
    assert find_nonsense(rows, 1).rows is None


@pytest.mark.parametrize(("outside", "stuck"), [((28, 40), 200), ((-25, -11), 0)])
def test_a_meter_that_sticks_in_unknown_weather_is_found(rng, outside, stuck):
    rows = heat(rng)
    rows.features[SOUND:, 0] = rng.uniform(*outside, LATER)
    rows.targets[SOUND:] = stuck
    assert find_nonsense(rows, 1).rows.sum() == LATER


def test_a_machine_that_stood_still_at_first_is_sound(rng):
    rows = heat(rng)
    rows.features[:SOUND] = rng.normal(0, 0.01, (SOUND, 3))
    rows.targets[:SOUND] = rng.normal(0, 0.01, (SOUND, 1))
    rows.targets[SOUND:] = rng.normal(500, 50, (LATER, 1))
    assert find_nonsense(rows, 1).rows is None


def test_a_mended_meter_is_sound_and_its_nonsense_stays_out(rng):
    stretch = slice(SOUND - 300, SOUND)
    found = find_nonsense(changed(heat(rng), BROKEN["wild"], stretch), 1)
    assert not found.is_broken
    assert found.rows[stretch].mean() > 0.98
    assert not found.rows[SOUND:].any()
    (finding,) = Labels(HEAT).look(changed(heat(rng), BROKEN["wild"], stretch), None)
    others = changed(heat(rng, 40), BROKEN["wild"], slice(20, None))
    assert finding.among(others).tolist() == [False] * 20 + [True] * 20


@pytest.mark.parametrize("kind", ["wild", "shuffled", "zero"])
def test_a_meter_that_was_broken_from_the_start_can_be_mended(rng, kind):
    found = find_nonsense(changed(heat(rng), BROKEN[kind], slice(SOUND)), 1)
    assert (found.is_broken, found.is_unrelated) == (False, False)
    assert found.rows[:SOUND].mean() > 0.9
    assert found.rows[SOUND:].sum() < 10


def test_wild_values_after_an_honest_change_are_found(rng):
    rows = changed(heat(rng), HONEST["level"], slice(SOUND - 100, None))
    found = find_nonsense(changed(rows, BROKEN["wild"]), 1)
    assert found.rows[SOUND:].mean() > 0.95
    assert found.rows[:SOUND].sum() < 10


def test_labels_that_never_had_to_do_with_the_inputs_are_unrelated_and_not_broken(rng):
    found = find_nonsense(changed(heat(rng), BROKEN["shuffled"], slice(None)), 1)
    assert (found.is_unrelated, found.rows) == (True, None)
    assert not find_nonsense(heat(rng), 1).is_unrelated


def test_the_quick_look_at_new_rows_misses_no_nonsense(rng):
    rows = heat(rng)
    found = find_nonsense(rows.take(np.arange(SOUND)), 1)
    assert found.holds_for(rows, LATER)
    assert not any(found.holds_for(changed(rows, each), LATER) for each in BROKEN.values())
    assert not found.holds_for(heat(rng, 2 * SOUND), SOUND)


@pytest.mark.parametrize(
    ("first", "end", "is_broken"),
    [(-16, 0, True), (-15, 0, False), (-45, -29, True), (-46, -30, False)],
)
def test_labels_are_broken_after_sixteen_wild_ones_until_thirty_are_sound(first, end, is_broken):
    rows = np.zeros(500, np.bool_)
    rows[500 + first : 500 + end] = True
    assert Nonsense(rows).is_broken == is_broken


@pytest.mark.parametrize(("rows", "is_found"), [(30, False), (70, True)])
def test_labels_of_the_usual_size_need_a_stretch_of_forty_rows(rng, rows, is_found):
    found = find_nonsense(changed(heat(rng), BROKEN["shuffled"], slice(-rows, None)), 1)
    assert found.is_broken == is_found


def test_too_few_and_too_wide_rows_are_not_judged(rng):
    assert find_nonsense(heat(rng, 39), 1).law is None
    assert find_nonsense(heat(rng, 40), 1).fitted == 40
    wide = evolve(heat(rng, 50), features=np.zeros((50, 129), "f4"), columns=("a",) * 129)
    assert find_nonsense(wide, 1).law is None


def test_a_value_that_never_changes_is_unrelated_but_a_single_class_is_not(rng):
    assert find_nonsense(changed(heat(rng, 90), lambda *_: 7, slice(None)), 1).is_constant
    assert not find_nonsense(changed(states(rng), lambda *_: 1, slice(None)), 3).is_unrelated


def test_labels_with_two_successive_laws_are_related_to_the_inputs():
    features = np.random.default_rng(0).normal(size=(400, 2)).astype(np.float32)
    targets = features[:, :1] + 10
    targets[300:] *= -1
    rows = Dataset(features=features, targets=targets, columns=("a", "b"), source="")
    assert not find_nonsense(rows, 1).is_unrelated


def unexplained(rng, values) -> Dataset:
    return evolve(heat(rng, len(values)), targets=np.float32(values)[:, None])


def in_runs(rng, faults):
    return np.where(np.arange(300) % 30 < 10, faults, rng.normal(0.5, 0.3, 300))


DAYS = np.arange(300)
# The values, and the mean of the first device's. Its deviation is 0.3.
OLDER = {
    "wear": (lambda rng: DAYS / 20 + rng.normal(0, 0.05, 300), 0.5),
    "wear with repairs": (lambda rng: DAYS % 100 / 5 + rng.normal(0, 0.05, 300), 0.5),
    "seasons": (lambda rng: 20 * np.sin(DAYS / 20) + rng.normal(0, 2, 300), 0.5),
    "rows in any order": (lambda rng: 10 + rng.permutation(DAYS) / 20, 10.5),
}
WILD = {
    "noise": lambda rng: rng.uniform(0, 65535, 300),
    "noise in runs": lambda rng: in_runs(rng, rng.uniform(0, 65535, 300)),
    "codes in runs": lambda rng: in_runs(rng, 65535),
}


@pytest.mark.parametrize("kind", OLDER)
def test_a_machine_that_has_seen_more_than_the_first_one_is_not_senseless(rng, kind):
    values, mean = OLDER[kind]
    labels = Labels(evolve(HEAT, target_scale=[(mean, 0.3)]))
    assert not [*labels.look(unexplained(rng, values(rng)), None)]


@pytest.mark.parametrize("kind", WILD)
def test_a_meter_that_has_always_been_wild_is_senseless(rng, kind):
    labels = Labels(evolve(HEAT, target_scale=[(0.5, 0.3)]))
    (finding,) = labels.look(unexplained(rng, WILD[kind](rng)), None)
    assert finding.rows.all()
