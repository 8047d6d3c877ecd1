"""The command `gossipfl compare`."""

import json
import re
from xml.etree import ElementTree

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl import compare_devices
from gossipfl.cli.compare import command
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.gains.comparison import show_runs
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


def row_of(shown, name: str) -> list[str]:
    (line,) = (line for line in shown.stdout.splitlines() if line.startswith(f"{name}  "))
    return re.split(" {2,}", line)


def ageing(seed: int, cycles: int) -> dict[str, object]:
    """A cell whose capacity falls ever faster, so its own past says little about its future."""
    rng = np.random.default_rng(seed)
    age = np.arange(cycles) / 200 + rng.normal(0, 0.02, cycles)
    capacity = 2 - 2 * age**3 + rng.normal(0, 0.003, cycles)
    return {"resistance": (30 + 10 * age).round(3), "capacity": capacity.round(4)}


@pytest.mark.smoke
def test_the_output_begins_with_three_answers_which_the_json_and_the_chart_share(tmp_path):
    cells = {"young": ageing(0, 130), "old": ageing(1, 240), "older": ageing(2, 240)}
    arguments = write_folder(tmp_path / "cells", cells), "--target", "capacity"
    chart = tmp_path / "gain.svg"
    shown = compare(*arguments, "--plot", chart, rounds=200)
    found = json.loads(compare(*arguments, "--json", rounds=200).stdout)
    cases = found["cases"]
    assert [*cases] == ["history", "few_rows", "no_labels"]
    assert " ".join(shown.stdout.split()).startswith(found["conclusion"])
    assert found["conclusion"].startswith(
        " ".join(f"{x['question']} {x['answer']}" for x in cases.values())
    )
    assert "young clearly gains" in cases["history"]["answer"]
    assert cases["no_labels"]["answer"].startswith("It is better: the mean error was")
    assert [len(case["changes"]) for case in cases.values()] == [3, 3, 3]
    assert row_of(shown, "young")[1:3] == ["108", "65"]
    assert row_of(shown, "young")[-1] == "gain"
    assert "run 15 of 15: new devices without labels, date 3" in shown.stderr
    picture = ElementTree.parse(chart)
    assert "It is better" in {each.text for each in picture.iter()}
    assert len(picture.findall(".//{*}circle")) == 3


@pytest.mark.long
def test_a_class_that_only_others_had_at_one_date_is_no_lasting_gain(tmp_path):
    first, later = pump(0, 200, (0, 1)), pump(1, 40)
    devices = {
        "new": {name: first[name] + later[name] for name in first},
        "old": pump(2, 240),
        "older": pump(3, 240),
    }
    timed = {name: {"time": hours(240), **columns} for name, columns in devices.items()}
    shown = compare(write_folder(tmp_path / "pumps", timed), *STATE, rounds=80)
    assert re.fullmatch(r"-\d\d.\d to 0 points", row_of(shown, "new")[-2])
    assert row_of(shown, "old")[-1] == "no large gain"
    assert "new has learnt these cases only from others: jam." in shown.stdout


@pytest.mark.long
def test_a_new_device_gains_from_those_with_a_history(tmp_path):
    def waves(seed):
        rng = np.random.default_rng(seed)
        wind = rng.uniform(-3, 3, 300)
        return {
            "wind": wind.round(3),
            "height": (np.sin(3 * wind) + rng.normal(0, 0.1, 300)).round(3),
        }

    folder = write_folder(tmp_path / "buoys", {name: waves(ord(name)) for name in "abc"})
    gains = compare_devices(folder, target="height", rounds=300)
    assert gains.cases["few_rows"]["answer"].startswith("Yes: ")
    assert gains.cases["no_labels"]["change"] < -0.5
    assert gains.cases["few_rows"]["as_good"] == []


@pytest.mark.long
def test_the_conclusion_names_the_simple_rivals_that_are_as_good(tmp_path):
    lines = {name: readings(ord(name), 200) for name in "ab"}
    gains = compare_devices(write_folder(tmp_path / "lines", lines), target="power", rounds=30)
    assert gains.cases["history"]["as_good"] == ["simple"]
    assert (
        "history, a ridge regression without the cluster was at least as good" in gains.conclusion
    )
    noise = {name: {**lines[name], "flow": readings(0, 200)["flow"]} for name in lines}
    gains = compare_devices(write_folder(tmp_path / "noise", noise), target="power", rounds=30)
    assert "history, a fixed answer and a ridge regression" in gains.conclusion


def test_with_few_rows_it_tests_once_and_claims_nothing(tmp_path):
    folder = write_folder(tmp_path / "pumps", {name: pump(ord(name), 30) for name in "ab"})
    for case in compare_devices(folder, target="state", rounds=30).cases.values():
        assert case["answer"].startswith("Cannot tell, because the rows are too few")
        assert (case["verdict"], case["changes"]) == ("too few rows", [])


def test_a_terminal_gets_a_bar_in_place_of_lines(monkeypatch, capsys):
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    assert [*show_runs([("first", 1), ("second", 2)], logs=True)] == [1, 2]
    shown = capsys.readouterr().err
    assert "1/2" in shown
    assert "run 1 of 2" not in shown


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
    assert found["sensor"]["verdict"] != "gain"


@pytest.mark.long
def test_a_protection_gets_a_column_from_three_devices_on(tmp_path):
    folder = write_folder(tmp_path / "pumps", {name: pump(ord(name), 80) for name in "abc"})
    shown = compare(folder, *STATE, "--secure-aggregation")
    assert row_of(shown, "device")[7:10] == ["together", "protected", "pooled"]
    assert shown.stdout.splitlines()[-1].startswith("With the protection, the mean error")
    assert "With the protection" in compare(folder, *STATE, "--privacy", "epsilon=3").stdout
    gains = compare_devices(folder, target="state", rounds=2, secure_aggregation=True)
    assert all(device["protected"] is not None for device in gains.devices)


@pytest.mark.long
def test_a_folder_and_a_file_with_a_column_give_the_same_result(tmp_path):
    devices = {"007": pump(0, 40), "8": pump(1, 60)}
    by_file = devices_of(write_folder(tmp_path / "pumps", devices), *STATE)
    joined = write_joined(tmp_path / "pumps.csv", devices)
    assert devices_of(joined, "--group", "device", *STATE) == by_file
    assert [*by_file] == ["007", "8"]


@pytest.mark.long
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


@pytest.mark.long
def test_values_have_their_unit_and_a_constant_one_is_no_problem(tmp_path):
    devices = {name: pump(seed, 60) for seed, name in enumerate("ab")}
    devices["a"]["level (m)"] = [2 * flow for flow in devices["a"]["flow"]]
    devices["b"]["level (m)"] = [1.5] * 60
    shown = compare(write_folder(tmp_path / "tanks", devices), "--target", "level (m)")
    assert "Root mean squared error of level" in shown.stdout
    assert sum(cell.endswith(" m") for cell in row_of(shown, "a")) == 6


@pytest.mark.long
def test_forecasts_are_tested_on_the_last_half_of_the_days(tmp_path):
    homes = write_joined(tmp_path / "homes.csv", {"a": home(0, 15), "b": home(1, 16)})
    found = devices_of(homes, "--group", "device", "--target", "power", "--ahead", 6, rounds=10)
    assert [(x["training_rows"], x["test_rows"]) for x in found.values()] == [
        (300, 180),
        (320, 192),
    ]
    for noise, each in zip((0.5, 1.0), found.values(), strict=True):
        assert [each[key] for key in ("alone", "together", "pooled")] == pytest.approx(
            [noise] * 3, rel=0.3
        )
        assert each["together"] < each["simple"] * 1.1 < each["fixed"]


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
    """Rows whose last sixth can follow another law."""
    rng = np.random.default_rng(seed)
    flow = rng.normal(size=count)
    slopes = np.where(np.arange(count) < 5 / 6 * count, 1, later_slope)
    return {"flow": flow.round(3), "power": (slopes * flow + rng.normal(0, 0.3, count)).round(3)}


@pytest.mark.long
def test_models_that_fail_on_the_later_rows_are_named(tmp_path):
    devices = {"changed": readings(0, 160, later_slope=-3), "steady": readings(1, 160)}
    shown = compare(write_folder(tmp_path / "pumps", devices), "--target", "power")
    assert "On changed, all models are worse than a fixed answer" in shown.stdout


def test_a_fixed_answer_for_labels_counts_wrong_answers():
    labels = np.array([[1], [1], [1], [0]], np.float32)
    rows = Dataset(features=labels, targets=labels, columns=("flow",), source="test")
    holdout = Holdout(Schema(columns=("flow",), target="leak"), rows, rows, rule="")
    assert holdout.fixed_losses(labels, "binary").tolist() == [0, 0, 0, 1]
