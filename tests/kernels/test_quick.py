"""The updates and the curves of the quick layer equal their references."""

import numpy as np
import pytest

from gossipfl.errors import LocalProtocolError
from gossipfl.kernels import engine
from gossipfl.kernels.entry_points import curves, quick, scores
from gossipfl.kernels.reference import curves as reference_curves
from gossipfl.kernels.reference import quick as reference
from gossipfl.kernels.reference import scores as reference_scores
from gossipfl.learning.quick.candidates import Candidates
from gossipfl.learning.quick.changes import Changes
from gossipfl.learning.quick.correction import Curves
from gossipfl.learning.quick.grid import KNOTS, Grid


def changing_rows(outputs: int, *, has_classes: bool) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """There are more changes than searches, so the oldest one is settled. Then all pass."""
    rng = np.random.default_rng(0)
    number = np.arange(150)
    readings = np.c_[number % 10, rng.normal(size=150), np.ones(150)].astype(np.float32)
    answers = rng.normal(0, 0.3, (150, outputs))
    part = number % 10
    is_changed = (part % 2 == 0) & (number > 20 + 5 * part) & (number < 115)
    if has_classes:
        answers[:, 0] += 5
        return readings, answers, np.eye(outputs)[is_changed * (1 + part // 2 % 2)]
    shifts = is_changed * (part - 5) + rng.normal(0, 0.1, 150)
    return readings, answers, answers + shifts[:, None]


@pytest.mark.parametrize(("outputs", "has_classes"), [(1, False), (2, False), (3, True)])
def test_kernels_equal_references(
    monkeypatch: pytest.MonkeyPatch, outputs: int, has_classes: bool
) -> None:
    readings, answers, targets = changing_rows(outputs, has_classes=has_classes)
    errors = np.full_like(answers, 0.1)
    said = []
    for twin in quick, reference:
        monkeypatch.setattr(engine, "quick", lambda twin=twin: twin)
        stored = (readings, answers) if has_classes else None
        candidates = Candidates(readings, answers, targets, errors, stored=stored)
        said.append(candidates.learn(readings, answers, targets))
    assert np.abs(said[0] - answers[:, None, None]).max() > 2
    np.testing.assert_allclose(*said, atol=1e-3)


@pytest.mark.parametrize("place", [-0.5, 40.0, np.nan])
def test_a_place_beyond_the_knots_is_refused(monkeypatch: pytest.MonkeyPatch, place: float) -> None:
    monkeypatch.setattr(engine, "quick", lambda: quick)
    readings, answers, targets = changing_rows(3, has_classes=True)
    changes = Changes.of_classes(Grid.measure(readings, targets, targets), readings, answers)
    with pytest.raises(LocalProtocolError):
        changes.learn(np.array([[0, place, 0]]), answers[:1], targets[:1])


def draw_grid(rng) -> tuple[Grid, np.ndarray]:
    """A clock, a constant, a switch and two numbers, and readings that also lie beyond them."""
    angles = rng.uniform(0, 2 * np.pi, 200)
    others = np.ones(200), rng.integers(2, size=200), *rng.normal(size=(2, 200))
    readings = np.column_stack([np.sin(angles), np.cos(angles), *others]).astype(np.float32)
    targets = rng.normal(size=(200, 1))
    grid = Grid.measure(readings, targets, targets, clocks=(0,))
    readings[::7, 2:] *= 9
    return grid, readings


@pytest.mark.parametrize("seed", range(6))
def test_simplified_curves_equal_their_references(monkeypatch: pytest.MonkeyPatch, seed) -> None:
    rng = np.random.default_rng(seed)
    grid, readings = draw_grid(rng)
    outputs = 1 + seed % 3
    heights = rng.normal(size=(len(grid.columns), KNOTS, outputs)).round()  # with equal ones
    heights[4] = 3 + 0.001 * heights[4]
    heights[5] = np.abs(grid.table[2][5] - grid.knots[5][7])[:, None]
    heights = heights.reshape(-1, outputs)
    found = []
    for twin in curves, reference_curves:
        monkeypatch.setattr(engine, "curves", lambda twin=twin: twin)
        level, simple = Curves.simplify(grid, heights, np.ones(outputs))
        places, tents = grid.locate(readings)
        assert simple.counts[[0, 2, 4, 5]].tolist() == [KNOTS, 1, 1, 3]
        sums = np.tile(level, (len(readings), 1))
        simple.add_to(sums, readings)
        np.testing.assert_allclose(sums, tents @ heights, atol=0.01)
        knots = np.zeros((KNOTS, readings.shape[1]), np.float32)
        knots[:, simple.columns] = simple.knots.T
        knots[np.abs(knots) > 3] *= 0.3  # as a scale mirrors them
        units = simple.as_units(knots, 9)
        assert len(units[1]) == simple.counts[3] + 3
        found.append((level, simple.knots, simple.heights, places, tents, sums, *units))
    for compiled, expected in zip(*found, strict=True):
        np.testing.assert_allclose(compiled, expected, atol=1e-12)


@pytest.mark.parametrize(("column", "count"), [(-1, 2), (3, 2), (0, 0), (0, 5)])
def test_knots_beyond_their_table_are_refused(column: int, count: int) -> None:
    table = np.array([column]), np.array([count]), np.arange(4.0)[None]
    with pytest.raises(LocalProtocolError):
        curves.locate(np.zeros((1, 3), np.float32), table, np.empty((1, 1)), np.empty((1, 4)))


@pytest.mark.parametrize("rows", [1, 2, 39, 256])
@pytest.mark.parametrize("horizon", [0, 2])
def test_weights_equal_their_references(rows: int, horizon: int) -> None:
    rng = np.random.default_rng(rows)
    targets = rng.normal(size=(rows, 3))
    errors = rng.standard_t(3, (rows, 3, 1, 3)) + rng.normal(0, 0.2, (rows, 3, 8, 3))
    said = targets[:, None, None] + errors * [1, 1e-3, 0]  # noisy, below the least noise, exact
    found = np.empty((2, 8, 3))
    for twin, out in zip((scores, reference_scores), found, strict=True):
        twin.weigh_values((said, targets), horizon, np.array([0, 0.01, 0]), np.arange(8) / 2, out)
    assert 0 < np.count_nonzero(found[0]) < found[0].size
    np.testing.assert_allclose(*found, atol=1e-9)
