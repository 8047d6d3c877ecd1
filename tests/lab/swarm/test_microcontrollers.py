"""`gossipfl device demo`: a gateway, a node, and devices as processes."""

import tempfile
from pathlib import Path

import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.errors import DataError, GossipFLError
from gossipfl.lab.swarm.chip_forecasts import read_replay, run_forecasts
from gossipfl.lab.swarm.microcontrollers import (
    MICROPYTHON,
    PYTHON,
    DeviceView,
    available_kind,
    own_task,
    run_microcontrollers,
)
from gossipfl.microcontrollers.header import facts_of

UNTRAINED = 0.25  # the highest accuracy of models before training
# The first exchanges can come before the computer's node has trained, and then gain nothing.
# Devices have about 70 % after eight.
EXCHANGES = 20


@pytest.mark.long
@pytest.mark.parametrize("kind", sorted({available_kind(), PYTHON}))
def test_emulated_devices_learn_from_each_other(kind: str) -> None:
    shown: list[int] = []
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as directory:
        report = run_microcontrollers(
            Path(directory), kind, 0, lambda devices: shown.append(len(devices)), EXCHANGES
        )
    assert report.kind == kind
    for each in report.devices:
        assert each.accuracy is not None
        assert each.accuracy > 1.5 * UNTRAINED
        assert each.exchanges >= EXCHANGES
        assert each.memory_bytes > 1000
    assert shown[-1] == 3


@pytest.mark.long
def test_a_device_that_ends_by_itself_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossipfl.lab.swarm.microcontrollers._micropython", lambda: "false")
    with (
        tempfile.TemporaryDirectory(prefix="gossipfl-") as directory,
        pytest.raises(ExceptionGroup) as raised,
    ):
        run_microcontrollers(Path(directory), MICROPYTHON, 0, lambda _: None, exchanges=1)
    assert raised.group_contains(GossipFLError, match="ended: 1")


OWN = "mode;temperature;door\n" + "".join(
    f"{('home', 'away')[i % 2]};{f'2{i % 7},5' if i % 5 else ''};{('auf', 'zu')[i // 2 % 2]}\n"
    for i in range(40)
)


def test_devices_share_the_rows_of_an_own_file(tmp_path: Path) -> None:
    """Also those with texts, gaps and decimal commas."""
    (tmp_path / "own.csv").write_text(OWN)
    task = own_task(tmp_path, 0, tmp_path / "own.csv", "door")
    assert [len(part) for part in task.rows.values()] == [8, 8, 8]
    assert len(task.test) == 8
    names = ("mode=away", "mode=home", "temperature", "temperature missing")
    assert task.manifest.schema.row_names == names
    facts = facts_of(TrainedModel(task.manifest, task.manifest.initial_model(), task.scale))
    assert facts.widths == (4, 12, 2)


def test_devices_share_a_file_whose_target_is_a_number(tmp_path: Path) -> None:
    lines = (f"{i % 9},{20 + i % 9 if i % 50 else 8500}\n" for i in range(400))
    (tmp_path / "own.csv").write_text("valve,temperature\n" + "".join(lines))
    task = own_task(tmp_path, 0, tmp_path / "own.csv", "temperature")
    assert task.manifest.schema.target_scale[0] == pytest.approx((24, 2.6), abs=0.5)
    assert task.test.targets.max() < 30
    view = DeviceView("ring", 100)
    for error in (b"2.5", b"5e-05"):
        view.take(b"exchange 3, loss 1, 99 bytes sent, error " + error + b", 8 bytes of memory")
    assert (view.error_before, view.error, view.has_learnt) == (2.5, 5e-5, True)


def test_other_lines_of_a_device_are_ignored() -> None:
    view = DeviceView("ring", 100)
    for line in (b"", b"\xff", b"exchange 1, loss nan, 9 bytes sent"):
        view.take(line)
    assert view.before is None
    view.take(b"exchange 0, loss 0.0000, 9 bytes sent, accuracy 25.0 %, 8000 bytes of memory")
    view.take(b"exchange 3, loss 1.25e-05, 99 bytes sent, accuracy 75.0 %, 8000 bytes of memory")
    assert view == DeviceView("ring", 100, 3, 99, 8000, 0.25, 0.75)


def write_log(path: Path, days: int, step_s: int = 900) -> Path:
    seconds = np.arange(0, days * 86_400 + 1, step_s)
    times = np.datetime64("2026-01-05T00:00:00") + seconds
    readings = 21 + 3 * np.sin(2 * np.pi * seconds / 86_400)
    lines = (f"{time},{reading:.2f}\n" for time, reading in zip(times, readings, strict=True))
    path.write_text("time,temperature\n" + "".join(lines))
    return path


def test_chips_replay_different_parts_of_a_log_that_is_long_and_dense_enough(
    tmp_path: Path,
) -> None:
    replay = read_replay(write_log(tmp_path / "log.csv", 7), "temperature")
    parts = [np.frombuffer(each, "<u4, <f4") for each in replay.readings]
    assert [len(each) for each in parts] == [224] * 3
    assert [each[0][1] for each in parts] == pytest.approx([21, 23.6, 18.4])
    assert set(parts[1]["f0"][1:]) == {900_000}
    for days, step_s in ((5, 900), (30, 7200)):
        with pytest.raises(DataError, match="6 days of temperature, with at least one reading"):
            read_replay(write_log(tmp_path / "log.csv", days, step_s), "temperature")
    with pytest.raises(DataError):
        read_replay(tmp_path / "log.csv", "humidity")


def test_a_replay_says_how_much_of_the_log_lies_in_gaps(tmp_path: Path) -> None:
    log = write_log(tmp_path / "log.csv", 10)
    assert not read_replay(log, "temperature").warnings
    lines = log.read_text().splitlines()
    # Gaps of 12 hours, and of the 75 minutes that chips bridge.
    log.write_text("\n".join(lines[:100] + lines[147:300] + lines[304:]))
    (warning,) = read_replay(log, "temperature").warnings
    assert "12.0 hours of the log (5.0%), in 1 gap of" in warning
    assert "repeat the last reading" in warning


@pytest.mark.parametrize(
    ("name", "period", "words"),
    [("wind_dir", 360, "an angle"), ("energy", 10**6, "a meter's total"), ("pump", 2, "a switch")],
)
def test_a_replay_warns_of_readings_that_the_forecast_does_not_suit(
    tmp_path: Path, name: str, period: int, words: str
) -> None:
    start, log = np.datetime64("2026-01-05T00:00:00"), tmp_path / "log.csv"
    lines = (f"{start + np.timedelta64(900 * row, 's')},{7 * row % period}\n" for row in range(700))
    log.write_text(f"time,{name}\n" + "".join(lines))
    (warning,) = read_replay(log, name).warnings
    assert words in warning


@pytest.mark.long
def test_emulated_chips_learn_to_beat_the_same_as_now() -> None:
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as name:
        replay = read_replay(write_log(Path(name) / "log.csv", 12), "temperature")
        curve = run_forecasts(Path(name), replay, 0, lambda _: None)
    first, last = (each.error / each.naive_error for each in (curve[0], curve[-1]))
    assert last < min(0.6, first)
