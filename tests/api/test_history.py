"""A model uses the last minutes of a log where later rows gain by them."""

import warnings
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.data.format import PLAIN
from gossipfl.data.streaming.stream import stream_rows

pd = pytest.importorskip("pandas")

ROWS = 600


def motor(seed: int, *, lags: bool = True) -> pd.DataFrame:
    """A winding whose temperature follows the load, at once or over some minutes."""
    rng = np.random.default_rng(seed)
    load = rng.uniform(0, 100, ROWS // 15).repeat(15) + rng.normal(0, 2, ROWS)
    air = rng.normal(20, 2, ROWS)
    heat = pd.Series(load).ewm(halflife=10, adjust=False).mean() if lags else load
    return pd.DataFrame(
        {
            "time": pd.date_range("2026-03-02", periods=ROWS, freq="10s"),
            "load": load.round(2),
            "air": air.round(2),
            "winding": (air + 0.6 * heat + rng.normal(0, 1, ROWS)).round(2),
        }
    )


def error(answers, log: pd.DataFrame) -> float:
    return float(np.abs(np.ravel(answers) - log.winding).mean())


def saved(log: pd.DataFrame, path: Path) -> Path:
    log.to_csv(path, index=False)
    return path


@pytest.fixture(scope="module")
def trained() -> gossipfl.Model:
    return gossipfl.train(motor(0), target="winding")


@pytest.fixture
def model(trained) -> gossipfl.Model:
    """One that has not been asked yet."""
    return gossipfl.Model(trained.trained)


@pytest.fixture(scope="module")
def plain() -> gossipfl.Model:
    return gossipfl.train(motor(0), target="winding", history=False)


def test_history_halves_the_error_of_a_lagging_sensor(model, plain):
    later = motor(1)
    assert error(model.predict(later), later) < 0.5 * error(plain.predict(later), later)
    assert model.inputs == plain.inputs == ("load", "air")
    assert "2 inputs and the last 8 minutes of them" in repr(model)


def test_a_sensor_without_lag_gets_the_model_without_history():
    log = motor(0, lags=False)
    found = gossipfl.train(log, target="winding")
    forbidden = gossipfl.train(log, target="winding", history=False)
    np.testing.assert_array_equal(found.predict(log), forbidden.predict(log))


@pytest.mark.parametrize("seed", range(4))
def test_classes_that_one_row_tells_apart_get_no_history(seed):
    """Both models are right in each row. That one is a little surer is no gain."""
    rng = np.random.default_rng(seed)
    log = motor(seed).drop(columns="winding").assign(state=rng.choice(["idle", "busy"], ROWS))
    log["load"] = rng.normal(np.where(log.state == "busy", 60, 20), 4)
    assert "minutes" not in repr(gossipfl.train(log, target="state"))


def test_a_class_that_lags_gets_history():
    log = motor(0)
    log["winding"] = np.where(log.winding > log.winding.median(), "hot", "cool")
    assert "the last 8 minutes" in repr(gossipfl.train(log, target="winding"))


def test_rows_without_times_get_nearly_the_answers_without_history(model, plain):
    later = motor(1)
    rows = later[["load", "air"]]
    assert error(model.predict(rows), later) < 1.15 * error(plain.predict(rows), later)
    np.testing.assert_allclose(model.predict(rows.to_numpy()), model.predict(rows), rtol=1e-5)


def test_files_frames_stored_models_and_questions_agree(model, tmp_path):
    later = motor(1).drop(columns="winding")[:80]
    expected = model.predict(later)
    model.save(tmp_path / "motor.gfl")
    from_file = gossipfl.load(tmp_path / "motor.gfl").predict(saved(later, tmp_path / "log.csv"))
    np.testing.assert_allclose(from_file, expected, rtol=1e-5)
    questions = later.assign(time=later.time.map(pd.Timestamp.isoformat)).to_dict("records")
    answers = [model.ask(question)["value"] for question in questions]
    np.testing.assert_allclose(answers, expected, rtol=1e-4)


def test_a_question_without_a_time_is_independent_and_has_a_wider_interval(model):
    what_if = {"load": 50, "air": 20}
    first = model.ask(what_if)
    for second in range(0, 3000, 10):
        timed = model.ask({"time": 1.8e9 + second, "load": 95, "air": 20})
    assert model.ask(what_if) == first
    assert np.ptp(first["interval"]) > 1.5 * np.ptp(timed["interval"])


def of_devices(*seeds: int) -> pd.DataFrame:
    """One log in which the motors take turns. Each is warmer than the one before."""
    logs = [motor(seed).assign(device=f"m{place}") for place, seed in enumerate(seeds)]
    logs = [log.assign(winding=log.winding + 9 * place) for place, log in enumerate(logs)]
    return pd.concat(logs).sort_values("time", kind="stable", ignore_index=True)


@pytest.mark.parametrize("is_input", [False, True])
def test_the_devices_of_one_log_have_their_own_means_in_files_questions_and_pipes(model, is_input):
    if is_input:
        model = gossipfl.train(of_devices(3, 4), target="winding")
    assert any("device" in name for name in model.inputs) == is_input
    mixed = of_devices(1, 2).drop(columns="winding")[:200]
    expected = np.concatenate([model.predict(log) for _, log in mixed.groupby("device")])
    expected = expected.reshape(2, -1).T.ravel()
    np.testing.assert_allclose(model.predict(mixed), expected, rtol=1e-5)
    np.testing.assert_allclose([each["value"] for each in model.ask(mixed)], expected, rtol=1e-4)
    lines = iter(mixed.to_csv(index=False).splitlines(keepends=True))
    trained = model.trained
    piped = stream_rows(lines, "pipe", trained.manifest.schema, PLAIN, trained.row_scale)
    answers = trained.outputs(np.array([row.values for row in piped]))
    np.testing.assert_allclose(answers.ravel(), expected, rtol=1e-4)


def test_the_end_of_summer_time_is_no_second_device(model):
    later = motor(1).drop(columns="winding")
    times = pd.date_range("2026-10-24T23:40Z", periods=ROWS, freq="20s")
    in_utc = later.assign(time=times, stage=later.load.abs() // 10)
    local = in_utc.assign(time=times.tz_convert("Europe/Berlin").tz_localize(None))
    np.testing.assert_allclose(model.predict(local), model.predict(in_utc), rtol=1e-5)


def test_reasons_name_the_sensor_and_the_span(model):
    for second in range(0, 3000, 10):
        model.ask({"time": 1.8e9 + second, "load": 5, "air": 20})
    answer = model.ask({"time": 1.8e9 + 3000, "load": 95, "air": 20}, explain=True)
    assert "load, over the last 8 minutes" in answer["contributions"]


def test_a_newcomer_does_not_learn_what_happened_before_its_log():
    logs = [motor(seed).assign(device=f"m{seed}") for seed in range(3)]
    # Its log begins when a long run has just ended.
    cooling = motor(5)[:50].assign(device="new", load=lambda log: log.load / 8)
    cooling["winding"] = cooling.air + 0.6 * cooling.load + 30 * 0.5 ** (np.arange(50) / 10)
    with warnings.catch_warnings(action="ignore"):
        result = gossipfl.simulate(
            pd.concat([*logs, cooling]),
            4,
            target="winding",
            group="device",
            partition="by-group",
            rounds=200,
            own_validation=0.1,
        )
    later = motor(4)
    *experienced, newcomer = (error(each.predict(later), later) for each in result.models)
    assert newcomer < 2.5 * max(experienced)


def test_train_and_compare_say_what_history_is_worth(run, tmp_path):
    logs = [str(saved(motor(seed)[:300], tmp_path / f"m{seed}.csv")) for seed in range(2)]
    finding = "running means of the last 8 minutes lower the error"
    _, _, notes = run("train", logs[0], "--target", "winding")
    assert finding in notes
    _, answers, _ = run("compare", *logs, "--target", "winding", "--rounds", "20")
    assert f"Yes: {finding}" in answers
