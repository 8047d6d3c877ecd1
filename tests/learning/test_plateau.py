"""Progress is told from noise."""

import numpy as np
import pytest

from gossipfl.learning.plateau import Plateau

ROUNDS = np.arange(1, 5001)
NOISE = np.random.default_rng(0).lognormal(sigma=0.2, size=len(ROUNDS))


def follow(losses) -> tuple[np.ndarray, np.ndarray]:
    """For each round, whether the plateau was reached, and whether the loss has jumped."""
    plateau = Plateau()
    verdicts = []
    for loss in losses:
        plateau.note(float(loss))
        verdicts.append((plateau.is_reached, plateau.has_jumped))
    return tuple(np.array(verdicts).T)


@pytest.mark.parametrize("losses", [NOISE, -NOISE, 0 * NOISE, NOISE / ROUNDS, 1e-9 * NOISE])
def test_noise_and_a_loss_that_creeps_to_zero_are_no_progress(losses):
    reached, jumped = follow(losses)
    assert reached[500:].mean() > 0.9
    assert jumped.sum() <= 2


@pytest.mark.parametrize("scale", [1e-6, 1.0, 1e6])
def test_a_noisy_loss_that_falls_is_progress(scale):
    reached, _ = follow((scale * NOISE * 0.997**ROUNDS)[:1000])
    assert not reached.any()


@pytest.mark.parametrize(
    ("level", "noise", "is_progress"), [(0.04, 0.01, False), (0.04, 0, True), (0.4, 0.01, True)]
)
def test_a_slow_fall_is_progress_unless_it_is_tiny_and_within_the_noise(level, noise, is_progress):
    losses = level * 0.999 ** ROUNDS[:300] + noise * (-1) ** ROUNDS[:300]
    reached, _ = follow([1.0, *losses])
    assert reached[-1] != is_progress


def test_much_noise_hides_no_clear_progress():
    reached, _ = follow([1.0, *(0.6 * 0.999**ROUNDS + 0.3 * (-1) ** ROUNDS)[:300]])
    assert not reached.any()


@pytest.mark.parametrize(
    ("fall", "has_learnt", "is_progress"),
    [(0.01, False, True), (0.01, True, False), (0.03, True, True)],
)
def test_only_a_large_fall_wakes_a_quiet_node(fall, has_learnt, is_progress):
    plateau = Plateau()
    for loss in [0.05] * 200 + [0.05 - fall] * 20:
        plateau.note(loss, untrained_loss=1.0, has_learnt=has_learnt)
    assert plateau.is_reached != is_progress


def test_one_round_shows_a_jump():
    _, jumped = follow([*NOISE, 3.0])
    assert jumped[-1]


@pytest.mark.parametrize(("last", "stays_high"), [([3, 3], True), ([3], False), ([3, 1, 3], False)])
def test_only_the_next_round_confirms_a_jump(last, stays_high):
    plateau = Plateau()
    for loss in [*NOISE, *last]:
        plateau.note(float(loss))
    assert plateau.stays_high == stays_high
