"""The quick layer gets the same answer for a row alone as among others."""

import numpy as np
import pytest

import gossipfl
from gossipfl.exports.model_files import decode_trained
from gossipfl.jobs.answering.quick.keeper import ModelOutputs


@pytest.mark.parametrize("has_classes", [False, True])
def test_a_single_row_gets_the_outputs_that_it_has_among_others(tmp_path, has_classes) -> None:
    rng = np.random.default_rng(0)
    readings = rng.normal(size=(60, 2)).astype(np.float32)
    values = np.abs(readings[:, 0]) + readings[:, 1]
    targets = np.where(values > 1, "high", "low") if has_classes else values
    lines = (f"{x},{z},{y}\n" for (x, z), y in zip(readings, targets, strict=True))
    (tmp_path / "rows.csv").write_text("x,z,y\n" + "".join(lines))
    gossipfl.train(tmp_path / "rows.csv", target="y").save(tmp_path / "model")
    outputs = ModelOutputs(decode_trained((tmp_path / "model").read_bytes()))
    rows = np.concatenate([readings[:10], 5 * readings[:10], 1e30 * readings[:2]])
    alone = np.concatenate([outputs(row[None]) for row in rows])
    np.testing.assert_allclose(alone, outputs(rows), rtol=1e-4, atol=1e-4)
