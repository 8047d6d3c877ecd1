"""The newest rows are held out, and a rewritten file is compared with the kept rows."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.dataset import FIRST_NUMBER, Dataset
from gossipfl.data.sampling.block import (
    Block,
    are_sorted,
    ends_with_newest,
    is_newest_block,
    shares_of_files,
)
from gossipfl.data.sampling.rewrites import are_among, find_changes


def rows_at(hours, *, is_dated=True) -> Dataset:
    """Each row has its hour as input and as value."""
    hours = np.array(hours, float)
    moments = 1.8e9 + 3600 * hours if is_dated else FIRST_NUMBER + np.arange(len(hours))
    cells = np.float32(hours)[:, None]
    stamps = np.c_[0 * hours, moments]
    return Dataset(features=cells, targets=cells.copy(), columns=("a",), source="", stamps=stamps)


def test_the_newest_rows_of_each_class_are_held_out_and_at_most_half_of_them():
    rng = np.random.default_rng(0)
    rows = evolve(rows_at(range(12)), targets=np.repeat([0, 1], [8, 4]))
    block = Block(0.1)
    assert block.draw(rows, 0.25, rng)[1].tolist() == [6, 7, 11]
    trained, held = block.draw(rows, 1.0, rng)
    assert (trained.tolist(), len(held)) == ([0, 1, 8], 9)


def test_the_last_files_have_the_held_out_share():
    assert shares_of_files([50, 40, 0, 10], 0.2) == [0, 0.25, 0, 1]


def test_held_out_rows_are_a_block_if_three_quarters_follow_the_first_training_rows():
    train = rows_at([0, 2, 4, 20])
    assert is_newest_block(train, rows_at([3, 5, 6, 7]), later=1)
    assert not is_newest_block(train, rows_at([1, 3, 6, 7]), later=1)
    assert not is_newest_block(train, rows_at([5, 6, 7]), later=0)
    assert not is_newest_block(train, None, later=0)


def test_eight_values_that_only_rise_or_fall_are_sorted():
    cases = range(8), range(8, 0, -1), [0] * 7 + [1], range(7), [1] * 8, [*range(8), 0]
    assert [are_sorted(np.array(each)) for each in cases] == [True] * 3 + [False] * 3


def changes(former, present, rewrite="replaced", *, is_sample=False):
    found = find_changes(former, present, rewrite, is_sample=is_sample)
    if found is None:
        return None
    flags = found.is_gone, found.is_back, found.is_rotated
    return *(np.flatnonzero(each).tolist() for each in flags), found.lost


def test_dated_rows_are_corrected_added_or_rotated_away():
    present = rows_at(range(1, 6))
    present.targets[1] = 99
    assert changes(rows_at(range(4)), present) == ([2], [1, 3, 4], [0], 1)
    assert changes(rows_at(range(4)), present, is_sample=True) == ([2], [1], [0], 1)
    assert changes(rows_at(range(4)), rows_at(range(1, 4))) == ([0], [], [], 1)
    assert are_among(rows_at(range(4)), [present]).tolist() == [False, True, False, True]


def test_later_rows_and_a_few_after_a_clock_was_set_back_are_the_next_log():
    former = rows_at(range(5, 10))
    assert changes(former, rows_at(range(10, 20))) is None
    assert changes(former, rows_at([0, 1])) is None
    assert changes(former, rows_at([0, 1]), "edited")[-1] == 5
    assert changes(former, rows_at([0, 1, 2]))[-1] == 5
    assert changes(former, rows_at([5]))[-1] == 4


@pytest.mark.parametrize(
    ("present", "lost"),
    [
        (range(50), 0),
        ([*range(16), *range(100, 140)], 24),
        (range(20, 60), 20),
        (range(21, 61), None),
        (range(40, 0, -1), None),
    ],
)
def test_a_file_without_dates_is_the_same_by_its_first_rows_or_half_of_all(present, lost):
    found = changes(rows_at(range(40), is_dated=False), rows_at(present, is_dated=False))
    assert (found and found[-1]) == lost
    if found:
        assert (len(found[0]), len(found[1])) == ((40, len(present)) if lost else (0, 10))


def test_a_file_that_is_sorted_by_its_value_does_not_end_with_its_newest_rows():
    assert not ends_with_newest(rows_at(range(9)))
    assert ends_with_newest(rows_at([*range(8), 0]))
    assert ends_with_newest(evolve(rows_at(range(9)), targets=np.arange(9)))


def test_each_class_has_its_own_newest_rows():
    train = evolve(rows_at([0, 10]), targets=np.array([0, 1]))
    assert is_newest_block(train, evolve(rows_at([1, 2]), targets=np.array([0, 2])), later=0)
    assert not is_newest_block(train, evolve(rows_at([1]), targets=np.array([1])), later=0)
    assert is_newest_block(rows_at([0, 10]), rows_at([1]), later=5)


def test_a_small_class_has_its_share_on_average():
    rng = np.random.default_rng(0)
    counts = [len(Block(0.1).draw(rows_at(range(4)), 0.1, rng)[1]) for _ in range(200)]
    assert np.mean(counts) == pytest.approx(0.4, abs=0.1)


def test_recordings_are_in_no_order_of_time():
    assert not ends_with_newest(evolve(rows_at([1, 0, 2]), recordings=np.arange(3)))
