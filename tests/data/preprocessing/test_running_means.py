"""Running means follow their formula, however the rows arrive."""

import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.running_means import (
    REMEMBERED_CELLS,
    RunningMeans,
    with_some_single,
)
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.grouping import summarise_rows

PLAIN = Schema(
    columns=("load", "air"),
    target=("heat",),
    recipe=(ColumnRule(kind="number"), ColumnRule(kind="number")),
)
SCHEMA = PLAIN.with_history(30.0)
HALF_LIVES_S = np.array([30.0, 120.0, 480.0])


def log(count: int) -> tuple[np.ndarray, np.ndarray]:
    """Uneven times, and readings."""
    rng = np.random.default_rng(0)
    return 1e9 + rng.uniform(1, 40, count).cumsum(), rng.normal(5, 2, (count, 2)).astype("f4")


def filled(seconds, readings, means=None, gaps=None, **options) -> np.ndarray:
    """The inputs from history."""
    rows = np.pad(np.array(readings, "f4"), ((0, 0), (0, SCHEMA.history_width)))
    (means or RunningMeans(SCHEMA)).fill(rows, np.array(seconds, float), gaps or {}, **options)
    return rows[:, 2:]


def test_departures_are_those_from_means_that_halve_in_time():
    seconds, readings = log(3000)
    means = readings[0, :, None].astype(float)
    expected = []
    for step_s, row in zip(np.diff(seconds, prepend=seconds[0]), readings, strict=True):
        means = row[:, None] + (means - row[:, None]) * 0.5 ** (step_s / HALF_LIVES_S)
        expected.append((row[:, None] - means).ravel())
    np.testing.assert_allclose(filled(seconds, readings)[:, :-1], expected, atol=1e-5)


def test_the_first_row_and_one_after_a_long_gap_have_no_history():
    seconds, readings = log(200)
    seconds[100:] += 86_400
    inputs = filled(seconds, readings)
    np.testing.assert_allclose(inputs[[0, 100]], 0, atol=1e-6)
    assert (inputs[[99, 199], -1] > 0.9).all()


def test_rows_get_the_same_inputs_one_by_one_and_in_any_order():
    seconds, readings = log(50)
    whole = filled(seconds, readings)
    means = RunningMeans(SCHEMA)
    singly = [filled(seconds[[row]], readings[[row]], means)[0] for row in range(50)]
    np.testing.assert_allclose(singly, whole, atol=1e-6)
    order = np.random.default_rng(0).permutation(50)
    np.testing.assert_array_equal(filled(seconds[order], readings[order]), whole[order])


@pytest.mark.parametrize(
    ("shift_s", "moves"), [(-60, True), (0, True), (np.nan, True), (0.5, False)]
)
def test_an_old_repeated_untimed_or_foreign_row_moves_nothing(shift_s, moves):
    seconds, readings = log(40)
    means = RunningMeans(SCHEMA)
    filled(seconds[:30], readings[:30], means)
    filled([seconds[29] + shift_s], [[900, 900]], means, moves=moves)
    later = filled(seconds[30:], readings[30:], means)
    np.testing.assert_allclose(later, filled(seconds, readings)[30:], atol=1e-6)


def test_a_late_lesson_gets_the_inputs_of_its_question():
    seconds, readings = log(40)
    means = RunningMeans(SCHEMA)
    asked = filled(seconds, readings, means)
    np.testing.assert_array_equal(filled(seconds[[20]], readings[[20]], means), asked[[20]])


def test_a_missing_reading_moves_no_mean_and_has_no_departure():
    readings = [[4, 1], [4, 2], [-127, 3], [4, 4]]
    inputs = filled([0, 10, 20, 30], readings, gaps={"load": np.array([0, 0, 1, 0], bool)})
    np.testing.assert_allclose(inputs[:, :3], 0, atol=1e-6)
    assert (inputs[1:, 3:6] > 0).all()


def test_means_go_on_after_more_rows_than_they_remember():
    seconds, readings = log(REMEMBERED_CELLS // 3)
    means = RunningMeans(SCHEMA)
    filled(seconds[:-5], readings[:-5], means)
    last = filled(seconds[-5:], readings[-5:], means)
    np.testing.assert_allclose(last, filled(seconds[-900:], readings[-900:])[-5:], atol=1e-5)


def test_stored_means_continue_only_for_the_same_inputs():
    seconds, readings = log(40)
    before = RunningMeans(SCHEMA)
    filled(seconds[:30], readings[:30], before)
    same, other = RunningMeans(SCHEMA), RunningMeans(PLAIN.with_history(60.0))
    same.restore(before.encode())
    other.restore(before.encode())
    later = filled(seconds[30:], readings[30:], same)
    np.testing.assert_allclose(later, filled(seconds, readings)[30:], atol=1e-6)
    assert other.encode() is None


def test_the_means_of_several_devices_are_not_stored_as_those_of_one():
    means = RunningMeans(SCHEMA)
    filled(*log(5), means.of_device("a"))
    assert means.encode() is not None
    filled(*log(5), means.of_device("b"))
    assert means.encode() is None


@pytest.fixture
def rows() -> Dataset:
    seconds, readings = log(1000)
    features = np.hstack([readings, filled(seconds, readings)])
    return Dataset(
        features=features,
        targets=features[:, :1] - features[:, 2:3],
        columns=SCHEMA.names,
        source="log",
        history_width=SCHEMA.history_width,
    )


def test_the_same_fifth_of_the_training_rows_is_single_in_every_part(rows):
    single = with_some_single(rows).features
    assert 0.15 < np.mean(~single[:, 2:].any(1)) < 0.25
    np.testing.assert_array_equal(single[:, :2], rows.features[:, :2])
    part = with_some_single(rows.take(np.arange(500, 1000)))
    np.testing.assert_array_equal(part.features, single[500:])


def test_summaries_reach_devices_with_and_without_history(rows):
    made = [x for x, _ in summarise_rows(rows, np.arange(1000), np.random.default_rng(0))]
    content = SummaryCodec(SCHEMA).encode(made)
    means = np.array([summary.mean for summary in made])
    for schema in (SCHEMA, PLAIN):
        found = [summary.mean for summary in SummaryCodec(schema).decode(content)]
        np.testing.assert_array_equal(found, means[:, : schema.width])
