"""Exchanges do not spoil a regression that each chip learns alone, at any pace of the chips.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.microcontrollers.gateway.register import Register
from gossipfl.microcontrollers.gateway.seat import LESS_EXACT, Boards, note_on
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.microcontrollers.header import DeviceFacts
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ModelSpec
from tests.firmware.device import NEVER
from tests.firmware.library import COMPILER, NO_COMPILER, Firmware
from tests.firmware.values import ValueDevice, compile_for, facts_for, floats
from tests.microcontrollers.gateway.rig import GatewayRig, SimulatedDevice
from tests.microcontrollers.gateway.test_seat import serve
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.simulation.grouped import form_groups, group_of

pytestmark = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)

NOISE = 0.1
_RNG = np.random.default_rng(3)
READINGS = _RNG.integers(500, 3500, 480)
ROWS = floats(np.c_[READINGS, 0.02 * READINGS - 10 + _RNG.normal(0, NOISE, len(READINGS))])
PARTS = np.array_split(np.arange(400), 4)
UNSEEN = ROWS[400:]
# Each part has its own quarter of the range.
RANGES = np.array_split(np.argsort(READINGS[:400]), 4)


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


def test_only_boards_that_predict_values_are_said_to_lose_accuracy_in_a_group(tmp_path) -> None:
    manifest, _, _ = line(tmp_path)
    assert note_on(plan_for(manifest, NodeConfig())) == LESS_EXACT
    assert note_on(plan_for(MANIFEST, NodeConfig())) == ""


async def worst_error(chips: list[PacedChip], after_s: float) -> float:
    """The largest root mean squared error of any chip in ten further rounds."""
    await trio.sleep(after_s)
    errors = []
    for _ in range(10):
        await trio.sleep(1)
        errors += [[chip.predict([x])[0] - y for x, y in UNSEEN] for chip in chips]
    return float(np.sqrt(np.square(errors).mean(1)).max())


@pytest.mark.long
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
    assert error < 3 * NOISE


async def errors_in_group(folder: Path, parts: list[np.ndarray], *, on_boards: bool) -> list[float]:
    """Three parts are on boards or on computers, and two further computers share the last one.

    It prints the largest errors in the ten sums after 50, 100 and 200, and returns the last ones:
    that of a computer, and that of the boards.
    """
    manifest, facts, rows = line(folder)
    manifest = evolve(manifest, secure_aggregation=True)
    learners = [rows.take(each) for each in (*parts[:3], *np.array_split(parts[3], 2))]
    chips = []
    if on_boards:
        learners[:3] = [Boards(plan_for(manifest, NodeConfig(interval_s=1.0)))]
        firmware = compile_for(facts, folder)
        chips = [ValueDevice(firmware, facts, ROWS[parts[at]], at) for at in range(3)]
    cluster, register = (
        SteadyCluster(folder, learners, manifest=manifest),
        Register(folder / "hall"),
    )
    seat, computer = cluster.devices[0], cluster.devices[-1]

    async def errors_at(sums: int) -> list[float]:
        await until(lambda: group_of(computer)["sums"] >= sums, within_s=200)
        model = TrainedModel(manifest, computer.running.mixer.replica.average.copy(), facts.scale)
        found = [model.outputs(floats(UNSEEN[:, :1]))[:, 0]]
        found += [[chip.predict([x])[0] for x, _ in UNSEEN] for chip in chips]
        first, *others = np.sqrt(np.square(np.array(found) - UNSEEN[:, 1]).mean(1))
        return [first, max(others)] if others else [first]

    async with cluster.open(), trio.open_nursery() as nursery:
        await cluster.start()
        for at, board in enumerate(map(SimulatedDevice, chips)):
            assert board.chip.enrol(register.enrol(f"board-{at}")[1])
            nursery.start_soon(serve, register, f"board-{at}", seat, board)
            nursery.start_soon(board.run)
        await until(lambda: seat.status()["samples"] == 100 * (len(chips) or 1), within_s=30)
        await form_groups(cluster, cluster.devices)
        for sums in (50, 100, 200):
            errors = np.max([await errors_at(sums + more) for more in range(10)], axis=0)
            print(f"after {sums} sums:", *(f"{each:.2f}" for each in errors))
        nursery.cancel_scope.cancel()
    return errors.tolist()


@pytest.mark.long
@pytest.mark.parametrize(
    ("parts", "on_boards", "error_max"),
    [
        pytest.param(PARTS, True, 3 * NOISE, id="mixed-boards"),
        pytest.param(PARTS, False, 3 * NOISE, id="mixed-computers"),
        # Known limit: boards do not train with the group's correction of drift.
        pytest.param(RANGES, True, 8 * NOISE, id="ranges-boards"),
        pytest.param(RANGES, False, 3 * NOISE, id="ranges-computers"),
    ],
)
async def test_a_group_of_secure_aggregation_settles_on_a_straight_line(
    autojump_clock, tmp_path: Path, parts: list[np.ndarray], on_boards: bool, error_max: float
) -> None:
    assert max(await errors_in_group(tmp_path, parts, on_boards=on_boards)) < error_max
