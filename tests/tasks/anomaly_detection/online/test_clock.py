"""A clock that was wrong for a while neither stops events nor changes earlier ones."""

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
    rows["time"] -= 20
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


def test_rows_without_dates_have_events_after_the_clock_was_ahead(tmp_path, monkeypatch):
    def undated(log, columns, *mode):
        return write(log, {name: columns[name] for name in columns if name != "time"}, *mode)

    monkeypatch.setattr("tests.tasks.anomaly_detection.plant.write", undated)
    machine = SlowNode(tmp_path / "plant.csv", 8)
    machine.behind_s = -365 * DAY_S
    machine.run(0.1)
    machine.behind_s = 0
    machine.run(0.1, power=30)
    assert machine.blamed == ["power"]
    assert machine.rows.gain() is None
    machine.restart()
    assert machine.rows.gain() is None


def test_a_row_of_next_year_does_not_shorten_the_history(tmp_path):
    log = write(tmp_path / "plant.csv", plant(0, 30 * DAY))
    schema = schema_of(log)
    write(log, plant(YEAR, 1), "a")
    history = Source(log, schema, UTC).history(None, 28 * DAY_S)
    assert len(history.times) >= 28 * DAY
