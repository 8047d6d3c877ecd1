"""The newest rows of files that grow are predicted, and the last day with them."""

import os
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.live.predictor import Backlog
from tests.tasks.live.predictors import open_predictor

NOW_S = 1_800_000_000.0
DAY_S = 86_400
MANIFEST = Manifest(
    cluster="pumps",
    schema=Schema(columns=("flow",), target="state", classes=("clogged", "ok")),
    layers=(),
    standardise="none",
)
# Water flows if a pump is ok.
RIGHT = np.array([-1, 1, 1, -1], np.float32)
WRONG = -RIGHT


class Pump:
    """A pump with a log, and the program that reads it."""

    def __init__(
        self, folder: Path, stored: object = None, name: str = "pump.csv", **settings: Any
    ) -> None:
        self.log = folder / name
        self.temperature, kept = 1.0, {"predictions": stored}
        self.rows = open_predictor(
            self.log, MANIFEST, FileFormat(time_zone="UTC"), kept, **settings
        )

    def changes(self) -> list[tuple[str, str]]:
        events, self.rows.effects.events = self.rows.effects.events, []
        assert all(name == "prediction.changed" for name, _ in events)
        return [(each["target"], each["label"]) for _, each in events]

    def write(self, *flows: float, until_s: float = NOW_S, every_s: float = 60.0) -> None:
        """Append rows, the last one at `until_s`. Without a time if that is 0."""
        is_new = not self.log.exists()
        with self.log.open("a") as file:
            if is_new:
                file.write("time,flow,pressure\n" if until_s else "flow,pressure\n")
            for place, flow in enumerate(flows):
                time_s = until_s - every_s * (len(flows) - 1 - place)
                time = f"{np.datetime64(int(time_s), 's')}Z," if until_s else ""
                file.write(f"{time}{flow:.2f},{place % 7}.5\n")

    def look(self, now_s: float = NOW_S, model: np.ndarray = RIGHT, rounds: int = 9) -> Prediction:
        self.rows.update(model, None, self.temperature, rounds, now_s)
        (found,) = self.rows.describe(now_s)
        return found


@pytest.fixture
def pump(tmp_path: Path) -> Pump:
    return Pump(tmp_path)


def test_the_first_look_shows_the_whole_day(pump):
    pump.write(*[2.0] * 1400, *[-2.0] * 40)
    found = pump.look()
    assert (found.label, found.since_s) == ("clogged", NOW_S - 39 * 60)
    assert found.share == pytest.approx(0.9975, abs=0.001)
    assert len(found.day) == 96
    assert found.day == ("ok",) * 92 + ("clogged",) * 4


def test_a_row_that_is_appended_counts_at_the_next_look(pump):
    pump.write(*[2.0] * 100)
    assert pump.look().label == "ok"
    pump.write(-2.0, until_s=NOW_S + 10)
    found = pump.look(NOW_S + 12)
    assert (found.label, found.since_s) == ("clogged", NOW_S + 10)
    pump.write(2.0, until_s=NOW_S + 20)
    assert pump.look(NOW_S + 22).since_s == NOW_S - 99 * 60


def test_the_newest_row_has_its_time_and_its_readings(pump):
    pump.write(2.0, 3.25)
    pump.look()
    assert pump.rows.newest is not None
    assert pump.rows.newest.readings == {"flow": 3.25}
    assert pump.rows.newest.row_s == NOW_S


def test_a_large_log_is_read_from_its_end_until_the_day_is_complete(pump):
    pump.write(*[2.0] * 40_000, until_s=NOW_S - 3600, every_s=10.0)
    pump.write(*[-2.0] * 3600, every_s=1.0)
    found = pump.look()
    assert found.since_s == pytest.approx(NOW_S - 3600, abs=30)
    assert found.day.count("ok") > 88
    assert None not in found.day


def test_rows_without_times_count_when_they_are_read(pump):
    pump.write(2.0, 2.0, until_s=0)
    assert pump.look(NOW_S).since_s == NOW_S
    pump.write(-2.0, until_s=0)
    found = pump.look(NOW_S + 3600)
    assert (found.label, found.since_s) == ("clogged", NOW_S + 3600)
    assert found.day[-6:] == (None, "ok", "ok", "ok", "ok", "clogged")


def test_a_restart_continues_the_day_of_rows_without_times(pump, tmp_path):
    pump.write(2.0, until_s=0)
    pump.look(NOW_S)
    again = Pump(tmp_path, pump.rows.encode())
    found = again.look(NOW_S + 1800)
    assert found.since_s == NOW_S
    assert found.day[-4:] == (None, "ok", "ok", "ok")


@pytest.mark.parametrize("stored", [(1,), "x", (0, [], [(1, 2, 3, 4)]), (0.0, [0.0], [None])])
def test_what_another_release_has_stored_is_ignored(pump, tmp_path, stored):
    pump.write(2.0)
    assert Pump(tmp_path, stored).look().label == "ok"


def test_a_model_that_has_learnt_more_judges_the_day_again(pump):
    pump.write(*[2.0] * 60)
    assert pump.look(model=WRONG, rounds=1).day[-1] == "clogged"
    found = pump.look(rounds=2)
    assert (found.label, found.since_s) == ("ok", NOW_S - 59 * 60)
    assert "clogged" not in found.day


def test_one_row_from_the_future_does_not_hide_later_ones(pump):
    pump.write(2.0, 2.0, 2.0)
    pump.write(2.0, until_s=NOW_S + 1e9)
    pump.look()
    pump.write(-2.0, until_s=NOW_S + 60)
    found = pump.look(NOW_S + 60)
    assert (found.label, found.since_s) == ("clogged", NOW_S + 60)


def test_a_logger_whose_clock_is_ahead_has_rows_now(pump):
    pump.write(2.0, 2.0, until_s=NOW_S + 3600)
    found = pump.look()
    assert found.since_s == NOW_S
    assert found.day[-1] == "ok"


def test_old_files_are_shown_as_they_were(pump):
    pump.write(*[2.0] * 1440, until_s=NOW_S - 400 * DAY_S)
    found = pump.look()
    assert found.day == ("ok",) * 96
    assert found.since_s == NOW_S - 400 * DAY_S - 1439 * 60


def test_a_new_log_without_rows_keeps_the_last_prediction(pump):
    pump.write(2.0)
    pump.look()
    pump.log.write_text("time,flow,pressure\n")
    assert pump.look(NOW_S + 60).label == "ok"


def test_a_file_that_cannot_be_read_has_no_newest_row(pump):
    pump.write(2.0)
    pump.look()
    pump.log.unlink()
    pump.rows.update(RIGHT, None, 1.0, 9, NOW_S)
    assert pump.rows.newest is None


def test_a_class_has_changed_when_several_rows_say_so(pump):
    pump.write(*[2.0] * 9)
    pump.look()
    assert pump.changes() == []  # the first class is no change
    found = []
    for second, flow in enumerate([-2.0, 2.0, 2.0, -2.0, -2.0, -2.0, -2.0], 1):
        pump.write(flow, until_s=NOW_S + second)
        pump.look(NOW_S + second)
        found.append(pump.changes())
    assert found == [[], [], [], [], [], [("state", "clogged")], []]


def test_a_model_that_learns_is_no_change_of_the_machine(pump):
    pump.write(*[2.0] * 9)
    found = []
    for rounds, model in ((1, WRONG), (2, RIGHT), (4, WRONG), (5, WRONG)):
        pump.look(model=model, rounds=rounds)
        found += pump.changes()
    assert found == []


def test_a_ruined_model_changes_nothing(pump):
    pump.write(2.0)
    pump.look()
    assert pump.look(model=np.full(4, np.nan, np.float32)).label == "ok"


def test_a_folder_with_a_file_for_each_hour_is_one_day(tmp_path):
    folder = tmp_path / "logs"
    folder.mkdir()
    for hour in range(20, -1, -1):
        log = Pump(tmp_path, name=f"logs/{20 - hour:02}.csv")
        log.write(*[2.0 if hour else -2.0] * 60, until_s=NOW_S - 3600 * hour)
        os.utime(log.log, (NOW_S - 3600 * hour,) * 2)
    pump = Pump(tmp_path, name="logs")
    found = pump.look()
    assert (found.label, found.since_s) == ("clogged", NOW_S - 59 * 60)
    assert found.day.count("ok") == 80
    log = Pump(tmp_path, name="logs/21.csv")
    log.write(2.0, until_s=NOW_S + 60)
    os.utime(log.log, (NOW_S + 60,) * 2)
    assert pump.look(NOW_S + 60).since_s == NOW_S + 60


@pytest.mark.parametrize(
    "line", ["-5,1,2", "1800000000,1,2", "9999-12-31T23:59:59Z,1,2", "2027-01time,pressure,flow"]
)
@pytest.mark.parametrize("rows", [300, pytest.param(9000, marks=pytest.mark.long)])
def test_a_damaged_line_does_not_stop_the_node(pump, line, rows):
    pump.write(*[2.0] * rows)
    pump.look()
    with pump.log.open("a") as file:
        file.write(f"{line}\n")
    pump.write(-2.0, until_s=NOW_S + 60)
    pump.rows.update(RIGHT, None, 1.0, 9, NOW_S + 60)


def test_probabilities_are_corrected_by_the_temperature_of_the_present_model(tmp_path):
    pump = Pump(tmp_path)
    pump.temperature = 2.0
    pump.write(2.0)
    assert pump.look().share == pytest.approx(1 / (1 + np.exp(-2 / 2)), abs=1e-4)
    pump.temperature = 1.0
    assert pump.look().share == pytest.approx(1 / (1 + np.exp(-2)), abs=1e-4)


def test_a_class_that_is_not_probable_enough_is_unknown(tmp_path):
    pump = Pump(tmp_path, sure=0.9)
    pump.write(*[4.0] * 60, *[1.3] * 30)  # 1.3 is "ok" with 65 %
    found = pump.look()
    assert (found.label, found.since_s) == (None, NOW_S - 29 * 60)
    assert found.is_unsure
    assert found.share == pytest.approx(0.6457, abs=0.001)
    assert found.day[-6:] == ("ok",) * 3 + (None,) * 3


@pytest.mark.parametrize(("flow", "label"), [("0.5", "ok"), ("", None), ("19.5", None)])
def test_a_missing_or_far_reading_makes_a_class_unsure(tmp_path, flow, label):
    log = tmp_path / "pump.csv"
    log.write_text(f"flow,pressure\n0.5,1.5\n0.7,1.2\n{flow},1.3\n")
    schema = Schema(columns=("flow", "pressure"), target="state", classes=("clogged", "ok"))
    manifest = Manifest(cluster="pumps", schema=schema, layers=())
    scale = Scale(mean=np.full(2, 0.1, "f4"), inverse_deviation=np.ones(2, "f4"))
    rows = open_predictor(log, manifest, FileFormat(), {}, sure=0.9)
    rows.update(np.array([0, 0, 4, 0, 0, 3], "f4"), scale, 1.0, 9, NOW_S)  # "ok" has over 95 %
    (prediction,) = rows.describe(NOW_S)
    assert prediction.label == label


def test_few_unknown_classes_do_not_end_a_state(tmp_path):
    pump = Pump(tmp_path, sure=0.9)
    pump.write(*[4.0] * 60, 1.3, 4.0)
    assert pump.look().since_s == NOW_S - 61 * 60


def test_an_unknown_class_is_no_change_of_the_machine(tmp_path):
    pump, found = Pump(tmp_path, sure=0.9), []
    for number, flows in enumerate(([4.0] * 9, [1.3] * 9, [4.0] * 9, [1.3] * 9, [-2.0] * 9)):
        now_s = NOW_S + 600 * number
        pump.write(*flows, until_s=now_s)
        pump.look(now_s)
        found.append(pump.changes())
    assert found == [[], [], [], [], [("state", "clogged")]]


def test_alarms_get_each_row_once_also_late_ones_and_those_after_one_from_the_future(tmp_path):
    backlog = Backlog()
    backlog.is_open = True
    pump = Pump(tmp_path, backlog=backlog)

    def taken(rounds: int = 9) -> list[float]:
        pump.look(rounds=rounds)
        times = [time - NOW_S for times, _ in backlog.batches for time in times.tolist()]
        backlog.batches.clear()
        return times

    pump.write(*[2.0] * 100, until_s=NOW_S - 20_000)
    assert len(taken()) == 100
    pump.write(2.0, until_s=NOW_S + 7200)
    assert taken() == [7200]
    pump.write(*[2.0] * 9000, until_s=NOW_S - 1, every_s=1)
    assert taken() == list(range(-9000, 0))
    pump.write(-2.0, until_s=NOW_S)
    assert (taken(), pump.look().label) == ([0], "clogged")
    pump.write(2.0, until_s=NOW_S - 9001)
    assert taken() == [-9001]
    assert taken(rounds=100) == []


def test_predictions_follow_a_logger_whose_clock_was_set_back(pump):
    pump.write(*[2.0] * 100)
    for minute in range(4):
        assert pump.look().label == "ok" or minute == 3
        pump.write(-2.0, until_s=NOW_S - 400 * DAY_S + 60 * minute)
    assert pump.look().label == "clogged"


def test_a_log_without_rows_has_no_class_that_could_change(pump):
    pump.write()
    pump.rows.update(RIGHT, None, 1.0, 9, NOW_S)
    assert (pump.rows.newest, pump.changes()) == (None, [])
