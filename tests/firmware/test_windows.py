"""Devices in clusters with a feature extractor: they never learn from raw windows."""

import ctypes
import subprocess
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.header import device_header, device_module, facts_of
from gossipfl.microcontrollers.library import library_files, write_library
from gossipfl.protocol.devices.messages import HAS_EXTRACTOR, OTHER_EXTRACTOR, STANDARDISES, Hello
from tests.equipment.boards import KINDS
from tests.equipment.window_board import WAV_UNIT, model_for, run_window
from tests.firmware.library import COMPILER, FIRMWARE, NO_COMPILER
from tests.firmware.test_libraries import build_sketch, needs_compilers
from tests.firmware.test_ports import gateway_socket

SRC = FIRMWARE / "src"
COUNTS = np.random.default_rng(0).integers(-3000, 3000, (4, 600, 3)).astype(np.int16)
MODEL = model_for(COUNTS * WAV_UNIT)
SCHEMA = MODEL.manifest.schema
SKETCH = """
#include <GossipFLDevice.h>
#include <stdlib.h>

GossipFLSamples samples;
GossipFLDevice device(samples);
float silence[1800];
int16_t counts[1800] = {100};

void setup() { device.begin("127.0.0.1", PORT, ""); }
void loop()
{
    device.add(silence, "idle");
    device.add(counts, GFL_WAV_UNIT, "busy");
    exit(samples.ring.samples.count != 2 || samples.features[0][1] > -9); // log of the deviation
}
"""
needs_compiler = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)


@pytest.fixture
def compiler(tmp_path: Path) -> list[str]:
    """The command for the cluster of MODEL."""
    (tmp_path / "gossipfl_cluster.h").write_text(device_header(facts_of(MODEL)))
    return [str(COMPILER), "-std=c99", "-ffp-contract=off", f"-I{SRC}", f"-I{tmp_path}"]


@needs_compiler
def test_the_library_computes_features_and_names_wrong_readings(compiler, tmp_path):
    sources = [
        SRC / f"{name}.c" for name in ("window", "signals", "spectrum", "arithmetic", "bytes")
    ]
    subprocess.run([*compiler, "-shared", "-fPIC", *sources, "-o", tmp_path / "w.so"], check=True)
    library, found = ctypes.CDLL(str(tmp_path / "w.so")), np.zeros(SCHEMA.inputs, np.float32)
    floats, integers = library.gfl_window_features, library.gfl_window_features_int16
    floats.restype = integers.restype = ctypes.c_char_p
    window = COUNTS[0] * WAV_UNIT
    assert floats(window.ctypes, found.ctypes) is None
    np.testing.assert_allclose(found, SCHEMA.features_of(window.reshape(1, -1))[0], atol=1e-4)
    first = found.copy()
    assert integers(COUNTS.ctypes, ctypes.c_float(WAV_UNIT), found.ctypes) is None
    np.testing.assert_array_equal(found, first)
    assert b"check their unit" in integers(COUNTS.ctypes, ctypes.c_float(1), found.ctypes)
    window[-1, -1] = np.inf
    assert b"not finite" in floats(window.ctypes, found.ctypes)
    assert np.isnan(found).all()


@pytest.mark.long
def test_both_boards_compute_the_same_bits(tmp_path):
    if missing := [name for kind in KINDS.values() for name in kind.missing()]:
        pytest.skip(f"not installed here: {', '.join(missing)}; run scripts/firmware")
    first, second = (run_window(kind, COUNTS[0], tmp_path).features for kind in KINDS.values())
    window = COUNTS[:1] * WAV_UNIT
    expected = model_for(window).manifest.schema.features_of(window.reshape(1, -1))[0]
    assert first.tobytes() == second.tobytes()
    np.testing.assert_allclose(first, expected, atol=1e-4)


@needs_compiler
def test_a_program_for_raw_windows_does_not_compile(compiler):
    program = Path(__file__).parents[1] / "compatibility/programs/board.c"
    done = subprocess.run([*compiler, "-fsyntax-only", program], capture_output=True, text=True)
    assert done.returncode
    assert "--front-end none" in done.stderr


@needs_compilers
@pytest.mark.long
def test_a_sketch_still_passes_raw_windows(tmp_path):
    write_library(tmp_path / "gossipfl", library_files("arduino", facts_of(MODEL)))
    sketch = tmp_path / "Raw.ino"
    with gateway_socket() as wire:
        sketch.write_text(SKETCH.replace("PORT", str(wire.getsockname()[1])))
        program = build_sketch(tmp_path / "gossipfl", sketch, tmp_path)
        assert subprocess.run([program], timeout=120, check=False).returncode == 0


def test_the_default_feature_extractor_and_micropython_are_refused_with_the_remedy():
    with pytest.raises(ConfigError, match=r"--front-end none.*--front-end small"):
        facts_of(model_for(COUNTS * WAV_UNIT, "full"))
    with pytest.raises(ConfigError, match=r"MicroPython.*--front-end none"):
        device_module(facts_of(MODEL))


@pytest.mark.parametrize("parameters_max", [60_000, 0], ids=["trains", "uploads"])
def test_raw_readings_are_refused_even_if_their_number_fits(parameters_max):
    plan = plan_for(MODEL.manifest, NodeConfig())
    entries = 96 if parameters_max else 1
    sizes = (parameters_max, 2, 1 | STANDARDISES, 0, 16, entries, 320, SCHEMA.inputs, 2)
    raw = Hello(*sizes, 10, 100, 0, bytes(8))
    fitting = evolve(raw, layers_max=raw.layers_max | HAS_EXTRACTOR)
    assert plan.reason_against_rows(raw) == OTHER_EXTRACTOR
    assert plan.reason_against_rows(fitting) is None
    assert evolve(plan, has_extractor=False).reason_against_rows(fitting) == OTHER_EXTRACTOR
    assert fitting.layers == 1
