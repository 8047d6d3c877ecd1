"""Clusters go through random lives, and agree at the end on what their owner has decided."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.draft import Draft, Step
from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.schema_inference.outline import outline_of
from gossipfl.node.joining.joining import join_cluster
from gossipfl.operator.definitions import task_list
from gossipfl.operator.definitions.deriving import derive_from_file
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node import founding
from gossipfl.runtime.state.home import Home
from tests.simulation.cluster import SEED, until
from tests.simulation.drafted import Machine
from tests.simulation.holders import (
    COLUMNS,
    Holders,
    credentials,
    edition_on,
    problems_of,
    revoked_on,
    serial_of,
)

WAYS = ("node", "like", "draft")
TASK = {"target": ("side",)}
SCRIPT = {"interval_s": 5.0, "allow_downgrade": True}
EVENTS = 16
DEVICES_MAX = 6
SETTLE_S = 150.0


class Scripted(Holders):
    """Each device starts from a script with --allow-downgrade, and --join for a former cluster."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, way: str) -> None:
        self.example = folder / "example.csv"
        Machine("example", NodeConfig(data=self.example), "peer").write_rows(*COLUMNS)
        self.offers = {"example": outline_of(order(open_file(self.example)), {})}
        draft = Draft.of("home", TASK)
        joined = derive_from_file("home", TASK, self.example) if way == "like" else draft
        super().__init__(folder, monkeypatch, joined)
        self._former = Operator.create(folder / "stolen", draft)
        self._used: dict[str, bytes] = {}
        if way == "node":
            monkeypatch.setattr(founding, "suits_usual_place", lambda _: False)
            monkeypatch.setattr(founding, "default_name", lambda _: "pi0")
            self.found_by("pi0", data=str(self.example), target="side", **SCRIPT)
        elif way == "draft":
            self.change(self.operator, Step.DECIDED)

    def change(self, holder: Operator, step: Step, **given: object) -> None:
        """What `cluster define --like` signs."""
        tasks = task_list.revised(task_list.tasks_of(holder), given, has_file=True)
        plan = task_list.plan(holder.manifest.cluster, self.offers, tasks, like=self.example)
        task_list.define(holder, plan.tasks, step)

    def add_moved(self, holder: Operator | None) -> Machine:
        name = f"pi{len(self.machines)}"
        home = Home(self.folder / name)
        self._used[name] = self._former.admit(name, home.device_key().public, ("peer",))
        join_cluster(NodeConfig(state=home.path), self._used[name], print)
        return self.add(name, holder, **SCRIPT)

    def start(self, *machines: Machine) -> None:
        for machine in machines:
            if machine.device is not None and machine.name in self._used:
                join_cluster(machine.config, self._used[machine.name], print)
        super().start(*machines)


class Life:
    """holders: the operator's directory on each device that has one.

    owner: the holder at which the owner has decided last.
    """

    def __init__(self, cluster: Scripted, rng: np.random.Generator) -> None:
        self.cluster = cluster
        self.rng = rng
        while len(cluster.machines) < 3:
            cluster.add_moved(None)
        first = cluster.machines[0]
        self.backups = [shutil.copytree(cluster.operator.path, cluster.folder / "backup")]
        self.owner = cluster.operator if first.is_first else cluster.move_key(first)
        self.holders = {first: self.owner}
        self.revoked: list[Machine] = []
        self.off: list[Machine] = []
        self.left_out: set[str] = set()

    @property
    def members(self) -> list[Machine]:
        return [each for each in self.cluster.machines if each not in self.revoked]

    def _choose(self, choices):
        return choices[self.rng.integers(len(choices))]

    def _holder(self) -> Operator:
        return self._choose([*self.holders.values()])

    def _is_informed(self, holder: Operator) -> bool:
        return holder.definition == self.owner.definition

    def decide(self, **given: object) -> None:
        self.owner = self._choose([*filter(self._is_informed, self.holders.values())])
        self.cluster.change(self.owner, Step.DECIDED, **given)

    def _change_layers(self, holder: Operator) -> None:
        """The holder has reached no device, and can be behind."""
        self.cluster.change(holder, Step.UNINFORMED, hidden=(int(self.rng.integers(2, 9)),))

    async def join(self) -> None:
        if len(self.cluster.machines) < DEVICES_MAX:
            self.cluster.start(self.cluster.add_moved(self._holder()))
        await trio.lowlevel.checkpoint()

    async def revoke(self) -> None:
        """A stolen holder needs a new cluster, so only other devices are revoked."""
        holder = self._holder()
        known = {each.name for each in holder.devices}
        chosen = [x for x in self.members if x.name in known and x not in self.holders]
        if chosen and len(self.members) > 2:
            self.revoked.append(self._choose(chosen))
            holder.revoke(self.revoked[-1].name)
        await trio.lowlevel.checkpoint()

    async def define(self) -> None:
        self._change_layers(self._holder())
        await trio.lowlevel.checkpoint()

    async def exclude(self) -> None:
        column = self._choose(COLUMNS[1:])
        self.left_out.add(column)
        self.decide(without=(column,))
        await trio.lowlevel.checkpoint()

    async def protect(self) -> None:
        self.decide(secure_aggregation=True)
        await trio.lowlevel.checkpoint()

    async def restore(self) -> None:
        """Make a backup, and copy that or an older one to a device without the key."""
        backup = self.cluster.folder / f"backup-{len(self.backups)}"
        self.backups.append(shutil.copytree(self._holder().path, backup))
        if chosen := [x for x in self.members if x not in self.holders and x not in self.off]:
            machine = self._choose(chosen)
            self.holders[machine] = self.cluster.give_key(machine, self._choose(self.backups))
            self._change_layers(self.holders[machine])
            await self.cluster.restart(machine)

    async def restore_oldest(self) -> None:
        """A laptop signs with the first backup, and all running devices get that."""
        laptop = Operator(shutil.copytree(self.backups[0], self.cluster.folder / "laptop"))
        self._change_layers(laptop)
        for machine in self.members:
            if machine not in self.off:
                await machine.device.definitions.adopt(laptop.definition.signed)

    async def partition(self) -> None:
        self.cluster.network.heal()
        machines = self.cluster.machines
        some = [each for each in machines if self.rng.random() < 0.4]
        self.cluster.split(some, [each for each in machines if each not in some])
        await trio.lowlevel.checkpoint()

    async def power(self) -> None:
        """Cut the power of a device, or bring it back. It loses all that was not stored before."""
        machine = self._choose(self.cluster.machines)
        if machine in self.off:
            self.off.remove(machine)
            self.cluster.start(machine)
            return
        archive = machine.home.archive
        stored = archive.read_bytes() if archive.exists() else b""
        await self.cluster.stop(machine)
        archive.write_bytes(stored[: self.rng.integers(2 * len(stored) + 1)])
        self.off.append(machine)


@pytest.mark.parametrize(
    "number", [*range(3), *(pytest.param(x, marks=pytest.mark.soak) for x in range(3, 40))]
)
async def test_after_any_life_all_members_agree(tmp_path, monkeypatch, autojump_clock, number):
    cluster = Scripted(tmp_path, monkeypatch, WAYS[number % len(WAYS)])
    rng = np.random.default_rng([SEED, number])
    life = Life(cluster, rng)
    events = [life.join, life.revoke, life.define, life.restore, life.partition, life.power]
    events += [life.exclude, life.protect]
    async with cluster.open():
        for index in rng.permutation(EVENTS):
            await events[index % len(events)]()
            await trio.sleep(float(rng.choice([0.0, 0.3, 8.0, 40.0])))
        await life.restore_oldest()
        cluster.network.heal()
        cluster.start(*life.off)
        await trio.sleep(SETTLE_S)

        members = life.members
        holders = life.holders.values()
        definition = life.holders[cluster.machines[0]].definition
        assert life.owner.manifest.has_groups
        assert {*life.owner.manifest.schema.row_columns} == {*COLUMNS} - life.left_out
        assert {edition_on(each) for each in members} == {definition.edition}
        assert {revoked_on(each) for each in members} == {frozenset(map(serial_of, life.revoked))}
        assert len({credentials(each).archive.digest for each in members}) == 1
        assert len({repr((x.members, x.definition.edition, x.choices)) for x in holders}) == 1
        for holder in holders:
            assert {each.name for each in holder.devices} == {each.name for each in members}
        for machine in members:
            assert machine.neighbours() <= {each.name for each in members}
        for machine in life.revoked:
            assert not machine.neighbours()
            assert "revoked" in problems_of(machine)

        life.decide(secure_aggregation=False)
        await until(lambda: all(each.device.definitions.obstacle for each in members), within_s=60)
        for machine in members:
            for has_option in (True, False, True):  # its script, and then its owner's consent
                assert machine.agent.context.protection.secure_aggregation
                assert not machine.found("cluster.downgraded")
                machine.config = evolve(machine.config, allow_downgrade=has_option)
                await cluster.restart(machine)
        manifest = life.owner.manifest
        await until(lambda: all(each.runs(manifest) for each in members), within_s=SETTLE_S)


async def test_a_target_in_a_script_undoes_no_later_one(tmp_path, monkeypatch, autojump_clock):
    cluster = Scripted(tmp_path, monkeypatch, "node")
    async with cluster.open():
        await trio.sleep(5)
        cluster.change(cluster.operator, Step.DECIDED, target=("x",))
        await cluster.restart(cluster.machines[0])
        await trio.sleep(15)
    assert cluster.operator.manifest.schema.target == ("x",)
