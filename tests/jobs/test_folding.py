"""A model with the hidden units of a correction gives the sum of both."""

from datetime import datetime, timedelta

import numpy as np
import pytest

import gossipfl
from gossipfl.jobs.answering.quick.folding import Folding
from gossipfl.learning.quick.layer import QuickLayer
from gossipfl.learning.quick.lessons import Lessons
from gossipfl.standalone.model_files import decode_trained


@pytest.mark.long
def test_curves_of_columns_and_of_a_clock_become_hidden_units(tmp_path) -> None:
    rng = np.random.default_rng(0)
    hours = np.arange(240)
    outdoor = rng.uniform(100, 120, len(hours))
    lines = [
        f"{datetime(2026, 1, 1) + timedelta(hours=hour)},{reading},{reading / 5 + hour % 24 / 9}"
        for hour, reading in zip(hours.tolist(), outdoor, strict=True)
    ]
    (tmp_path / "home.csv").write_text("\n".join(["time,outdoor,setpoint", *lines, ""]))
    gossipfl.train(tmp_path / "home.csv", target="setpoint", clock=["day"]).save(tmp_path / "m")
    model = decode_trained((tmp_path / "m").read_bytes())
    assert [rule.kind for rule in model.manifest.schema.rules] == ["number", "clock"]

    angles = hours * np.pi / 12
    readings = np.c_[outdoor, np.sin(angles), np.cos(angles)].astype(np.float32)
    plain = model.outputs(readings)
    changes = 2.0 * (hours % 24 >= 20) - 1.5 * (outdoor < 104) + rng.normal(0, 0.1, len(hours))
    layer = QuickLayer(lambda x: model.outputs(x).astype(float), has_classes=False, clocks=(1,))
    layer.learn(Lessons.of(hours.astype(float), readings, plain + changes[:, None]))
    correction = layer.outlook.correction(0)
    assert {curve.is_clock for curve in correction.curves} == {False, True}

    folded = decode_trained(Folding(model).corrected(correction).encode())
    wanted = plain + correction.outputs(readings)
    assert np.abs(wanted - plain).max() > 1.5
    np.testing.assert_allclose(folded.outputs(readings), wanted, atol=0.01)
