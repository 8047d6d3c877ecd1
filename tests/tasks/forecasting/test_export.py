"""Exported models make the forecast of `gossipfl predict` from the recent history."""

import csv
import io
import runpy
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from click.testing import CliRunner

import gossipfl
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cli.main import gossipfl as command
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.c_source import c_header
from gossipfl.exports.export import export_model
from gossipfl.exports.formats.c_run import COMPILER
from gossipfl.exports.formats.tflite_file import run_tflite
from gossipfl.exports.imports.importing import import_model
from gossipfl.exports.imports.onnx_reader import runtime_for
from gossipfl.learning.models.layers import Dense, ReLU
from gossipfl.tasks.forecasting.forecasts import forecast
from gossipfl.tasks.forecasting.intervals import count_errors
from gossipfl.tasks.forecasting.series import Series
from tests.exports.compiled import WARNINGS, has_compiler
from tests.exports.formats.models import trained
from tests.exports.formats.test_numpy import run_numpy

MAIN = """
#include <stdio.h>
#include <stdlib.h>
#include "model.h"

int main(int count, char **words)
{
    static float found[NET_STEPS][3];
    size_t steps = (size_t)atol(words[count - 2]), numbers = (steps + NET_STEPS) * NET_KNOWN;
    float *history = (float *)malloc(4 * steps);
    float *known = numbers ? (float *)malloc(4 * numbers) : NULL;
    if (fread(history, 4, steps, stdin) != steps)
        return 1;
    if (known && fread(known, 4, numbers, stdin) != numbers)
        return 1;
    if (net_forecast(history, (int32_t)steps, known, atoll(words[count - 1]), found))
        fwrite(found, sizeof found, 1, stdout);
    free(history), free(known);
    return 0;
}
"""
Forecaster = Callable[[np.ndarray, np.datetime64, np.ndarray], np.ndarray]


def in_c(model: UsableModel, folder: Path, level: str = "-O1") -> Forecaster:
    """It returns no rows if the function refuses."""
    if not has_compiler():
        pytest.skip("needs a C compiler")
    (folder / "model.h").write_text(c_header(model, "net").text)
    (folder / "main.c").write_text(MAIN)
    flags = ("-std=c99", level, *WARNINGS)
    subprocess.run([COMPILER, *flags, "main.c", "-o", "main", "-lm"], cwd=folder, check=True)

    def run(history: np.ndarray, begin: np.datetime64, known: np.ndarray) -> np.ndarray:
        given = np.concatenate([history, known.ravel()]).astype(np.float32).tobytes()
        words = [folder / "main", str(len(history)), str(begin.astype("M8[s]").astype(int))]
        done = subprocess.run(words, input=given, capture_output=True, check=True)
        return np.frombuffer(done.stdout, np.float32).reshape(-1, 3)

    return run


def in_python(model: UsableModel, folder: Path) -> Any:
    export_model(model, folder / "home.py")
    return runpy.run_path(str(folder / "home.py"))["forecast"]


def beside(ending: str, run: Callable[[bytes, np.ndarray], Any]) -> Callable[..., Forecaster]:
    def load(model: UsableModel, folder: Path) -> Forecaster:
        for package in {"onnx": ["onnx"], "tflite": ["tflite", "ai_edge_litert"]}.get(ending, []):
            pytest.importorskip(package)
        assert "home_wrapper.py, forecast()" in export_model(model, folder / f"home.{ending}")[-1]
        program = runpy.run_path(str(folder / "home_wrapper.py"))
        program["forecast"].func.__globals__["N"] = None  # only the file has the network now
        content = (folder / f"home.{ending}").read_bytes()
        return lambda *given: program["forecast"](*given, network=lambda x: run(content, x))

    return load


FORMATS = {
    "c": in_c,
    "python": in_python,
    "onnx": beside("onnx", lambda content, x: runtime_for(content).run(x)),
    "tflite": beside("tflite", run_tflite),
    "npz": beside("npz", run_numpy),
}


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, np.ndarray]:
    """A folder with a trained model and its file, whose columns also are in the array."""
    rng, hours, folder = np.random.default_rng(0), 24 * 24 + 5, tmp_path_factory.mktemp("home")
    outdoor = np.repeat(rng.normal(0, 5, 30), 24)[: hours + 30].round(2)
    power = 3000 + 900 * np.sin(np.arange(len(outdoor)) * np.pi / 12) - 150 * outdoor
    power = (power + rng.normal(0, 200, len(power))).round()
    times = np.datetime64("2026-01-05T00:00") + np.arange(len(power)) * np.timedelta64(1, "h")
    cells = [*power[:hours], *[""] * 30]
    lines = (
        f"{time},{cell},{more}" for time, cell, more in zip(times, cells, outdoor, strict=True)
    )
    (folder / "home.csv").write_text("\n".join(["time,power,outdoor", *lines]) + "\n")
    model = gossipfl.train(folder / "home.csv", target="power", ahead=30, known="outdoor")
    model.save(folder / "home.model")
    return folder, np.column_stack([power, outdoor])


@pytest.mark.long
@pytest.mark.parametrize("name", FORMATS)
def test_every_format_gives_the_forecast_of_predict(
    name: str,
    home: tuple[Path, np.ndarray],
    tmp_path: Path,
) -> None:
    folder, columns = home
    words = ["predict", str(folder / "home.csv"), "--model", str(folder / "home.model")]
    printed = CliRunner().invoke(command, words, catch_exceptions=False).stdout
    _, *rows = csv.reader(io.StringIO(printed))
    exported = FORMATS[name](gossipfl.load(folder / "home.model").trained, tmp_path)
    found = exported(columns[:-30, 0], np.datetime64(rows[0][0]), columns[:, 1:])
    # The command prints four digits.
    np.testing.assert_allclose(found, np.array([row[1:] for row in rows], float), rtol=6e-4)


def some_model(step_s: int, known: int, unit: str, *, blended: bool, int8: bool) -> UsableModel:
    """Its network has random numbers, so that each of its inputs matters."""
    names = ("load", *"abc"[:known])
    errors = count_errors(np.random.default_rng(0).normal(0.2, 1, 10_000)).astype(int).tolist()
    schema = Schema(
        columns=names,
        target="load",
        target_units=(unit,),
        recipe=[ColumnRule(offset=70_000.0 * (name == "b")) for name in names],
        windowing=Windowing(horizon=1),
        step_s=float(step_s),
        ahead=2 * 86_400 // step_s,
        errors=2 * errors,
        kinds=[(name, "level") for name in names if blended],
    )
    options = {"quantise": "int8"} if int8 else {}
    model: TrainedModel = trained((Dense(6), ReLU()), (schema.inputs,), schema=schema, **options)
    assert model.scale is not None
    model.scale.mean[:], model.scale.inverse_deviation[:] = 0, 0.2
    return model.integers() if int8 else model


def histories(slots: int, known: int) -> dict[str, tuple[np.ndarray, np.ndarray]]:
    """(history, covariates without their offsets), which take all branches of the baseline."""
    rng, found = np.random.default_rng(slots + known), {}
    for name, days in {
        **{"week": 7, "short": 11, "load": 40, "gaps": 35, "outage": 30, "holiday": 33},
        **{"new level": 31, "solar": 45, "production": 20, "net": 21, "constant": 15},
        **{"one time missing": 16, "first frost": 95, "percent": 14, "tank": 30, "battery": 26},
    }.items():
        count = days * slots + (name != "week") * int(rng.integers(slots))
        steps = np.arange(count + 2 * slots)
        weather = rng.normal(0, 4, (days + 4, known))[steps // slots]
        weather += rng.normal(0, 0.5, weather.shape)
        if name == "first frost":
            weather[: 10 * slots] -= 15
            weather[count:] -= 20
        wave = np.sin(steps / slots * 2 * np.pi)
        values = 5 + wave + 0.8 * (steps // slots % 7 == 2) + 0.1 * np.abs(weather - 2).sum(1)
        values = (values + rng.normal(0, 0.3, len(steps)))[:count]
        sun = (np.maximum(wave - 0.1, 0) * rng.uniform(1, 4, days + 4)[steps // slots])[:count]
        values = {"solar": sun, "production": -sun, "net": values - 6}.get(name, values)
        if name == "gaps":
            values[:-1][rng.random(count - 1) < 0.2] = np.nan
            weather[rng.random(weather.shape) < 0.1] = np.nan
            weather[-slots:] = np.nan
        elif name == "outage":
            values[: 2 * slots] = values[-4 * slots : -3] = np.nan
            values[-9 * slots : -8 * slots] = np.nan
        elif name == "holiday":
            values[-8 * slots :] = 0.5
        elif name == "new level":
            values[-5 * slots :] += 4
        elif name == "constant":
            values[:] = 2
        elif name == "one time missing":
            values[-2::-slots] = np.nan
        elif name == "percent":
            values = np.minimum(16 * values, 100)
        elif name == "tank":
            values = 95 - np.cumsum(values) / slots % 70
            values[:-1][rng.random(count - 1) < 0.1] = np.nan
        elif name == "battery":
            values = np.round(80 - steps[:count] / slots / 4)
        # In eighths, which float32 also holds beside an offset.
        found[name] = values.astype(np.float32).astype(float), np.round(8 * weather) / 8
    return found


@pytest.mark.long
@pytest.mark.parametrize(
    ("step_s", "known", "unit", "blended", "int8"),
    [
        (3600, 0, "kW", True, False),
        (7200, 3, "%", True, False),
        (1800, 0, "°C", True, True),
        (14_400, 1, "", True, False),
        (3600, 2, "", False, False),
    ],
)
@pytest.mark.parametrize("name", ["c", "python"])
def test_all_kinds_of_histories_give_the_same_forecast(
    name: str, step_s: int, known: int, unit: str, blended: bool, int8: bool, tmp_path: Path
) -> None:
    model = some_model(step_s, known, unit, blended=blended, int8=int8)
    exported, first = FORMATS[name](model, tmp_path), 1_770_000_000 // step_s + 1
    offsets = np.array([0, 70_000, 0][:known])
    for kind, (history, weather) in histories(86_400 // step_s, known).items():
        values = np.append(history, np.full(len(weather) - len(history), np.nan))
        series = Series(first, step_s, values, weather, np.arange(len(values)))
        if kind == "outage" and not blended:
            continue
        expected = forecast(model, series)
        found = exported(history, expected.times[0], weather + offsets)
        wanted = np.column_stack([expected.values, expected.low, expected.high])
        np.testing.assert_allclose(found, wanted, rtol=1e-5, atol=1e-5, err_msg=kind)


def test_unusable_histories_are_refused(tmp_path: Path) -> None:
    model = some_model(3600, 0, "", blended=True, int8=False)
    c, python = in_c(model, tmp_path), in_python(model, tmp_path)
    week, begin = np.arange(168.0), np.datetime64("2026-03-01T14:00")
    for history, time in [
        (week[1:], begin),
        (np.append(week, np.nan), begin),
        (np.where(week % 3 == 0, np.nan, week), begin),
        (week, begin + np.timedelta64(30, "m")),
    ]:
        assert not len(c(history, time, np.zeros(0)))
        with pytest.raises(ValueError, match=r"most readings of a week|local time of a step"):
            python(history, time)
    with pytest.raises(ValueError, match=r"known is \[n \+ 48, 0\]"):
        python(week, begin, np.zeros((168, 1)))


def test_the_python_module_needs_only_numpy(tmp_path: Path) -> None:
    export_model(some_model(3600, 0, "", blended=True, int8=True), tmp_path / "home.py")
    lines = (
        "import sys, home",
        "assert home.forecast(range(200), '2026-03-01 14:00').shape == (home.STEPS, 3)",
        "assert not {'gossipfl', 'attrs'} & set(sys.modules)",
    )
    subprocess.run([sys.executable, "-c", "\n".join(lines)], cwd=tmp_path, check=True)


def test_the_python_module_also_suits_python_3_11(tmp_path: Path) -> None:
    pytest.importorskip("ruff")
    export_model(some_model(3600, 1, "", blended=True, int8=True), tmp_path / "home.py")
    # It finds newer syntax, and annotations that an older Python evaluates too early.
    check = "ruff", "check", "--isolated", "--target-version", "py311", "--select", "F821"
    subprocess.run([sys.executable, "-m", *check, "home.py"], cwd=tmp_path, check=True)


def test_a_program_of_the_user_is_not_overwritten(tmp_path: Path) -> None:
    model = some_model(3600, 0, "", blended=True, int8=False)
    for _ in range(2):
        export_model(model, tmp_path / "home.npz")
    (tmp_path / "home_wrapper.py").write_text("print('mine')")
    with pytest.raises(ConfigError, match=r"home_wrapper\.py would be overwritten"):
        export_model(model, tmp_path / "home.npz")


def test_an_imported_file_gives_the_same_forecast(
    home: tuple[Path, np.ndarray], tmp_path: Path
) -> None:
    pytest.importorskip("onnx")
    model, columns = gossipfl.load(home[0] / "home.model").trained, home[1]
    export_model(model, tmp_path / "home.onnx")
    series = Series(0, 3600.0, columns[:, 0], columns[:, 1:], np.arange(len(columns)))
    both = (forecast(each, series) for each in (model, import_model(tmp_path / "home.onnx").model))
    np.testing.assert_array_equal(*([each.values, each.low] for each in both))


@pytest.mark.long
def test_fast_math_of_gcc_gives_the_same_forecast_from_a_history_with_gaps(
    home: tuple[Path, np.ndarray], tmp_path: Path
) -> None:
    if not has_compiler() or b"Free Software" not in subprocess.check_output(["cc", "--version"]):
        pytest.skip("needs GCC")
    model, rows = gossipfl.load(home[0] / "home.model").trained, home[1].copy()
    rows[400:420] = rows[-3] = np.nan
    given = rows[:-30, 0], np.datetime64("2026-01-29T05:00"), rows[:, 1:]
    exact = in_c(model, tmp_path)(*given)
    assert exact.shape == (30, 3)
    np.testing.assert_allclose(in_c(model, tmp_path, "-Ofast")(*given), exact, rtol=1e-4)
