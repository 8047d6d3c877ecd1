"""Devices that predict values, in C and in MicroPython, with the same methods."""

import ctypes
import math
import subprocess
from pathlib import Path
from typing import Any, Literal

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.data.transforms.statistics import Scale
from gossipfl.microcontrollers.forecasts import forecast_manifest
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.header import DeviceFacts, device_header, device_module, facts_of
from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.devices.messages import Report, decode
from tests.firmware.device import CODE, Device, Wire, session_for
from tests.firmware.library import COMPILER, FIRMWARE, FLAGS, RIG, Firmware, Floats, Sizes, pointer
from tests.firmware.micropython.board import Board, Interpreter

Kind = Literal["rows", "ring", "forecast"]
TEMPERATURE = ChipForecast(sensor="temperature", unit="°C", low=-20, high=100, ahead_s=3600)
FORECASTING = forecast_manifest("home", TEMPERATURE)
STEP_MS = 900_000
_COMPILED: dict[tuple[str, ...], Firmware] = {}


def facts_for(manifest: Manifest, scale: Scale | None = None) -> DeviceFacts:
    return facts_of(TrainedModel(manifest, manifest.initial_model(), scale))


def compile_for(facts: DeviceFacts, folder: Path, *flags: str) -> Firmware:
    """The library with the header of this cluster. It is not optimised, unless `flags` say so."""
    assert COMPILER
    key = device_header(facts), *flags
    if key in _COMPILED:
        return _COMPILED[key]
    header, output = folder / "cluster.h", folder / f"firmware-{len(_COMPILED)}.so"
    header.write_text(key[0])
    given = ("-O0", *flags, f'-DGFL_CONFIG="{header}"', "-I", FIRMWARE / "src", "-shared", "-fPIC")
    sources = (*FIRMWARE.glob("src/*.c"), RIG)
    subprocess.run([COMPILER, *FLAGS, *given, *sources, "-o", output], check=True)
    return _COMPILED.setdefault(key, Firmware(output, Sizes()))


def floats(numbers: Any) -> Floats:
    return np.ascontiguousarray(numbers, np.float32)


class ValueDevice(Device):
    """samples: f32[n, features + values], or the kind of samples that begin empty."""

    def __init__(
        self, firmware: Firmware, facts: DeviceFacts, samples: Floats | Kind, chance: int = 1
    ) -> None:
        self._values = facts.widths[-1]
        self._width = facts.manifest.schema.inputs + self._values
        rows = np.zeros((0, self._width), np.float32) if isinstance(samples, str) else samples
        super().__init__(firmware, rows, np.zeros(len(rows)), chance, facts.classes, self._values)
        self.c.rig_score.restype = ctypes.c_void_p
        self.c.gfl_predict.restype = self.c.gfl_learn.restype = ctypes.c_bool
        if isinstance(samples, str):
            use = getattr(self.c, f"rig_use_{samples}")
            use.restype = ctypes.c_void_p
            self._held = ctypes.c_void_p(use(self._rig))

    def predict(self, features: Any) -> list[float] | None:
        row, found = floats(features), np.zeros(self._values, np.float32)
        has_found = self.c.gfl_predict(self._agent, pointer(row), pointer(found))
        return found.tolist() if has_found else None

    def learn(self, features: Any, values: Any) -> bool:
        row, truth = floats(features), floats(values)
        return bool(self.c.gfl_learn(self._agent, self._held, pointer(row), pointer(truth)))

    def observe(self, reading: float, elapsed_ms: int = STEP_MS) -> float | None:
        self.c.gfl_observe.restype = ctypes.c_float
        given = ctypes.c_float(reading), ctypes.c_uint32(elapsed_ms)
        found: float = self.c.gfl_observe(self._agent, self._held, *given)
        return None if math.isnan(found) else found

    def wake_from_deep_sleep(self) -> None:
        self.c.rig_use_forecast(self._rig)

    def score(self) -> Report:
        out = ctypes.create_string_buffer(30)
        self.c.gfl_write_report(out, ctypes.c_void_p(self.c.rig_score(self._rig)), 0)
        return _report(out.raw)

    def examples(self) -> Floats:
        count = self.c.rig_read(self._rig, -1, None)
        rows = np.zeros((count, self._width), np.float32)
        for place, row in enumerate(rows):
            self.c.rig_read(self._rig, place, pointer(row))
        return rows


class ValueBoard(Board):
    """The same in MicroPython."""

    def __init__(
        self, interpreter: Interpreter, folder: Path, facts: DeviceFacts, samples: Floats | Kind
    ) -> None:
        self._width = facts.manifest.schema.inputs + facts.widths[-1]
        rows = np.zeros((1, self._width), np.float32) if isinstance(samples, str) else samples
        super().__init__(interpreter, folder, rows, np.zeros(len(rows)), class_count=2)
        kind = samples if isinstance(samples, str) else "rows"
        self._start = kind, device_module(facts), str(folder / kind)
        self.call("start_values", *self._start)

    def predict(self, features: Any) -> list[float] | None:
        found: list[float] | None = self.call("predict_values", floats(features))
        return found

    def learn(self, features: Any, values: Any) -> bool:
        return bool(self.call("learn_values", floats(features), floats(values)))

    def observe(self, reading: float, elapsed_ms: int = STEP_MS) -> float | None:
        found: float | None = self.call("observe", floats([reading]), elapsed_ms)
        return found

    def wake_from_deep_sleep(self) -> None:
        self.call("save_forecast", self._start[-1])
        self.call("start_values", *self._start)

    def score(self) -> Report:
        return _report(bytes.fromhex("07" + self.call("score")))

    def examples(self) -> Floats:
        return np.frombuffer(bytes.fromhex(self.call("examples")), "<f4").reshape(-1, self._width)


def _report(content: bytes) -> Report:
    report = decode(content)
    assert isinstance(report, Report)
    return report


def connect(device: Device | Board, manifest: Manifest) -> Wire:
    """The device, enrolled at a gateway of this cluster that has no neighbour."""
    assert device.enrol(print_code(CODE))
    session = session_for(plan_for(manifest, NodeConfig(interval_s=1)))
    session.replica.parameters[:] = manifest.initial_model()
    return Wire(device, session)


def run_rounds(wire: Wire, count: int) -> None:
    target = wire.device.look().exchanges + count
    wire.run_until(lambda look: look.exchanges >= target)
