"""A row with fine readings counts once, and coarse readings truly recur."""

import numpy as np
import pytest

from gossipfl.data.quality.copies import find_copies


@pytest.fixture
def rng():
    return np.random.default_rng(0)


def copies_in(table):
    return find_copies(np.float32(table[:, :-1]), table[:, -1:])


@pytest.mark.parametrize(("width", "scale", "decimals"), [(6, 1, 2), (1, 1, 5), (4, 100, 0)])
def test_fine_rows_are_copies_in_any_order(rng, width, scale, decimals):
    rows = np.c_[rng.normal(9, scale, (120, width)).round(decimals), rng.integers(0, 2, 120)]
    again = rng.permutation(np.tile(rows, (2, 1)))
    is_copy = copies_in(np.r_[rows, again])
    assert not is_copy[:120].any()
    assert is_copy[120:].mean() > 0.95  # a few numbers are round by chance


def test_a_row_with_another_label_is_no_copy(rng):
    rows = np.c_[rng.normal(size=(50, 3)), np.zeros(50)]
    assert not copies_in(np.r_[rows, rows + np.array([0, 0, 0, 1])]).any()


@pytest.mark.parametrize("period", [5, 24, 168])
def test_the_rows_of_a_thermostat_all_count(rng, period):
    days, hours = np.divmod(np.arange(2000) % period, 24)
    setpoints = 17.0 + 4 * (hours > 1)
    setpoints[-3 * period :: period] = 23
    assert not copies_in(np.c_[days, hours, np.sin(hours), np.cos(hours), setpoints]).any()
    outdoor = rng.integers(-5, 15, len(hours))
    assert not copies_in(np.c_[hours, outdoor, np.full(len(hours), 48.13743), setpoints]).any()


def test_the_rows_of_a_resting_machine_all_count(rng):
    rows = rng.normal(size=(500, 13))
    rows[::3] = [20, *[0] * 12]
    assert not copies_in(rows).any()
