"""Answers of models that have learnt a known law."""

import io
import json
from functools import cache

import msgpack
import numpy as np
import pytest
from attrs import evolve
from click.testing import CliRunner

import gossipfl
from gossipfl.answers.assessing.assessment import assess, importance
from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.assessing.measuring import Met, measure_rows
from gossipfl.answers.assessing.shapley import shapley_values
from gossipfl.answers.measured.experience import decode_experience
from gossipfl.answers.measured.intervals import calibrate
from gossipfl.answers.trained import TrainedModel
from gossipfl.cli.main import gossipfl as program
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.preprocessing.arrays import flat_features
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.parts import answers_from, difference
from tests.exports.formats import test_missing as exports
from tests.exports.formats.test_numpy import run_numpy

COLUMNS = "outside", "intake", "wind", "noise"
NAN = np.nan


def readings(count, seed):
    rng = np.random.default_rng(seed)
    outside = rng.uniform(5, 15, count)
    others = rng.normal(outside + 2, 1), rng.uniform(0, 8, count), rng.normal(size=count)
    power = 10 - outside / 2 + others[1] / 5 + rng.normal(0, 0.2, count)
    return np.stack([outside, *others], 1).astype(np.float32), power


def rows(*lines):
    return np.array(lines, np.float32)


@pytest.fixture(scope="module")
def train(tmp_path_factory):
    features, power = readings(1500, 0)
    targets = {
        "power": power,
        "light [lx]": power,
        "balance": power - 6,
        "capped": np.minimum(power - features[:, 2] / 5, 6),
        "state": np.where(features[:, 2] > 4, "windy", "calm"),
    }

    @cache
    def trained(target):
        path = tmp_path_factory.mktemp("law") / "rows.csv"
        table = np.column_stack([features, targets[target]])
        np.savetxt(path, table, "%s", ",", header=",".join([*COLUMNS, target]), comments="")
        gossipfl.train(path, target=target).save(path.with_suffix(".model"))
        return gossipfl.load(path.with_suffix(".model"))

    return trained


@pytest.fixture(scope="module")
def model(train):
    return train("power").trained


def held(assessment, targets):
    return np.mean((assessment.low[:, 0] <= targets) & (targets <= assessment.high[:, 0]))


def test_an_interval_holds_its_share_of_new_values(model, tmp_path):
    """The share of one model varies by 0.04 with its 150 validation rows, so four are averaged."""
    models = [model]
    for seed in (2, 3, 4):
        path = tmp_path / f"{seed}.csv"
        table = np.column_stack(readings(1500, seed))
        np.savetxt(path, table, "%s", ",", header=",".join([*COLUMNS, "power"]), comments="")
        models.append(gossipfl.train(path, target="power").trained)
    features, power = readings(2000, 1)
    for level in (50, 75, 90):
        shares = [held(assess(trained, features, level=level), power) for trained in models]
        assert np.mean(shares) == pytest.approx(level / 100, abs=0.06)


def test_other_levels_are_refused(model):
    with pytest.raises(ConfigError, match="from 50 to 99"):
        assess(model, rows([10, 12, 4, 0]), level=0.9)


def test_intervals_follow_errors_that_grow_with_time_and_with_the_value():
    rng = np.random.default_rng(0)
    answers = rng.uniform(1, 10, (900, 1))
    errors = rng.normal(size=(900, 1)) * answers * np.geomspace(1, 30, 900)[:, None]
    holds = []
    for end in range(100, 900, 5):
        intervals = calibrate(answers[:end], (answers + errors)[:end])
        widths = intervals.half_widths(answers[end : end + 5], 90)
        holds.extend(abs(errors[end : end + 5]) <= widths)
    assert 0.87 < np.mean(holds) < 0.93
    small, large = intervals.half_widths(rows([2], [9]), 90)
    assert large > 2 * small
    assert calibrate(answers[:8], errors[:8]) is None


@pytest.mark.parametrize("running", [0.02, 0.1, 0.3])
@pytest.mark.parametrize("level", [70, 90])
def test_an_interval_holds_while_a_mostly_idle_machine_runs(running, level):
    rng = np.random.default_rng(0)
    holds = []
    for _ in range(30):
        answers = rng.uniform(700, 1500, (2300, 1)) * (rng.random((2300, 1)) < running)
        errors = answers * rng.normal(0, 0.1, answers.shape)
        widths = calibrate(answers[:300], (answers + errors)[:300]).half_widths(answers, level)
        holds.extend((abs(errors) <= widths)[300:][answers[300:] > 0])
        assert widths[answers == 0].max() < 1
    assert np.mean(holds) == pytest.approx(level / 100, abs=0.09)


def test_an_interval_widens_from_the_end_of_the_known_readings(model):
    assessment = assess(model, rows(*([10, 12, wind, 0] for wind in (7.9, 9, 12))))
    inside, near, far = (assessment.high - assessment.low).ravel()
    assert assessment.outside == [(), (), ("wind",)]
    assert far > 2 * near > 4 * inside


@pytest.mark.parametrize(("gaps", "error"), [([0], 0.6), ([2], 0.6), ([0, 1], 1.6)])
def test_missing_inputs_are_named_and_estimated_and_widen_the_interval(model, gaps, error):
    features, power = readings(500, 1)
    features[:, gaps] = NAN
    assessment = assess(model, features)
    assert set(assessment.missing) == {tuple(COLUMNS[place] for place in gaps)}
    assert np.sqrt(np.mean((assessment.answers[:, 0] - power) ** 2)) < error
    assert held(assessment, power) > 0.85


def test_an_evaluation_judges_the_estimates_of_predictions(train, tmp_path):
    features, power = readings(200, 1)
    features[::2, 0] = NAN
    header = ",".join([*COLUMNS, "power"])
    table = np.column_stack([features, power])
    np.savetxt(tmp_path / "gaps.csv", table, "%s", ",", header=header, comments="")
    np.savez(tmp_path / "gaps.npz", X=features, y=power)
    error = np.sqrt(np.mean((train("power").predict(features) - power) ** 2))
    for data in (features, power), tmp_path / "gaps.csv", tmp_path / "gaps.npz":
        assert train("power").evaluate(data).rmse == pytest.approx([error], rel=1e-3)


@pytest.mark.parametrize(("fill", "gaps"), [(0, 3), (0, 0), (2, 0)])
def test_a_gap_that_the_owner_fills_is_not_estimated(tmp_path, fill, gaps):
    features, power = readings(300, 0)
    features[:gaps, 3] = NAN
    path = tmp_path / "rows.csv"
    header = ",".join([*COLUMNS, "power"])
    np.savetxt(path, np.column_stack([features, power]), "%s", ",", header=header, comments="")
    model = gossipfl.train(path, target="power", fill={"wind": fill}, epochs=2)
    blind, calm = model.predict(rows([10, 12, NAN, 0], [10, 12, fill, 0]))
    assert blind == pytest.approx(calm)
    assert model.trained.experience.imputer.estimated.tolist() == [1, 1, 0, 1]


def test_three_gaps_get_their_conditional_mean(model):
    imputer = model.experience.imputer
    row = rows([0, 14, 0, 0])
    gaps = row[0] == 0
    pull = imputer.precision[gaps, 1] * (14 - imputer.mean[1]) / imputer.unit[1]
    scores = np.linalg.solve(imputer.precision[gaps][:, gaps], -pull)
    imputer.fill(row, gaps[None])
    assert row[0, gaps] == pytest.approx(imputer.mean[gaps] + scores * imputer.unit[gaps], abs=1e-4)


def test_a_straight_line_goes_on_and_is_marked_and_less_sure(model):
    assessment = assess(model, rows([10, 12, 4, 0], [-1, 7, 4, 0], [10, 12, 16, 0]))
    assert assessment.answers[:, 0] == pytest.approx([5.8, 11.3, 8.2], abs=0.5)
    assert assessment.outside == [(), ("outside",), ("wind",)]
    usual, *far = (assessment.high - assessment.low)[:, 0]
    assert min(far) > 2 * usual


def test_a_line_does_not_follow_a_broken_sensor_beyond_20_deviations(model):
    asked = rows(*([-size, 12, 4, 0] for size in np.geomspace(10, 3e9, 100)))
    assessment = assess(model, asked)
    assert set(assessment.outside) == {("outside",)}
    assert assessment.answers.max() < 5.8 + 21 * readings(1500, 0)[1].std()
    assert assessment.answers[-1] == pytest.approx(5.8, abs=0.5)


def test_a_curve_that_has_levelled_off_does_not_go_on(train):
    assert train("capped").predict(rows([-1, 7, 4, 0])) == pytest.approx(6, abs=0.5)


def test_only_a_target_that_cannot_be_negative_stays_so(train, model):
    heat = rows([30, 17, 0, 0])
    assert assess(model, heat).answers < -3
    assessment = assess(train("light [lx]").trained, heat)
    assert assessment.answers == assessment.low == 0
    assert train("balance").predict(heat) < -9


@pytest.mark.parametrize(
    ("name", "stops"),
    [
        *((f"heat [{unit}]", True) for unit in ("W", "kWh", "m³/h", "K")),
        ("power_W", True),
        *((name, False) for name in ("heat [°C]", "power [dB]", "temp_flow", "energy price")),
        *((name, False) for name in ("grid power", "battery current", "duct pressure")),
        *((name, False) for name in ("grid power [W]", "battery current [A]", "delta T [K]")),
    ],
)
def test_a_unit_with_a_true_zero_stops_a_target_and_a_name_does_not(tmp_path, name, stops):
    outdoor = np.random.default_rng(0).uniform(-8, 10, 200)
    lines = "".join(f"{each:.2f},{17 - each:.2f}\n" for each in outdoor)
    (tmp_path / "log.csv").write_text(f"outdoor,{name}\n{lines}", encoding="utf-8")
    model = gossipfl.train(tmp_path / "log.csv", target=name, linear=True)
    assert model.predict([[28]]) == pytest.approx(0 if stops else -11, abs=1)


def test_what_another_device_has_met_counts(model):
    features, power = readings(100, 1)
    met = [Met.in_rows(features + shift, power[:, None] - shift, 4) for shift in (0, 20)]
    joined = evolve(model, experience=measure_rows(model, features, met))
    assert joined.experience.floor is None
    assert assess(joined, rows([30, 32, 4, 0])).outside == [()]


def test_a_class_is_less_sure_without_the_input_that_decides(train):
    asked = rows([10, 12, 5, 0], [10, 12, 5, NAN], [10, 12, NAN, 0], [10, 12, 30, 0])
    whole, harmless, blind, far = assess(train("state").trained, asked).confidence
    assert min(whole, harmless) > 0.95
    assert blind < 0.7
    assert far < whole
    assert train("state").predict(asked[1:3], sure=70).tolist() == ["windy", None]


def test_a_model_of_an_earlier_release_is_as_sure_as_it_was(train):
    earlier = evolve(train("state").trained, experience=None)
    assessment = assess(earlier, rows([10, 12, 30, 0], [10, 12, NAN, 0]))
    assert assessment.confidence == pytest.approx(assessment.answers.max(1))


def test_predict_of_a_file_gives_the_probability_of_a_call(train, tmp_path):
    model = train("state")
    model.save(tmp_path / "model")
    asked = [[10, 12, 5, 0], [10, 12, -30, 0], [10, 12, NAN, 0]]
    np.savetxt(tmp_path / "new.csv", asked, "%s", ",", header=",".join(COLUMNS), comments="")
    command = "predict", f"{tmp_path}/new.csv", "--top", "2", "--model", f"{tmp_path}/model"
    lines = CliRunner().invoke(program, command).stdout.splitlines()[1:]
    shares = np.array([line.split(",")[2::2] for line in lines], float)
    replies = model.ask([dict(zip(COLUMNS, row, strict=True)) for row in asked])
    assert shares[:, 0] == pytest.approx([reply["probability"] for reply in replies], abs=1e-3)
    assert shares.sum(1) == pytest.approx(1, abs=1e-5)
    assert shares[1, 0] < model.probabilities(rows(*asked))[1].max() - 0.01


def test_contributions_and_importance_are_those_of_the_law(model):
    assessment = assess(model, rows([6, 8, 7, 1]), explains=True)
    reasons = assessment.reasons
    assert reasons.columns == COLUMNS
    assert reasons.contributions.ravel() == pytest.approx([2, 0, 0.6, 0], abs=0.2)
    assert reasons.baseline + reasons.contributions.sum(1) == pytest.approx(assessment.answers)
    expected = dict(zip(COLUMNS, [1.25, 0, 0.4, 0], strict=True))
    assert importance(model) == pytest.approx(expected, abs=0.12)


@pytest.mark.parametrize("columns", [3, 12])
def test_two_factors_share_their_product(columns):
    def law(x):
        return x[:, :1] * x[:, 1:2] + x[:, 2:3] + x[:, -1:]

    owners = np.append(np.arange(columns), 2)  # the third column has two inputs
    values = shapley_values(law, np.full(columns + 1, 3.0), np.ones((1, columns + 1)), owners)
    assert values.ravel() == pytest.approx([4, 4, 4] + [0] * (columns - 3))


@pytest.mark.parametrize("columns", [3, 12])
def test_a_column_that_never_differs_adds_exactly_nothing(columns):
    def rounds_by_place(x):
        return x.sum(1, keepdims=True) + 1e-7 * np.arange(len(x))[:, None]

    owners = np.append(np.arange(columns), 2)  # only the second input of the third column differs
    row = np.append(np.ones(columns), 3.0)
    values = shapley_values(rounds_by_place, row, np.ones((2, columns + 1)), owners)
    assert np.flatnonzero(values).tolist() == [2]


@pytest.mark.parametrize("target", ["power", "state"])
def test_contributions_equal_those_of_shap(train, target):
    shap = pytest.importorskip("shap")
    model = train(target).trained
    asked = readings(3, 2)[0]
    explainer = shap.KernelExplainer(
        lambda x: assess(model, x.astype(np.float32)).answers, model.experience.background
    )
    expected = explainer.shap_values(asked, l1_reg=False, silent=True)
    reasons = assess(model, asked, explains=True).reasons
    assert reasons.contributions == pytest.approx(expected, abs=1e-4)


def test_sampled_contributions_are_near_the_exact_ones_of_shap():
    shap = pytest.importorskip("shap")
    rng = np.random.default_rng(0)
    weights = rng.normal(size=(10, 8))
    row, *background = rng.normal(size=(17, 10))

    def network(x):
        return np.maximum(x @ weights, 0).sum(1, keepdims=True)

    expected = shap.KernelExplainer(network, np.array(background)).shap_values(row, l1_reg=False)
    values = shapley_values(network, row, np.array(background), np.arange(10))
    assert values == pytest.approx(expected, abs=0.03 * abs(expected).max())


@pytest.mark.parametrize("source", ["new.csv", "-"])
def test_predict_writes_all_of_it_by_the_owner_s_names(train, source, tmp_path, monkeypatch):
    text = "air,intake,wind,noise\n6,8,7,0\n,8,7,0\n-1,8,7,0\n"
    monkeypatch.chdir(tmp_path)
    (tmp_path / "new.csv").write_text(text)
    train("power").save("law.model")

    def predict(*options):
        command = ["predict", source, "--model", "law.model", "--columns", "outside=air", *options]
        return CliRunner().invoke(program, command, input=text, catch_exceptions=False)

    explained = predict("--json", "--explain")
    whole, blind, far = map(json.loads, explained.stdout.splitlines())
    assert whole["contributions"]["power"]["air"] == pytest.approx(2, abs=0.2)
    assert "importance: air 1." in explained.stderr
    assert blind["missing"] == far["outside"] == ["air"]
    assert blind["values"]["power"] == pytest.approx(8.3, abs=0.3)
    plain = predict()
    assert plain.stdout.startswith("line,power\n")
    assert "replaced (air in 1 row)" in plain.stderr
    header, first, *_ = predict("--range", "50").stdout.splitlines()
    assert header == "line,power,power_low,power_high"
    _, value, low, high = map(float, first.split(","))
    assert whole["intervals"]["power"][0] < low < value < high < whole["intervals"]["power"][1]


def in_npz(model, raw, _):
    """As in the manual."""
    content = numpy_file(model)
    arrays = np.load(io.BytesIO(content))
    names = "mean", "unit", "low", "high", "precision"
    mean, unit, low, high, precision = (arrays[f"imputer_{name}"] for name in names)
    for row, gaps in zip(raw, np.isnan(raw), strict=True):
        pull = precision[gaps][:, ~gaps] @ ((row.clip(low, high) - mean) / unit)[~gaps]
        estimates = mean[gaps] - unit[gaps] * np.linalg.solve(precision[gaps][:, gaps], pull)
        row[gaps] = estimates.clip(low[gaps], high[gaps])
    return answers_from(model, run_numpy(content, raw))


RUNTIMES = exports.in_onnx, exports.in_litert, exports.in_tflite_micro, exports.in_c


@pytest.mark.parametrize("target", ["power", "balance", "state"])
@pytest.mark.parametrize("run", [*RUNTIMES, exports.in_python, in_npz])
def test_exports_estimate_continue_and_limit_alike(train, target, run, tmp_path):
    model = train(target).trained
    rng = np.random.default_rng(4)
    raw = rng.normal([10, 12, 4, 0], [12, 5, 8, 2], (60, 4)).astype(np.float32)
    raw[:, :3][rng.random((60, 3)) < 0.3] = NAN
    features = flat_features("test", raw, model.manifest.schema, model.row_scale)
    assert difference(model, features, run(model, raw, tmp_path)) <= 1e-4


@pytest.fixture(scope="module")
def with_texts(tmp_path_factory):
    """In integers, with a text and a column whose gaps are marked."""
    features, power = readings(300, 0)
    features[::5, 3] = NAN
    table = np.column_stack([features, np.where(features[:, 2] > 4, "west", "east"), power])
    path = tmp_path_factory.mktemp("texts") / "rows.csv"
    np.savetxt(path, table, "%s", ",", header=",".join([*COLUMNS, "side", "power"]), comments="")
    return gossipfl.train(path, target="power", quantise="int8").trained.integers()


@pytest.mark.parametrize(
    "run", [exports.in_onnx, exports.in_litert, exports.in_c, exports.in_python]
)
def test_so_do_exports_in_integers_with_texts_and_marks(with_texts, run, tmp_path):
    assert with_texts.lines is not None
    raw, _ = exports.with_gaps(with_texts)
    raw[::2, 0] -= 10
    features = flat_features("test", raw, with_texts.manifest.schema, with_texts.row_scale)
    assert difference(with_texts, features, run(with_texts, raw, tmp_path)) <= 1e-4


def test_an_imported_export_gives_the_same_values(train, tmp_path):
    pytest.importorskip("onnx")
    train("power").export(tmp_path / "power.onnx")
    asked = rows([-1, 7, 4, 0], [NAN, 7, 4, 0], [30, 17, 0, 0])
    imported = gossipfl.load(tmp_path / "power.onnx")
    assert imported.predict(asked) == pytest.approx(train("power").predict(asked))


def test_an_experience_holds_no_reading(model):
    packed = model.experience.encode()
    assert not any(reading.tobytes() in packed for reading in readings(1500, 0)[0].ravel())


@pytest.mark.parametrize(
    "parts",
    [[], {"extent": bytes(4)}, {"floor": b"\xff" * 4}, {"imputer": {}}, {"intervals": 3}],
)
def test_a_damaged_experience_is_refused(model, parts):
    with pytest.raises((ValueError, TypeError)):
        decode_experience(msgpack.packb(parts), model.manifest.schema)


def test_an_unknown_text_is_outside_and_as_unsure_as_a_missing_one(tmp_path):
    grains = "wheat", "rye", "oat"
    flows = enumerate(np.random.default_rng(0).uniform(5, 10, 300))
    lines = (f"{flow},{grains[row % 3]},{flow + row % 3 * 2}\n" for row, flow in flows)
    (tmp_path / "log.csv").write_text("flow,grain,moisture\n" + "".join(lines))
    model = gossipfl.train(tmp_path / "log.csv", target="moisture")
    answers = model.ask([{"flow": 8, "grain": grain} for grain in ("rye", None, "rice")])
    assert [answer["outside"] for answer in answers] == [[], [], ["grain"]]
    known, missing, unknown = (np.ptp(answer["interval"]) for answer in answers)
    assert unknown >= 0.999 * missing > 3 * known
    model.save(tmp_path / "model")
    (tmp_path / "new.csv").write_text("flow,grain\n8,rye\n8,\n8,rice\n")
    command = "predict", f"{tmp_path}/new.csv", "--json", "--model", f"{tmp_path}/model"
    records = [*map(json.loads, CliRunner().invoke(program, command).stdout.splitlines())]
    assert [record.get("outside") for record in records] == [None, None, ["grain"]]
    assert "unusual" not in records[2]


@pytest.mark.parametrize(
    ("window", "count"),
    [([1, 2, 3, 3], 1), ([1, 1, 3, 7], 1), ([1, 2, 2, 2], 2), ([2, 2, 7, 7], 4), ([7] * 4, 4)],
)
def test_only_the_rows_of_a_gap_are_in_doubt_in_a_window(window, count):
    recipe = [ColumnRule(fill=7.0)]
    schema = Schema(columns=["a"], recipe=recipe, target="y", windowing=Windowing(length=4))
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    columns = Columns(TrainedModel(manifest, np.ones(5, np.float32), None))
    (flags,) = columns.replaced(rows(window), {"a": np.array([True])})
    assert flags.tolist() == [False] * (4 - count) + [True] * count


def test_a_data_frame_is_a_batch_whose_gaps_are_missing_readings(tmp_path):
    pandas = pytest.importorskip("pandas")
    readings = np.random.default_rng(0).uniform(5, 10, (300, 2))
    lines = (f"{flow},{speed},{flow + speed}\n" for flow, speed in readings)
    (tmp_path / "log.csv").write_text("flow,speed,moisture\n" + "".join(lines))
    model = gossipfl.train(tmp_path / "log.csv", target="moisture")
    frame = pandas.DataFrame({"flow": [8.0, None], "speed": [6, 7]}).convert_dtypes()
    answers = model.ask(frame)
    assert answers == model.ask([{"flow": 8, "speed": 6}, {"flow": None, "speed": 7}])
    assert model.ask({"flow": pandas.NA, "speed": 7}) == answers[1]
