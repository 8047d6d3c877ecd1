"""A word in a name is a unit only with evidence, and exports state the units that they take."""

import json
import runpy
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.data.recipe import ColumnRule
from gossipfl.errors import DataError
from gossipfl.exports.export import export_model
from gossipfl.exports.model_files import write_model_file


def logged(folder: Path, name: str, highest: float) -> Path:
    """The target rises from 15 to 45 with the only input."""
    readings = np.random.default_rng(0).uniform(0, highest, 300)
    lines = "".join(f"{each:.4f},{15 + 30 * each / highest:.3f}\n" for each in readings)
    (folder / "log.csv").write_text(f"{name},panel\n{lines}", encoding="utf-8")
    return folder / "log.csv"


@pytest.mark.parametrize(
    ("name", "highest", "unit", "middle"),
    [
        ("Solar Rad.", 900, "", 450),
        ("Solar Rad.", 0.9, "", 0.45),
        ("Solar Rad.", 6, "", 3),
        ("UV rad", 2 * np.pi, "", np.pi),
        ("Temp (min)", 20, "", 10),
        ("M3 temperature", 80, "", 40),
        ("shaft [rad]", 900, "rad", 450),
        ("heading_rad", 2 * np.pi, "arcdeg", 180),
        ("tilt [rad]", np.pi / 2, "arcdeg", 45),
    ],
)
def test_an_export_takes_readings_in_the_unit_that_it_states(tmp_path, name, highest, unit, middle):
    model = gossipfl.train(logged(tmp_path, name, highest), target="panel", linear=True)
    assert model.predict([{name: highest / 2}]) == pytest.approx(30, abs=0.5)
    model.export(tmp_path / "roof.py")
    program = runpy.run_path(str(tmp_path / "roof.py"))
    assert program.get("UNITS", [""]) == [unit]
    assert program["predict"]([middle]) == pytest.approx(30, abs=0.5)


def test_an_array_that_can_be_in_the_other_unit_of_its_device_is_refused(tmp_path):
    trained = gossipfl.train(logged(tmp_path, "air [°C]", 20), target="panel", linear=True).trained
    assert gossipfl.Model(trained).predict([[10]]) == pytest.approx(30, abs=0.5)
    known = evolve(trained.known, units=(("air", "°F"),))
    model = gossipfl.Model(evolve(trained, known=known))
    assert model.predict([{"air": 50}]) == pytest.approx(30, abs=0.5)
    assert model.predict([{"air [°C]": 10}]) == pytest.approx(30, abs=0.5)
    for reading in 50, 20:
        with pytest.raises(DataError, match="this device writes another unit"):
            model.predict([[reading]])
    with pytest.raises(DataError, match="this device writes another unit"):
        model.evaluate((np.array([[50.0]]), np.array([30.0])))


def test_an_array_that_fits_only_the_unit_of_the_model_is_answered(tmp_path):
    trained = gossipfl.train(logged(tmp_path, "load [W]", 900), target="panel", linear=True).trained
    known = evolve(trained.known, units=(("load", "kW"),))
    model = gossipfl.Model(evolve(trained, known=known))
    assert model.predict([[450]]) == pytest.approx(30, abs=0.5)
    with pytest.raises(DataError, match="this device writes another unit"):
        model.predict([[0.45]])


def test_the_command_and_each_format_state_the_units(tmp_path):
    model = gossipfl.train(logged(tmp_path, "heading_rad", 2 * np.pi), target="panel", linear=True)
    said = export_model(model.trained, tmp_path / "roof.h")
    assert "its features, in this order: heading_rad in arcdeg" in said
    assert '0 "heading_rad" in "arcdeg"' in (tmp_path / "roof.h").read_text()
    model.export(tmp_path / "roof.npz")
    assert np.load(tmp_path / "roof.npz")["units"].tolist() == ["arcdeg"]
    onnx = pytest.importorskip("onnx")
    model.export(tmp_path / "roof.onnx")
    stated = {each.key: each.value for each in onnx.load(tmp_path / "roof.onnx").metadata_props}
    assert json.loads(stated["units"]) == ["arcdeg"]


def test_a_stored_model_that_took_radiation_for_radians_keeps_its_answers(tmp_path):
    """Release 0.12 converted such a column to degrees, and stored that unit."""
    log = logged(tmp_path, "Solar Rad.", np.degrees(900))
    trained = gossipfl.train(log, target="panel", linear=True).trained
    schema = evolve(trained.manifest.schema, recipe=(ColumnRule(unit="arcdeg"),))
    stored = evolve(trained, manifest=evolve(trained.manifest, schema=schema))
    write_model_file(tmp_path / "old.model", stored)
    (tmp_path / "new.csv").write_text("Solar Rad.\n450\n")
    model = gossipfl.load(tmp_path / "old.model")
    assert model.predict(tmp_path / "new.csv") == pytest.approx(30, abs=0.5)
    assert model.predict([{"Solar Rad.": 450}]) == pytest.approx(30, abs=0.5)


@pytest.mark.parametrize("unit", ["air=°F", "panel=°F"])
def test_an_npz_file_is_refused_if_the_device_writes_another_unit(tmp_path, run, unit):
    log = tmp_path / "roof.csv"
    log.write_text("air [°C],panel [°C]\n" + "".join(f"{x / 5},{x / 5 + 20}\n" for x in range(100)))
    gossipfl.train(log, target="panel", linear=True).save(tmp_path / "roof.model")
    np.savez(tmp_path / "day.npz", X=[[50.0], [59.0]], y=[86.0, 95.0])
    arguments = str(tmp_path / "day.npz"), "--model", str(tmp_path / "roof.model")
    refusal = f"gives {unit.partition('=')[0]}"
    assert refusal in run("evaluate", *arguments, "--unit", unit)[2]
    assert (refusal in run("predict", *arguments, "--unit", unit)[2]) == (unit == "air=°F")
    assert run("predict", *arguments, "--unit", "air=°C")[0] == 0
