"""Silence is noticed soon, and the usual pauses of real sources are none."""

import math

import msgpack
import numpy as np
import pytest
from attrs import evolve

from gossipfl.data.streaming.signals import SensorReadings, Signals
from gossipfl.fleet.alarm_rules.absence import Absences
from gossipfl.fleet.alarm_rules.silence import SilenceWatch
from gossipfl.fleet.view import Condition, DeviceView, FleetView

MINUTE_S, HOUR_S, DAY_S = 60.0, 3600.0, 86_400.0
MONDAY_S = 1_799_020_800.0


@pytest.fixture
def rng():
    return np.random.default_rng(0)


class Logger:
    """found: (seconds since Monday, column) of each silence that began. "" stands for all rows."""

    def __init__(self, after_s=None, *, expects_rows=True, holds=False):
        self.settings, self.holds = (after_s, expects_rows), holds
        self.watch, self.earlier_files = SilenceWatch(after_s, expects_rows=expects_rows), []
        self.now_s, self.written_s, self.clock_off_s, self.found = -math.inf, None, 0.0, []

    def look(self, now_s, **columns):
        """columns: times, or times and values."""
        wall_s, signals = MONDAY_S + now_s + self.clock_off_s, {}
        for name, given in columns.items():
            times, values = given if isinstance(given, tuple) else (given, np.full(len(given), 7.0))
            if len(times):
                signals[name] = SensorReadings(
                    MONDAY_S + np.asarray(times, float), np.asarray(values)
                )
        if signals:
            valid = [each.times[~np.isnan(each.values)] for each in signals.values()]
            times, is_appended = np.unique(np.concatenate(valid)), self.written_s is not None
            rows = Signals(times=times, columns=signals, holds=self.holds, is_appended=is_appended)
            self.watch.see(rows, wall_s)
            self.written_s = wall_s
        before = self.watch.present
        self.watch.look(now_s, wall_s, [*self.earlier_files, self.written_s])
        self.found += [(now_s, each.column) for each in self.watch.present if each not in before]

    def follow(self, from_s, until_s, every_s, **columns):
        """The first look gets all earlier rows."""
        for now_s in np.arange(from_s, until_s, every_s).tolist():
            new = {name: t[(t > self.now_s) & (t <= now_s)] for name, t in columns.items()}
            self.look(now_s, **new)
            self.now_s = now_s

    def restart(self):
        stored = msgpack.unpackb(msgpack.packb(self.watch.encode()), use_list=False)
        after_s, expects_rows = self.settings
        self.watch = SilenceWatch(after_s, expects_rows=expects_rows, stored=stored)


def sunny(days, rng):
    """A row every five minutes, from about 7 to about 18 o'clock."""
    hours = [(7 + rng.normal(0, 0.4), 18 + rng.normal(0, 0.4)) for _ in range(days)]
    rows = [np.arange(a, b, 1 / 12) + 24 * day for day, (a, b) in enumerate(hours)]
    return HOUR_S * np.concatenate(rows)


def test_a_logger_that_stops_is_reported_once_after_two_minutes_and_so_is_its_return():
    logger = Logger(expects_rows=False)
    logger.follow(900, 1500, 5, air=np.arange(1000.0))
    assert logger.found == [(1125, "")]
    logger.restart()
    logger.follow(5000, 5500, 5)
    assert len(logger.watch.present) == len(logger.found) == 1
    logger.look(5500, air=[5500])
    assert logger.watch.present == ()


def test_a_logger_that_died_while_the_node_was_off_is_reported():
    logger = Logger(expects_rows=False)
    logger.follow(900, 1000, 5, air=np.arange(1000.0))
    logger.restart()
    logger.follow(9000, 9200, 5)
    assert logger.found == [(9120, "")]


@pytest.mark.parametrize(
    ("age_s", "expects_rows", "after_s", "is_silent"),
    [
        (HOUR_S, True, None, True),
        (HOUR_S, False, None, False),
        (90 * DAY_S, True, None, False),
        (90 * DAY_S, False, 60.0, True),
    ],
)
def test_a_file_that_never_grew_is_silent_only_if_rows_are_expected(
    age_s, expects_rows, after_s, is_silent
):
    logger = Logger(after_s, expects_rows=expects_rows)
    logger.follow(age_s, age_s + 300, 10, air=np.arange(1000.0))
    assert bool(logger.found) == is_silent


@pytest.mark.parametrize(("batch_s", "false"), [(MINUTE_S, 0), (15 * MINUTE_S, 1), (DAY_S, 1)])
def test_the_distance_of_batches_is_learnt_from_the_first_one(batch_s, false):
    logger, rows = Logger(), np.arange(0, 11 * batch_s + 1, batch_s / 3000)
    for part in range(12, 200):
        is_due = part % 12 == 0 and part <= 132
        now_s, from_s = part * batch_s / 12, (part - 12) * batch_s / 12
        logger.look(now_s, air=rows[(rows > from_s) & (rows <= now_s) & is_due])
    assert len(logger.found) == false + 1
    assert 2 < logger.found[-1][0] / batch_s - 11 < 3.2


@pytest.mark.parametrize(("hour", "silent_s"), [(24, 3 * DAY_S), (11, 0)])
def test_files_of_a_daily_export_show_their_rhythm_and_those_of_a_logger_do_not(hour, silent_s):
    logger, end_s = Logger(), 3 * DAY_S + hour * HOUR_S
    logger.earlier_files = [MONDAY_S + day * DAY_S for day in (1, 2, 3)]
    logger.follow(end_s, end_s + 4 * DAY_S, HOUR_S, air=np.arange(0, end_s, 60))
    ((found_s, _),) = logger.found
    assert 0 <= found_s - end_s - silent_s <= HOUR_S


@pytest.mark.parametrize("days", [2, 30])
def test_an_inverter_may_sleep_but_not_fail_at_noon(days, rng):
    logger, rows = Logger(), sunny(days + 4, rng)
    noon_s = (days + 3.5) * DAY_S
    logger.follow((days + 0.4) * DAY_S, noon_s + HOUR_S, 300, power=rows[rows < noon_s])
    ((found_s, _),) = logger.found
    assert 0 < found_s - noon_s <= 25 * MINUTE_S


def test_an_inverter_that_does_not_wake_is_reported_before_noon(rng):
    logger = Logger()
    logger.follow(9.5 * DAY_S, 11 * DAY_S, 300, power=sunny(10, rng))
    ((found_s, _),) = logger.found
    assert 8 < found_s / HOUR_S - 240 < 12


def test_a_machine_may_be_off_at_weekends_but_not_on_tuesday():
    rows = np.arange(0, 15.5 * DAY_S, 600)
    logger = Logger()
    logger.follow(10 * DAY_S, 16 * DAY_S, 600, current=rows[rows // DAY_S % 7 < 5])
    ((found_s, _),) = logger.found
    assert 0 < found_s - 15.5 * DAY_S < HOUR_S


def test_a_holiday_excuses_no_later_failure():
    rows = np.arange(0, 18 * DAY_S, 600)
    logger = Logger()
    logger.follow(17.9 * DAY_S, 18.1 * DAY_S, 600, air=rows[np.abs(rows / DAY_S - 10) > 7])
    assert len(logger.found) == 1


def test_two_outages_do_not_become_usual():
    rows = np.arange(0, 9 * DAY_S, 60)
    is_out = (np.abs(rows - 1.3 * DAY_S) < 9000) | (np.abs(rows - 5.7 * DAY_S) < 20_000)
    logger = Logger()
    logger.follow(9 * DAY_S - 600, 9 * DAY_S + 300, 30, air=rows[~is_out])
    assert len(logger.found) == 1


def test_sensors_that_report_changes_are_silent_only_long_after_their_last_one(rng):
    air, door = (np.cumsum(rng.exponential(mean, 4000)) for mean in (600, DAY_S))
    logger, pulse = Logger(holds=True), np.arange(0, 14 * DAY_S, 900)
    logger.follow(7 * DAY_S, 14 * DAY_S, 900, air=air[air < 13 * DAY_S], door=door[:5], pulse=pulse)
    ((found_s, column),) = logger.found
    assert column == "air"
    assert 0 < found_s - 13 * DAY_S < 6 * HOUR_S


def test_a_sensor_that_says_unavailable_is_silent_after_two_minutes():
    logger = Logger(holds=True)
    logger.follow(600, 900, 10, air=np.arange(0, 2000.0, 10), door=np.array([5.0]))
    logger.look(900, door=([900], [np.nan]))
    logger.follow(910, 1200, 10, air=np.arange(0, 2000.0, 10))
    assert logger.found == [(1030, "door")]
    logger.look(1200, door=([1200], [0.0]))
    assert logger.watch.present == ()


def test_a_pause_of_all_rows_blames_no_sensor_but_an_empty_column_does():
    rows = np.concatenate([np.arange(0, 3000.0, 10), np.arange(9000, 12_000.0, 10)])
    logger = Logger()
    logger.follow(2000, 12_000, 20, air=rows, slow=rows[9::10], flow=rows[rows < 11_000])
    assert [column for _, column in logger.found] == ["", "flow"]
    assert logger.found[1][0] == 11_120


@pytest.mark.parametrize("jump_s", [-400 * DAY_S, -HOUR_S, HOUR_S, 400 * DAY_S])
@pytest.mark.parametrize("what", ["one row", "logger", "node"])
def test_a_clock_that_jumps_is_no_silence_and_hides_none(jump_s, what):
    logger = Logger()
    logger.follow(500, 1000, 10, air=np.arange(0, 1000.0, 10), flow=np.arange(0, 1000.0, 10))
    logger.clock_off_s = jump_s * (what == "node")
    for now_s in range(1000, 2000, 10):
        times = [now_s + jump_s * (what == "logger" or (what == "one row" and now_s == 1000))]
        logger.look(now_s, air=times * (now_s < 1700), flow=times * (now_s < 1400))
    assert logger.found == [(1520, "flow"), (1820, "")]


def watch(absences, from_s, until_s, every_s, describe):
    """(seconds since Monday, step, source) of what a viewer reports about one device."""
    found = []
    for now_s in np.arange(from_s, until_s, every_s).tolist():
        device = DeviceView(name="shed", serial=1, condition=Condition.LEARNING)
        device = evolve(device, **{"heard_s": MONDAY_S + now_s} | describe(now_s))
        view = FleetView(cluster="home", now_s=MONDAY_S + now_s, devices=(device,))
        found += [(now_s, each.step, each.silence.source) for each in absences.look(view, now_s)]
    return found


def test_a_viewer_reports_a_device_that_is_off_until_that_is_usual():
    def describe(now_s):
        off_s = now_s // DAY_S * DAY_S + (20 if now_s < 2 * DAY_S else 9) * HOUR_S
        return {"condition": Condition.SILENT, "heard_s": MONDAY_S + off_s} if now_s > off_s else {}

    assert watch(Absences(None), 0, 2.5 * DAY_S, 60, describe) == [
        (20 * HOUR_S + 240, "began", "device"),
        (DAY_S, "ended", "device"),
        (2 * DAY_S + 9 * HOUR_S + 240, "began", "device"),
    ]
    assert watch(Absences(math.inf), 19 * HOUR_S, DAY_S, 60, describe) == []


def test_a_device_that_has_failed_together_with_the_viewer_is_absent_since_its_start():
    def describe(now_s):
        return {"heard_s": MONDAY_S + 2} | ({"condition": Condition.SILENT} if now_s > 110 else {})

    assert watch(Absences(None), 0, 600, 5, describe) == [(125, "began", "device")]


def test_a_column_that_is_no_longer_read_is_no_silent_sensor():
    logger = Logger()
    times = np.arange(3000.0)
    logger.follow(900, 1000, 5, air=times, wet=times, price=times)
    logger.restart()
    logger.watch.restrict({"air", "wet"})
    logger.follow(1000, 3000, 20, air=times)
    assert [column for _, column in logger.found] == ["wet"]


@pytest.mark.parametrize(
    ("hours", "after_s", "is_silent"), [(2, None, False), (4, None, True), (1, 600.0, True)]
)
def test_calls_are_expected_only_from_a_program_or_on_request(hours, after_s, is_silent):
    caller = Logger()
    caller.watch = SilenceWatch(after_s, expects_rows=True, has_log=False)
    for start_s in (0.0, (hours + 1) * HOUR_S):
        for now_s in np.arange(start_s, start_s + hours * HOUR_S, MINUTE_S):
            caller.look(now_s, air=[now_s])
    stored = msgpack.unpackb(msgpack.packb(caller.watch.encode()))
    caller.watch = SilenceWatch(after_s, expects_rows=True, has_log=False, stored=stored)
    for waited_s in (MINUTE_S, HOUR_S):
        caller.look(now_s + waited_s)
    assert bool(caller.watch.present) == is_silent
