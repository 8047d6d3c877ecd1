"""`predict`, `evaluate`, `compare` and `replay` read a device's files as its node does."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.common.options import read_options
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.device_formats import MachineFiles, beside_node
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.node import model_loading
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.runtime.state.settings_file import MARK
from tests.lab.gains.device_files import home, hours, pump, write_folder, write_table

SETTINGS = """
columns = { flow = "Durchfluss", state = "Zustand" }
labels = { 0 = "ok", 1 = "dry", 2 = "jam" }
unit = { power = "W:kW" }
"""


def otherwise(columns: dict) -> dict:
    """The same rows, as a device with SETTINGS writes them."""
    return {
        "Durchfluss": columns["flow"],
        "power": [round(1000 * each) for each in columns["power"]],
        "Zustand": [("ok", "dry", "jam").index(each) for each in columns["state"]],
    }


def write_days(folder: Path, columns: dict) -> Path:
    rows = len(next(iter(columns.values())))
    halves = {"day-1": slice(rows // 2), "day-2": slice(rows // 2, rows)}
    days = {day: {name: own[part] for name, own in columns.items()} for day, part in halves.items()}
    return write_folder(folder, days)


def save(file: Path, settings: str) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"{MARK}\n{settings}")


def fleet_of(*data: object):
    return read_fleet([*map(Path, data)], None, read_options(TrainSpec, {"target": "state"}))


def test_predict_and_evaluate_use_the_saved_names_labels_and_units(run, monkeypatch):
    usual = write_table(Path("usual.csv"), pump(0))
    model = gossipfl.train(usual, target="state", epochs=20)
    monkeypatch.setattr(model_loading, "_model_of_node", lambda *_: (model.trained, ()))
    write_days(Path("days"), otherwise(pump(0)))

    def predict(file: str) -> tuple[list[str], str]:
        _, shown, notes = run("predict", file, "--state", "pump")
        return [line.partition(",")[2] for line in shown.splitlines()], notes

    expected, _ = predict("usual.csv")
    assert len(expected) == 161
    save(Path("pump/saved.toml"), SETTINGS)

    assert predict("days")[0] == expected
    found = json.loads(run("evaluate", "days", "--state", "pump", "--json")[1])
    assert found["accuracy"] == model.evaluate(usual).accuracy
    loaded = gossipfl.load(state="pump")
    assert (loaded.predict("days") == model.predict(usual)).all()
    assert loaded.evaluate("days").accuracy == found["accuracy"]
    assert (loaded.predict([[6.0, 6.0]]) == model.predict([[6.0, 6.0]])).all()

    shown, notes = predict("usual.csv")
    assert shown == expected
    assert "without the node's settings" in notes


def test_a_daily_file_from_before_a_renaming_is_read_as_in_its_folder(run, monkeypatch):
    days = write_days(Path("days").absolute(), pump(0))
    model = gossipfl.train(days, target="state", epochs=2)
    monkeypatch.setattr(model_loading, "_model_of_node", lambda *_: (model.trained, ()))
    older = "days/day-1.csv", "--state", "pump"
    expected = {command: run(command, *older)[1] for command in ("predict", "evaluate")}
    save(Path("pump/saved.toml"), f'data = "{days}"\ncolumns = {{ flow = "q" }}')
    Path("other.csv").write_text("power,state\n1,ok\n")
    for command, shown in expected.items():
        assert run(command, *older)[:2] == (0, shown)
        assert '"flow=NAME IN THE FILE"' in run(command, "other.csv", "--state", "pump")[2]


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize(("word", "states"), [("on", 4), ("heat", 6)])
def test_a_comparison_keeps_an_input_with_words_here_and_numbers_there(word, states):
    a = pump(0) | {"booster": ["off", word] * 80}
    b = pump(1) | {"booster": [0, 1, 2, 3] * 40}
    fleet = fleet_of(write_folder(Path("pumps"), {"a": a, "b": b}))
    rows = np.concatenate([each.earlier.features for each in fleet.holdouts.values()])
    assert len(np.unique(rows[:, 2:], axis=0)) == states


def test_machines_with_different_settings_are_told_apart():
    own = FileFormat(columns=(("flow", "f"), ("power", "p")))
    machines = [MachineFiles("a", Path("a"), own), MachineFiles("b", Path("b.csv"), PLAIN)]
    given = beside_node(FileFormat(columns=(("power", "q"),)), machines)
    assert given.as_node(Path("a/day.csv"), None).columns == (("flow", "f"), ("power", "q"))
    assert given.as_node(Path("other.csv"), "b").columns == (("power", "q"),)
    with pytest.raises(DataError, match="--machine a or b"):
        given.as_node(Path("other.csv"), None)


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize("unit", ["W:kW", "0.001"])
def test_a_fleet_that_differs_is_compared_like_one_that_does_not(unit):
    settings = SETTINGS.replace("W:kW", unit)
    devices = {name: pump(seed) for seed, name in enumerate("abcde")}
    devices["a"]["power (kW)"] = devices["a"].pop("power")
    expected = fleet_of(write_folder(Path("alike"), devices))
    Path("unlike").mkdir()
    shutil.copy("alike/a.csv", "unlike")
    write_days(Path("unlike/b"), devices["b"])
    write_table(Path("unlike/c.csv"), otherwise(devices["c"]))
    save(Path("unlike/c.toml"), f'data = "/nowhere/log.csv"{settings}')
    write_days(Path("unlike/d"), otherwise(devices["d"]))
    save(Path("unlike/d/saved.toml"), f'data = "/nowhere/logs"{settings}')
    elsewhere = write_table(Path("elsewhere.csv").absolute(), otherwise(devices["e"]))
    save(Path("unlike/e/saved.toml"), f'data = "{elsewhere}"{settings}')
    Path("unlike/pyproject.toml").write_text("[project]")

    named = "unlike/a.csv", "unlike/b", "unlike/c.toml", "unlike/d", "unlike/e"
    for found in (fleet_of("unlike"), fleet_of(*named)):
        assert found.manifest.schema.row_columns == ("flow", "power (kW)")
        assert found.manifest.schema.classes == ("dry", "jam", "ok")
        knots = [np.concatenate(each.manifest.schema.knots) for each in (found, expected)]
        assert knots[0] == pytest.approx(knots[1], abs=0.01)
        assert [*found.holdouts] == [*"abcde"]
        for name, own in found.holdouts.items():
            wanted = expected.holdouts[name].earlier
            assert own.earlier.features == pytest.approx(wanted.features, abs=1e-4)
            assert (own.earlier.targets == wanted.targets).all()


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize(("own", "common"), [("0.001", None), ("1", "0.001")])
def test_a_factor_of_the_target_counts_once(own, common):
    watts = {name: otherwise(pump(seed)) for seed, name in enumerate("ab")}
    write_folder(Path("pumps"), watts)
    for name in watts:
        save(Path(f"pumps/{name}.toml"), f'unit = {{ power = "{own}" }}')
    options = {"target": "power", "unit": {"power": common} if common else {}}
    schema = read_fleet([Path("pumps")], None, read_options(TrainSpec, options)).manifest.schema
    mean = np.mean([each["power"] for each in watts.values()]) / 1000
    assert schema.target_scale[0][0] == pytest.approx(mean, rel=0.1)


@pytest.mark.usefixtures("run")
def test_a_column_of_some_devices_is_an_optional_input_unless_it_is_left_out():
    more = {"noise": pump(5)["flow"], "secret": pump(6)["flow"]}
    devices = {"a": {"time": hours(160), **pump(0)}, "b": {"Zeit": hours(160), **pump(1), **more}}
    write_folder(Path("pumps"), devices)
    save(Path("pumps/b.toml"), 'without = ["secret"]')
    schema = fleet_of("pumps").manifest.schema
    assert (schema.row_columns, schema.optional) == (("flow", "power", "noise"), ("noise",))


@pytest.mark.usefixtures("run")
def test_mistakes_in_a_fleet_get_a_remedy():
    numbered = {**pump(1), "state": otherwise(pump(1))["Zustand"]}
    write_folder(Path("pumps"), {"a": pump(0), "b": numbered})
    with pytest.raises(DataError, match="labels = "):
        fleet_of("pumps")
    save(Path("gone.toml"), 'data = "/nowhere/log.csv"')
    with pytest.raises(ConfigError, match="copy the device's file"):
        fleet_of("pumps/a.csv", "gone.toml")
    for name in "xy":
        save(Path(f"{name}.toml"), 'data = "pumps/b.csv"')
    with pytest.raises(ConfigError, match="x and y both read"):
        fleet_of("x.toml", "y.toml")


def test_a_replay_uses_the_saved_names_and_units(run):
    rows = home(0, 9)
    rows["power"][200:206] = [30.0] * 6
    write_table(Path("first.csv"), {"time": rows["time"], "power (kW)": rows["power"]})
    watts = np.multiply(rows["power"], 1000).round()
    days = write_days(Path("days").absolute(), {"time": rows["time"], "Leistung": watts})
    settings = 'columns = { power = "Leistung" }\nunit = { power = "W" }'
    save(Path("second/saved.toml"), f'data = "{days}"\n{settings}')
    found = json.loads(run("replay", "first.csv", "second", "--json")[1])
    for machine in found["machines"]:
        assert 30 in [round(each["measured"]) for each in machine["events"]]
    alone = json.loads(run("replay", "days", "--state", "second", "--json")[1])
    assert alone["machines"][0]["events"][-1]["columns"] == ["power"]
