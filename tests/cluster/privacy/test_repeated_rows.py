"""A row without a date is in one batch once, also if several exports have it."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.batches.new_rows import NewRows
from gossipfl.cluster.privacy.batches.present import Present, are_repetitions
from gossipfl.data.dataset import FIRST_NUMBER, Dataset
from tests.cluster.privacy.test_spending import TERMS, Device


def exported(readings, *files) -> Dataset:
    """files: the numbers of the rows that each has."""
    rows = np.concatenate(files)
    numbers = np.repeat(np.arange(len(files)), [*map(len, files)])
    return Dataset(
        features=np.float32(readings[rows]),
        targets=np.zeros(len(rows), np.int64),
        columns=("x",) * readings.shape[1],
        source="",
        stamps=np.column_stack([numbers, FIRST_NUMBER + np.arange(len(rows))]),
    )


def fine(rng):
    return rng.uniform(4, 30, (600, 2)).round(2)


def whole(rng):
    return rng.integers(20, 90, (600, 4))


def coarse(rng):
    return rng.integers(0, 4, (600, 2))


@pytest.mark.parametrize("draw", [fine, whole, coarse])
def test_a_later_export_adds_only_its_new_rows(rng, draw):
    rows = exported(draw(rng), range(400), range(100, 600))
    assert np.flatnonzero(are_repetitions(rows, None)).tolist() == [*range(400, 700)]


@pytest.mark.parametrize("draw", [fine, whole])
def test_distinctive_rows_are_recognised_in_any_order_and_within_a_file(rng, draw):
    rows = exported(draw(rng), rng.permutation([*range(400), *range(600)]))
    assert np.count_nonzero(~are_repetitions(rows, None)) == 600


def test_coarse_readings_and_a_resting_machine_recur_without_being_repetitions(rng):
    readings = coarse(rng)
    readings[np.arange(600) % 200 < 50] = 0
    assert not are_repetitions(exported(readings, *np.split(np.arange(600), 3)), None).any()


def test_validation_rows_do_not_interrupt_a_repeated_run(rng):
    rows = exported(coarse(rng), range(400), range(600))
    is_held = rng.random(1000) < 0.2
    train, held = np.flatnonzero(~is_held), np.flatnonzero(is_held)
    found = are_repetitions(rows.take(train), rows.take(held))
    assert found.tolist() == ((train >= 400) & (train < 800)).tolist()


def test_a_repetition_counts_for_its_batch_and_no_later_one_reads_it(rng):
    readings = coarse(rng)
    new_rows = NewRows(Device(is_dated=False).records, "task", TERMS.budget, 1)
    present = Present.of({"": exported(readings, range(400), range(600))}, {})
    batch = new_rows.plan(present, may_be_edited=True)
    assert (batch.counted.sum(), batch.chosen.sum()) == (1000, 600)
    new_rows.enter(present, batch, 0.0, 1000)
    merged = Present.of({"": exported(readings, [*range(400), *range(600)])}, {})
    assert not new_rows.plan(merged, may_be_edited=True).chosen.any()


def test_a_few_equal_rows_are_chance_in_one_file_and_copies_in_another(rng):
    table = whole(rng)
    assert not are_repetitions(exported(table, [*range(600), 7, 42]), None).any()
    assert np.count_nonzero(are_repetitions(exported(table, [*range(600)], [7, 42]), None)) == 2
