"""A model answers a long log block by block."""

import tracemalloc

import numpy as np
import pytest

import gossipfl
from gossipfl.data.transforms.imputation import Imputer

pytestmark = pytest.mark.long


def peak_bytes(call):
    tracemalloc.start()
    try:
        call()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def test_outputs_need_less_memory_than_their_readings():
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(200_001, 10)).astype(np.float32)
    targets = np.abs(rows[:500]).sum(1)
    model = gossipfl.train((rows[:500], targets), pieces=16, epochs=1).trained
    assert model.manifest.model().inputs > 10 * rows.shape[1]
    assert peak_bytes(lambda: model.outputs(rows)) < rows.nbytes
    some = np.arange(0, len(rows), 5000)
    np.testing.assert_allclose(model.outputs(rows)[some], model.outputs(rows[some]), rtol=1e-5)


def test_estimates_of_gaps_need_less_memory_than_their_rows():
    rng = np.random.default_rng(0)
    rows = rng.normal(size=(200_000, 10)).astype(np.float32)
    gaps = rng.random(rows.shape) < 0.3
    ones = np.ones(10, np.float32)
    precision = np.eye(10, dtype=np.float32)
    imputer = Imputer(
        mean=ones, unit=ones, low=-9 * ones, high=9 * ones, precision=precision, estimated=ones
    )
    assert peak_bytes(lambda: imputer.fill(rows, gaps)) < rows.nbytes
    assert (rows[gaps] == 1).all()
