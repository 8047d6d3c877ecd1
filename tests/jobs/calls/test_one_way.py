"""One row, a list and a file get the same answers, from the kernels and from NumPy."""

import copy
import csv
import json
import math
import pickle
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from http import HTTPMethod, HTTPStatus
from uuid import UUID

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.answers.assessing.assessment import assess
from gossipfl.answers.assessing.in_kernel import TABLE_ROWS_MIN, RowAssessor, Units
from gossipfl.answers.trained import UsableModel
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.codes import CODES
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.named_rows import table_of
from gossipfl.errors import DataError, LocalProtocolError
from gossipfl.jobs.answering.quick.folding import Folding
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.client import encode
from gossipfl.jobs.calls.present import CorrectedAnswerers
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.values import as_json
from gossipfl.kernels import engine
from gossipfl.kernels.entry_points import answers as compiled
from gossipfl.kernels.entry_points import cells as compiled_cells
from gossipfl.kernels.reference import answers as reference
from gossipfl.kernels.reference import cells as reference_cells
from gossipfl.learning.quick.clocks import PHASE_KNOTS
from gossipfl.learning.quick.correction import UNBOUNDED, Correction, Curve, Curves
from gossipfl.runtime import kernels

NOW_S = 1.8e9
MODES = "eco", "boost", "off"
TARGETS = "power", "flow", "state", "is_hot", "is_wet"
CASES = {
    "value": {"target": "power"},
    "values": {"target": ["power", "flow"]},
    "clock": {"target": "power", "clock": ["day"]},
    "line": {"target": "flow", "linear": True, "pieces": 0},
    "layers": {"target": "power", "hidden": [12, 7]},
    "unscaled": {"target": "flow", "standardise": "none", "learning_rate": 1e-6},
    "scale of an example": {"target": "power", "standardise": "example"},
    "classes": {"target": "state"},
    "one logit": {"target": "is_hot", "loss_function": "binary"},
    "labels": {"target": ["is_hot", "is_wet"], "loss_function": "binary"},
}
WITH_QUICK_LAYER = [name for name in CASES if name not in ("layers", "one logit", "labels")]
ODD_CELLS = (
    *(None, math.nan, math.inf, -math.inf, True, False, 0, 7, -999.0, 85.0, 1e12, -1e29, 1e31),
    *(10**40, 10**400, "", "3.5", "n/a", "eco", "ECO", "new", "x" * 200, "on"),
    *(np.float64(2.5), np.float32(2.7), np.int64(3), np.True_, np.float32("nan"), np.uint8(1)),
    *([1.0], {"value": 2.0}, datetime(2027, 1, 1), object()),
)
ODD_KEYS = "note", "time", "AIR", "air [°F]", "air [bar]", "power", "k" * 200, 5, None


def draw_readings(rng):
    return {
        "air [°C]": rng.uniform(0, 30),
        "wind": rng.gamma(2),
        "meter": 5e6 + rng.uniform(0, 9),
        "door": bool(rng.integers(2)),
        "mode": MODES[rng.integers(3)],
    }


@pytest.fixture(scope="module")
def log(tmp_path_factory):
    rng = np.random.default_rng(0)
    lines = [",".join(["time", *draw_readings(rng), *TARGETS])]
    for hour in range(400):
        air, wind, meter, door, mode = draw_readings(rng).values()
        power = np.clip(wind**2 + 3 * door + rng.normal(), 0, 9)
        flow = 2 * air - wind + MODES.index(mode) + rng.normal()
        state = ("low", "mid", "high")[int(air // 10)]
        moment = datetime(2026, 1, 1) + timedelta(hours=hour)
        readings = air, "" if hour % 9 == 0 else wind, meter, door, mode
        targets = power, flow, state, int(air > 15), int(wind > 2)
        lines.append(",".join(map(str, (moment, *readings, *targets))))
    path = tmp_path_factory.mktemp("short") / "log.csv"
    path.write_text("\n".join([*lines, ""]))
    return path


def train(log, **options):
    without = [name for name in TARGETS if name not in np.ravel(options["target"])]
    return gossipfl.train(log, without=without, epochs=3, models=1, **options)


@pytest.fixture(scope="module", params=CASES)
def model(request, log):
    return train(log, **CASES[request.param]).trained


def draw_row(rng):
    row = draw_readings(rng)
    for key in "air [°C]", "wind":
        if rng.random() < 0.3:
            row[key] *= rng.choice([-1, 1]) * 10 ** rng.uniform(0, 2.5)
    keys = [*row]
    if rng.random() < 0.3:
        row[keys[rng.integers(len(keys))]] = ODD_CELLS[rng.integers(len(ODD_CELLS))]
    if rng.random() < 0.2:
        row[ODD_KEYS[rng.integers(len(ODD_KEYS))]] = ODD_CELLS[rng.integers(len(ODD_CELLS))]
    if rng.random() < 0.1:
        row["time"] = NOW_S - rng.uniform(0, 1e6)
    if rng.random() < 0.1:
        del row[keys[rng.integers(len(keys))]]
    keys = [*row]
    return {keys[place]: row[keys[place]] for place in rng.permutation(len(keys))}


def draw_correction(rng, model):
    """Some knots are so far out that the scale mirrors them, and some limits move."""
    schema = model.manifest.schema
    outputs = model.manifest.model().outputs
    knots = np.sort(rng.uniform(0, rng.choice([30, 900]), 5))
    curves = [Curve(0, knots, np.vstack([np.zeros(outputs), rng.normal(size=(4, outputs))]))]
    for rule, places in zip(schema.rules, schema.places, strict=True):
        if rule.kind == "clock":
            heights = rng.normal(size=(len(PHASE_KNOTS), outputs))
            curves.append(Curve(places[0], PHASE_KNOTS, heights, is_clock=True))
    readings = np.full((2, schema.width), np.nan)
    readings[:, 0] = 0, rng.choice([20, 60])
    is_bounded = not schema.classes and rng.random() < 0.5
    return Correction(
        level=rng.normal(size=outputs),
        curves=Curves.of(curves[: rng.integers(4)], outputs),
        readings=readings,
        values=np.tile([[rng.choice([-3.0, 1.0])], [5.0]], outputs),
        bounds=np.tile([[1.0], [8.0]] if is_bounded else UNBOUNDED, outputs),
    )


def ask_by_json(answerer, readings, level=90, **fields):
    try:
        request = json.loads(encode({"readings": readings, "range": level, **fields}))
    except DataError as error:
        return {"error": str(error)}
    return answerer.answer([request], NOW_S)[0][0]


def ask_directly(answerer, readings, level=90):
    try:
        return answerer.answer_rows([readings], level, False, NOW_S)[0]
    except DataError as error:
        return {"error": str(error)}


def assert_alike(first, second, tolerance):
    assert type(first) is type(second)
    if isinstance(first, dict):
        assert [*first] == [*second]
        assert_alike([*first.values()], [*second.values()], tolerance)
    elif isinstance(first, list):
        for own, other in zip(first, second, strict=True):
            assert_alike(own, other, tolerance)
    elif isinstance(first, float):
        assert first == pytest.approx(second, rel=tolerance, abs=tolerance)
    else:
        assert first == second


def without_kernel(model):
    general = open_answerer(model)
    general.assessor = None
    return general


def compare(rng, answerer, whole_model, count):
    """Returns the replies that are no refusals."""
    general = without_kernel(whole_model)
    replies = []
    for _ in range(count):
        readings = draw_row(rng)
        level = [90, 90, 90, 50, 99, 72.5, 96][rng.integers(7)]
        wanted = ask_by_json(general, readings, level)
        assert_alike(ask_by_json(answerer, readings, level), wanted, 1e-4)
        assert_alike(ask_directly(answerer, readings, level), wanted, 1e-4)
        replies.append(wanted)
    return [reply for reply in replies if "error" not in reply]


@pytest.fixture(params=["kernel", "reference"])
def twin(request, monkeypatch):
    is_compiled = request.param == "kernel"
    monkeypatch.setattr(engine, "answers", lambda: compiled if is_compiled else reference)
    monkeypatch.setattr(engine, "cells", lambda: compiled_cells if is_compiled else reference_cells)


def open_answerer(model):
    return Answerer(model, Reader(model.manifest.schema, PLAIN), sure=0.4)


@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize("variant", ["as trained", "without experience", "warm"])
def test_the_kernel_gives_the_answers_of_numpy(model, variant):
    if variant == "without experience":
        model = evolve(model, experience=None)
    elif variant == "warm":  # with the intervals of release 0.8
        intervals = model.experience.intervals
        intervals = intervals and evolve(intervals, edges=None, range_factors=None)
        experience = evolve(model.experience, intervals=intervals)
        model = evolve(model, temperature=1.7, experience=experience)
    replies = compare(np.random.default_rng(1), open_answerer(model), model, 120)
    assert len(replies) > 40
    assert any(reply["missing"] for reply in replies)
    assert any("ignored" in reply for reply in replies)
    assert variant == "without experience" or any(len(x["outside"]) == 2 for x in replies)


@pytest.mark.long
@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize("model", WITH_QUICK_LAYER, indirect=True)
def test_a_correction_beside_the_model_answers_like_one_within_it(model):
    rng = np.random.default_rng(2)
    answerers = CorrectedAnswerers(open_answerer(model))
    for _ in range(12):
        correction = draw_correction(rng, model)
        assert compare(rng, answerers.get(correction), Folding(model).corrected(correction), 15)


@pytest.fixture(scope="module")
def usual(log):
    return train(log, target="flow")


@pytest.mark.usefixtures("twin")
def test_a_correction_that_overflows_is_left_out(usual):
    rng = np.random.default_rng(0)
    plain = open_answerer(usual.trained)
    correction = evolve(draw_correction(rng, usual.trained), level=np.array([1e60]))
    corrected = CorrectedAnswerers(plain).get(correction)
    readings = draw_readings(rng)
    assert_alike(ask_by_json(corrected, readings, 90), ask_by_json(plain, readings, 90), 1e-4)


@pytest.mark.parametrize(
    "more",
    [{}, {"wind": None}, {"wind": -999}, {"mode": "new"}, {"door": "on"}, {"day": date.max}],
    ids=str,
)
def test_no_row_needs_a_table_numpy_or_the_whole_corrected_model(usual, monkeypatch, more):
    rng = np.random.default_rng(0)
    monkeypatch.delattr("gossipfl.jobs.calls.answerer.assess")
    monkeypatch.delattr(Folding, "corrected")
    monkeypatch.delattr(ExampleBuilder, "inputs")
    monkeypatch.delattr(json, "loads")
    answerers = CorrectedAnswerers(open_answerer(usual.trained))
    corrected = answerers.get(draw_correction(rng, usual.trained))
    readings = draw_readings(rng) | more
    (reply,) = corrected.answer_rows([readings], 90, True, NOW_S)
    assert reply["value"] != usual.ask([readings], explain=True)[0]["value"]
    total = reply["baseline"] + sum(reply["contributions"].values())
    assert total == pytest.approx(reply["value"], abs=1e-3)


@pytest.mark.usefixtures("twin")
def test_the_kernel_gives_the_reasons_of_numpy(model):
    rng = np.random.default_rng(3)
    for readings in draw_readings(rng), draw_readings(rng) | {"wind": None, "air [°C]": 90}:
        reply = ask_by_json(open_answerer(model), readings, explain=True)
        wanted = ask_by_json(without_kernel(model), readings, explain=True)
        assert reply["contributions"] == pytest.approx(wanted["contributions"], abs=1e-3)


def draw_logged(rng, has_codes):
    """has_codes: a single row shows them only to a model with a scale."""
    row = draw_readings(rng)
    others = {"air [°C]": (None, -999, 60), "mode": (None, "new", "ECO"), "door": (None,)}
    for key, cells in {**others, "wind": (None, -9999, 40.5)}.items():
        if rng.random() < 0.25:
            row[key] = cells[rng.integers(len(cells))]
    row = {key: None if x in CODES and not has_codes else x for key, x in row.items()}
    air = row.pop("air [°C]")
    moment = datetime.fromtimestamp(NOW_S + rng.integers(10**7), UTC)
    return {"time": moment, "air [°F]": air and (air if air < 0 else 1.8 * air + 32), **row}


@pytest.mark.usefixtures("twin")
def test_one_row_a_list_and_a_file_get_the_same_answers(model, tmp_path):
    rng = np.random.default_rng(4)
    rows = [draw_logged(rng, model.row_scale is not None) for _ in range(80)]
    with (tmp_path / "rows.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([[*rows[0]], *(row.values() for row in rows)])
    builder = ExampleBuilder(model.manifest.schema)
    inputs = builder.read_inputs(tmp_path / "rows.csv", PLAIN, model.row_scale)
    assessment = assess(model, inputs.values, gaps=inputs.gaps)
    # Programs also leave out the names of missing readings.
    rows[::2] = ({key: x for key, x in row.items() if x is not None} for row in rows[::2])
    answerer = open_answerer(model)
    replies = answerer.answer_rows(rows, 90, False, NOW_S)
    assert_alike(replies, [ask_directly(answerer, row) for row in rows], 1e-5)
    for place, reply in enumerate(replies):
        wanted = assessment.of_row(place)
        assert (reply["missing"], reply["outside"]) == ([*wanted.missing], [*wanted.outside])
        if "class" in reply:
            assert reply["probability"] == pytest.approx(wanted.confidence, abs=1e-4)
            continue
        numbers = [reply["value"], *(reply["interval"] or ())]
        others = [wanted.answers[0], *wanted.low[:1], *wanted.high[:1]]
        assert numbers == pytest.approx(others, rel=1e-4, abs=1e-4)
    assert any("mode" in reply["outside"] for reply in replies)
    assert any(len(reply["missing"]) > 1 for reply in replies)


def draw_inputs(rng, model, count):
    """Rows in and far beyond all pieces, of which neighbours share some readings."""
    rows = open_answerer(model).read([draw_readings(rng) for _ in range(count)], NOW_S).inputs
    rows[::3, :2] *= rng.choice([-1, 1], (len(rows[::3]), 2)) * 10 ** rng.uniform(0, 2, 2)
    rows[1::2, 1:] = rows[::2, 1:]
    return rows


@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize("is_chain", [False, True])
def test_the_kernel_gives_the_outputs_of_numpy_for_many_rows(model, is_chain):
    rows = draw_inputs(np.random.default_rng(6), model, 2 * reference.BLOCK_ROWS + 10)
    outputs = RowAssessor.of(model).outputs(rows, is_chain=is_chain)
    wanted = model.outputs(rows)
    assert outputs == pytest.approx(wanted, abs=1e-5 * np.abs(wanted).max().item())


def test_not_even_the_rounding_of_a_prediction_depends_on_other_rows(usual):
    rng = np.random.default_rng(7)
    rows = [draw_readings(rng) | {"wind": 2.0, "mode": "eco", "door": True} for _ in range(50)]
    assert usual.predict(rows).tolist() == [usual.predict(row)[0] for row in rows]


def test_a_large_array_takes_the_kernel_unless_its_numbers_are_too_large(monkeypatch, tmp_path):
    rows = np.random.default_rng(8).normal(size=(TABLE_ROWS_MIN, 3))
    np.savetxt(tmp_path / "log.csv", rows, delimiter=",", header="air,wind,flow", comments="")
    model = gossipfl.train(tmp_path / "log.csv", target="flow", epochs=3, models=1)
    readings = 3 * rows[:, :2]
    readings[5, 0] = np.nan
    wanted = np.concatenate([model.predict(half) for half in np.split(readings, 2)])
    with monkeypatch.context() as patch:
        patch.delattr(UsableModel, "outputs")
        assert model.predict(readings) == pytest.approx(wanted, abs=1e-4)
    monkeypatch.setattr(RowAssessor, "outputs", lambda *_: None)
    assert model.predict(readings) == pytest.approx(wanted, abs=1e-4)


@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize("model", ["unscaled"], indirect=True)
def test_a_row_that_is_too_large_for_the_kernel_leaves_the_others_as_they_are(model):
    rng = np.random.default_rng(9)
    rows = [draw_readings(rng) | more for more in ({}, {"wind": 1e12}, {"wind": None})]
    answerer = open_answerer(model)
    examples = answerer.read(rows, NOW_S)
    assert answerer.assessor.assess(examples.inputs, examples.states, 90) is None
    replies = answerer.answer_rows(rows, 90, False, NOW_S)
    assert_alike(replies, [ask_directly(answerer, row) for row in rows], 1e-4)
    assert [reply["missing"] for reply in replies] == [[], [], ["wind"]]


def test_a_refused_row_leaves_the_others_of_its_list_as_they_are(usual):
    rng = np.random.default_rng(5)
    rows = [draw_row(rng) for _ in range(200)]
    rows = [row for row in rows if not any(type(cell) is object for cell in row.values())]
    rows += [{"wind": None}, "wind", [], [{"wind": 1.0}]]
    answerer = open_answerer(usual.trained)
    replies = answerer.answer_rows(rows, 90, False, NOW_S)
    assert_alike(replies, [ask_directly(answerer, row) for row in rows], 1e-5)
    assert 5 < sum("error" in reply for reply in replies) < 100


@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize(
    "given",
    [
        PLAIN,
        FileFormat(known=KnownFormat(codes=(("air [°C]", 85.0), ("wind", 214748364.7)))),
        FileFormat(missing=(("wind", "99.9"), ("air [°C]", ""))),
        FileFormat(unit=(("wind", "0.1"),)),
    ],
)
def test_a_row_has_the_bits_of_a_table_with_only_that_row(usual, given):
    schema = usual.trained.manifest.schema
    scale = evolve(usual.trained.row_scale, imputer=None)  # estimates differ by rounding
    cells = (*CODES, *np.float32(CODES[:30]).tolist(), 1e-60, 0.1, 70_000.25, None)
    # A table rounds a large number twice, so this one has few decimals.
    usual_row = {"air [°C]": 20.1, "wind": 2.3, "meter": 5e6 + 3.25, "door": 1.0, "mode": "eco"}
    rows = [usual_row | {key: cell} for key in ("air [°C]", "wind", "door") for cell in cells]
    reader = Reader(schema, given)
    examples = reader.read(rows, scale, NOW_S)
    gaps = reader.gaps_of(examples.states)
    for place, row in enumerate(rows):
        wanted = ExampleBuilder(schema).inputs(table_of([row], reader.inputs), given, scale)
        assert examples.inputs[place].tolist() == wanted.values[0].tolist(), row
        assert [name for name in gaps if gaps[name][place]] == [*wanted.gaps], row


def test_objects_get_the_form_that_their_json_has():
    document = {
        1: (np.float32(0.1), np.float64(2), np.int8(3), np.True_, np.arange(2), np.str_("a")),
        None: [HTTPStatus.OK, HTTPMethod.GET, UUID(int=5), Decimal("1.5"), timedelta(1)],
        HTTPMethod.PUT: {2.5: date.min, True: np.datetime64("NaT", "s")},
    }
    assert repr(as_json(document)) == repr(json.loads(encode(document)))
    for wrong in object(), {(1, 2): 3}, {"t": 10**5000}:
        with pytest.raises(DataError, match="no form in JSON"):
            as_json(wrong)


def test_a_node_compiles_the_kernel_before_the_first_question(model, monkeypatch):
    names = []
    monkeypatch.setattr(kernels, "compile_missing", lambda wanted, _: names.extend(wanted))
    kernels.compile_model(model.manifest, None)
    assert {compiled.ROWS_KERNEL.name, compiled_cells.INPUTS_KERNEL.name} <= {*names}


def test_a_model_that_was_asked_can_be_copied_and_given_other_weights(usual):
    readings = draw_readings(np.random.default_rng(0))
    answer = usual.ask(readings)
    assert pickle.loads(pickle.dumps(usual)).ask(readings) == answer
    other = copy.copy(usual)
    assert other.ask(readings) == answer
    other.trained = evolve(usual.trained, parameters=0 * usual.trained.parameters)
    assert other.ask(readings) != answer


def test_other_layers_take_the_general_way(log):
    model = train(log, target="flow", quantise="int8")
    assert RowAssessor.of(model.trained) is None
    assert model.ask(draw_readings(np.random.default_rng(0)))["missing"] == []


def test_the_kernel_refuses_tables_that_do_not_fit(usual, monkeypatch):
    monkeypatch.setattr(engine, "answers", lambda: compiled)
    assessor = RowAssessor.of(usual.trained)
    width = usual.trained.manifest.schema.width
    with pytest.raises(LocalProtocolError, match="equal sizes"):
        assessor.outputs(np.zeros((1, width - 1), np.float32))
    with pytest.raises(LocalProtocolError, match="equal sizes"):
        assessor.assess(np.zeros((1, width), np.float32), np.zeros((1, 2), np.uint8), 90)
    weights = np.zeros((2, width), np.float32)
    units = Units(weights, np.zeros(3), np.zeros((2, 1), np.float32), np.zeros(1, np.float32))
    with pytest.raises(LocalProtocolError, match="equal sizes"):
        assessor.with_units(units).outputs(np.zeros((1, width), np.float32))
