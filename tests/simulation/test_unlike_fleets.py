"""However devices differ and in whichever order they join, each is as good as alone.

GOSSIPFL_TEST_SEED makes other fleets, and scripts/soak tries many.
"""

import json
from pathlib import Path

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.draft import Draft
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.exports.model_files import read_model_file
from gossipfl.node.model_loading import answered_model
from gossipfl.operator.definitions.deriving import derive_from_file
from gossipfl.operator.definitions.task_list import Task, define
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import INVITING
from gossipfl.tasks.registry import task_of
from tests.durations import soaked
from tests.simulation.cluster import SEED
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.unlike import BOOSTERS, Device, answer, problems, proposal, random_device

DEVICES = 3
WAYS = ("node", "like", "draft")
# The fleets after these also differ in the states of a switch.
PLAIN_FLEETS = 6
BOOSTER_FLEETS = range(PLAIN_FLEETS, PLAIN_FLEETS + len(BOOSTERS))
# A device's error may be this many times that alone, or that which `compare` has promised.
FACTOR = 1.3
# For classes, the head's noise blurs sharp borders, which can cost this share of the rows.
# docs/design/own-model.md describes that limit.
BLURRED = 0.05
# `compare` tests on 100 rows, whose errors differ by chance: by this factor, or this share of rows.
CHANCE = 1.2
CHANCE_OF_CLASSES = 0.08
# Seconds between two devices, between two looks of the owner, and until the end.
JOINING_S = 15
LOOKING_S = 40
LEARNING_S = 150
# An answer can raise a further question, because the columns that it pairs are then compared.
LOOKS = 3


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def judge(model: TrainedModel, path: str, given: FileFormat) -> tuple[float, float]:
    """The error on a file, and the deviation of its values, so that units do not matter."""
    rows = task_of(model.manifest.schema).builder.read(Path(path), given)
    outputs = model.outputs(rows.features)
    if rows.classification:
        return float(np.mean(outputs.argmax(1) != rows.targets)), 1.0
    return float(np.sqrt(np.mean((outputs - rows.targets) ** 2))), float(rows.targets.std())


def error_alone(device: Device, folder: Path, later: str) -> float:
    target = device.names.get(device.target, device.target)
    predict = "class" if device.target == "state" else "value"
    model = gossipfl.train(folder / f"{device.name}.csv", target=target, predict=predict)
    model.save(folder / "alone.model")
    error, deviation = judge(read_model_file(folder / "alone.model"), later, PLAIN)
    return error / deviation


def promised(machines: list[Machine], target: str) -> dict[str, float]:
    """The errors together, as `compare` finds them for the files with the owners' answers."""
    paths = []
    for machine in machines:
        pairs = {key: getattr(machine.config, key) for key in ("columns", "labels", "unit")}
        lines = (f"{key} = {json.dumps([*map('='.join, own)])}\n" for key, own in pairs.items())
        paths.append(machine.config.data.with_suffix(".toml"))
        paths[-1].write_text("".join(lines))
    gains = gossipfl.compare_devices(paths, target=target, rounds=LEARNING_S)
    return {each["name"]: each["together"] for each in gains.devices}


def begin(cluster: Drafted, way: str, first: Device, target: str) -> None:
    """By a node, or by `cluster create` with or without a file, and `cluster define --grow`."""
    data = first.write(cluster.folder)
    if way == "node":
        cluster.found_by(first.name, data=data, target=target)
        return
    options = {"target": (target,)}
    manifest = derive_from_file("pumps", options, Path(data))
    joined = manifest if way == "like" else Draft.of("pumps", options)
    cluster.operator = Operator.create(cluster.folder / "pumps", joined)
    define(cluster.operator, [Task(options, manifest)], grows=True)
    machine = cluster.admit(first.name, data=data)
    (machine.home.path / INVITING).write_bytes(bytes(cluster.operator.path))
    machine.has_custody = True


async def grow(cluster: Drafted, devices: list[Device], rng: np.random.Generator) -> None:
    """The devices join one after the other, and their owner gives the proposed answers."""
    for device in devices[1:]:
        await trio.sleep(rng.uniform(0, JOINING_S))
        cluster.start(cluster.admit(device.name, data=device.write(cluster.folder)))
    for _ in range(LOOKS):
        await trio.sleep(LOOKING_S)
        asking = [(x, flags) for x in cluster.machines if (flags := proposal(x))]
        if not asking:
            break
        for machine, flags in asking:
            print(machine.name, *problems(machine))
            await answer(cluster, machine, flags)
    await trio.sleep(LEARNING_S)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("fleet", [*range(3), *soaked(range(3, PLAIN_FLEETS)), *BOOSTER_FLEETS])
async def test_each_device_is_as_good_as_alone_and_as_promised(cluster, autojump_clock, fleet):
    rng = np.random.default_rng([SEED, fleet])
    target = "state" if fleet % 3 == 2 else "power"
    devices = [random_device(rng, f"pump{place}", target) for place in range(DEVICES)]
    if fleet >= PLAIN_FLEETS:
        for device, place in zip(devices, rng.spawn(1)[0].permutation(DEVICES), strict=True):
            device.booster = BOOSTERS[fleet - PLAIN_FLEETS][place]
    print(*devices, sep="\n")
    first = devices[0]
    named = first.names.get(target, target)
    begin(cluster, WAYS[(fleet + fleet // 3) % len(WAYS)], first, named)
    async with cluster.open():
        await grow(cluster, devices, rng)
        assert [problems(each) for each in cluster.machines if proposal(each)] == []
        manifest = cluster.operator.manifest
        models = [answered_model(each.agent.report_model(), manifest) for each in cluster.machines]

    found = []
    for device, machine, model in zip(devices, cluster.machines, models, strict=True):
        later = device.write(cluster.folder, 5000, "-later")
        error, deviation = judge(model, later, machine.config.format)
        found.append(error)
        alone = error_alone(device, cluster.folder, later)
        allowed = alone + BLURRED if target == "state" else FACTOR * alone
        assert error / deviation <= allowed, device.name

    promises = promised(cluster.machines, named)
    for device, error in zip(devices, found, strict=True):
        promise = promises[device.name]
        if target == "state":
            assert abs(error - promise) <= (FACTOR - 1) * promise + CHANCE_OF_CLASSES, device.name
        else:
            assert 1 / (FACTOR * CHANCE) <= error / promise <= FACTOR * CHANCE, device.name
