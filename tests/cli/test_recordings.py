"""Commands and Python take a folder of recordings without any other option."""

import csv
import json
import shlex
import sys
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

import gossipfl as package
from gossipfl.cli.main import gossipfl
from gossipfl.errors import ConfigError, DataError
from tests.data.recordings.files import tone, write_classes, write_wav


def run(line: str):
    return CliRunner().invoke(gossipfl, shlex.split(line), catch_exceptions=False)


@pytest.fixture(scope="module")
def home(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("recordings")
    write_classes(folder / "all/train", 10)
    write_classes(folder / "all/test", 2, seconds=0.3, seed=50)
    found = run(f"train --data {folder}/all --output {folder}/model --json")
    assert "20 recordings, in windows of 400 rows (0.1 s at 4,000 Hz); 2 classes" in found.stderr
    assert json.loads(found.stdout)["test"]["recordings_right"] == 4
    return folder


def test_each_window_gets_its_file_time_and_class(home: Path) -> None:
    both = np.concatenate([tone(hz, 0.2, 11025) for hz in (300, 1100)])
    path = write_wav(home / "new.wav", np.stack([both, both], 1), 11025)
    rows = csv.DictReader(run(f"predict {path} --model {home}/model").stdout.splitlines())
    assert [(row["file"], row["start_s"], row["class"]) for row in rows] == [
        ("new.wav", start, "low" if start < "0.2" else "high")
        for start in ("0.0", "0.1", "0.2", "0.3")
    ]
    model = package.load(home / "model")
    assert model.predict(path).tolist() == ["low", "low", "high", "high"]
    assert model.rows(path).tolist() == [399, 799, 1199, 1599]


def test_whole_recordings_get_one_answer(home: Path) -> None:
    lines = run(f"predict {home}/all/test --model {home}/model --whole --json").stdout.splitlines()
    found = {each["file"]: each["class"] for each in map(json.loads, lines)}
    assert found == {f"{name}/take{i}.wav": name for name in ("high", "low") for i in range(2)}
    assert package.load(home / "model").predict_recordings(home / "all/test") == found
    with pytest.raises(ConfigError, match="--whole is for"):
        run(f"predict {home}/rows.csv --model {home}/model --whole")


def test_evaluate_finds_the_classes_wherever_they_are(home: Path) -> None:
    for name, count in ("all", 4), ("all/test/low", 2), ("all/test/low/take0.wav", 1):
        found = json.loads(run(f"evaluate {home}/{name} --model {home}/model --json").stdout)
        assert (found["recordings_right"], found["samples"]) == (count, 3 * count)
    with pytest.raises(DataError, match=r"folders with its name \(high, low\)"):
        run(f"evaluate {write_wav(home / 'a.wav', tone(300))} --model {home}/model")


def test_data_show_counts_and_names_faults(tmp_path: Path) -> None:
    write_wav(write_classes(tmp_path) / "low/loud.wav", tone(300) * 5)
    found = json.loads(run(f"data show {tmp_path} --json").stdout)
    assert {name: each["recordings"] for name, each in found["labels"].items()} == {
        "high": 6,
        "low": 7,
    }
    assert found["notes"] == ["clipped: low/loud.wav; lower the gain"]
    assert "1 recording," in run(f"data show {tmp_path}/low/loud.wav").stdout


def test_python_learns_values_and_warns(tmp_path: Path) -> None:
    lines = ["file,loudness"]
    for i in range(24):
        write_wav(tmp_path / f"clip-{i}.wav", tone(300, seed=i) * (i + 10) / 30)
        lines.append(f"clip-{i},{i + 0.5}")
    (tmp_path / "labels.csv").write_text("\n".join(lines))
    (tmp_path / "clip-3.wav").write_bytes(b"")
    with pytest.warns(UserWarning, match="clip-3.wav"):
        model = package.train(tmp_path)
    assert model.predict(tmp_path / "clip-20.wav") == pytest.approx([20.5], abs=3)


@pytest.mark.parametrize("layers", ["--linear", "--hidden 4"])
def test_dense_layers_stay_behind_the_feature_extractor(home: Path, layers: str) -> None:
    assert "full feature extractor" in run(f"train --data {home}/all {layers} --epochs 1").output


def test_a_terminal_shows_progress(home: Path, monkeypatch, capsys) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    package.train(home / "all")
    shown = capsys.readouterr().err
    assert "reading recording 1 of 20 (0%)" in shown
    assert shown.endswith("\r\x1b[K")


@pytest.mark.long
def test_clusters_and_simulations_take_recordings(home: Path, tmp_path: Path) -> None:
    found = run(f"cluster create pumps --like {home}/all --directory {tmp_path}/cluster")
    assert "20 recordings" in found.stdout
    assert run(f"simulate 3 --data {home}/all --rounds 2").exit_code == 0
    assert run(f"partition --data {home}/all --nodes 2 --output {tmp_path}/parts").exit_code == 0
    assert len(np.load(tmp_path / "parts/test.npz")["y"]) == 12


def test_data_show_counts_all_spellings_of_a_class_together(tmp_path: Path) -> None:
    labels = ["good", "GOOD", "good", "worn", "worn"]
    for number in range(len(labels)):
        write_wav(tmp_path / f"{number}.wav", tone(200 + 50 * number))
    lines = [f"{number}.wav,{label}" for number, label in enumerate(labels)]
    (tmp_path / "labels.csv").write_text("\n".join(["file,label", *lines]))
    shown = CliRunner().invoke(gossipfl, ["data", "show", str(tmp_path), "--json"]).output
    counts = {name: each["recordings"] for name, each in json.loads(shown)["labels"].items()}
    assert counts == {"good": 3, "worn": 2}
    assert "only one recording" not in shown
