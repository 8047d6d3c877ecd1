"""Over weeks, a machine learns what keeps coming back, and says once what lasts."""

import math

import attrs
import numpy as np
import pytest

from gossipfl.errors import ConfigError
from gossipfl.runtime.state.migrations import OLDEST_FORMAT
from gossipfl.runtime.state.migrations.steps import find_changes
from gossipfl.runtime.state.saved import Saved
from gossipfl.sources.source import Source
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import decode_profile
from gossipfl.tasks.anomaly_detection.online.thresholds import Thresholds
from gossipfl.tasks.live.predictions import Faulty, LastingChange
from tests.tasks.anomaly_detection.detectors.motor import UTC, schema_of, write
from tests.tasks.anomaly_detection.plant import DAY, DAY_S, Plant, plant


@pytest.fixture
def machine(tmp_path) -> Plant:
    return Plant(tmp_path / "plant.csv")


@pytest.mark.long
def test_a_healthy_machine_has_no_event_although_its_hour_meter_steps(machine):
    found = machine.run(12)
    assert (found.label, found.is_young, machine.seen) == ("normal", False, {})


@pytest.mark.smoke
def test_a_new_level_is_one_event_and_then_a_change_that_hides_nothing(machine):
    machine.run(0.4)
    since_s = machine.now_s
    assert machine.run(0.5, power=12).column == "power"
    found = machine.run(6, power=12)
    assert (found.label, machine.blamed) == ("normal", ["power"])
    assert machine.seen[since_s]["until_s"] == pytest.approx(since_s + DAY_S, abs=1800)
    assert found.changes == (LastingChange(column="power", way="higher", since_s=since_s),)
    assert machine.changed == [{"since_s": since_s, "columns": "power", "way": "higher"}]
    assert machine.run(0.2, power=12, water=3).column == "water"
    machine.run(0.5, power=12)
    assert machine.run(0.2, power=50).column == "power"


@pytest.mark.long
def test_a_change_ends_with_its_repair_or_when_it_is_accepted(tmp_path):
    repaired, accepted = (Plant(tmp_path / f"{name}.csv") for name in "ab")
    assert repaired.run(3, power=12).changes == accepted.run(3, power=12).changes != ()
    accepted.rows.accept(None)
    assert accepted.run(3, power=12).changes == repaired.run(4).changes == ()
    assert accepted.blamed == repaired.blamed == ["power"]


@pytest.mark.long
def test_a_repaired_fault_is_an_event_when_it_returns_and_the_second_time_it_is_learnt(machine):
    machine.run(3, power=12)
    machine.start(machine.condition.encode())
    machine.run(4)
    machine.start(machine.condition.encode())
    assert machine.run(0.2, power=12).column == "power"
    machine.run(2.8, power=12)
    machine.run(4)
    assert machine.run(0.2, power=12).label == "normal"
    assert machine.blamed == ["power"] * 2


def test_a_change_of_a_young_machine_lasts_for_as_long_as_it_shows(tmp_path):
    machine = Plant(tmp_path / "plant.csv", 2)
    assert [each.column for each in machine.run(5, water=6).changes] == ["water"]
    assert machine.blamed == ["water"]


@pytest.mark.long
def test_what_comes_back_each_week_is_learnt_after_three_weeks(machine):
    for _ in range(5):
        machine.run(7, water=4 * (np.arange(7 * DAY) // 6 == 10))
    assert machine.blamed == ["water"] * 3
    assert [each["since_s"] for each in machine.changed] == [max(machine.seen)]
    assert machine.run(0.1, water=15).column == "water"


@pytest.mark.long
def test_the_events_do_not_depend_on_portions_or_restarts(tmp_path):
    at_once, live = (Plant(tmp_path / f"{name}.csv") for name in "ab")
    added = 12.0 * (np.arange(4 * DAY) >= 40)
    at_once.run(4, power=added)
    for part in np.split(added, 8):
        live.run(0.5, power=part)
        live.start(live.condition.encode())
    assert live.changed == at_once.changed != []
    assert [*live.seen] == [*at_once.seen]


@pytest.mark.parametrize("reason", ["labelled", "beyond"])
@pytest.mark.long
def test_a_known_fault_is_never_learnt(machine, reason):
    since_s = machine.now_s
    machine.run(0.3, power=12)
    until_s = machine.now_s if reason == "labelled" else math.inf
    machine.rows.faulty = Faulty(**{reason: ((since_s, until_s),)})
    found = machine.run(16, power=12)
    assert (found.label, found.since_s, machine.changed) == ("unusual", since_s, [])
    assert machine.run(1).label == "normal"


def test_a_change_that_is_named_later_is_unusual_again(machine):
    since_s = machine.now_s
    assert machine.run(5, power=12).label == "normal"
    machine.rows.faulty = Faulty(labelled=((since_s, machine.now_s),))
    assert machine.run(4, power=12).column == "power"


def test_an_event_that_lasts_does_not_hide_that_of_another_column(machine):
    machine.run(0.2, power=12)
    since_s, found = machine.now_s, machine.run(0.1, power=12, water=3)
    assert (found.column, found.since_s) == ("water", since_s)
    assert machine.run(0.2, power=12).column == "power"
    first, second = machine.rows.episodes()
    assert (first.until_s, second.column, second.until_s is None) == (None, "water", False)


@pytest.mark.long
def test_what_comes_back_each_day_is_learnt_after_three_days(machine):
    cleaning = np.tile(np.arange(DAY) // 3 == 10, 9)
    machine.run(9, water=4 * cleaning)
    assert machine.blamed == ["water"] * 3
    assert [(each["columns"], each["way"]) for each in machine.changed] == [("water", "higher")]
    assert machine.run(0.1, water=15).column == "water"


@pytest.mark.long
def test_slow_wear_is_reported_against_the_first_profile(machine):
    since_s, wear = machine.now_s, np.linspace(0, 3, 48 * DAY)
    for part in np.split(wear, 3):
        found = machine.run(16, power=part)
    assert {*machine.blamed} == {"power"}
    assert 1 <= len(machine.seen) <= 3
    (change,) = found.changes
    assert (found.label, change.column, change.way) == ("normal", "power", "higher")
    assert since_s < machine.changed[0]["since_s"] < min(machine.seen) - DAY_S


@pytest.mark.long
def test_a_gross_fault_at_the_start_of_a_drift_is_not_learnt_with_it(machine):
    rows = np.arange(12 * DAY)
    machine.run(12, power=np.linspace(1, 1.2, len(rows)) + 200 * (rows // 8 == 5))
    assert [change["columns"] for change in machine.changed] == ["power"]
    limits = machine.condition.normal.readings.limits
    assert limits.high[machine.condition.columns.index("power")] < 100


@pytest.mark.long
def test_a_frozen_sensor_is_said_once_and_again_when_it_freezes_again(machine):
    def freeze(days: float):
        return machine.append(
            plant(machine.count, int(days * DAY)) | {"water": np.full(int(days * DAY), 6.01)}
        )

    since_s, found = machine.now_s, freeze(4)
    assert found.changes == (LastingChange(column="water", way="frozen", since_s=since_s),)
    assert (found.label, machine.blamed) == ("normal", ["water"])
    assert machine.run(0.1).changes == ()
    machine.run(3)
    freeze(0.5)
    assert machine.blamed == ["water"] * 2


def test_a_logger_that_repeats_its_last_row_is_one_event(machine):
    rows = plant(machine.count, 2 * DAY)
    machine.append({k: v if k == "time" else np.full_like(v, v[0]) for k, v in rows.items()})
    machine.start(machine.condition.encode())
    assert machine.run(1).label == "normal"
    assert (len(machine.seen), [each["way"] for each in machine.changed]) == (1, ["frozen"])


@pytest.mark.long
@pytest.mark.parametrize("cause", [{"outdoor": 9 * np.hanning(DAY)}, {"setpoint": 2}])
def test_new_weather_and_a_new_set_point_are_no_event(machine, cause):
    machine.run(1, **cause)
    machine.run(1)
    assert machine.seen == {}


def test_the_sensor_of_a_cause_can_still_fail(machine):
    assert (
        machine.append(plant(machine.count, 5) | {"outdoor": np.arange(300.0, 305)}).column
        == "outdoor"
    )


def test_the_owner_can_correct_a_role_at_a_restart(machine):
    machine.start(machine.condition.encode(), role=(("Setpoint", "symptom"), ("flow", "cause")))
    machine.append(plant(machine.count, 20) | {"setpoint": np.full(20, 9.0)})
    assert machine.blamed == ["setpoint"]
    with pytest.raises(ConfigError, match=r"no such column; it has .*outdoor"):
        machine.start(None, role=(("wind", "cause"),))


def test_a_young_machine_says_so_and_reports_only_what_is_gross(tmp_path):
    young, old = Plant(tmp_path / "a.csv", 1.5), Plant(tmp_path / "b.csv")
    small = [each.run(0.25, water=0.6) for each in (young, old)]
    assert [(each.is_young, each.label) for each in small] == [(True, "normal"), (False, "unusual")]
    assert young.run(0.1, water=5).column == "water"


@pytest.mark.long
def test_more_acceptable_false_events_find_a_smaller_fault(tmp_path):
    machines = (Plant(tmp_path / f"{x}.csv", false_events=x) for x in (0.05, 1, 20))
    low, usual, high = (each.run(0.25, water=0.25).level for each in machines)
    assert 2 * low < usual < 1 < high


def test_a_profile_of_release_0_4_goes_on_without_events(machine):
    learnt, rows, others, accepted, events, readings, reviewed, _ = machine.condition.encode()
    earlier = [each for each in readings if not isinstance(each, dict)]
    kept = {"anomalies": (learnt, rows, others, accepted, events, earlier, reviewed, earlier)}
    machine.start(find_changes(OLDEST_FORMAT, Saved(None, {}, [], kept), None)["anomalies"])
    assert machine.run(3).label == "normal"
    assert machine.run(0.2, power=12).column == "power"
    assert machine.blamed == ["power"]


@pytest.mark.parametrize(("warmer", "label"), [(0.7, "normal"), (8, "unusual")])
@pytest.mark.long
def test_what_all_machines_have_at_once_is_no_event_unless_it_is_gross(tmp_path, warmer, label):
    alone, own, *others = (Plant(tmp_path / f"{x}.csv", seed=max(0, x - 1)) for x in range(4))
    for each in (alone, *others):
        assert each.run(0.25, water=warmer).column == "water"
    columns = len(own.model.manifest.schema.target)
    own.condition.stored.others = [
        decode_profile(x.condition.shared().encode(), columns) for x in others
    ]
    found = own.run(0.25, water=warmer)
    assert found.label == label
    assert found.note.startswith("most other machines deviate in water, too")


@pytest.mark.long
def test_a_young_machine_reports_what_all_machines_have_at_once(tmp_path):
    own, *others = (Plant(tmp_path / f"{x}.csv", 3, seed=x) for x in range(3))
    for each in others:
        each.run(0.25, water=1)
    own.condition.stored.others = [each.condition.shared() for each in others]
    found = own.run(0.25, water=1)
    assert (found.column, found.level < 3) == ("water", True)
    assert found.note.startswith("most other machines deviate in water, too")


def test_a_new_machine_allows_what_like_machines_need(tmp_path):
    alone, new, old = (Plant(tmp_path / f"{at}.csv", x) for at, x in enumerate((2, 2, 10)))
    shared = old.condition.shared()
    new.condition.stored.others = [attrs.evolve(shared, factors=6 * shared.factors)]
    assert [each.run(0.25, water=1.2).label for each in (alone, new)] == ["unusual", "normal"]


def test_restless_hours_leave_a_device_only_with_its_predictions(machine):
    machine.run(0.2, power=12)
    shared, thresholds = machine.condition.shared(), Thresholds(6)
    assert len(shared.restless)
    assert b"restless" not in thresholds.update(shared, 0) + thresholds.greeting(0)
    assert not thresholds.update(attrs.evolve(shared, restless=shared.restless + 1), 0)
    thresholds.shares_hours = True
    assert b"restless" in thresholds.greeting(0)


def test_a_meter_without_readings_at_night_is_not_frozen(tmp_path):
    rows, is_night = plant(0, 3 * DAY), np.arange(3 * DAY) % DAY >= 50
    totals = np.cumsum(rows["power"] * ~is_night).round(1)
    rows["energy [kWh]"] = np.where(is_night, np.nan, totals)
    schema = schema_of(log := write(tmp_path / "plant.csv", rows))
    (meter,) = schema.increases
    lanes = Source(log, schema, UTC).history(None, 4 * DAY_S).observed.lanes
    is_missing = np.isnan(lanes[:, schema.target.index(meter)])
    assert is_missing[is_night].all()
    assert is_missing[~is_night].sum() <= 3  # the first row of each day


@pytest.mark.parametrize("rows_before", [6, 16, 20])
def test_a_fault_that_grows_slowly_around_midnight_has_its_alarm(tmp_path, rows_before):
    def room(first, rises):
        rows = first + np.arange(len(rises))
        noise = np.random.default_rng(first).normal(size=(3, len(rows)))
        return {
            "time": plant(first, len(rows))["time"],
            "ambient": 22 + 0.4 * noise[0] + rises,
            "humidity": 45 + noise[1],
            "power": 3000 + 40 * noise[2],
        }

    evening = 10 * DAY - rows_before
    machine = Plant(tmp_path / "room.csv", history=room(0, np.zeros(evening)))
    found = machine.append(room(evening, np.minimum(0.75 * np.arange(32), 18)))
    assert (found.label, machine.blamed) == ("unusual", ["ambient"])
