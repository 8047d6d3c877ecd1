"""Recordings follow the rules of tables."""

import json
import os
import sys

import numpy as np
import pytest

from gossipfl.data.recordings.recording import open_audio
from tests.data.recordings.files import tone, wav_bytes

SAMPLES = np.round(tone(300, 1.0) * 32768).astype("<i2")
LINES = "".join(f"x:{each / 32768},y:0.5\n" for each in SAMPLES).encode()
RAW = "stdin://?pcm=s16le&rate=4000"


@pytest.fixture
def piped(run, tmp_path, monkeypatch):
    """Runs `gossipfl data` with these bytes on standard input."""
    monkeypatch.chdir(tmp_path)
    former = os.dup(0)

    def piped(content, *arguments):
        (tmp_path / "input").write_bytes(content)
        with (tmp_path / "input").open() as file:
            os.dup2(file.fileno(), 0)
            monkeypatch.setattr(sys, "stdin", file)
            status, out, errors = run("data", *arguments)
        assert status == 0, errors
        return out

    yield piped
    os.dup2(former, 0)
    os.close(former)


@pytest.mark.parametrize(
    ("content", "address", "channel"),
    [
        (SAMPLES.tobytes(), RAW, "column1"),
        (wav_bytes(SAMPLES.tobytes()), "-", "signal"),
        (LINES, "stdin://?rate=4000", "x"),
    ],
    ids=["raw", "wav", "lines"],
)
def test_a_stream_is_shown_and_recorded_as_wav(content, address, channel, piped, tmp_path):
    shown = json.loads(piped(content, "show", address, "--json"))
    levels = {each["name"]: each["value"] for each in shown["sensors"]}
    assert levels[channel] == pytest.approx(SAMPLES.std() / 32768, 0.05)
    assert "4,000 Hz" in json.dumps(shown["sources"][0]["details"])
    piped(content, "record", address, "--every", "0", "-o", "a.wav")
    recording = open_audio(tmp_path / "a.wav")
    assert (recording.rate_hz, recording.notes) == (4000, ())
    assert (np.concatenate([*recording.blocks()])[:, 0] * 32768 == SAMPLES).all()


@pytest.mark.parametrize(
    "command",
    [
        f"data record {RAW} --every 0 -o a.flac",
        "data record - -o a.wav",
        "data record - -o a.jsonl",
        "data resample in.csv --every 60 -o a.xlsx",
        "predict in.csv -o a.parquet",
    ],
)
def test_no_csv_is_written_under_the_ending_of_another_format(command, run, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "in.csv").write_text("a\n1\n")
    status, _, errors = run(*command.split())
    assert (status, "end the name with .csv" in errors) == (2, True), errors
    assert not [*tmp_path.glob("a.*")]


def export(folder, seed):
    """A phone's folder for each recording, with the same columns for each sensor."""
    for label, hz in ("walk", 200), ("run", 900):
        for take in range(3):
            (own := folder / label / f"{label}{take}").mkdir(parents=True)
            for sensor, pitch in ("Accelerometer", hz), ("Gyroscope", 1100 - hz):
                rows = "".join(f"{x:.3f}\n" for x in tone(pitch, seed=seed + take))
                (own / f"{sensor}.csv").write_text(f"x\n{rows}")
    return str(folder)


def test_a_model_remembers_its_sensor(run, tmp_path):
    old, new = export(tmp_path / "old", 0), export(tmp_path / "new", 9)
    model = str(tmp_path / "gait.model")
    status, _, errors = run("train", old, "--where", "name1=Accelerometer", "--output", model)
    assert status == 0, errors
    _, out, errors = run("evaluate", new, "--model", model, "--json")
    assert (json.loads(out)["accuracy"], json.loads(out)["recordings"]) == (1, 6)
    assert "6 files of other sensors are left out (Gyroscope)" in errors
    assert "Gyroscope" not in run("predict", new, "--model", model)[1]
    _, out, errors = run("predict", f"{new}/run/run0/Gyroscope.csv", "--model", model)
    assert "learnt from Accelerometer, but gets files of Gyroscope" in errors
    _, out, _ = run("predict", new, "--model", model, "--where", "name0=Gyroscope")
    assert "Gyroscope" in out
