"""A reservoir has a limited size, and each row of the stream is in it with equal probability."""

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.reservoir import Reservoir


def numbered(start: int, count: int) -> Dataset:
    places = np.arange(start, start + count)
    features = np.repeat(places[:, None], 2, axis=1).astype(np.float32)
    return Dataset(features=features, targets=places, columns=("a", "b"), source="here")


@given(st.integers(1, 50), st.lists(st.integers(1, 40), min_size=1, max_size=8), st.integers(0, 99))
def test_the_sample_has_complete_rows_in_the_order_of_arrival(limit, batches, seed):
    reservoir, total = Reservoir(limit, np.random.default_rng(seed)), 0
    assert reservoir.rows is None
    before = np.zeros(0)
    for count in batches:
        known = before.copy()
        reservoir.add(numbered(total, count))
        np.testing.assert_array_equal(before, known)
        total += count
        rows = reservoir.rows
        before = rows.targets
        assert len(rows) == len(reservoir) == min(limit, total)
        assert (np.diff(rows.targets) > 0).all()
        assert set(rows.targets.tolist()) <= set(range(total))
        np.testing.assert_array_equal(rows.features[:, 0], rows.targets)
        np.testing.assert_array_equal(rows.features[:, 1], rows.targets)
    if total <= limit:
        assert rows.targets.tolist() == list(range(total))
    assert reservoir.seen == total


def test_single_rows_give_the_sample_that_one_sorting_gives():
    single, sorted_once = (Reservoir(20, np.random.default_rng(0)) for _ in range(2))
    with sorted_once.deferring():
        for number in range(200):
            single.add(numbered(number, 1))
            sorted_once.add(numbered(number, 1))
    np.testing.assert_array_equal(single.rows.features, sorted_once.rows.features)
    np.testing.assert_array_equal(single.rows.targets, sorted_once.rows.targets)


def test_all_rows_have_the_same_probability():
    """The distribution is binomial with p = 20 / 100 and 3,000 runs. Five deviations are 0.037."""
    rng = np.random.default_rng(0)
    kept = np.zeros(100)
    for _ in range(3_000):
        reservoir = Reservoir(20, rng)
        for start, count in ((0, 7), (7, 30), (37, 1), (38, 62)):
            reservoir.add(numbered(start, count))
        kept[reservoir.rows.targets] += 1
    assert np.abs(kept / 3_000 - 0.2).max() < 0.037


@given(st.integers(1, 50), st.lists(st.integers(1, 40), min_size=1, max_size=8), st.integers(0, 99))
def test_sorting_once_gives_the_same_sample_and_moves_no_row_before(limit, batches, seed):
    each_time, once = (Reservoir(limit, np.random.default_rng(seed)) for _ in range(2))
    with once.deferring():
        for count in batches:
            before, rows = once.rows and once.rows.targets.copy(), numbered(once.seen, count)
            each_time.add(rows)
            once.add(rows)
            if before is not None:
                assert (once.rows.targets[: len(before)] != before).sum() <= count
    np.testing.assert_array_equal(once.rows.features, each_time.rows.features)
    np.testing.assert_array_equal(once.rows.targets, each_time.rows.targets)
