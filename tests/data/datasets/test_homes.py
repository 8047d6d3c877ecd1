"""Simulated homes: the same for the same seed, plausible, and logged as Home Assistant does."""

import io

import numpy as np
import pytest

from gossipfl.data.datasets.homes import make_homes, write_history
from gossipfl.data.datasets.homes.download import CLIMATE, OUTDOOR, PEOPLE
from gossipfl.data.readers.homeassistant.exports import read_export
from gossipfl.data.readers.homeassistant.signals import wanted_signals
from gossipfl.data.readers.homeassistant.table import make_table

STEPS_AN_HOUR = 12


@pytest.fixture(scope="module")
def homes():
    return make_homes(6, 2, seed=1)


def history(home) -> str:
    text = io.StringIO()
    write_history(home, text, seed=1)
    return text.getvalue()


@pytest.mark.long
def test_equal_seeds_give_equal_homes(homes) -> None:
    assert [history(home) for home in make_homes(6, 2, seed=1)] == [history(h) for h in homes]
    assert history(make_homes(1, 2, seed=2)[0]) != history(homes[0])


def test_homes_share_their_weather_and_differ_in_their_habits(homes) -> None:
    assert np.corrcoef([home.outdoor for home in homes]).min() > 0.99
    assert len({home.setpoint.mean() for home in homes}) == len(homes)


def test_homes_are_as_surveys_describe_them() -> None:
    for home in make_homes(20, 2, seed=3):
        nights = home.setpoint.reshape(14, -1)[:, 3 * STEPS_AN_HOUR]
        evenings = home.setpoint.reshape(14, -1)[:, 20 * STEPS_AN_HOUR]
        assert np.median(nights) < np.median(evenings)
        assert 8 <= home.setpoint.min() <= home.setpoint.max() <= 28
        assert 0.5 < np.count_nonzero(np.diff(home.setpoint)) / 14 < 8
        assert home.people.min() >= 0


def test_a_history_becomes_the_table_of_what_was_set(homes, tmp_path) -> None:
    path = tmp_path / "history.csv"
    path.write_text(history(homes[0]))
    signals = wanted_signals(CLIMATE, [f"outdoor={OUTDOOR}", f"people={PEOPLE}"])
    table = make_table(read_export(path, signals), 3600)
    assert table.names == ("time", "setpoint", "temperature", "mode", "outdoor", "people")
    for name, true in (("setpoint", homes[0].setpoint), ("people", homes[0].people)):
        found = table.find(name).numbers()
        known = ~np.isnan(found)
        assert known.mean() > 0.95
        np.testing.assert_array_equal(found[known], true[::STEPS_AN_HOUR][: len(found)][known])
