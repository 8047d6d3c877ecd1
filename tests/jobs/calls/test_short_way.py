"""The kernel for plain rows gives the answers and warnings of the general code, within rounding."""

import copy
import json
import math
import pickle
from datetime import datetime, timedelta

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.answers.assessing.one_row import RowAssessor, Units
from gossipfl.data.cleaning.codes import CODES
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.plain_rows import PlainRows
from gossipfl.errors import DataError, LocalProtocolError
from gossipfl.jobs.answering.quick.folding import Folding
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.client import encode
from gossipfl.jobs.calls.present import CorrectedAnswerers
from gossipfl.jobs.calls.reading import Reader
from gossipfl.kernels import engine
from gossipfl.kernels.entry_points import answers as compiled
from gossipfl.kernels.reference import answers as reference
from gossipfl.learning.quick.clocks import PHASE_KNOTS
from gossipfl.learning.quick.correction import UNBOUNDED, Correction
from gossipfl.learning.quick.curves import Curve, Curves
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
    *(10**40, 10**5000, "", "3.5", "n/a", "eco", "ECO", "new", "x" * 200, "x" * 300_000),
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


def ask_by_json(answerer, readings, level):
    try:
        request = json.loads(encode({"readings": readings, "range": level}))
    except DataError as error:
        return {"error": str(error)}
    return answerer.answer([request], NOW_S)[0][0]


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


def compare(rng, short, whole_model, count):
    """Returns the replies of the short way."""
    general = Answerer(whole_model, Reader(whole_model.manifest.schema, PLAIN), sure=0.4)
    general.assessor = None
    replies = []
    for _ in range(count):
        readings = draw_row(rng)
        level = [90, 90, 90, 50, 99, 72.5, 96, 100, True][rng.integers(9)]
        wanted = ask_by_json(general, readings, level)
        assert_alike(ask_by_json(short, readings, level), wanted, 1e-4)
        if reply := short.answer_plain(readings, level, NOW_S):
            assert_alike(reply, wanted, 1e-4)
            replies.append(reply)
    return replies


@pytest.fixture(params=[compiled, reference], ids=["kernel", "reference"])
def twin(request, monkeypatch):
    monkeypatch.setattr(engine, "answers", lambda: request.param)


def open_answerer(model):
    return Answerer(model, Reader(model.manifest.schema, PLAIN), sure=0.4)


@pytest.mark.usefixtures("twin")
@pytest.mark.parametrize("variant", ["as trained", "without experience", "warm"])
def test_both_ways_give_the_same_answers(model, variant):
    if variant == "without experience":
        model = evolve(model, experience=None)
    elif variant == "warm":  # with the intervals of release 0.8
        intervals = model.experience.intervals
        intervals = intervals and evolve(intervals, edges=None, range_factors=None)
        experience = evolve(model.experience, intervals=intervals)
        model = evolve(model, temperature=1.7, experience=experience)
    replies = compare(np.random.default_rng(1), open_answerer(model), model, 120)
    assert len(replies) > 40
    assert any("ignored" in reply for reply in replies)
    assert variant == "without experience" or any(len(x["outside"]) == 2 for x in replies)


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
    assert corrected.answer_plain(readings, 90, NOW_S) is None
    assert_alike(ask_by_json(corrected, readings, 90), ask_by_json(plain, readings, 90), 1e-4)


def test_a_plain_row_needs_neither_the_arrays_nor_the_whole_corrected_model(usual, monkeypatch):
    rng = np.random.default_rng(0)
    monkeypatch.delattr("gossipfl.jobs.calls.answerer.assess")
    monkeypatch.delattr(Folding, "corrected")
    answerers = CorrectedAnswerers(open_answerer(usual.trained))
    corrected = answerers.get(draw_correction(rng, usual.trained))
    readings = draw_readings(rng)
    assert corrected.answer_plain(readings, 90, NOW_S)["value"] != usual.ask(readings)["value"]


@pytest.mark.parametrize("known", [(), (("air [°C]", 85.0),)])
def test_a_possible_code_means_what_it_means_in_a_table(usual, monkeypatch, known):
    given = FileFormat(known=KnownFormat(codes=known))
    answerer = Answerer(usual.trained, Reader(usual.trained.manifest.schema, given))
    rng = np.random.default_rng(0)
    rows = [draw_readings(rng) | {key: x} for key in ("air [°C]", "wind", "door") for x in CODES]
    replies = [answerer.answer_plain(row, 90, NOW_S) for row in rows]
    assert replies[CODES.index(99.9)]["outside"] == ["air [°C]"]
    monkeypatch.setattr(PlainRows, "convert", lambda *_: None)
    for row, reply in zip(rows, replies, strict=True):
        if reply is not None:
            assert_alike(reply, ask_by_json(answerer, row, 90), 1e-4)


def test_a_switch_is_rounded_as_in_a_table(usual, monkeypatch):
    readings = draw_readings(np.random.default_rng(0)) | {"door": 1e-60}
    reply = usual.ask(readings)
    monkeypatch.setattr(PlainRows, "convert", lambda *_: None)
    assert_alike(reply, usual.ask(readings), 1e-4)


def test_a_node_compiles_the_kernel_before_the_first_question(model, monkeypatch):
    names = []
    monkeypatch.setattr(kernels, "compile_missing", lambda wanted, _: names.extend(wanted))
    kernels.compile_model(model.manifest, None)
    assert compiled.ROW_KERNEL.name in names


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
        assessor.assess([0.0] * (width - 1), 90)
    weights = np.zeros((2, width), np.float32)
    units = Units(weights, np.zeros(3), np.zeros((2, 1), np.float32), np.zeros(1, np.float32))
    with pytest.raises(LocalProtocolError, match="equal sizes"):
        assessor.with_units(units).assess([0.0] * width, 90)
