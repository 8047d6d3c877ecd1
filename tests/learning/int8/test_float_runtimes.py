"""Sums that are rounded in float32 get the codes of the integer arithmetic."""

import numpy as np
import pytest

from gossipfl.answers.trained import IntegerModel, TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.learning.int8.conversion import rescaling
from gossipfl.learning.int8.float_runtimes import exact_in_floats, float_factors
from gossipfl.learning.int8.inference import Int8Model, requantise
from gossipfl.learning.models.layers import Dense


def in_floats(sums: np.ndarray, factor: np.float32, codes: tuple[int, int]) -> np.ndarray:
    """As XNNPACK does it: one product in float32, then halves to even."""
    return np.clip(np.rint(sums.astype(np.float32) * factor), *codes).astype(np.int16)


@pytest.mark.parametrize("codes", [(0, 255), (-127, 127)])
@pytest.mark.parametrize("size", [0.2, 0.01, 0.001, 0.0002])
def test_every_sum_gets_the_same_code(size: float, codes: tuple[int, int]) -> None:
    wanted = np.random.default_rng(0).uniform(0.7, 1.4, 6) * size
    factors = exact_in_floats(wanted, codes)
    np.testing.assert_allclose(factors, wanted, rtol=1e-4)
    multipliers, shifts = rescaling(factors)
    stored = float_factors(multipliers / 2.0**shifts, codes)
    sums = np.arange(-int(260 / size), int(260 / size))
    expected = requantise(sums[:, None], multipliers, shifts, codes)
    for filter_, factor in enumerate(stored):
        np.testing.assert_array_equal(in_floats(sums, factor, codes), expected[:, filter_])


def test_factors_of_stored_models_differ_for_few_sums() -> None:
    multipliers, shifts = rescaling(np.random.default_rng(0).uniform(0.7, 1.4, 16) * 0.003)
    exact = multipliers / 2.0**shifts
    sums, codes = np.arange(100_000), (0, 255)
    expected = requantise(sums[:, None], multipliers, shifts, codes)

    def differing(factors: np.ndarray) -> int:
        found = [in_floats(sums, factor, codes) for factor in factors]
        return np.count_nonzero(expected.T - np.array(found))

    chosen = differing(float_factors(exact, codes))
    assert chosen <= 5
    assert chosen < differing(exact.astype(np.float32))


@pytest.mark.parametrize("factor", [1e-30, 1e-7, 1e7, 1e30])
def test_extreme_factors_stay(factor: float) -> None:
    assert exact_in_floats(np.array([factor]), (0, 255)) == factor
    assert float_factors(np.array([factor]), (0, 255)) == np.float32(factor)


def test_untrained_models_of_earlier_releases_are_recognised() -> None:
    schema = Schema(columns=("a", "b"), target="y", classes=("no", "yes"))
    manifest = Manifest(
        cluster="home", schema=schema, layers=(Dense(4),), quantise="int8", standardise="none"
    )
    initial = TrainedModel(manifest, manifest.initial_model(), None).integers()

    def changed(name: str) -> IntegerModel:
        arrays = {**initial.network.arrays, name: initial.network.arrays[name] + 1}
        return IntegerModel(manifest, Int8Model(manifest.model(), arrays), None)

    assert initial.is_initial
    assert changed("multipliers0").is_initial
    assert not changed("biases0").is_initial
