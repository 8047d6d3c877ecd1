"""Runs the C library's feature extractor on an emulated board."""

import time
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.schema import Schema
from gossipfl.data.signals.extractor import FeatureExtractor, Form
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.microcontrollers.header import device_header, facts_of
from gossipfl.microcontrollers.samples import write_rows
from tests.equipment.boards import Kind, build, flash_bytes, running, sections, static_bytes

PATIENCE_S: Final = 120.0
WAV_UNIT: Final = np.float32(1 / 32768)


@frozen(eq=False)
class Computed:
    """memory_bytes: variables, the window included, and stack."""

    features: Float32Array
    instructions: int
    memory_bytes: int
    flash_bytes: int


def model_for(windows: Float32Array, form: Form = "small", **options: Any) -> TrainedModel:
    """A linear model with random weights behind a feature extractor for f32[n, rows, channels]."""
    _, rows, channels = windows.shape
    schema = Schema(
        columns=tuple(f"x{i}" for i in range(channels)),
        target="state",
        classes=("busy", "idle"),
        windowing=Windowing(length=rows),
        front_end=FeatureExtractor.measure(form, windows),
        rate_hz=100.0,
    )
    manifest = Manifest(cluster="home", schema=schema, layers=(), **options)
    features = schema.features_of(windows.reshape(len(windows), -1))
    scale = Scale(mean=features.mean(0), inverse_deviation=1 / (features.std(0) + 0.1))
    weights = np.random.default_rng(0).normal(0, 0.1, manifest.parameters)
    return TrainedModel(manifest, weights.astype(np.float32), scale)


def run_window(kind: Kind, window: NDArray[np.int16], folder: Path) -> Computed:
    """window: [rows, channels], as in a WAV file. The extractor is `model_for` this window."""
    model = model_for(window[None] * WAV_UNIT)
    (folder / "cluster.h").write_text(device_header(facts_of(model)))
    write_rows(folder / "rows.h", window.reshape(1, -1).astype(np.float32), np.zeros(1, np.int64))
    source = Path(__file__).with_suffix(".c")
    program = build(kind, folder / "rows.h", folder, folder / "cluster.h", source)
    counting = evolve(kind, emulator=(*kind.emulator, "-icount", "shift=0"))
    sizes, deadline = sections(kind, program), time.monotonic() + PATIENCE_S
    with running(counting, program, folder) as board:
        while time.monotonic() < deadline:
            found = board.vector("board_model", model.manifest.schema.inputs + 1)
            if instructions := int(found.view(np.uint32)[-1]):
                memory = static_bytes(sizes) + board.stack_bytes()
                return Computed(found[:-1], instructions, memory, flash_bytes(sizes))
    raise TimeoutError(f"{kind.name} did not finish the window")
