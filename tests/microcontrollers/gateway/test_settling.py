"""Exchanges do not spoil a regression that each chip learns alone, at any pace of the chips."""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.microcontrollers.header import DeviceFacts
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ModelSpec
from tests.firmware.device import NEVER
from tests.firmware.library import COMPILER, NO_COMPILER, Firmware
from tests.firmware.values import ValueDevice, compile_for, facts_for, floats
from tests.microcontrollers.gateway.rig import GatewayRig

pytestmark = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)

NOISE = 0.1
_RNG = np.random.default_rng(3)
READINGS = _RNG.integers(500, 3500, 480)
ROWS = floats(np.c_[READINGS, 0.02 * READINGS - 10 + _RNG.normal(0, NOISE, len(READINGS))])
PARTS = np.array_split(np.arange(400), 4)
UNSEEN = ROWS[400:]


class PacedChip(ValueDevice):
    """Its clock runs `pace` times as fast as that of the nodes."""

    def __init__(self, firmware: Firmware, facts: DeviceFacts, number: int, pace: int) -> None:
        super().__init__(firmware, facts, ROWS[PARTS[number]], number)
        self._pace = pace

    def poll(self, elapsed_ms: int = 0, incoming: bytes = b"") -> tuple[int, bytes]:
        due_ms, sent = super().poll(elapsed_ms * self._pace, incoming)
        return due_ms if due_ms == NEVER else -(-due_ms // self._pace), sent


def line(folder: Path) -> tuple[Manifest, DeviceFacts, Dataset]:
    """The cluster that `cluster create` makes for the rows, its header, and the rows."""
    np.savetxt(file := folder / "line.csv", ROWS, "%g", ",", header="adc,celsius", comments="")
    usual = make_manifest("home", ModelSpec(target=("celsius",)), like=file)
    rows = read(file, schema=usual.schema)
    scale = own_scale(usual.standardise, rows)
    start = TrainedModel(usual, usual.initial_model(), scale).start()
    return evolve(usual, start=start), facts_for(usual, scale), rows


async def worst_error(chips: list[PacedChip], after_s: float) -> float:
    """The largest root mean squared error of any chip in ten further rounds."""
    await trio.sleep(after_s)
    errors = []
    for _ in range(10):
        await trio.sleep(1)
        errors += [[chip.predict([x])[0] - y for x, y in UNSEEN] for chip in chips]
    return float(np.sqrt(np.square(errors).mean(1)).max())


@pytest.mark.parametrize(("count", "pace", "fixed"), [(3, 1, 0), (1, 10, 1)])
async def test_chips_and_a_computer_settle_on_a_straight_line(
    autojump_clock, tmp_path: Path, count: int, pace: int, fixed: int
) -> None:
    manifest, facts, rows = line(tmp_path)
    firmware = compile_for(facts, tmp_path, f"-DGFL_FIXED_POINT={fixed}")
    chips = [PacedChip(firmware, facts, number, pace) for number in range(count)]
    rig = GatewayRig(tmp_path, firmware, chips, [rows.take(PARTS[-1])], manifest=manifest)
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        error = await worst_error(chips, after_s=100 if count > 1 else 30)
        nursery.cancel_scope.cancel()
    print("ERR", count, pace, fixed, error)
    assert error < 3 * NOISE
