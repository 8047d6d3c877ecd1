"""A gateway process, a node process, and devices as processes, over UDP."""

import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.swarm import Swarm, enrol_devices, from_files
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.header import facts_of
from gossipfl.microcontrollers.library import PORTS
from gossipfl.microcontrollers.samples import write_rows
from gossipfl.transports.mdns_port import multicast_fault
from tests.equipment.mosquitto import free_port
from tests.equipment.window_board import model_for
from tests.firmware.library import COMPILER, NO_COMPILER
from tests.firmware.micropython.board import MICROPYTHON, NO_MICROPYTHON, PACKAGE
from tests.firmware.micropython.board import write_rows as write_row_file
from tests.firmware.test_libraries import build_zephyr_sample, sensor_flags

MAKE: Final = shutil.which("make")
TIMEOUT_S: Final = 60.0
FAST: Final = ("--preset", "local", "--interval-s", "0.1", "--checkpoint-interval-s", "0.5")
MANIFEST: Final = Manifest(
    cluster="devices",
    schema=Schema(columns=4, target="y", classes=("0", "1")),
    standardise="none",
    layers=(),
    keep_ratio=0.4,
)


@pytest.fixture
def directory() -> Iterator[Path]:
    """A folder with a short path, because paths of sockets are limited to about 100 bytes."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Path(path)


def readings(seed: int) -> tuple[np.ndarray, np.ndarray]:
    rng = np.random.default_rng(seed)
    classes = np.arange(40) % 2
    return (rng.normal(size=(40, 4)) + 2 * classes[:, None]).astype(np.float32), classes


def c_device(directory: Path, port: int) -> list[str]:
    """The command that starts a device with the C library."""
    if COMPILER is None or MAKE is None:
        pytest.skip(NO_COMPILER)
    rows, program = directory / "rows.h", directory / "device"
    write_rows(rows, *readings(1))
    settings = [f"OUT={directory}", f"SAMPLES={rows}", str(program)]
    subprocess.run([str(MAKE), "-s", "-f", str(PORTS / "Makefile"), *settings], check=True)
    return [str(program), "127.0.0.1", str(port), str(directory / "flash")]


def micropython_device(directory: Path, port: int) -> list[str]:
    """The command that starts a device with MicroPython."""
    if MICROPYTHON is None:
        pytest.skip(NO_MICROPYTHON)
    write_row_file(directory / "rows", *readings(1))
    program = str(PACKAGE / "process.py")
    return [MICROPYTHON, program, "127.0.0.1", str(port), str(directory), "4", "2"]


@contextmanager
def powered(command: list[str], *code: str) -> Iterator[None]:
    """Runs the device in this block, and ends it like a power cut."""
    process = subprocess.Popen([*command, *code], stdout=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.kill()
        process.wait()


async def until(gateway: Member, reached: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    """The gateway's status of its device, as soon as it meets the condition."""
    with trio.fail_after(TIMEOUT_S):
        while True:
            try:
                (device,) = (await gateway.ask("status"))["devices"]
                if reached(device):
                    return dict(device)
            except StateError, ValueError:
                assert gateway.process is not None
                assert gateway.process.poll() is None, gateway.errors.read_text()
            await trio.sleep(0.05)


async def has_exchanged(agent: Member, name: str) -> None:
    """Waits until the agent has exchanged with its only neighbour."""
    with trio.fail_after(TIMEOUT_S):
        while True:
            found = (await agent.ask("status"))["neighbours"]
            if any(each["exchanges"] and each["name"] == name for each in found):
                return
            await trio.sleep(0.05)


@pytest.mark.parametrize("make_device", [c_device, micropython_device])
@pytest.mark.long
async def test_a_device_continues_after_crashes_of_gateway_and_device(
    directory: Path, make_device: Callable[[Path, int], list[str]]
) -> None:
    if await multicast_fault("127.0.0.1"):
        pytest.skip("loopback carries no multicast here")
    features, classes = readings(2)
    np.savez(directory / "readings.npz", X=features, y=classes)
    swarm = Swarm(directory, MANIFEST, from_files([directory / "readings.npz"]))
    swarm.link_by_mdns(view=2)
    port = free_port()
    gateway, codes = enrol_devices(swarm, ["lamp"], "--udp", f"127.0.0.1:{port}", *FAST)
    command = make_device(directory, port)
    async with swarm.running(*FAST):
        await gateway.start([])
        try:
            with powered(command, codes["lamp"]):
                first = await until(gateway, lambda device: device["exchanges"] >= 2)
                await gateway.kill()
                await gateway.start([])
                second = await until(
                    gateway, lambda device: device["exchanges"] > first["exchanges"]
                )
            with powered(command):
                third = await until(
                    gateway, lambda device: device["exchanges"] > second["exchanges"]
                )
            folder = gateway.home / "devices" / "lamp"
            await has_exchanged(Member("lamp", folder, []), "node-0")
            await gateway.stop()
            # The newest events of the killed process were lost.
            _, _, second_run = (folder / "events.jsonl").read_text().rpartition('"node.starting"')
            assert '"device.greeted"' in second_run
            assert '"device.seeded"' not in second_run
            assert (third["key"], third["samples"], third["enrolled"]) == (1, 40, True)
        finally:
            await gateway.stop()


@pytest.mark.long
@pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)
@pytest.mark.parametrize("fixed_point", [0, 1])
async def test_a_board_learns_from_windows_of_its_accelerometer(
    directory: Path, fixed_point: int
) -> None:
    """Zephyr's sample is the only node with samples. Its two states swing at different rates."""
    rows = np.arange(30 * 64).reshape(30, 64, 1).repeat(3, 2)
    windows = np.where(rows // 64 % 2, rows % 5 * 3, rows % 15).astype(np.float32)
    training = TrainingSettings(learning_rate=0.05, weight_decay=0.03)
    model, port = model_for(windows, keep_ratio=0.4, training=training), free_port()
    swarm = Swarm(directory, model.manifest, [])
    gateway, codes = enrol_devices(
        swarm, ["watch"], "--udp", f"127.0.0.1:{port}", "--no-mdns", *FAST
    )
    flags = [*sensor_flags(port, codes["watch"]), f"-DGFL_FIXED_POINT={fixed_point}"]
    program = build_zephyr_sample(directory / "library", facts_of(model), flags)
    await gateway.start([])
    board = await trio.lowlevel.open_process([program], stdout=subprocess.PIPE)
    try:
        await until(gateway, lambda device: device["exchanges"] >= 2 and device["samples"] >= 2)
        printed, right = b"", b"idle, recognised: idle\nbusy, recognised: busy\n" * 3
        with trio.fail_after(TIMEOUT_S):
            while right not in re.sub(rb"(?m)^(?!idle,|busy,).*\n", b"", printed):
                printed += await board.stdout.receive_some()
        assert b"check their unit" not in printed
    finally:
        board.kill()
        await board.wait()
        await gateway.stop()
