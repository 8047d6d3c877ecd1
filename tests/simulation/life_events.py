"""The events of docs/guides/cluster.md in virtual time, for a cluster that a device has made.

They call what the commands call. tests/life types the commands themselves.
"""

import shutil
import sqlite3
from contextlib import closing
from itertools import count
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.draft import Draft
from gossipfl.jobs.job import Job
from gossipfl.jobs.undefined import NoLearner
from gossipfl.microcontrollers.gateway.hosted import make_agent
from gossipfl.microcontrollers.gateway.learner import DeviceLearner
from gossipfl.microcontrollers.gateway.suitability import plan_for as plan_for_chip
from gossipfl.node.device import Device
from gossipfl.operator.definitions import task_list
from gossipfl.operator.directory import IN_STATE, Operator
from gossipfl.operator.releases import grouping
from gossipfl.operator.viewer.proposals import plan_for, read_offers
from gossipfl.protocol.wire.definitions import OfferWanted
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.state.erasing import erase
from gossipfl.runtime.state.leaving import leave
from gossipfl.runtime.state.moving import take_admission
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.unlike import answer, proposal

COLUMNS = ("wind", "rotor", "pitch", "sway")
CENTRES = {
    "calm": (10, 20, 30, 40),
    "breeze": (13, 23, 30, 40),
    "gusts": (13, 20, 33, 40),
    "icing": (13, 23, 33, 43),
}
USUAL = ("calm", "breeze", "gusts")


def draw(rng: np.random.Generator, state: str, rows: int) -> np.ndarray:
    return rng.normal(CENTRES[state], 0.9, (rows, len(COLUMNS))).astype(np.float32)


class Life:
    """devices: the running members with rows. The first of them has made the cluster or replaces
    that one, and the second is never lost.
    """

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, rng: np.random.Generator):
        monkeypatch.setenv("HOME", str(folder))
        self.cluster = Drafted(folder, monkeypatch)
        self.rng = rng
        self._monkeypatch = monkeypatch
        self._numbers = count()
        self._seeds: list[Machine] = []
        data = self._write(folder / "first.csv", USUAL)
        self.devices = [self.cluster.found_by("first", data=data, target="state")]

    def join(self, states=USUAL, columns=COLUMNS, *, has_key=False, **settings) -> Machine:
        name = f"pi{next(self._numbers)}"
        data = self._write(self.cluster.folder / f"{name}.csv", states, columns)
        machine = self._admit(name, data=data, **settings)
        if has_key:
            self._copy_key(machine.home.path / IN_STATE)
            machine.has_custody = True
        self.cluster.start(machine)
        self.devices.insert(0 if has_key else len(self.devices), machine)
        return machine

    async def lose(self, machine: Machine) -> None:
        await self.cluster.stop(machine)
        self.devices.remove(machine)

    def add_rows(self) -> None:
        for machine in self.devices:
            self._write(machine.config.data, USUAL, rows=10)

    def _write(self, path: Path, states, columns=COLUMNS, rows=60) -> str:
        lines = [] if path.exists() else [",".join([*columns, "state"])]
        for state in self.rng.permutation(states * rows):
            (row,) = draw(self.rng, state, 1)
            lines.append(",".join([*(f"{value:.2f}" for value in row), state]))
        with path.open("a") as file:
            file.writelines(f"{line}\n" for line in lines)
        return str(path)

    def _admit(self, name: str, **settings) -> Machine:
        settings.setdefault("peer", [machine.config.listen for machine in self.devices])
        return self.cluster.admit(name, **settings)

    def _copy_key(self, folder: Path) -> None:
        self.cluster.operator = Operator(shutil.copytree(self.cluster.operator.path, folder))

    async def _revoke(self, machine: Machine) -> None:
        signed = self.cluster.operator.revoke(machine.agent.context.name)
        await self.devices[0].agent.take_revocations(signed)

    async def _other(self) -> Machine:
        """Neither the first nor the second device."""
        if len(self.devices) == 2:
            self.join()
            await trio.sleep(20)
        return self.devices[self.rng.integers(2, len(self.devices))]

    async def _define(self, **options) -> None:
        operator = self.cluster.operator
        agents = [machine.agent for machine in self.devices]
        offers = {x.context.name: await x.jobs[0].offer(OfferWanted()) for x in agents}
        tasks = task_list.revised(task_list.tasks_of(operator), options)
        plan = plan_for(operator, *read_offers(operator, offers), tasks)
        assert plan.renewed
        await self.devices[0].device.definitions.take(task_list.define(operator, plan.tasks).signed)
        manifest = operator.manifest
        await until(lambda: all(x.job_of(manifest) for x in self.devices), within_s=60)

    async def service(self) -> None:
        for machine in self.devices:
            await self.cluster.stop(machine)
        self.cluster.start(*self.devices)

    async def backup(self) -> None:
        self._copy_key(self.cluster.folder / "restored")
        await trio.lowlevel.checkpoint()

    async def key_on_a_laptop(self) -> None:
        self._copy_key(self.cluster.folder / "laptop")
        first = self.devices[0]
        await self.cluster.stop(first)
        first.is_first = first.has_custody = False
        self.cluster.start(first)

    async def replace_the_first_device(self) -> None:
        first = self.devices[0]
        await self.lose(first)
        await self._revoke(first)
        self.join(has_key=True)

    async def replace_another_device(self) -> None:
        machine = await self._other()
        await self.lose(machine)
        await self._revoke(machine)
        self.join()

    async def revoke(self) -> None:
        machine = await self._other()
        await self._revoke(machine)
        await until(lambda: not machine.neighbours(), within_s=60)
        await self.lose(machine)

    async def leave(self) -> None:
        machine = await self._other()
        await self.lose(machine)
        leave(machine.home)
        await self._revoke(machine)

    async def uninstall(self) -> None:
        machine = await self._other()
        await self.lose(machine)
        erase(machine.home)

    async def stolen_key(self) -> None:
        for machine in (*self.devices, *self._seeds):
            await self.cluster.stop(machine)
        first, *others = self.devices
        leave(first.home)
        self._monkeypatch.setenv("HOME", str(self.cluster.folder / "later"))
        first.is_first = True
        self.cluster.start(first)
        operator = self.cluster.operator = Operator(Path(first.home.own_cluster.read_text()))
        for machine in others:
            key = machine.home.device_key().public
            take_admission(machine.home, operator.admit(machine.name, key, ("peer",)))
            machine.config = evolve(machine.config, peer=(first.config.listen,))
        self.cluster.start(*others)

    async def change_the_model(self) -> None:
        """Two layers cannot continue the model of one."""
        await self._define(hidden=(24, 16))

    async def answer_a_question(self) -> None:
        machine = self.join(columns=("ws", *COLUMNS[1:]))
        await until(lambda: proposal(machine), within_s=120)
        await answer(self.cluster, machine, proposal(machine))

    async def protect(self) -> None:
        await self._other()  # a group has three devices
        await self._define(secure_aggregation=True)
        operator = self.cluster.operator
        running = {machine.agent.context.name for machine in self.devices}
        absent = [member.name for member in operator.learners if member.name not in running]
        release = grouping.release_groups(operator, grouping.plan_groups(operator, without=absent))
        await self.devices[1].agent.take_release(release)

    async def a_second_site(self) -> None:
        seed = self._admit("server", role="seed")
        self._seeds.append(seed)
        self.cluster.start(seed)
        near = [machine.config.listen for machine in self.devices]
        far = self.join(peer=[seed.config.listen])
        self.cluster.network.partition(near, [far.config.listen])
        await trio.sleep(60)
        self.cluster.network.heal()

    async def a_chip(self) -> None:
        """The node that a gateway runs for a chip takes part for a while. The chip sleeps."""

        def open_job(config, manifest, *_) -> Job:
            if isinstance(manifest, Draft):
                return Job(manifest, learner=NoLearner())
            return Job(manifest, learner=DeviceLearner(plan_for_chip(manifest, config), None))

        device = Device(self._admit("board").config, run_blocking=run_inline, opener=open_job)
        assert device.job.has_model
        with trio.move_on_after(30):
            await device.live(make_agent(device))

    async def upgrade(self) -> None:
        """A database of an earlier release has no summaries."""
        machine = await self._other()
        await self.cluster.stop(machine)
        with closing(sqlite3.connect(machine.home.database)) as db, db:
            db.execute("DELETE FROM meta WHERE key LIKE '%summaries%'")
        self.cluster.start(machine)
