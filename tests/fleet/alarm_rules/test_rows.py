"""The alarms of some rows do not depend on how and when the rows arrive."""

import msgpack
import numpy as np
import pytest
from attrs import evolve

from gossipfl.fleet.alarm_rules.board import TOGETHER_MAX, Board, without_flood
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.rows import Judged
from gossipfl.runtime.state.migrations.steps import find_changes
from gossipfl.runtime.state.saved import Saved
from gossipfl.tasks.live.predictions import NewestRow, Prediction
from tests.fleet.alarm_rules.test_board import hot, row

START_S, MINUTE_S, DAY_S = 1.8e9, 60.0, 86_400.0
HOT, COOL = 95.0, 60.0


class Pump:
    """steps: what was reported, with the minute since which the condition holds."""

    def __init__(self, for_s=0.0, *, holds=False, is_primed=True):
        self.rule, self.holds = hot(for_s), holds
        self.board, self.steps, self.wall_s = Board([self.rule]), [], START_S
        if is_primed:
            self.prime()

    def prime(self):
        self.note(self.board.prime("pump", self.rule, self.wall_s))

    def see(self, minutes, values, *, at=None, until=None):
        """at: the minute in which the rows arrive. Default: that of the last one."""
        times = START_S + MINUTE_S * np.atleast_1d(minutes).astype(float)
        self.wall_s = max(self.wall_s, times[-1] if at is None else START_S + MINUTE_S * at)
        verdicts = self.rule.judge(np.broadcast_to(values, times.shape).astype(float))
        until_s = until and START_S + MINUTE_S * until
        rows = Judged(
            times=times, verdicts=verdicts, holds=self.holds, is_appended=True, until_s=until_s
        )
        self.note(self.board.see("pump", self.rule, rows, self.wall_s, self.wall_s))

    def restart(self):
        stored = msgpack.unpackb(msgpack.packb(self.board.encode()), use_list=False)
        self.board = Board([self.rule])
        self.note(self.board.restore(stored, self.wall_s))

    def note(self, changes):
        found = without_flood(changes)
        self.steps += [(each.step, (each.since_s - START_S) / MINUTE_S) for each in found]


@pytest.mark.parametrize("seed", range(12))
def test_batches_repeats_and_restarts_give_the_alarms_of_single_rows(seed):
    rng = np.random.default_rng(seed)
    for_s = float(rng.choice([0.0, 120.0, 600.0]))
    minutes = np.cumsum(rng.choice([0.25, 1, 1, 1, 20], 200))
    values = np.where(np.cumsum(rng.random(200) < 0.1) % 2, HOT, COOL)
    single, pump = Pump(for_s), Pump(for_s)
    for minute, value in zip(minutes, values, strict=True):
        time_s = START_S + MINUTE_S * minute
        single.note(single.board.look("pump", row(time_s, value == HOT), time_s))
    start = 0
    while start < len(minutes):
        end = start + rng.integers(1, 40)
        again = max(0, start - rng.choice([0, 0, 5, 200]))
        pump.see(minutes[again:end], values[again:end])
        if rng.random() < 0.3:
            pump.restart()
        start = end
    assert single.steps
    assert pump.steps == single.steps


def test_of_months_of_history_only_an_alarm_that_still_holds_begins():
    minutes = np.arange(100_000)
    for last, expected in ((COOL, []), (HOT, [("began", 99_970)])):
        pump, values = Pump(is_primed=False), np.where(minutes % 1000 < 20, HOT, COOL)
        values[-30:] = last
        pump.see(minutes, values)
        pump.prime()
        pump.see(minutes, values)  # the same export again
        assert pump.steps == expected


def test_rows_that_arrive_together_send_a_limited_number_of_alarms():
    pump, minutes = Pump(), np.arange(10_000)
    pump.see(minutes, np.where(minutes % 100 == 0, HOT, COOL))
    assert [step for step, _ in pump.steps] == ["began", "ended"] * TOGETHER_MAX
    assert pump.steps[-1] == ("ended", 9900)


def test_a_late_row_begins_an_alarm_once_and_late_rows_end_none():
    pump = Pump()
    pump.see(range(100, 160), COOL)
    pump.see(130.5, HOT, at=160)
    pump.see(range(60), COOL, at=160)
    assert pump.steps == [("began", 130.5)]
    pump.see(range(160, 170), COOL)
    pump.see(130.5, HOT, at=170)
    assert pump.steps == [("began", 130.5), ("ended", 130.5)]


@pytest.mark.parametrize("ahead", [10, 600, 1e7])
@pytest.mark.parametrize("value", [COOL, HOT])
def test_a_row_from_the_future_neither_hastens_nor_hides_an_alarm(ahead, value):
    pump = Pump(10 * MINUTE_S)
    pump.see(range(5), HOT)
    pump.see(5 + ahead, value, at=5)
    for minute in range(5, 13):
        assert minute > 10 or not pump.steps
        pump.see(minute, HOT)
    assert pump.steps == [("began", 0)]


@pytest.mark.parametrize("jump", [-1e7, -60, 60, 1e7])
def test_alarms_begin_and_end_after_the_clock_of_the_logger_has_jumped(jump):
    pump = Pump(3 * MINUTE_S)
    for minute in range(60):
        value = HOT if 12 <= minute < 20 or 40 <= minute < 45 else COOL
        pump.see(minute + jump * (minute >= 10), value, at=minute)
    assert [step for step, _ in pump.steps] == ["began", "ended"] * 2


def test_in_a_log_of_changes_a_reading_lasts_until_the_next_one():
    pump = Pump(10 * MINUTE_S, holds=True)
    pump.see([0, 5, 9, 40], [COOL, HOT, np.nan, HOT], at=45, until=45)
    assert pump.steps == [], "four minutes before the sensor failed, and five since"
    pump.see([44], [HOT], at=47, until=47)
    assert pump.steps == [("began", 5)]
    pump.see([46], [COOL], at=60, until=60)  # written after the rows of other sensors
    assert pump.steps == [("began", 5), ("ended", 5)]


def test_a_reading_at_its_limit_is_not_above_it():
    rule = evolve(hot(), limit=80.3)
    assert rule.judge(np.array([80.3, 80.31], np.float32).astype(float)).tolist() == [0, 1]


def test_a_forecast_and_its_reading_are_one_alarm():
    rule = Rule(text="t > 80", subject="t", relation=">", limit=80.0, measured_s=0.0)
    board, (_, measured) = Board([rule]), rule.parts
    board.prime("home", measured, 0.0)
    rows = Judged(times=np.array([START_S]), verdicts=np.ones(1, np.int8))
    assert len(board.see("home", measured, rows, 0.0, START_S)) == 1
    high = NewestRow(row_s=START_S, predictions=(Prediction(target="t", value=HOT),))
    assert board.look("home", high, 0.0) == []
    assert len(board.of("home")) == 1


def test_an_alarm_that_an_earlier_release_has_stored_is_not_repeated():
    pump = Pump(is_primed=False)
    times = {"arrived_s": 1.0, "row_s": START_S + 99 * MINUTE_S, "since_s": START_S + 5400}
    stored = [("pump", "t > 80", times | {"applies": True, "held_s": 300.0, "is_on": True})]
    migrated = find_changes(2, Saved(None, {}, [], {"alarms": (tuple(stored), ())}), None)
    assert pump.board.restore(migrated["alarms"], 0.0) == []
    minutes = np.arange(120)
    pump.see(minutes, np.where((minutes % 30 < 10), HOT, COOL))
    assert pump.steps == [("ended", 90)]
