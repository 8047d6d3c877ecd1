"""A model with the hidden units of a correction gives the sum of both."""

from datetime import datetime, timedelta

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.answers.measured.experience import Experience
from gossipfl.exports.model_files import decode_trained
from gossipfl.jobs.answering.quick.folding import Folding, resolutions_of
from gossipfl.jobs.answering.quick.keeper import ModelOutputs
from gossipfl.jobs.answering.snapshot import Snapshot
from gossipfl.kernels import engine
from gossipfl.learning.quick.correction import UNBOUNDED, Correction, Curve, Curves
from gossipfl.learning.quick.layer import QuickLayer
from gossipfl.learning.quick.lessons import Lessons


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


@pytest.mark.parametrize("size", [1e-13, 1, 1e9])
def test_a_model_for_an_export_gains_only_the_units_that_change_an_answer(
    tmp_path, monkeypatch, size
) -> None:
    lines = (f"{x / 7},{z},{size * (2 * x / 7 + z)}\n" for x in range(20) for z in (0.5, 1.7, 3.2))
    (tmp_path / "line.csv").write_text("x,z,y\n" + "".join(lines))
    gossipfl.train(tmp_path / "line.csv", target="y").save(tmp_path / "m")
    model = decode_trained((tmp_path / "m").read_bytes())
    knots = np.array([1.0, 2.0])
    rise = np.array([[0.0], [size]])
    correction = Correction(
        level=np.array([0.5 * size]),
        curves=Curves.of([Curve(0, knots, rise), Curve(1, knots, 1e-18 * rise)], 1),
        readings=np.full((2, 2), np.nan),
        values=np.full((2, 1), np.nan),
        bounds=None,
    )
    experience = Experience(correction=correction)
    snapshot = Snapshot(parameters=model.parameters, scale=model.scale, experience=experience)
    monkeypatch.delattr(engine, "curves")  # the command would compile its kernels
    folded = snapshot.answering(model.manifest)
    unit = model.manifest.model().inputs + 2
    assert len(folded.parameters) == len(model.parameters) + 2 * unit
    readings = np.float32([[0.5, 1], [1.5, 1], [2.5, 3]])
    changes = folded.outputs(readings) - model.outputs(readings)
    assert changes.ravel() / size == pytest.approx([0.5, 1, 1.5], abs=1e-3)


@pytest.mark.parametrize("hidden", [(), (8,)])
@pytest.mark.parametrize("share", [0, 0.5])
def test_a_model_file_keeps_what_lasts_of_its_correction(tmp_path, hidden, share) -> None:
    lines = (f"{x / 7},{z},{2 * x / 7 + z}\n" for x in range(20) for z in (0.5, 1.7, 3.2))
    (tmp_path / "line.csv").write_text("x,z,y\n" + "".join(lines))
    gossipfl.train(tmp_path / "line.csv", target="y", hidden=hidden).save(tmp_path / "m")
    model = decode_trained((tmp_path / "m").read_bytes())
    correction = Correction(
        level=np.array([2.0]),
        curves=Curves.of([], 1),
        readings=np.full((2, 2), np.nan),
        values=np.array([[0.0], [9.0]]),
        bounds=UNBOUNDED,
    )
    lasting = evolve(correction, level=share * correction.level) if share else None
    stored = Correction.decode(evolve(correction, lasting=lasting).encode(), 2, 1)
    experience = Experience(correction=stored)
    snapshot = Snapshot(parameters=model.parameters, scale=model.scale, experience=experience)
    corrected = decode_trained(snapshot.answering(model.manifest).encode())
    row = np.float32([[1.5, 1]])
    added = [(x.outputs(row) - model.outputs(row)).item() for x in (corrected, corrected.faded())]
    assert added == pytest.approx([2, 2 * share], abs=1e-3)


@pytest.fixture
def greenhouse(tmp_path):
    """A model whose heater has run at up to 40."""
    rng = np.random.default_rng(0)
    lines = (f"{x:.2f},{z:.1f},{x + z / 10:.2f}\n" for x, z in rng.uniform(0, (10, 40), (100, 2)))
    (tmp_path / "air.csv").write_text("sun,heater,air\n" + "".join(lines))
    gossipfl.train(tmp_path / "air.csv", target="air", linear=True).save(tmp_path / "m")
    return decode_trained((tmp_path / "m").read_bytes())


def corrected_by_a_cooling_heater(model, span, resolutions):
    """The last 20 lessons are 2 degrees warmer. Returns all readings and the corrected model."""
    rng = np.random.default_rng(1)
    steps = np.arange(100.0)
    readings = np.c_[rng.uniform(0, 10, 100), span * np.exp(-steps / 20)].astype(np.float32)
    targets = model.outputs(readings) + 2 * (steps[:, None] >= 80) + rng.normal(0, 0.1, (100, 1))
    layer = QuickLayer(ModelOutputs(model), has_classes=False, resolutions=resolutions)
    layer.learn(Lessons.of(steps, readings, targets))
    return readings, Folding(model).corrected(layer.outlook.correction(0))


@pytest.mark.parametrize("span", 10.0 ** np.arange(1, -16, -2))
def test_a_column_of_any_span_leaves_the_correction_right_near_it_and_far_from_it(greenhouse, span):
    readings, folded = corrected_by_a_cooling_heater(greenhouse, span, resolutions_of(greenhouse))
    near = readings[-10:]
    assert folded.outputs(near) - greenhouse.outputs(near) == pytest.approx(2, abs=0.4)
    far = np.float32([[5, heater] for heater in range(20, 60)])
    changes = folded.outputs(far) - greenhouse.outputs(far)
    assert np.ptp(changes) < 0.01
    assert np.abs(changes).max() < 4


@pytest.mark.parametrize("span", [1e-3, 1e-5, 1e-9])
def test_a_stored_correction_with_close_knots_gives_no_absurd_answer(greenhouse, span):
    # Readings near the mean keep their small differences at the model's scale.
    scale = evolve(greenhouse.scale, mean=greenhouse.scale.mean * np.float32([1, 0]))
    model = evolve(greenhouse, scale=scale)
    _, folded = corrected_by_a_cooling_heater(model, span, resolutions=0.0)
    far = np.float32([[5, heater] for heater in range(20, 60)])
    assert np.ptp(folded.outputs(far) - model.outputs(far)) < 0.1
