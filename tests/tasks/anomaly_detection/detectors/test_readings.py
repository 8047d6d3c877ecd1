"""Faults that forecasts follow or cannot see show in the readings themselves."""

import attrs
import msgpack
import numpy as np
import pytest

from gossipfl.exports.model_files import decode_trained
from gossipfl.tasks.anomaly_detection.detectors import scorer
from gossipfl.tasks.anomaly_detection.detectors.normal import ReadingsLayout, measure_readings
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import decode_profile
from gossipfl.tasks.anomaly_detection.fitting import sound_rows
from gossipfl.tasks.anomaly_detection.scoring import score_stream
from gossipfl.tasks.predictions import Stream
from gossipfl.tasks.reading import read
from tests.tasks.anomaly_detection.detectors.motor import (
    FAULT,
    UTC,
    blamed,
    fridge,
    learn,
    motor,
    schema_of,
    score_rows,
    write,
)

HEALTHY = np.r_[: FAULT.start, FAULT.stop + 10 : 600]


@pytest.fixture
def run(tmp_path):
    """The column that is blamed in each later row."""
    return lambda normal, later: blamed(
        learn(write(tmp_path / "normal.csv", normal)), write(tmp_path / "later.csv", later)
    )


def only(columns, *names):
    return {name: columns[name] for name in ("time", *names)}


def assert_found(found, name, rows=95):
    assert (found[FAULT] == name).sum() >= rows
    assert (found[HEALTHY] != "").sum() <= 5


@pytest.mark.parametrize(
    "names",
    [
        ("current", "pressure", "flow", "switch"),
        ("current", "pressure", "flow"),
        ("current", "flow"),
    ],
)
@pytest.mark.parametrize("factor", [0.85, 1.5])
def test_a_fault_stays_in_alarm_with_or_without_a_column_for_the_switch(run, names, factor):
    later = motor(600, 2)
    later["current"][FAULT] *= factor
    assert_found(run(only(motor(2000, 1), *names), only(later, *names)), "current")


def test_a_motor_that_is_switched_off_may_take_no_current(run):
    later = motor(600, 2)
    later["switch"][FAULT] = 0
    assert (run(motor(2000, 1), later)[FAULT] != "").sum() >= 95


def test_a_start_is_normal_but_a_fault_that_resembles_one_is_not(run):
    def starting(rows, seed):
        found = motor(rows, seed)
        found["current"] *= 1 + 3 * (np.diff(found["switch"], prepend=1) > 0)
        found["pressure"] = np.convolve(found["pressure"], np.full(4, 0.25))[:rows]
        return found

    later = starting(600, 2)
    later["pressure"][FAULT] *= 0.5
    assert_found(run(starting(4000, 0), later), "pressure", 70)


def test_a_sensor_that_reports_in_every_fifth_row_is_judged(run):
    first, later = motor(2000, 1), motor(600, 2)
    later["pressure"][FAULT] *= 1.5
    for each in (first, later):
        each["pressure"][np.arange(len(each["time"])) % 5 > 0] = np.nan
    assert_found(run(first, later), "pressure", 18)


def test_a_file_of_constants_has_limits(run):
    first, later = (only(motor(rows, 1), "leak") for rows in (2000, 600))
    later["leak"][FAULT] = 10
    assert_found(run(first, later), "leak", 100)


def test_an_alarm_near_its_threshold_does_not_flicker(run, monkeypatch):
    first, later = (only(fridge(rows, rows), "hum") for rows in (2000, 600))
    later["hum"][100:500] += 1.45
    is_anomaly = run(first, later) != ""
    assert is_anomaly[150:500].mean() > 0.9
    monkeypatch.setattr(scorer, "HOLD_ROWS", 0)
    assert 2 * np.diff(is_anomaly).sum() < np.diff(run(first, later) != "").sum()


def test_one_step_of_a_coarse_sensor_is_no_fault(tmp_path):
    log = only(motor(2000, 1), "leak")
    log["leak"] = 12 + 0.5 * (np.arange(2000) % 90 == 0) - 0.5 * (np.arange(2000) % 70 == 0)
    profile = learn(write(tmp_path / "normal.csv", log)).state
    rows = np.full((30, 1), 12.5, "f4")
    assert not scorer.Scorer(profile).scores(rows - 12, rows).is_anomaly.any()
    assert scorer.Scorer(profile).scores(rows - 11, rows).is_anomaly[5:].all()


def test_a_switch_is_no_meter(tmp_path):
    assert schema_of(write(tmp_path / "log.csv", motor(2000, 0))).kind_of("switch") == "state"


def test_each_mode_has_its_own_normal_readings(run):
    def with_modes(rows, seed):
        found, is_boost = motor(rows, seed, cycles=False), np.arange(rows) % 250 > 170
        found["current"] *= np.where(is_boost, 2, 1)
        return found | {"mode": np.where(is_boost, "boost", "eco")}

    later = with_modes(600, 2)
    later["current"][FAULT] *= 2
    assert_found(run(with_modes(2000, 1), later), "current")


@pytest.mark.parametrize(
    ("normal", "faulty"),
    [([0.0], 0.2), (["off"], "on"), ([0, 1, 2], 3), ([20, 21, 22], 26), ([0, 10], 15)],
)
def test_constant_and_coarse_columns_are_judged(run, normal, faulty):
    rng = np.random.default_rng(0)
    first, later = (motor(rows, rows) | {"leak": rng.choice(normal, rows)} for rows in (2000, 600))
    later["leak"][FAULT] = faulty
    assert_found(run(first, later), "leak")


def test_a_frozen_reading_is_unusual_but_a_motor_that_rests_is_not(run):
    later = motor(600, 2)
    later["flow"][FAULT] = 41.237
    for name in ("current", "pressure", "flow", "switch"):
        later[name][430:] = 0
    assert_found(run(only(motor(2000, 1), "flow", "switch"), later), "flow", 75)


def rate(rows, seed):
    """From about 14 to 92."""
    noise = np.random.default_rng(seed).normal(1, 0.05, rows)
    return only(motor(rows, seed)) | {"rate": (50 + 35 * np.sin(np.arange(rows) / 46)) * noise}


def test_an_exact_zero_is_a_dropout_but_a_low_reading_is_not():
    readings = rate(2000, 1)["rate"].astype("f4")[:, None]
    limits = measure_readings(readings, ReadingsLayout(np.array([False]), 1)).limits
    zero, low = limits.single(np.array([[0], [0.1]], "f4")).score
    assert low < 1 <= zero


def test_empty_rows_are_not_learnt_as_repeats(tmp_path):
    first = rate(2000, 1)
    first["rate"][500:515] = np.nan
    frozen = learn(write(tmp_path / "normal.csv", first)).state.readings.frozen
    assert frozen.rows[0, 0] == 20


def test_a_logger_that_rounds_more_coarsely_is_not_frozen(run):
    rng = np.random.default_rng(0)
    first, later = (
        motor(rows, rows) | {"head": np.char.mod(form, rng.normal(2.98, 0.001, rows))}
        for rows, form in ((2000, "%.7f"), (600, "%.2f"))
    )
    assert "head" not in run(first, later)


@pytest.mark.parametrize("name", ["pressure", "switch"])
def test_a_missing_reading_blames_no_column_and_hides_no_fault(run, name):
    later = motor(600, 2)
    later[name] = later[name].astype(float)
    later[name][50:500] = np.nan
    later["current"][FAULT] *= 1.15
    assert_found(run(motor(2000, 1), later), "current")


def test_a_direction_is_circular_and_blamed_only_as_a_symptom(run, tmp_path):
    def windy(rows, mean):
        turns = np.random.default_rng(rows).normal(0, 3, rows)
        return motor(rows, rows, cycles=False) | {"wind direction": (mean + turns) % 360}

    later = windy(600, 0)
    later["wind direction"][FAULT.start] = 150
    found = run(windy(2000, np.linspace(100, 300, 2000)), later)
    assert "wind direction" not in found  # by default it is a cause
    assert (found != "").sum() <= 5
    model = learn(tmp_path / "normal.csv", {"wind direction": "symptom"})
    found = blamed(model, tmp_path / "later.csv")
    assert found[FAULT.start] == "wind direction"
    assert (found[HEALTHY] != "").sum() <= 5


def test_a_slow_drift_is_no_fault_but_a_jump_far_beyond_it_is(run):
    first, later = motor(600, 1, cycles=False), motor(600, 2, cycles=False)
    first["room"], later["room"] = (
        np.random.default_rng(0).normal(np.linspace(20, 22, 1200), 0.02).reshape(2, -1)
    )
    later["room"][FAULT] = 60
    assert_found(run(first, later), "room")


def test_a_slower_logger_is_judged_by_its_readings(run):
    later = {name: cells[::7] for name, cells in motor(4200, 2, cycles=False).items()}
    later["current"][FAULT] *= 1.15
    assert_found(run(motor(2000, 1, cycles=False), later), "current")


@pytest.fixture(scope="module")
def faulty(tmp_path_factory):
    """A model, and a file with an overload and a gap."""
    folder, later = tmp_path_factory.mktemp("motor"), motor(600, 2)
    later["current"][FAULT] *= 1.5
    later["flow"][320:340] = np.nan
    return learn(write(folder / "normal.csv", motor(2000, 1))), write(folder / "later.csv", later)


def test_the_first_rows_are_no_more_unusual_than_later_ones(tmp_path):
    model = learn(write(tmp_path / "normal.csv", motor(2000, 1, cycles=False)))
    rng, profile = np.random.default_rng(0), model.state
    errors = (profile.centre + profile.size * rng.normal(size=(200, 5, 3))).astype(np.float32)
    lanes = np.tile(np.array([10, 3, 40, 1, 0], np.float32), (5, 1))
    scores = np.array([scorer.Scorer(profile).scores(each, lanes).score for each in errors])
    assert scores[:, 0].mean() < 1.2 * scores[:, -1].mean()


def test_what_is_expected_does_not_follow_a_fault(faulty):
    found = score_rows(*faulty)
    assert found.expected[found.rows == FAULT.stop - 1, 0] == pytest.approx(10, abs=1.2)


def test_blocks_pipes_and_model_files_give_the_same_levels(faulty, monkeypatch):
    model, path = faulty
    whole = score_rows(model, path).scores
    lines = path.read_text().splitlines(keepends=True)
    part = path.with_name("part.csv")
    part.write_text("".join([lines[0], *lines[290:360]]))
    live = score_stream(
        model, Stream(iter(part.read_text().splitlines(keepends=True)), "the pipe"), UTC, print
    )
    scores = np.concatenate([each.scores.score for each in live])
    np.testing.assert_allclose(scores, score_rows(model, part).scores.score, rtol=1e-5)
    monkeypatch.setattr(scorer, "BLOCK", 21)
    found = score_rows(decode_trained(model.encode()), path).scores
    np.testing.assert_allclose(found.score, whole.score, rtol=1e-5)
    np.testing.assert_array_equal(found.column[whole.is_anomaly], whole.column[whole.is_anomaly])


def test_a_pipe_with_more_rows_is_judged_at_the_pace_of_the_model(tmp_path):
    def metered(rows, seconds):
        found = only(motor(rows, 1, cycles=False), "current")
        time = found["time"][0] + seconds * np.arange(rows)
        return found | {"time": time, "energy (kWh)": found["current"].cumsum() * seconds / 600}

    model = learn(write(tmp_path / "normal.csv", metered(600, 60)))
    path = write(tmp_path / "later.csv", metered(120, 20))
    live = [
        *score_stream(
            model, Stream(iter(path.read_text().splitlines(True)), "the pipe"), UTC, print
        )
    ]
    whole = score_rows(model, path)
    # A pipe knows the first increase of a meter later, so only rows with a forecast are compared.
    assert [each.lines[0] for each in live] == whole.lines[whole.rows >= 3 * 4].tolist()
    np.testing.assert_allclose(live[-1].expected[0], whole.expected[-1], rtol=1e-3)


def test_earlier_releases_can_read_what_their_clusters_send(faulty):
    profile = attrs.evolve(faulty[0].state, typical=None, accepted=np.full(3, 2, np.float32))
    assert len(msgpack.unpackb(profile.shared().encode())) == 4


def test_damaged_detectors_are_refused_or_work(faulty):
    packed, rng = faulty[0].state.encode(), np.random.default_rng(0)
    refused = 0
    for place in range(0, len(packed), 3):
        damaged = packed[:place] + rng.bytes(1) + packed[place + 1 :]
        try:
            profile = decode_profile(damaged, 3)
        except ValueError:
            refused += 1
            continue
        assert profile.readings is None or profile.readings.width == 5
    assert refused > 30


@pytest.mark.parametrize(("start", "factor"), [(1400, 1.5), (1900, 0.8), (None, 1)])
def test_a_fault_at_the_end_shows_against_the_older_rows(tmp_path, start, factor):
    rows = motor(2000, 5)
    rows["pressure"][start:] *= factor
    schema = schema_of(write(tmp_path / "log.csv", rows))
    kept, notes = sound_rows(schema, read(tmp_path / "log.csv", schema=schema, given=UTC))
    if start is None:
        assert kept.all()
        assert not notes
    else:
        first = start + int(rows["switch"][start:].argmax())
        assert "pressure is unlike in the older ones" in notes[0]
        assert first - 20 <= kept.argmin() + schema.windowing.length <= first


def test_a_new_position_of_a_switch_at_the_end_is_no_fault(tmp_path):
    rows = motor(2000, 5, cycles=False)
    for name in ("current", "pressure", "flow", "switch"):
        rows[name][1700:] = 0
    schema = schema_of(write(tmp_path / "log.csv", rows))
    assert sound_rows(schema, read(tmp_path / "log.csv", schema=schema, given=UTC))[0].all()


def test_a_reading_above_a_wide_swing_stays_in_alarm(run):
    def swinging(rows, seed):
        noise = np.random.default_rng(seed).normal(0, 0.4, rows)
        return only(motor(rows, seed)) | {"heat": 55 + 24 * np.sin(np.arange(rows) / 30) + noise}

    later = swinging(600, 2)
    later["heat"][FAULT] = np.random.default_rng(3).normal(100, 0.4, 100)
    assert_found(run(swinging(2000, 1), later), "heat", 100)


def test_a_single_peak_is_unusual_only_without_the_other_sensors(run):
    names, later = ("left", "middle", "right"), fridge(600, 2)
    later["middle"][300] += 10
    found = run(only(fridge(3000, 1), *names), only(later, *names))
    assert found[300] == "middle"
    assert (found[HEALTHY] != "").sum() <= 5


def test_twice_the_vibration_stays_in_alarm_and_ends_with_it(run):
    later = fridge(600, 2)
    later["hum"][100 : FAULT.stop] *= 2
    found = run(only(fridge(2000, 1), "hum"), only(later, "hum"))
    assert (found[160 : FAULT.stop] == "hum").mean() >= 0.6
    assert (found[np.r_[:100, FAULT.stop + 10 : 600]] != "").mean() <= 0.03


@pytest.mark.parametrize("mean", [2, 120])
def test_a_compressor_that_never_starts_or_never_stops_is_unusual(run, mean):
    later = fridge(600, 2)
    later["power"][230 : FAULT.stop] = np.random.default_rng(3).normal(mean, 0.3, 170)
    found = run(only(fridge(2000, 1), "power"), only(later, "power"))
    assert (found[FAULT] == "power").all()
    assert (found[np.r_[:230, FAULT.stop + 25 : 600]] != "").sum() <= 5


def test_a_load_with_a_fixed_time_is_unusual_at_another_one():
    def days(count, *hours):
        hour = np.arange(288 * count) % 288 / 12
        is_on = np.any([(start <= hour) & (hour < start + 0.5) for start in hours], axis=0)
        power = np.random.default_rng(count).normal(200, 10, len(hour)) + 2000 * is_on
        angle = hour * np.pi / 12
        return np.column_stack([power, np.sin(angle), np.cos(angle)]).astype("f4")

    normal = measure_readings(days(14, 6), ReadingsLayout(np.array([False]), 1))
    assert not normal.scores(days(1, 6.75)).is_anomaly.any()
    is_anomaly = normal.scores(days(1, 6, 15)).is_anomaly
    assert is_anomaly[180:186].all()
    assert not is_anomaly[np.r_[:180, 190:288]].any()
