"""Predictions in 8-bit integers follow the rules of gossipfl/learning/int8/inference.py."""

import ctypes
import shutil
import time
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossipfl.exports.c_source import c_header
from gossipfl.exports.formats.parts import sample_rows
from gossipfl.learning.int8.inference import Int8Model
from gossipfl.learning.models.layers import Conv2D, Dense, MaxPool2D, ReLU
from gossipfl.learning.models.quantised import quantised
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.microcontrollers.samples import write_rows
from tests.equipment.boards import KINDS, running
from tests.equipment.boards import build as build_board
from tests.exports.formats.models import ABC, trained
from tests.firmware.conftest import Build
from tests.firmware.device import Device, c_devices, wire_for
from tests.firmware.library import SMALL, Firmware, Floats, Sizes, pointer

SIZES = Sizes(layers=3)
BITS = 18  # GFL_INT8_BITS
NUMBERS = ctypes.c_int32 * SIZES.units


class Small(ctypes.Structure):
    """struct gfl_int8. Its last field is larger in C."""

    _fields_ = (
        ("layers", ctypes.c_uint32),
        ("widths", ctypes.c_uint16 * (SIZES.layers + 1)),
        ("digest", ctypes.c_uint8 * 8),
        ("exponents", ctypes.c_int8 * SIZES.layers),
        ("multipliers", NUMBERS),
        ("biases", NUMBERS),
        ("weights", ctypes.c_int8 * (SIZES.parameters + 2 * SIZES.units)),
        ("codes", ctypes.c_int16 * (SIZES.inputs + 3)),
        ("features", ctypes.c_float * SIZES.inputs),
    )


def copied(firmware: Firmware, widths: tuple[int, ...], x: Floats) -> Small:
    small = Small()
    firmware.c.gfl_int8_copy(ctypes.byref(small), ctypes.byref(firmware.model(*widths)), pointer(x))
    return small


def reference(small: Small, widths: tuple[int, ...], features: Floats) -> Floats:
    """The outputs of the model in `small` for one row. The steps of activations depend on it."""
    largest = np.abs(features).max()
    bits = min(BITS, 6 - int(np.floor(np.log2(largest)))) if largest else BITS
    arrays: dict[str, Any] = {"step": np.array([2.0**-bits], "<f4")}
    codes = np.clip(np.rint(features * 2.0**bits), -127, 127).astype(np.int64)
    weights, unit = np.array(small.weights), 0
    for layer, (width, units) in enumerate(pairwise(widths)):
        room = -(-width // 4) * 4
        rows = weights[: units * room].reshape(units, -1, 4)[:, :, [0, 2, 1, 3]].reshape(units, -1)
        weights, own = weights[units * room :], slice(unit, unit + units)
        assert not rows[:, width:].any()
        multipliers, unit = np.array(small.multipliers[own], "<i4"), unit + units
        biases = np.array(small.biases[own], "<i4") >> min(31, BITS - bits)
        arrays |= {f"weights{layer}": rows[:, :width].copy(), f"biases{layer}": biases}
        bits -= small.exponents[layer]
        if layer + 2 == len(widths):
            steps = multipliers.astype(np.float32) * np.float32(2.0 ** (-31 - bits))
            arrays[f"steps{layer}"] = steps
            break
        sums = rows[:, :width].astype(np.int64) @ codes + biases
        most = max(0, int((sums * multipliers >> 32).max()))
        shift = max(1, most.bit_length() - 8, bits - 1 - BITS)
        codes = np.clip((sums * multipliers + (1 << (31 + shift))) >> (32 + shift), 0, 255)
        arrays |= {
            f"multipliers{layer}": multipliers,
            f"shifts{layer}": np.full(units, 32 + shift, "u1"),
        }
        bits -= 1 + shift
    layers = quantised((*perceptron(widths[1:-1]), Dense(widths[-1])))
    spec = Sequential(*layers, shape=widths[:1], loss="cross-entropy")
    return Int8Model(spec, arrays).outputs(features[np.newaxis])[0]


@pytest.mark.long
@pytest.mark.parametrize("widths", [(5, 3), (64, 32, 10), (9, 7, 6, 4)])
@pytest.mark.parametrize("scale", [1.0, 1e-7, 1e5])
def test_outputs_equal_the_reference_to_the_bit(
    build: Build, widths: tuple[int, ...], scale: float
) -> None:
    firmware, rng = build(SIZES), np.random.default_rng(4)
    x = rng.normal(0, 0.3, sum((a + 1) * b for a, b in pairwise(widths))).astype(np.float32)
    x[: widths[0]] = 0  # a unit that only has a bias
    small = copied(firmware, widths, x)
    logits = np.zeros(widths[-1], np.float32)
    for _ in range(50):
        # Halves are rounded to even.
        features = (rng.integers(-99, 100, widths[0]) * scale / 64).astype(np.float32)
        small.features[: widths[0]] = features
        found = firmware.c.gfl_int8_class(ctypes.byref(small), pointer(logits))
        expected = reference(small, widths, features)
        np.testing.assert_array_equal(logits, expected)
        assert found == expected.argmax()


def test_a_device_predicts_the_same_classes_in_integers(build: Build) -> None:
    """Also after exchanges, which change the model."""
    wire = wire_for(c_devices(build(SMALL)), (5, 4, 3))
    device, memory = wire.device, ctypes.create_string_buffer(1000)
    assert isinstance(device, Device)
    assert device.classify_int8(np.zeros(5, np.float32), memory) == -1
    for exchanges in (1, 10):
        wire.run_until(lambda look, target=exchanges: look.exchanges == target)
        rows = np.random.default_rng(1).normal(1, 1.5, (200, 5)).astype(np.float32)
        expected = np.array([device.classify(row) for row in rows])
        found = np.array([device.classify_int8(row, memory) for row in rows])
        assert (found == expected).mean() > 0.97
        assert len(np.unique(expected)) > 1


BOARD = Path(__file__).with_name("int8_board.c")


@pytest.mark.long
def test_the_dsp_extension_gives_the_same_bits(build: Build, tmp_path: Path) -> None:
    """Predictions of an exported model and of the library, on an emulated Cortex-M4F."""
    kind = KINDS["mps2-an386"]
    if missing := kind.missing():
        pytest.skip(f"not installed here: {', '.join(missing)}; run scripts/firmware")
    layers = Conv2D(5, 3), ReLU(), MaxPool2D(2), Conv2D(6, 2, stride=2), ReLU()
    exported = trained(layers, (8, 8, 1), ABC, quantise="int8").integers()
    rows = sample_rows(exported)[:40]
    (tmp_path / "net.h").write_text(c_header(exported, "net").text)
    write_rows(tmp_path / "rows.h", rows, np.arange(40) % 10)
    program = Path(shutil.copy(BOARD, tmp_path))
    with running(
        kind, build_board(kind, tmp_path / "rows.h", tmp_path, program=program), tmp_path
    ) as board:
        while not board.vector("board_model", 40 * 13 + 1)[-1]:
            time.sleep(0.05)
        # The board runs while its memory is read, so that copy can have unfinished outputs.
        found = board.vector("board_model", 40 * 13).reshape(40, 13)
    np.testing.assert_array_equal(found[:, :3], exported.outputs(rows))
    widths = 64, 32, 10
    small = copied(build(SIZES), widths, rows.reshape(-1))
    np.testing.assert_array_equal(found[:, 3:], [reference(small, widths, row) for row in rows])
