"""Pumps without labels learn together what is normal, and say what is unusual.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

from pathlib import Path
from typing import Final

import numpy as np
import pytest
import trio
from attrs import evolve
from trio.testing import MockClock

from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.fleet.metrics import write_metrics
from gossipfl.jobs.opening import open_job
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.quality import is_useless
from gossipfl.learning.settings import TrainingSettings
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.live.predictions import Prediction
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.device import START_S, Device
from tests.simulation.test_own_models import facts

NAMES: Final = ("flow", "pressure", "power")
PUMPS: Final = Manifest(
    cluster="pumps",
    schema=Schema(
        columns=NAMES,
        target=NAMES,
        values=3,
        windowing=Windowing(length=5, stride=1, horizon=1),
        target_scale=((10.0, 0.5), (2.0, 0.2), (40.0, 2.0)),
        anomalies="levels",
    ),
    layers=perceptron((8,)),
    training=TrainingSettings(learning_rate=0.01, optimizer="adam", local_steps=20, batch_size=32),
)


class Pump:
    """Writes a row a minute, of which all columns follow the load."""

    def __init__(self, device: Device, log: Path, seed: int) -> None:
        self.device, self.log = device, log
        self._rng = np.random.default_rng(seed)
        self._load = 0.0

    def write(self, until_s: float, rows: int = 1, leak: float = 0.0) -> None:
        lines = []
        for number in range(rows):
            self._load = 0.95 * self._load + 0.3 * self._rng.normal()
            noise = 0.05 * self._rng.normal(size=3)
            flow, pressure, power = 10 + 0.5 * self._load, 2 + 0.2 * self._load, 40 + 2 * self._load
            time = np.datetime64(int(until_s - 60 * (rows - 1 - number)), "s")
            cells = flow + noise[0], pressure - leak + 0.4 * noise[1], power + 4 * noise[2]
            lines.append(",".join([f"{time}Z", *(f"{cell:.3f}" for cell in cells)]))
        with self.log.open("a") as file:
            if not file.tell():
                file.write("time," + ",".join(NAMES) + "\n")
            file.write("\n".join(lines) + "\n")

    def connect(self) -> None:
        """Let the node read the log, as after its start."""
        device = self.device
        device.directory.chmod(0o700)
        device.config = evolve(device.config, data=self.log, time_zone="UTC")
        device.readings = open_job(device.config, PUMPS, device.key.public, Observer())

    async def says(self) -> Prediction:
        found = await self.device.running.predictions.newest()
        return found.predictions[0]  # type: ignore[union-attr]


@pytest.fixture
def clock(autojump_clock: MockClock) -> MockClock:
    """The time of nodes, which is that of the rows."""
    autojump_clock.jump(START_S)
    return autojump_clock


def make_pumps(folder: Path, rows: list[int]) -> tuple[Cluster, list[Pump]]:
    cluster = SteadyCluster(
        folder, [None] * len(rows), manifest=PUMPS, validation=0.1, interval_s=5.0
    )  # type: ignore
    pumps = []
    for number, (device, count) in enumerate(zip(cluster.devices, rows, strict=True)):
        device.clock_off_s = -START_S
        pump = Pump(device, folder / f"{device.name}.csv", number)
        pump.write(START_S, count)
        pump.connect()
        pumps.append(pump)
    return cluster, pumps


async def run(pumps: list[Pump], minutes: int, leak: float = 0.0) -> None:
    """Time passes. The first pump can have a leak that grows by this amount each minute."""
    for minute in range(minutes):
        await trio.sleep(60)
        for pump in pumps:
            pump.write(trio.current_time(), leak=(minute + 1) * leak * (pump is pumps[0]))


def seen(pump: Pump) -> list[tuple[str, bool]]:
    """Column and end of each event that the node has reported."""
    events = (each for each in pump.device.events if each["event"] == "anomaly.seen")
    return [(str(each["columns"]).split(",")[0], each["until_s"] is not None) for each in events]


async def test_a_machine_whose_readings_are_noise_has_no_useless_model(clock, tmp_path):
    cluster, (pump,) = make_pumps(tmp_path, [3000])
    async with cluster.open():
        await cluster.start()
        await trio.sleep(300)
        status = pump.device.status()
        assert status["rounds"] > 50
        loss = 2 * status["validation_loss"] + 9
        assert not is_useless(loss, status["constant_loss"], status["rounds"])


async def test_a_leak_is_noticed_where_it_is_and_never_learnt(clock, tmp_path):
    cluster, pumps = make_pumps(tmp_path, [3000, 3000, 3000])
    leaking = pumps[0]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        learning = await leaking.says()
        assert learning.is_learning
        assert 0 < learning.learnt < 1
        await run(pumps, 10)
        assert [(await pump.says()).label for pump in pumps] == ["normal"] * 3
        await run(pumps, 10, leak=0.05)
        assert [(await pump.says()).label for pump in pumps] == ["unusual", "normal", "normal"]
        found = await leaking.says()
        assert found.column == "pressure"
        assert found.expected - found.measured > 0.2
        assert seen(leaking) == [("pressure", False)]

        await cluster.stop(leaking.device)
        leaking.connect()  # reads the rows of the leak with all others
        await cluster.start(leaking.device)
        await trio.sleep(30)
        inputs = leaking.device.running.training.inputs
        assert len(inputs.machines[""].readings.train) - len(inputs.train) >= 5
        again = await leaking.says()
        assert (again.label, again.since_s) == ("unusual", found.since_s)
        assert seen(leaking) == [("pressure", False)]

        sentence = await leaking.device.running.predictions.accept()
        assert sentence == "1 event counts as normal from now on"
        await run(pumps, 1, leak=0.5)
        assert (await leaking.says()).label == "normal"
        assert len(inputs.machines[""].readings.train) - len(inputs.train) < 5


async def test_a_new_pump_knows_from_the_others_what_is_normal(clock, tmp_path, capsys):
    cluster, pumps = make_pumps(tmp_path, [3000, 3000, 60])
    *old, new = pumps
    async with cluster.open():
        await cluster.start(*(pump.device for pump in old))
        await run(old, 10)
        await cluster.start(new.device)
        await run([new], 10)
        found = await new.says()
        assert found.label == "normal"
        assert found.learnt < 0.2
        # A leak of 0.5 is too small here. A machine that still learns has thresholds that are
        # YOUNG_FACTOR times as high, so that it reports only gross deviations.
        await run([new], 5, leak=1.5)
        found = await new.says()
        assert (found.label, found.column) == ("unusual", "pressure")
        early = new.device.status()["gain"]["helped"]["early"]
        assert 10 <= early <= 15
        sentence = f"judged {early} rows, {early} of them before it could have done so alone"
        assert facts(new.device)["gain"] == sentence
        async with cluster.watch(new.device, clock_off_s=-START_S) as viewer:
            await until(
                lambda: sum(bool(device.gain) for device in viewer.view().devices) == 3, within_s=60
            )
            view = viewer.view()
        since_s = trio.current_time()
        await run(old, 20, leak=0.2)
        await old[0].device.running.teaching.label("", "leak", since_s, trio.current_time())
        await until(
            lambda: facts(new.device)["gain"].endswith("only from others: leak"), within_s=300
        )
        assert "leak" not in facts(old[0].device)["gain"]
    print_fleet(view)
    assert sentence in capsys.readouterr().out
    assert f'how="early"}} {early}' in write_metrics(view)
