"""Exported headers compile for 8-bit AVR boards, or say that they need 32 bits."""

import shutil
import subprocess

import numpy as np
import pytest

import gossipfl
from gossipfl.exports.c_source import c_header
from gossipfl.learning.models.layers import Dense, ReLU
from tests.exports.formats.models import WITH_GAPS, trained
from tests.exports.formats.test_signal_graph import model_and_windows
from tests.tasks.forecasting.test_export import some_model

pytestmark = pytest.mark.skipif(not shutil.which("avr-g++"), reason="needs gcc-avr and avr-libc")

SKETCH = """
#define NET_OFFSETS_SUBTRACTED
#include "net.h"
float features[NET_FEATURES], outputs[NET_OUTPUTS];
uint32_t column;
int main() { %s; }
"""
SMALL = {**WITH_GAPS, "rounded": trained((Dense(8), ReLU()), (6,), quantise="int8")}


def errors_for_mega(model, folder, call="net_run(features, outputs)"):
    (folder / "net.h").write_text(c_header(model, "net").text)
    (folder / "sketch.cpp").write_text(SKETCH % call)
    flags = ["-Os", "-std=gnu++11", "-mmcu=atmega2560", "-Wall", "-Werror"]
    command = ["avr-g++", *flags, "sketch.cpp", "-o", "sketch.elf"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stderr


@pytest.mark.parametrize("name", SMALL)
def test_small_models_compile(name, tmp_path):
    assert errors_for_mega(SMALL[name], tmp_path) == ""


@pytest.mark.long
def test_a_model_for_anomalies_compiles(tmp_path):
    rows = np.random.default_rng(1).normal([20, 50], [0.2, 1], (1300, 2))
    rows[:, 0] += 2 * np.sin(np.arange(1300) / 8)
    path = tmp_path / "pump.csv"
    np.savetxt(path, rows, "%.2f", ",", header="temperature,humidity", comments="")
    model = gossipfl.train(path, anomalies=True).trained
    assert errors_for_mega(model, tmp_path, "outputs[0] = net_judge(features, &column)") == ""


def test_a_small_feature_extractor_compiles(tmp_path):
    model, _ = model_and_windows("small", 100, 1)
    assert errors_for_mega(model, tmp_path) == ""


def test_a_forecast_says_that_it_needs_32_bits(tmp_path):
    model = some_model(3600, 1, "kW", blended=True, int8=False)
    assert "needs a 32-bit processor" in errors_for_mega(model, tmp_path)
