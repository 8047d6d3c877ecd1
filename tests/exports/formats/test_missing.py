"""Exported models answer as gossipfl does if readings are missing."""

import shutil
from importlib import import_module

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import IntegerModel
from gossipfl.data.preprocessing.arrays import flat_features
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.exports.c_source import c_header
from gossipfl.exports.formats import c_run
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.onnx_file import onnx_file, run_onnx
from gossipfl.exports.formats.parts import answers_from, difference, sample_readings
from gossipfl.exports.formats.tflite_file import run_tflite, tflite_file
from gossipfl.tasks.forecasting.intervals import BINS
from tests.exports.compiled import has_compiler, run_in_c
from tests.exports.formats.models import WITH_GAPS, trained
from tests.exports.formats.test_numpy import run_numpy
from tests.exports.formats.test_numpy_program import load


def in_onnx(model, raw, _):
    """ONNX Runtime, or without it the reference implementation of the standard."""
    pytest.importorskip("onnx", reason="the writer needs gossipfl[onnx]")
    found = run_onnx(onnx_file(model), raw)
    if found is None:
        if isinstance(model, IntegerModel):
            pytest.skip("the reference lacks the operators for integers of this version")
        reference = import_module("onnx.reference").ReferenceEvaluator(onnx_file(model))
        features = raw.reshape(-1, *model.manifest.schema.shape)
        with np.errstate(divide="ignore"):  # in the branch for far readings, which is not taken
            (found,) = reference.run(None, {"features": features})
    return found


def in_litert(model, raw, _):
    pytest.importorskip("ai_edge_litert")
    return run_tflite(tflite_file(model), raw)


def in_tflite_micro(model, raw, _):
    micro = pytest.importorskip("tflite_micro")
    interpreter, found = micro.runtime.Interpreter.from_bytes(tflite_file(model)), []
    for row in raw:
        interpreter.set_input(row.reshape(1, *model.manifest.schema.shape), 0)
        interpreter.invoke()
        found.append(interpreter.get_output(0)[0].copy())
    return np.array(found)


def in_c(model, raw, _):
    if not has_compiler():
        pytest.skip("needs a C compiler")
    offsets = model.manifest.schema.offsets  # C programs subtract them
    return answers_from(model, run_in_c(model, raw - np.resize(offsets or 0, raw.shape)))


def in_python(model, raw, folder):
    return load(model, folder).predict(raw)


def with_gaps(model):
    """(raw readings of which half are NaN, the features that gossipfl makes of each example)."""
    schema, raw = model.manifest.schema, sample_readings(model)[0][:24].copy()
    rows, rng = raw.reshape(-1, schema.width), np.random.default_rng(3)
    for rule, places in zip(schema.rules, schema.places, strict=True):
        rows[:, places.stop - rule.marked : places.stop] = 0
        if rule.kind == "category":  # the last choice is an unknown text
            choices = np.eye(len(rule.values) + 1)[:, :-1]
            rows[:, places.start : places.stop - rule.marked] = rng.choice(choices, len(rows))
        rows[rng.random(len(rows)) < 0.5, places.start : places.stop - rule.marked] = np.nan
    raw[0] = np.nan
    raw[1, schema.width :] = np.nan  # the first row is held across the whole window
    single = [flat_features("test", each[None], schema, model.row_scale) for each in raw]
    return raw, np.concatenate(single)


@pytest.mark.parametrize("name", WITH_GAPS)
@pytest.mark.parametrize("run", [in_onnx, in_litert, in_tflite_micro, in_c, in_python])
def test_missing_readings_are_replaced_as_in_gossipfl(run, name, tmp_path):
    model = WITH_GAPS[name]
    raw, features = with_gaps(model)
    rounds_twice = run is in_tflite_micro and name == "integers"
    assert difference(model, features, run(model, raw, tmp_path)) <= (
        0.05 if rounds_twice else 1e-4
    )


@pytest.mark.long
@pytest.mark.parametrize("name", WITH_GAPS)
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_fast_math_keeps_the_replacements(compiler, name, monkeypatch):
    if not shutil.which(compiler):
        pytest.skip(f"needs {compiler}")
    monkeypatch.setattr(c_run, "COMPILER", compiler)
    model = WITH_GAPS[name]
    raw, features = with_gaps(model)
    raw = raw - np.resize(model.manifest.schema.offsets or 0, raw.shape)
    outputs = c_run.compile_and_run(c_header(model, "net").text.encode(), "net", raw, ["-Ofast"])
    assert difference(model, features, answers_from(model, outputs)) <= 1e-4


def test_npz_files_have_the_replacements():
    model = WITH_GAPS["rows"]
    raw, features = with_gaps(model)
    assert difference(model, features, run_numpy(numpy_file(model), raw)) <= 1e-4
    model = WITH_GAPS["rows with a recipe"]
    raw, features = with_gaps(model)
    assert difference(model, features[:1], run_numpy(numpy_file(model), raw[:1])) <= 1e-4


def test_inputs_of_a_forecast_of_the_next_hours_are_replaced_by_their_means(tmp_path):
    hours = {"windowing": Windowing(horizon=1), "step_s": 3600.0, "ahead": 24}
    hours["errors"] = (1,) * 2 * BINS
    schema = Schema(columns=("load", "outside"), target="load", **hours)
    model = trained((), (schema.inputs,), schema=schema)
    raw = np.full((1, schema.inputs), np.nan, np.float32)
    assert difference(model, model.scale.mean[None], in_python(model, raw, tmp_path)) <= 1e-4


@pytest.fixture(scope="module")
def boiler(tmp_path_factory):
    """A model file whose log has -127 and -99999.992, and whose owner has stated the code 45."""
    rng = np.random.default_rng(0)
    flow = rng.uniform(30, 60, 500).round(1)
    table = np.c_[flow, flow - 8 + rng.normal(size=500), rng.uniform(40, 50, 500), 20 * flow]
    table[::60, 0] = -127
    table[5::60, 1] = -99999.992
    log = tmp_path_factory.mktemp("boiler") / "log.csv"
    np.savetxt(log, table, "%.3f", ",", header="t1,back,air,power", comments="")
    settings = {"missing": ["air=45"], "columns": ["flow=t1"]}
    gossipfl.train(log, target="power", **settings).save(log.with_suffix(".model"))
    return gossipfl.load(log.with_suffix(".model"))


CODED = np.float32([[-127, 47, 41], [55, -99999.992, 41], [55, 47, 45], [45, 37, 41]])
BLANK = np.float32([[np.nan, 47, 41], [55, np.nan, 41], [55, 47, np.nan], [45, 37, 41]])


def in_npz(model, raw, _):
    return run_numpy(numpy_file(model), raw)


@pytest.mark.parametrize("run", [in_onnx, in_litert, in_tflite_micro, in_c, in_python, in_npz])
def test_the_codes_of_a_model_are_missing_in_its_exports(run, boiler, tmp_path):
    assert run(boiler.trained, CODED, tmp_path) == pytest.approx(
        run(boiler.trained, BLANK, tmp_path)
    )


def test_the_codes_of_a_model_are_missing_in_its_predictions(boiler, tmp_path):
    names = boiler.trained.manifest.schema.row_columns
    expected = pytest.approx(boiler.predict(BLANK), rel=1e-5)
    np.savetxt(tmp_path / "new.csv", CODED, "%.3f", ",", header=",".join(names), comments="")
    assert boiler.predict(CODED) == expected
    assert boiler.predict(tmp_path / "new.csv") == expected
    rows = [dict(zip(names, row, strict=True)) for row in CODED.tolist()]
    with pytest.warns(UserWarning, match="is missing"):
        assert np.ravel([boiler.predict(row) for row in rows]) == expected


@pytest.mark.parametrize("first", ["first.npz", "first.onnx"])
def test_the_codes_of_an_export_outlast_loading_saving_and_exporting(boiler, tmp_path, first):
    if first.endswith("onnx"):
        pytest.importorskip("onnx")
    boiler.export(tmp_path / first)
    gossipfl.load(tmp_path / first).save(tmp_path / "saved.model")
    gossipfl.load(tmp_path / "saved.model").export(tmp_path / "second.npz")
    header = ",".join(boiler.trained.manifest.schema.row_columns)
    np.savetxt(tmp_path / "new.csv", CODED, "%.3f", ",", header=header, comments="")
    for name in (first, "saved.model", "second.npz"):
        model = gossipfl.load(tmp_path / name)
        expected = pytest.approx(model.predict(BLANK), rel=1e-5)
        assert model.predict(CODED) == expected
        assert model.predict(tmp_path / "new.csv") == expected


@pytest.mark.parametrize("name", ["rows", "rows with a recipe"])
def test_a_loaded_npz_file_reads_the_columns_of_its_model(name, tmp_path):
    model = WITH_GAPS[name]
    (tmp_path / "model.npz").write_bytes(numpy_file(model))
    loaded = gossipfl.load(tmp_path / "model.npz").trained
    assert loaded.manifest.schema == model.manifest.schema
    _, features = with_gaps(model)
    assert difference(model, features, answers_from(loaded, loaded.outputs(features))) <= 1e-4


def test_a_loaded_npz_file_answers_as_its_model_for_missing_readings(boiler, tmp_path):
    boiler.export(tmp_path / "model.npz")
    header = ",".join(boiler.trained.manifest.schema.row_columns)
    np.savetxt(tmp_path / "new.csv", CODED, "%.3f", ",", header=header, comments="")
    for rows in (BLANK, CODED, tmp_path / "new.csv"):
        found = gossipfl.load(tmp_path / "model.npz").predict(rows)
        assert found == pytest.approx(boiler.predict(rows), rel=1e-4)


def test_an_npz_file_without_a_description_keeps_its_codes(boiler, tmp_path):
    boiler.export(tmp_path / "new.npz")
    with np.load(tmp_path / "new.npz", allow_pickle=False) as file:
        np.savez(tmp_path / "old.npz", **{x: file[x] for x in file if x != "gossipfl"})
    model = gossipfl.load(tmp_path / "old.npz")
    assert model.predict(CODED) == pytest.approx(model.predict(BLANK), rel=1e-5)
