"""The benchmark on real logs reads, plants and scores as its documentation says."""

import gzip
import math
import random

import numpy as np
import pytest
from attrs import evolve

from scripts.bench.subjects.anomaly_detection import conversions, sources
from scripts.bench.subjects.anomaly_detection.cluster import (
    by_week,
    joining,
    ratio,
    with_faults,
)
from scripts.bench.subjects.anomaly_detection.logs import (
    DAY_S,
    HOUR_S,
    WEEK_S,
    Fault,
    Log,
    LogError,
    LogSet,
    find_sets,
    read_set,
    write_set,
)
from scripts.bench.subjects.anomaly_detection.planting import plant, usual_range
from scripts.bench.subjects.anomaly_detection.scoring import Counts, Event, score, total

STEP_S = 900
JUDGED_S = 7 * DAY_S
FAULT = Fault("leak", 10 * DAY_S, 10 * DAY_S + HOUR_S)


def machine(name="pump", days=35, start_s=0, faults=()) -> Log:
    """It has a column that moves and one that stands still, and learns from seven days."""
    times_s = start_s + np.arange(0, days * DAY_S, STEP_S, dtype=float)
    flow = np.random.default_rng(0).normal(10, 1, len(times_s)).round(3)
    values = np.column_stack([np.ones(len(times_s)), flow])
    return Log(name, ("mode", "flow, cold"), times_s, values, faults=faults).learning(7)


def test_a_stored_set_is_read_with_its_gaps_and_faults(tmp_path):
    log = machine(faults=(FAULT,))
    log.values[3, 1] = np.nan
    write_set(tmp_path / "pumps", LogSet("pumps", 7, (log,)))
    [found] = read_set(find_sets(tmp_path)["pumps"]).logs
    assert (found.columns, found.first_judged, found.faults) == (log.columns, 672, (FAULT,))
    np.testing.assert_array_equal(found.times_s, log.times_s)
    np.testing.assert_array_equal(found.values, log.values)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("when,a\n2026-01-01,1\n2026-01-02,1", "first column"),
        ("time,a\n2026-01-01,1\n2026-01-02", "2 cells"),
        ("time,a\n2026-01-02,1\n2026-01-01,1", "order"),
        ("time,a\n2026-01-01,1\n2026-01-02,open", "'open'"),
    ],
)
def test_a_malformed_log_is_named_with_the_reason(text, reason, tmp_path):
    (tmp_path / "pump.csv.gz").write_bytes(gzip.compress(text.encode()))
    with pytest.raises(LogError, match=rf"pump\.csv\.gz: .*{reason}"):
        read_set(tmp_path, learn_days=1)


@pytest.mark.parametrize(("pause_s", "false"), [(HOUR_S, 1), (HOUR_S + STEP_S, 2)])
def test_events_within_an_hour_count_once_but_their_pause_is_no_alarm(pause_s, false):
    counts = score(machine(), [Event(at, at) for at in (8 * DAY_S, 8 * DAY_S + pause_s)])
    assert counts.false == false
    assert (counts.weeks, counts.alarm_weeks) == pytest.approx((4, 2 * STEP_S / WEEK_S))


def test_overlapping_events_count_their_time_once():
    events = [Event(8 * DAY_S, 9 * DAY_S), Event(8.5 * DAY_S, 8.6 * DAY_S)]
    assert score(machine(), events) == score(machine(), events[:1])


@pytest.mark.parametrize(
    ("at_s", "false", "found"),
    [
        (JUDGED_S - STEP_S, 0, 0),
        (FAULT.start_s - HOUR_S - STEP_S, 1, 0),
        (FAULT.start_s - HOUR_S, 0, 0),
        (FAULT.start_s, 0, 1),
        (FAULT.end_s + STEP_S, 0, 1),
        (FAULT.end_s + 2 * STEP_S, 0, 0),
        (FAULT.end_s + 2 * HOUR_S, 0, 0),
        (FAULT.end_s + 2 * HOUR_S + STEP_S, 1, 0),
    ],
)
def test_an_event_near_a_fault_is_not_false_and_one_in_it_finds_it(at_s, false, found):
    counts = score(machine(faults=(FAULT,)), [Event(at_s, at_s)])
    assert (counts.false, counts.found, counts.faults) == (false, found, 1)


def test_an_endless_alarm_finds_faults_only_by_chance():
    counts = score(machine(faults=(FAULT,)), [Event(0, 99 * DAY_S)])
    assert (counts.found, counts.chance, counts.alarm_percent) == (1, 1, 100)
    assert score(machine(faults=(FAULT,)), [Event(FAULT.start_s, FAULT.end_s)]).chance == 0


def test_counts_add_up():
    assert total([Counts(1, 0, 3), Counts(1, 0.5, 2)]) == Counts(2, 0.5, 5)
    assert total([]) == Counts()


def test_planting_changes_only_a_moving_column_during_its_faults():
    log = machine(faults=(FAULT,))
    size, planted = usual_range(log, 1), plant(LogSet("pumps", 7, (log,)))
    assert size == pytest.approx(2 * 1.645, rel=0.1)
    assert [each.logs.name for each in planted] == ["offset-pumps", "wear-pumps", "frozen-pumps"]
    for each, hours in zip(planted, (6, 168, 24), strict=True):
        [changed] = each.logs.logs
        assert [(x.start_s - JUDGED_S) // DAY_S for x in changed.faults] == [3, 17]
        added = changed.values - log.values
        for fault in changed.faults:
            rows = slice(log.row_at(fault.start_s), log.row_at(fault.end_s) + 1)
            expected = {
                "offset": size,
                "wear": np.linspace(0, size, 4 * hours),
                "frozen": log.values[rows.start, 1] - log.values[rows, 1],
            }[each.kind]
            assert rows.stop - rows.start == 4 * hours
            np.testing.assert_allclose(added[rows, 1], expected, atol=0.01)
            added[rows, 1] = 0
        assert not added.any()


def test_the_random_seed_decides_when_faults_begin():
    pumps = LogSet("pumps", 7, (machine(),))
    first, again, other = (plant(pumps, seed)[0].logs.logs[0].faults for seed in (0, 0, 1))
    assert first == again != other


def test_nothing_is_planted_into_gaps_or_columns_that_stand_still():
    log = machine()
    assert plant(LogSet("pumps", 7, (evolve(log, values=np.ones_like(log.values)),))) == []
    log.values[log.first_judged :] = np.nan
    assert [each.logs.logs[0].faults for each in plant(LogSet("pumps", 7, (log,)))] == [()] * 3


def test_a_new_machine_has_an_hour_and_the_others_know_no_judged_row():
    logs = machine("old", start_s=90 * DAY_S), machine("new")
    old, new = joining(logs, logs[1])
    assert (new.first_judged, len(new), new.times_s[0]) == (4, 14 * 96, JUDGED_S)
    assert old.times_s[0] == 0
    assert old.times_s[-1] < new.times_s[new.first_judged]


def test_a_new_machine_gets_two_faults_a_week_and_an_event_counts_once():
    log = machine()
    (new,) = joining([log], log)
    faulty = with_faults(new, log, random.Random(0))
    last = faulty.faults[-1]
    weeks = by_week(faulty, [Event(last.start_s, last.end_s)])
    assert [(week.faults, week.found) for week in weeks] == [(2, 0), (2, 1)]
    assert (faulty.values != new.values).sum(axis=0).tolist() == [0, 2 * (24 + 95)]
    across = Event(JUDGED_S + 6.5 * DAY_S, JUDGED_S + 7.5 * DAY_S)
    assert [week.false for week in by_week(new, [across])] == [1, 0]


@pytest.mark.parametrize(("together", "alone", "times"), [(1, 2, 0.5), (0, 0, 1), (1, 0, math.inf)])
def test_the_ratio_of_false_events_is_defined_without_any(together, alone, times):
    assert ratio(together, alone) == times


def test_a_failed_download_names_the_address_and_leaves_no_set(tmp_path, monkeypatch):
    monkeypatch.setattr(sources, "GITHUB_FILES", tmp_path.as_uri())
    monkeypatch.setattr(sources, "FOLDER", tmp_path)
    with pytest.raises(LogError, match=r"cannot get the set solar: .*Train\.csv.* folder of sets"):
        sources.public_set("solar")
    assert not list(tmp_path.iterdir())


def test_a_downloaded_pickle_is_read_only_as_an_array():
    with pytest.raises(LogError, match="no pickled array"):
        next(conversions.servers(lambda _: b"c_io\nStringIO\n)R."))
