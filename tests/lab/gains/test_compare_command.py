"""The command `gossipfl compare`."""

import json
from xml.etree import ElementTree

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl import compare_devices
from gossipfl.cli.compare import command
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.gains import findings
from gossipfl.lab.gains.findings import Finding, Findings
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.holdout import Holdout
from tests.data.recordings.files import write_wav
from tests.lab.gains.device_files import home, hours, pump, write_folder, write_joined, write_table

STATE = ("--target", "state")


def compare(*arguments: object, rounds: int = 30):
    words = [*map(str, arguments), "--rounds", str(rounds)]
    return CliRunner().invoke(command, words, catch_exceptions=False)


def devices_of(*arguments: object, rounds: int = 30) -> dict[str, dict]:
    found = json.loads(compare(*arguments, "--json", rounds=rounds).stdout)
    return {each["name"]: each for each in found["devices"]}


@pytest.mark.smoke
def test_a_device_gains_a_class_that_appears_only_in_its_later_rows(tmp_path):
    first, later = pump(0, 180, (0, 1)), pump(1, 60)
    devices = {
        "new": {name: first[name] + later[name] for name in first},
        "old": pump(2, 240),
        "older": pump(3, 240),
    }
    timed = {name: {"time": hours(240), **columns} for name, columns in devices.items()}
    chart = tmp_path / "gain.svg"
    shown = compare(write_folder(tmp_path / "pumps", timed), *STATE, "--plot", chart, rounds=80)
    rows = {line.split()[0]: line for line in shown.stdout.splitlines()[3:6]}
    assert rows["new"].split()[1:3] == ["180", "60"]
    assert rows["new"].endswith("%  100 % less error")
    assert rows["old"].endswith("about the same")
    assert "new has learnt these cases only from others: jam." in shown.stdout
    assert shown.stdout.splitlines()[-1].startswith("A cluster has less error on 1 of 3 dev")
    assert shown.stdout.endswith("1 of them would also know classes from others.\n")
    assert "training alone: old (2 of 3)" in shown.stderr
    texts = {each.text for each in ElementTree.parse(chart).iter()}
    assert {"new", "100 % less error", "about the same", "together"} <= texts


@pytest.mark.long
def test_a_neighbour_with_random_targets_is_no_gain_over_the_lone_twin(tmp_path):
    """The season changes, so the later rows lie beyond the earlier ones."""
    rng = np.random.default_rng(0)
    signal = rng.uniform(5, 40, 200)
    warmth = np.arange(200) / 8 + rng.normal(size=200)
    dust = 0.5 * signal + 0.4 * warmth + rng.normal(0, 0.3, 200)
    sensor = {"signal": signal, "warmth": warmth, "dust": dust}
    devices = {"sensor": sensor, "noise": {x: rng.choice(sensor[x][:150], 100) for x in sensor}}
    found = devices_of(write_folder(tmp_path / "dust", devices), "--target", "dust", rounds=200)
    assert found["sensor"]["alone"] <= found["sensor"]["together"]
    assert found["sensor"]["verdict"] != "gain"


def test_a_protection_gets_a_column_from_three_devices_on(tmp_path):
    folder = write_folder(tmp_path / "pumps", {name: pump(ord(name), 80) for name in "abc"})
    lines = compare(folder, *STATE, "--secure-aggregation").stdout.splitlines()
    assert lines[2].split()[5:8] == ["together", "protected", "pooled"]
    assert lines[-1].startswith("With the protection, the mean error")
    assert "With the protection" in compare(folder, *STATE, "--privacy", "epsilon=3").stdout
    gains = compare_devices(folder, target="state", rounds=2, secure_aggregation=True)
    assert all(device["protected"] is not None for device in gains.devices)


def test_the_twin_trains_as_long_as_that_of_a_node(tmp_path, monkeypatch):
    taken = []

    def fit(history, recipe, steps):
        taken.append(steps / recipe.settings.local_steps)
        return fit_twin(history, recipe, steps=10)

    monkeypatch.setattr("gossipfl.lab.gains.training.fit_twin", fit)
    folder = write_folder(tmp_path / "pumps", {"a": pump(0, 1200), "b": pump(1, 1200)})
    devices_of(folder, *STATE, rounds=220)
    assert taken == [220, 220]


def test_a_gain_has_to_beat_train_too(tmp_path, monkeypatch):
    monkeypatch.setattr(findings, "answer_alone", lambda _, __, rows, ___: np.ones((len(rows), 3)))
    folder = write_folder(tmp_path / "pumps", {"a": pump(0, 240), "b": pump(1, 240)})
    for device in devices_of(folder, *STATE, rounds=80).values():
        assert device["alone"] > 0.5 > 0.05 > device["together"] >= device["train"]
        assert device["verdict"] == "no gain"


def test_a_folder_and_a_file_with_a_column_give_the_same_result(tmp_path):
    devices = {"007": pump(0, 40), "8": pump(1, 60)}
    by_file = devices_of(write_folder(tmp_path / "pumps", devices), *STATE)
    joined = write_joined(tmp_path / "pumps.csv", devices)
    assert devices_of(joined, "--group", "device", *STATE) == by_file
    assert [*by_file] == ["007", "8"]


def test_unusual_devices_are_compared_or_left_out_with_the_reason(tmp_path):
    unlabelled = pump(4)
    del unlabelled["state"]
    devices = {
        "empty": {**pump(5), "state": [""] * 160},
        "one class": pump(0, states=(0,)),
        "one row": pump(1, 1),
        "small": pump(2, 8),
        "unlabelled": unlabelled,
        "wider": {**pump(3), "noise": pump(6)["flow"]},
    }
    shown = compare(write_folder(tmp_path / "pumps", devices), *STATE, "--json")
    found = json.loads(shown.stdout)
    assert found["left_out"] == {
        "empty": "no labels",
        "one row": "too few rows to hold some back",
        "unlabelled": "no labels",
    }
    one_class, small, _ = found["devices"]
    assert one_class["alone"] == 0
    assert small["verdict"] == "too few rows"
    assert "noise: not in all files" in shown.stderr


def test_values_have_their_unit_and_a_constant_one_is_no_problem(tmp_path):
    devices = {name: pump(seed, 60) for seed, name in enumerate("ab")}
    devices["a"]["level (m)"] = [2 * flow for flow in devices["a"]["flow"]]
    devices["b"]["level (m)"] = [1.5] * 60
    shown = compare(write_folder(tmp_path / "tanks", devices), "--target", "level (m)")
    assert shown.stdout.startswith("Root mean squared error of level")
    assert shown.stdout.splitlines()[3].count(" m ") == 4


@pytest.mark.long
def test_forecasts_are_tested_on_the_last_quarter_of_the_days(tmp_path):
    homes = write_joined(tmp_path / "homes.csv", {"a": home(0, 12), "b": home(1, 16)})
    found = devices_of(homes, "--group", "device", "--target", "power", "--ahead", 6, rounds=10)
    assert [(x["training_rows"], x["test_rows"]) for x in found.values()] == [(216, 72), (288, 96)]
    for noise, each in zip((0.5, 1.0), found.values(), strict=True):
        assert [each[key] for key in ("alone", "together", "pooled")] == pytest.approx(
            [noise] * 3, rel=0.3
        )


def test_each_npz_file_of_a_folder_is_a_device(tmp_path):
    rng = np.random.default_rng(0)
    for name in "ab":
        features = rng.normal(size=(40, 3))
        np.savez(tmp_path / name, X=features, y=(features[:, 0] > 0).astype(int))
    assert [*devices_of(tmp_path)] == ["a", "b"]


@pytest.mark.long
def test_recordings_are_held_back_whole(tmp_path):
    rng = np.random.default_rng(0)
    for device in ("east", "west"):
        for label, pitch in (("hum", 0.1), ("whine", 0.9)):
            (folder := tmp_path / device / label).mkdir(parents=True)
            for number in range(4):
                sound = 0.3 * np.sin(pitch * np.arange(8000)) + rng.normal(0, 0.05, 8000)
                write_wav(folder / f"{number}.wav", sound, 8000)
    found = devices_of(tmp_path, "--front-end", "small", rounds=5)
    assert [*found] == ["east", "west"]
    assert found["east"]["training_rows"] == 3 * found["east"]["test_rows"]


@pytest.mark.parametrize(
    ("arguments", "error", "remedy"),
    [
        (("one.csv", *STATE), DataError, "name their column with --group"),
        (("all.csv", "--group", "site", *STATE), DataError, "no column 'site'"),
        (("all.csv", "--group", "device"), DataError, "--target"),
        (("single", *STATE), DataError, "needs two devices"),
        (("nothing", *STATE), DataError, "nothing"),
        (("single", "--anomalies"), ConfigError, "needs right answers"),
        (("single", *STATE, "--plot", "a.png"), ConfigError, "end the name with .svg"),
    ],
)
def test_mistakes_get_a_remedy(tmp_path, monkeypatch, arguments, error, remedy):
    monkeypatch.chdir(tmp_path)
    write_table(tmp_path / "one.csv", pump(0))
    write_joined(tmp_path / "all.csv", {"a": pump(0), "b": pump(1)})
    write_folder(tmp_path / "single", {"a": pump(0)})
    with pytest.raises(error, match=remedy):
        compare(*arguments)


def readings(seed, count, later_slope=1):
    """Rows whose last quarter can follow another law."""
    rng = np.random.default_rng(seed)
    flow = rng.normal(size=count)
    slopes = np.where(np.arange(count) < 0.75 * count, 1, later_slope)
    return {"flow": flow.round(3), "power": (slopes * flow + rng.normal(0, 0.3, count)).round(3)}


def test_models_that_fail_on_the_later_rows_are_named(tmp_path):
    devices = {"changed": readings(0, 160, later_slope=-1), "steady": readings(1, 160)}
    shown = compare(write_folder(tmp_path / "pumps", devices), "--target", "power")
    assert "On changed, all models are worse than a fixed answer" in shown.stdout


def test_one_test_row_does_not_decide_the_conclusion():
    def finding(rows, together):
        gain = Gain(verdict="too few rows", rows=rows)
        errors = {"train": 1, "alone": 1, "together": together, "pooled": 1}
        return Finding(name="", rows=rows, rule="", gain=gain, **errors)

    devices = [finding(100, 0.9), finding(100, 0.9), finding(1, 5)]
    assert 0.9 < Findings(devices, "", 1, {}).ratio < 0.95


def test_a_fixed_answer_for_labels_counts_wrong_answers():
    labels = np.array([[1], [1], [1], [0]], np.float32)
    rows = Dataset(features=labels, targets=labels, columns=("flow",), source="test")
    holdout = Holdout(Schema(columns=("flow",), target="leak"), rows, rows, rule="")
    assert holdout.fixed_loss(is_share=True) == 0.25
