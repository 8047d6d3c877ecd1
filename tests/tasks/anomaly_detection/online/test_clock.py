"""A clock that was wrong for a while neither stops events nor changes earlier ones."""

import os

import numpy as np
import pytest

from gossipfl.sources.source import Source
from tests.tasks.anomaly_detection.detectors.motor import UTC, schema_of, write
from tests.tasks.anomaly_detection.plant import DAY, DAY_S, Plant, plant

YEAR = 365 * DAY


class SlowNode(Plant):
    """Its clock is behind that of its logger."""

    behind_s = 0

    @property
    def now_s(self) -> float:
        return super().now_s - self.behind_s

    def leap(self) -> None:
        """Log an hour with the date of next year."""
        self.count += YEAR
        self.run(1 / 24)
        self.count -= YEAR

    def add_file(self, first: int, count: int, **added) -> None:
        """Write these rows to a new file, which is the newest one, and read the whole folder."""
        if self.log.is_file():
            self.log = self.log.parent
            self.restart()
        changed_s = 1 + max(path.stat().st_mtime for path in self.log.iterdir())
        path = write(self.log / f"{first}.csv", plant(first, count, **added))
        os.utime(path, (changed_s, changed_s))
        self.count = first + count
        self.look()


def write_newest_first(log, columns, *mode):
    earlier = log.read_text().splitlines() if mode else []
    header, *lines = write(log, columns).read_text().splitlines()
    log.write_text("\n".join([header, *reversed(lines), *earlier[1:], ""]))
    return log


@pytest.fixture
def undated(tmp_path, monkeypatch) -> SlowNode:
    """A machine without dates in its log, whose clock is a year ahead."""

    def write_undated(log, columns, *mode):
        return write(log, {name: columns[name] for name in columns if name != "time"}, *mode)

    monkeypatch.setattr("tests.tasks.anomaly_detection.plant.write", write_undated)
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.behind_s = -365 * DAY_S
    machine.run(0.1)
    return machine


@pytest.mark.long
@pytest.mark.parametrize("leap", [YEAR, 10 * DAY, -YEAR])
def test_events_go_on_after_an_hour_with_a_wrong_date(tmp_path, leap):
    machine = Plant(tmp_path / "plant.csv", 8)
    machine.run(0.1, water=3)
    machine.run(0.4)
    (earlier,) = machine.rows.episodes()
    machine.count += leap
    machine.run(1 / 24)
    machine.count -= leap
    machine.run(0.1)
    machine.restart()
    machine.run(2)
    since_s = machine.now_s
    assert machine.run(0.1, power=30).column == "power"
    assert since_s in machine.seen
    assert machine.rows.episodes()[0] == earlier
    assert machine.condition.upkeep.days == pytest.approx(10, abs=0.1)


@pytest.mark.long
def test_a_node_whose_own_clock_falls_back_keeps_the_times_of_its_events(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    paused_s = machine.now_s
    machine.count += 2 * DAY
    machine.run(0.2)
    machine.run(0.1, water=3)
    machine.run(0.4)
    (earlier,) = machine.rows.episodes()
    machine.behind_s = machine.now_s - paused_s
    machine.run(1 / DAY)
    assert machine.rows.episodes() == (earlier,)


@pytest.mark.long
def test_clocks_that_go_back_among_judged_rows_get_a_note_and_change_no_event(tmp_path):
    machine = Plant(tmp_path / "plant.csv", 8)
    machine.run(0.1, water=3)
    machine.run(0.4)
    earlier = machine.rows.episodes()
    machine.count -= DAY
    rows = plant(machine.count, 1)
    rows["time"] -= np.timedelta64(20, np.datetime_data(rows["time"].dtype)[0])
    assert "the clock is 24 hours behind" in machine.append(rows).note
    machine.count += DAY
    assert "clock" not in machine.run(0.1).note
    assert machine.rows.episodes() == earlier


@pytest.mark.long
def test_a_logger_that_is_hours_ahead_has_events_right_after_a_restart(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.behind_s = 8 * 3600
    machine.run(1)
    machine.restart()
    machine.look()
    machine.run(0.05, power=30)
    assert machine.blamed == ["power"]


@pytest.mark.long
def test_deleting_many_rows_with_a_wrong_date_lets_events_go_on(tmp_path):
    machine = Plant(tmp_path / "plant.csv", 8)
    right = machine.log.read_bytes()
    machine.count += YEAR
    machine.run(9)
    machine.count = 8 * DAY
    assert "delete the rows" in machine.run(0.1).note
    machine.log.write_bytes(right)
    machine.run(0.2)
    since_s = machine.now_s
    machine.run(0.1, power=30)
    assert since_s in machine.seen


@pytest.mark.long
@pytest.mark.parametrize(("writer", "hours"), [(write_newest_first, 0), (write, 8), (write, -2)])
def test_a_log_in_another_order_or_zone_has_events_after_a_leap(
    tmp_path, monkeypatch, writer, hours
):
    monkeypatch.setattr("tests.tasks.anomaly_detection.plant.write", writer)
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.behind_s = hours * 3600
    machine.run(1)
    machine.leap()
    machine.run(0.3)
    machine.run(0.1, power=30)
    assert machine.blamed == ["power"]


@pytest.mark.long
def test_a_fault_between_the_return_of_the_clock_and_the_next_look_is_found(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.leap()
    since_s = machine.now_s + 20 * 900
    rows = plant(machine.count, 60)
    rows["power"][20:30] += 30
    machine.append(rows)
    assert [*machine.seen] == [since_s]


@pytest.mark.long
def test_a_second_leap_keeps_the_events_since_the_first(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.leap()
    machine.run(0.1)
    machine.run(0.1, water=3)
    machine.run(0.2)
    (earlier,) = machine.rows.episodes()
    machine.behind_s = -365 * DAY_S
    machine.restart()
    machine.look()
    machine.behind_s = 0
    machine.run(0.1)
    assert machine.rows.episodes() == (earlier,)


@pytest.mark.long
def test_a_file_with_a_wrong_date_is_not_judged_again_after_a_restart(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.add_file(8 * DAY + YEAR, 40, flow=30)
    machine.add_file(8 * DAY, 40)
    machine.add_file(machine.count, 40)
    machine.restart()
    machine.seen.clear()
    machine.add_file(machine.count, 40)
    assert not machine.seen


@pytest.mark.long
def test_an_older_file_does_not_confirm_a_clock_that_has_fallen_back(tmp_path):
    machine = SlowNode(tmp_path / "plant.csv", 8)
    paused_s = machine.now_s
    machine.add_file(10 * DAY, 40, water=3)
    starts = [episode.since_s for episode in machine.rows.episodes()]
    machine.behind_s = machine.now_s - paused_s
    machine.restart()
    machine.look()
    assert starts
    assert [episode.since_s for episode in machine.rows.episodes()] == starts


def test_rows_without_dates_have_events_after_the_clock_was_ahead(undated):
    undated.behind_s = 0
    undated.run(0.1, power=30)
    assert undated.blamed == ["power"]
    assert undated.rows.gain() is None
    undated.restart()
    assert undated.rows.gain() is None


@pytest.mark.long
def test_an_event_that_outlasts_the_wrong_clock_hides_no_other_column(undated):
    undated.run(0.1, water=3)
    undated.behind_s = 0
    for power in (0, 0, 0, 30, 30):
        undated.run(0.1, water=3, power=power)
    assert "power" in undated.blamed


def test_a_row_of_next_year_does_not_shorten_the_history(tmp_path):
    log = write(tmp_path / "plant.csv", plant(0, 30 * DAY))
    schema = schema_of(log)
    write(log, plant(YEAR, 1), "a")
    history = Source(log, schema, UTC).history(None, 28 * DAY_S)
    assert len(history.times) >= 28 * DAY
