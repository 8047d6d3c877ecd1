"""Exported headers compute the feature extractor like gossipfl."""

import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossipfl.exports.c_source import c_header
from gossipfl.exports.export import export_model
from gossipfl.exports.formats.c_run import COMPILER, compile_and_run
from gossipfl.kernels.reference.signals import signal_features
from tests.equipment.window_board import WAV_UNIT, model_for
from tests.exports.compiled import WARNINGS, has_compiler

pytestmark = pytest.mark.skipif(not has_compiler(), reason="no C compiler here (cc)")
FEATURES = """
#include <stdio.h>
#include "net.h"

int main(void)
{
    static float window[NET_FEATURES];
    const struct net_front_signal signal = {net_read_floats, window, 1};
    (void)net_run;
    while (fread(window, sizeof window, 1, stdin) == 1) {
        net_front_signal_features(&net_plan, &signal, net_work, net_a);
        fwrite(net_a, sizeof net_a, 1, stdout);
    }
    return 0;
}
"""
INTEGERS = """
#include <stdio.h>
#include "net.h"
#include "other.h"

int main(void)
{
    static int16_t window[NET_FEATURES];
    float outputs[2][NET_OUTPUTS];
    while (fread(window, sizeof window, 1, stdin) == 1) {
        net_run_int16(window, NET_WAV_UNIT, outputs[0]);
        other_run_int16(window, OTHER_WAV_UNIT, outputs[1]);
        fwrite(outputs, sizeof outputs, 1, stdout);
    }
    return 0;
}
"""


def noise(rows: int, channels: int) -> np.ndarray:
    """Four windows whose channels are related."""
    rng = np.random.default_rng(rows)
    steps = rng.normal(0, 0.02, (4, rows + 1, channels))
    return (steps[:, 1:] + steps[:, :-1, ::-1] ** 2 * 30).astype(np.float32)


def unusual(usual: np.ndarray) -> np.ndarray:
    """Silence, a constant, a tone, a click, a small wave on a large constant, and extremes."""
    tone = 0.3 * np.sin(0.7 * np.arange(usual.size).reshape(usual.shape))
    click, extreme = np.zeros((2, *usual.shape))
    click[len(usual) // 3], extreme[0], extreme[5] = 1, 3e38, -3e38
    return np.array([0 * usual, 0 * usual + 9.81, tone, click, usual + 1000, extreme], np.float32)


def run(folder: Path, program: str, windows: np.ndarray, *command: str) -> np.ndarray:
    (folder / "main.c").write_text(program)
    subprocess.run([*command, *WARNINGS, "main.c", "-o", "main"], cwd=folder, check=True)
    done = subprocess.run([folder / "main"], input=windows.tobytes(), stdout=-1, check=True)
    return np.frombuffer(done.stdout, np.float32).reshape(len(windows), -1)


@pytest.mark.long
@pytest.mark.parametrize(
    ("rows", "channels", "form"),
    [
        (16, 1, "full"),
        (200, 6, "small"),
        (8000, 1, "small"),
        pytest.param(65, 11, "full", marks=pytest.mark.long),
        pytest.param(1025, 2, "full", marks=pytest.mark.long),
        pytest.param(65_536, 1, "small", marks=pytest.mark.long),
    ],
)
def test_features_agree_and_stay_in_their_buffers(rows, channels, form, tmp_path):
    usual = noise(rows, channels)
    model, windows = model_for(usual, form), np.concatenate([usual, unusual(usual[0])])
    (tmp_path / "net.h").write_text(c_header(model, "net").text)
    found = run(tmp_path, FEATURES, windows, COMPILER, "-std=c99", "-fsanitize=address,undefined")
    expected = np.empty_like(found)
    signal_features(model.manifest.schema.extractor.plan, windows, expected)
    np.testing.assert_allclose(found[:4], expected[:4], atol=1e-4)
    np.testing.assert_allclose(found[4:-1], expected[4:-1], atol=5e-3, rtol=1e-6)
    assert np.isfinite(found[-1]).all()


def test_a_missing_reading_is_the_previous_one_also_with_fast_math():
    windows = noise(100, 3)
    model, gaps = model_for(windows), windows.copy()
    gaps[:, 40:43, 1], windows[:, 40:43, 1] = np.nan, windows[:, 39:40, 1]
    header = c_header(model, "net").text.encode()
    found = compile_and_run(header, "net", gaps.reshape(4, -1), ["-O1", "-ffast-math"])
    expected = model.outputs(model.manifest.schema.features_of(windows.reshape(4, -1)))
    np.testing.assert_allclose(found, expected, atol=1e-4)


@pytest.mark.skipif(not shutil.which("c++"), reason="no C++ compiler here (c++)")
def test_a_sketch_passes_the_integers_of_wav_files_to_two_models(tmp_path):
    counts = (noise(300, 1) / WAV_UNIT).astype(np.int16)
    windows, expected = counts * WAV_UNIT, []
    for name, form in (("net", "small"), ("other", "full")):
        model = model_for(windows, form)
        (tmp_path / f"{name}.h").write_text(c_header(model, name).text)
        expected.append(model.outputs(model.manifest.schema.features_of(windows.reshape(4, -1))))
    found = run(tmp_path, INTEGERS, counts, "c++", "-std=c++17", "-xc++")
    np.testing.assert_allclose(found, np.hstack(expected), atol=1e-3)


@pytest.mark.long
def test_the_export_compares_raw_windows_and_states_rate_and_size(tmp_path):
    lines = export_model(model_for(noise(64, 2), "full"), tmp_path / "net.h")
    assert float(lines[1].split("at most ")[1].split()[0]) < 1e-3
    text = (tmp_path / "net.h").read_text()
    assert "each of 64 rows at 100 Hz" in text
    assert '"x1", usually 0.01' in text
