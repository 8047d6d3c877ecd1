"""The updates of the quick layer equal their references."""

import numpy as np
import pytest

from gossipfl.errors import LocalProtocolError
from gossipfl.kernels import engine
from gossipfl.kernels.entry_points import quick
from gossipfl.kernels.reference import quick as reference
from gossipfl.learning.quick.candidates import Candidates
from gossipfl.learning.quick.changes import Changes
from gossipfl.learning.quick.grid import Grid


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
