"""The demonstration `gossipfl device demo`: microcontrollers learn with a computer.

Three processes play the microcontrollers. They run the firmware that boards run, and reach a real
gateway over UDP. Each has the smartwatch readings of one person, and the computer's node has those
of three others. Each device tests its own model on two persons whose readings no node has. Or they
share the rows of the user's own file.
"""

import csv
import math
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from socket import SOCK_DGRAM, SOCK_STREAM
from typing import Final

import numpy as np
import trio
from attrs import define, evolve, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.transforms.targets import VALUE_MAX, measure_scale
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.lab.swarm.demo import WATCH
from gossipfl.lab.swarm.evaluation import Evaluator
from gossipfl.lab.swarm.network import LOOPBACK, free_ports
from gossipfl.lab.swarm.parts import share_out, write_shares
from gossipfl.lab.swarm.swarm import Swarm, enrol_devices, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.header import (
    DeviceFacts,
    device_header,
    device_module,
    facts_of,
)
from gossipfl.microcontrollers.library import PORTS
from gossipfl.microcontrollers.samples import device_rows, write_row_file
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.reading import infer_schema, read

# Persons whose readings each device, the computer and the test have.
DEVICES: Final = {"bracelet": 1, "ring": 2, "pendant": 5}
COMPUTER: Final = (3, 6, 7)
TEST: Final = (9, 10)
AXES: Final = ("ax", "ay", "az", "gx", "gy", "gz")
TARGET: Final = "exercise"
EXCHANGES: Final = 40
# A device exchanges once a second. Ten times this is enough, even on a busy machine.
PATIENCE_S: Final = 10.0 * EXCHANGES
POLL_S: Final = 0.5

# The programs of devices.
C = "c"
MICROPYTHON = "micropython"
PYTHON = "python"
_LINE: Final = re.compile(
    rb"exchange (\d+), loss [\w.+-]+, (\d+) bytes sent, "
    rb"(?:accuracy ([\d.]+) %|error ([\d.]+(?:e[+-]\d+)?)), (\d+) bytes of memory"
)


@define
class DeviceView:
    """What a device has printed about itself.

    before, accuracy: share of the test rows that its first and its present model classify
        correctly; None until it has a model. memory_bytes: of the library in C, of the heap in
        MicroPython, of the whole process in Python.
    error_before, error: root mean squared errors instead, if the model predicts a value.
    """

    name: str
    rows: int
    exchanges: int = 0
    sent_bytes: int = 0
    memory_bytes: int = 0
    before: float | None = None
    accuracy: float | None = None
    error_before: float | None = None
    error: float | None = None

    def take(self, line: bytes) -> None:
        """Read a line of the device's output."""
        found = _LINE.match(line)
        if found is None:
            return
        self.exchanges, self.sent_bytes = int(found[1]), int(found[2])
        self.memory_bytes = int(found[5])
        if found[3]:
            self.accuracy = float(found[3]) / 100
        else:
            self.error = float(found[4])
        if self.before is None and self.error_before is None:
            self.before, self.error_before = self.accuracy, self.error

    @property
    def has_learnt(self) -> bool:
        if self.error is not None and self.error_before is not None:
            return self.error < self.error_before
        return (self.accuracy or 0) > (self.before or 0)


@frozen(kw_only=True)
class MicrocontrollersReport:
    """kind: what ran on the devices: C, MICROPYTHON or PYTHON.
    alone: the accuracy that each device would have without the others.
    computer: the accuracy of the computer's node.
    unit: of the predicted value; None for classes. With one, both are errors, not accuracies.
    """

    kind: str
    devices: tuple[DeviceView, ...]
    alone: tuple[float, ...]
    computer: float
    model_bytes: int
    unit: str | None = None

    @property
    def has_learnt(self) -> bool:
        """Whether each device has become better."""
        return all(each.has_learnt for each in self.devices)


Show = Callable[[Sequence[DeviceView]], None]


def available_kind() -> str:
    """The best program that this computer can run."""
    if shutil.which("make") and shutil.which("cc"):
        return C
    return MICROPYTHON if _micropython() else PYTHON


@frozen
class Task:
    """What the devices learn.

    rows: of each device. test: rows that no device has. computer: the file of the computer's node.
    scale: of the inputs.
    """

    manifest: Manifest
    rows: dict[str, Dataset]
    test: Dataset
    computer: Path
    scale: Scale | None


def run_microcontrollers(
    directory: Path,
    kind: str,
    seed: int,
    show: Show,
    exchanges: int = EXCHANGES,
    own: tuple[Path, str] | None = None,
) -> MicrocontrollersReport:
    """Run the demonstration in an empty directory, until each device has made its exchanges.

    own: a data file and its target, instead of the smartwatch readings.
    Raises GossipFLError, also in a group, if a process ends or the devices do not answer.
    """
    directory.mkdir(parents=True, exist_ok=True)
    task = _watch_task(directory, seed) if own is None else own_task(directory, seed, *own)
    warm_kernels(manifest=task.manifest)
    return trio.run(_run, directory, task, kind, seed, show, exchanges)


def own_task(directory: Path, seed: int, data: Path, target: str) -> Task:
    """Share the rows of a file between the devices and the computer's node.

    A fifth is kept for the test. Raises DataError or ConfigError.
    """
    schema = infer_schema(data, target)
    shares = share_out(data, None, schema, "iid", len(DEVICES) + 1, None, seed)
    write_shares(shares, directory / "shares")
    manifest = _manifest(schema, seed)
    test = shares.test
    if not schema.classes:
        scale = measure_scale(shares.rows.targets.astype(np.float32))
        training = evolve(manifest.training, learning_rate=0.05, clip_norm=1.0)
        manifest = evolve(manifest, schema=evolve(schema, target_scale=scale), training=training)
        ((mean, deviation),) = scale
        # The devices leave faults out of their test as well.
        test = test.take(np.flatnonzero(np.abs(test.targets - mean) <= VALUE_MAX * deviation))
    return Task(
        manifest=manifest,
        rows=dict(zip(DEVICES, shares.parts, strict=False)),
        test=test,
        computer=directory / "shares" / f"part-{len(DEVICES)}.npz",
        scale=own_scale(manifest.standardise, shares.rows),
    )


def _watch_task(directory: Path, seed: int) -> Task:
    """Write the readings of all persons."""
    for name, persons in {**{n: (p,) for n, p in DEVICES.items()}, "computer": COMPUTER}.items():
        _write_table(directory / f"{name}.csv", persons)
    _write_table(directory / "test.csv", TEST)
    computer = directory / "computer.csv"
    schema = infer_schema(computer, TARGET)
    manifest = _manifest(schema, seed)
    return Task(
        manifest=manifest,
        rows={name: read(directory / f"{name}.csv", schema=schema) for name in DEVICES},
        test=read(directory / "test.csv", schema=schema),
        computer=computer,
        # Later, the computer's node would compute the same scale.
        scale=own_scale(manifest.standardise, read(computer, schema=schema)),
    )


def _manifest(schema: Schema, seed: int) -> Manifest:
    """A cluster with a small model."""
    return Manifest(
        cluster="workout",
        schema=schema,
        layers=perceptron((12,)),
        keep_ratio=0.3,
        seed=seed,
        training=TrainingSettings(learning_rate=0.1, local_steps=20),
    )


def _write_table(path: Path, persons: Sequence[int]) -> None:
    """The mean and deviation of each axis in windows of 4 s, as a firmware can compute them."""
    columns = [f"{axis}_{what}" for what in ("mean", "deviation") for axis in AXES]
    with path.open("w", newline="") as file:
        table = csv.writer(file)
        table.writerow([*columns, TARGET])
        for person in persons:
            with np.load(WATCH / f"wearer-{person}.npz", allow_pickle=False) as part:
                features = np.hstack([part["X"].mean(1), part["X"].std(1)])
                for row, number in zip(features.tolist(), part["y"].tolist(), strict=True):
                    table.writerow([*(f"{value:.5g}" for value in row), f"exercise {number + 1}"])


async def _run(
    directory: Path, task: Task, kind: str, seed: int, show: Show, exchanges: int
) -> MicrocontrollersReport:
    manifest = task.manifest
    rows = task.rows
    test = task.test
    swarm = Swarm(directory, manifest, from_files([task.computer]))
    address, udp = (f"{LOOPBACK}:{free_ports(1, each)[0]}" for each in (SOCK_STREAM, SOCK_DGRAM))
    (computer,) = swarm.members
    common = ("--no-mdns", "--interval-s", "0.5")
    computer.arguments += ["--listen", address]
    gateway, codes = enrol_devices(swarm, list(DEVICES), "--udp", udp, "--peer", address, *common)
    judge = Evaluator(manifest, test)
    views = [DeviceView(n, len(r)) for n, r in rows.items()]
    facts = facts_of(TrainedModel(manifest, manifest.initial_model(), task.scale))
    start = await trio.to_thread.run_sync(_prepare, kind, directory, facts, rows, test)
    try:
        await gateway.start([])
        await gateway.wait_for_answer()
        async with trio.open_nursery() as nursery:
            for each in views:
                command = start(each.name, udp.rpartition(":")[2], codes[each.name])
                nursery.start_soon(play_device, command, directory / f"{each.name}.log", each)
            async with swarm.running(*common, "--seed", str(seed)):
                await _wait(views, exchanges, show)
                view = await swarm.view(computer)
                if view is None:
                    raise computer.died()
                score = judge.score_view(view)
            nursery.cancel_scope.cancel()
    finally:
        with trio.CancelScope(shield=True):
            await gateway.stop()
    alone = partial(judge.train_alone, rounds=exchanges, seed=seed, validation=0.0)
    scores = [score, *map(alone, rows.values())]
    if facts.values:  # they are R squared
        scores = [math.sqrt((1 - each) * float(test.targets.var())) for each in scores]
    return MicrocontrollersReport(
        kind=kind,
        devices=tuple(views),
        alone=tuple(scores[1:]),
        computer=scores[0],
        model_bytes=4 * manifest.parameters,
        unit=manifest.schema.units[0] if facts.values else None,
    )


async def _wait(views: Sequence[DeviceView], exchanges: int, show: Show) -> None:
    with trio.move_on_after(PATIENCE_S):
        while min(each.exchanges for each in views) < exchanges:
            show(views)
            await trio.sleep(POLL_S)
        show(views)
        return
    late = ", ".join(each.name for each in views if each.exchanges < exchanges)
    raise GossipFLError(f"no {exchanges} exchanges in {PATIENCE_S:.0f} s: {late}")


async def play_device(command: list[str], log: Path, view: DeviceView) -> None:
    """Run a device until cancelled, and read what it prints."""
    with log.open("wb") as errors:
        process = await trio.lowlevel.open_process(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors
        )
        try:
            assert process.stdout is not None
            rest = b""
            async for content in process.stdout:
                *lines, rest = (rest + content).split(b"\n")
                for line in lines:
                    view.take(line)
            status = await process.wait()
        finally:
            process.kill()
            with trio.CancelScope(shield=True):
                await process.wait()
    words = (await trio.Path(log).read_text("utf-8", "replace")).strip().splitlines()
    raise GossipFLError(f"the device {view.name} ended: {words[-1] if words else status}")


Start = Callable[[str, str, str], list[str]]


def _prepare(
    kind: str, directory: Path, facts: DeviceFacts, rows: dict[str, Dataset], test: Dataset
) -> Start:
    """Write the files of all devices, as the commands under `gossipfl device` do.

    Returns the command of a device, from its name, the gateway's port and its code.
    """
    write_row_file(directory / "test.rows", *device_rows(test, has_values=bool(facts.values)))
    inputs = str(facts.widths[0])
    classes = str(facts.widths[-1])
    for name, part in rows.items():
        folder = directory / name
        folder.mkdir()
        write_row_file(folder / "rows", *device_rows(part, has_values=bool(facts.values)))
        if kind != C:
            (folder / "cluster.py").write_text(device_module(facts), "utf-8")
    if kind == C:
        program = compile_device(directory, device_header(facts))
    else:
        program = [str(_micropython()), str(PORTS.parent / "micropython" / "process.py")]
        if kind == PYTHON:
            program = [sys.executable, "-m", "gossipfl.lab.swarm.python_device"]

    def start(name: str, port: str, code: str) -> list[str]:
        folder = directory / name
        tests = str(directory / "test.rows")
        if kind == C:
            return [*program, LOOPBACK, port, f"{folder}/flash", code, f"{folder}/rows", tests]
        return [*program, LOOPBACK, port, str(folder), inputs, classes, code, tests]

    return start


def compile_device(directory: Path, header: str) -> list[str]:
    """The command of a process with the C library. Raises ConfigError."""
    config = directory / "cluster.h"
    target = directory / "device"
    config.write_text(header, "utf-8")
    made = subprocess.run(
        ["make", "-s", "-f", PORTS / "Makefile", f"OUT={directory}", f"CONFIG={config}", target],
        capture_output=True,
        text=True,
        check=False,
    )
    if made.returncode:
        raise ConfigError(
            f"the C library does not compile here; try --device {PYTHON}: "
            f"{made.stderr.strip()[-1000:]}"
        )
    return [str(target)]


def _micropython() -> str | None:
    """A MicroPython on the path, or beside this Python."""
    beside = shutil.which("micropython", path=str(Path(sys.executable).parent))
    return shutil.which("micropython") or beside
