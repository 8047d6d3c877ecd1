"""A device with addresses and without a cluster creates its own, and defines it."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio
import trio.lowlevel

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig, build_config
from gossipfl.errors import ConfigError
from gossipfl.jobs.definitions import Definitions
from gossipfl.node.offering import Offering
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node import alone
from gossipfl.operator.first_node.founding import open_alone, own_operator
from gossipfl.operator.places import find_cluster, known_clusters
from gossipfl.operator.viewer.proposals import notice_of
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from gossipfl.sources.live import likely, replacing
from gossipfl.sources.live.source import LiveSource
from tests.equipment.cold_room import cold_room, write_rows
from tests.sources.live.recorder_rig import Rig


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(alone, "run_in_thread", run_inline)


def config(state: Path, **settings: Any) -> NodeConfig:
    given = {"state": str(state), "data": "mqtt://127.0.0.1:1", "machine": "room", **settings}
    return build_config(given, "test")


def test_devices_of_one_name_get_clusters_of_their_own_once(tmp_path):
    for state in ("a", "b", "a"):
        open_alone(config(tmp_path / state))
    assert [each.name for each in known_clusters()] == ["room", "room-2"]
    assert [each.name for each in Operator(known_clusters()[1]).members] == ["room"]


def test_without_a_writable_home_the_cluster_is_in_the_state(tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    monkeypatch.setenv("HOME", str(tmp_path / "file"))
    open_alone(config(tmp_path / "a"))
    (tmp_path / "a").rename(tmp_path / "b")
    open_alone(config(tmp_path / "b"))
    assert own_operator(Home(tmp_path / "b")).manifest.cluster == "room"


@pytest.mark.parametrize("wrong", [{"data": "mqtt://127.0.0.1?onyl=a"}, {"ahead": 24}])
def test_wrong_settings_leave_no_cluster_behind(tmp_path, wrong):
    with pytest.raises(ConfigError):
        open_alone(config(tmp_path / "a", **wrong))
    assert known_clusters() == []


def test_a_device_that_joins_another_cluster_refuses_a_task(tmp_path):
    open_alone(config(tmp_path / "a"))
    open_alone(config(tmp_path / "b"))
    home = Home(tmp_path / "a")
    other = Operator(known_clusters()[1])
    take_admission(home, other.admit("a", home.device_key().public, ("peer",)))
    open_alone(config(home.path))
    assert own_operator(home) is None
    with pytest.raises(ConfigError, match="--target is only for a device in a cluster of its own"):
        open_alone(config(home.path, target="air"))


class Room:
    """What the definer needs of a device, with a file in the place of the recording."""

    def __init__(self, folder: Path) -> None:
        self._folder, self.observer, self.recorders = folder, Observer(), {}
        self.agent = None
        self.home = Home(folder / "state")

    async def run(self, rows: int, columns: int, seconds: float = 4000, **task: Any) -> Any:
        """Start with these rows. Returns the cluster's agreement after this time."""
        settings = config(self._folder / "state", **task)
        open_alone(settings)
        self.operator = operator = Operator(find_cluster(None))
        path = write_rows(self._folder / "r.csv", dict([*cold_room(rows).items()][:columns]))
        self.offering = Offering(config(self._folder, data=str(path)), {})
        self.definitions = Definitions(
            operator.draft,
            Authority.from_seed((operator.path / "authority.key").read_bytes()).public,
            operator.definition,
            keep=partial(run_inline, len),
            observer=self.observer,
        )
        with trio.move_on_after(seconds):
            await alone.Definer(operator, settings).run(self)
        return operator.manifest


@pytest.mark.long
async def test_a_device_defines_while_it_is_alone(tmp_path, autojump_clock, monkeypatch):
    monkeypatch.setattr(alone, "LOOK_MAX_S", 600.0)
    room = Room(tmp_path)
    assert not isinstance(await room.run(20, 2, seconds=1), Manifest)
    assert "first prediction comes in about 40 min" in room.definitions.waiting
    assert notice_of(room.operator, {}).startswith("The device is alone.")

    schema = (await room.run(60, 2, seconds=1)).schema
    assert (schema.target, schema.rare) == (("air", "coil"), "normal")
    assert schema.target_scale[0] == pytest.approx((4, 1.1), abs=0.3)
    await room.run(500, 2)
    assert room.definitions.number == 1

    assert (await room.run(500, 3)).schema.target == ("air", "coil", "power")
    assert (await room.run(500, 3, seconds=1, target="sensor.power")).schema.target == ("power",)
    assert room.operator.manifest.schema.step_s == 60
    await room.run(500, 3)
    assert room.definitions.number == 3

    room.operator.admit("other", DeviceKey.generate().public, ("peer",))
    await room.run(500, 4, anomalies=True)
    assert room.definitions.number == 3
    assert "others have joined" in room.observer.recent[-1]["reason"]


async def test_a_device_alone_has_several_tasks(tmp_path, autojump_clock):
    room = Room(tmp_path)
    first = await room.run(100, 3, seconds=1, anomalies=True)
    await room.run(200, 3, seconds=1, anomalies=True, target="power", ahead=24)
    assert room.operator.definition.names == ("anomalies", "power")
    assert room.operator.manifest == first
    await room.run(200, 3, seconds=1, anomalies=True)
    assert room.definitions.number == 2


@asynccontextmanager
async def defining(rig: Rig) -> AsyncIterator[Definitions]:
    """A definer on the recording of this rig."""
    open_alone(rig.config)
    operator = Operator(find_cluster(None))
    definitions = Definitions(
        operator.draft,
        Authority.from_seed((operator.path / "authority.key").read_bytes()).public,
        None,
        keep=partial(run_inline, len),
        observer=rig.observer,
    )
    async with rig.run() as recorder, trio.open_nursery() as nursery:
        parts = {"recorders": {"": recorder}, "definitions": definitions, "observer": rig.observer}
        offering = Offering(rig.config, {"": recorder})
        nursery.start_soon(
            alone.Definer(operator, rig.config).run,
            SimpleNamespace(agent=None, offering=offering, **parts),
        )
        yield definitions
        nursery.cancel_scope.cancel()


@pytest.mark.long
async def test_a_door_that_opens_is_no_reason_to_define_again(
    tmp_path, autojump_clock, monkeypatch
):
    monkeypatch.setattr(alone, "LOOK_MAX_S", 600.0)
    rig = Rig(tmp_path, monkeypatch)
    async with defining(rig):
        for row in range(100):
            await rig.put({"air": 3.1 + row % 5, "door": row == 70}, wait_s=20)
            await rig.minute({"door": False})
    assert [each["columns"] for each in rig.named("definition.made")] == ["air, door"]


async def send(rig: Rig, rows: int, *names: str) -> None:
    for row in range(rows):
        await rig.minute(dict.fromkeys(names, 3.1 + row % 5), "°C")


@pytest.fixture
def rig(tmp_path, monkeypatch) -> Rig:
    """With a look at the recording every 10 rows."""
    monkeypatch.setattr(alone, "LOOK_MIN_S", 600.0)
    monkeypatch.setattr(alone, "LOOK_MAX_S", 600.0)
    return Rig(tmp_path, monkeypatch)


@pytest.mark.long
@pytest.mark.parametrize("is_asked", [True, False])
async def test_a_replaced_sensor_keeps_its_model(rig, autojump_clock, is_asked):
    async with defining(rig) as definitions:
        for n in range(6):  # without a known pace, the last value stays valid for two hours
            await rig.put({"a.air": 3.1 + n, "coil": 1.5 + n}, "°C")
            await trio.sleep(700)
        assert definitions.number == 1
        if is_asked:
            await rig.put({"a.air": None}, "°C")
        await send(rig, 49, "b.air", "coil")
        replacements = rig.recorder.replacements
        replacements.look(rig.clock())
        assert (bool(replacements.questions), definitions.number) == (is_asked, 1)
        await replacements.replace("a.air", "b.air")
        assert replacements.is_unsettled({"a.air"}.__contains__)  # until the next row
        await send(rig, 20, "b.air", "coil")
        assert not replacements.is_unsettled({"a.air"}.__contains__)
        assert [each["changes"] for each in rig.named("definition.made")[1:]] == []


@pytest.mark.long
@pytest.mark.parametrize("cause", ["no", "no answer", "both send"])
async def test_a_sensor_that_replaces_none_becomes_a_column(
    rig, autojump_clock, monkeypatch, cause
):
    for module in (likely, replacing) if cause == "no answer" else ():
        monkeypatch.setattr(module, "ANSWER_S", 3000.0)
    async with defining(rig) as definitions:
        await send(rig, 75, "a.air", "coil")
        names = ("b.air", "coil", "a.air") if cause == "both send" else ("b.air", "coil")
        await send(rig, 48, *names)
        assert definitions.number == 1 + (cause == "both send")
        if cause == "no":
            await rig.recorder.replacements.deny("a.air", "b.air")
        await send(rig, 15, *names)
        assert "adds b.air" in rig.named("definition.made")[1]["changes"]


async def test_a_merged_sensor_gets_no_advice_to_name_it(rig, autojump_clock):
    async with defining(rig):
        await send(rig, 75, "a.air", "b.air")
        source = LiveSource(
            rig.config, Operator(find_cluster(None)).manifest.schema, rig.recorder, ""
        )
        await rig.recorder.replacements.replace("a.air", "b.air")
        await send(rig, 1, "b.air")
        assert source.obstacle().startswith("b.air now continues a.air, but")
        assert "--columns" not in source.obstacle()


async def test_a_whole_house_gets_the_advice_to_select(tmp_path, autojump_clock, monkeypatch):
    rig, house = Rig(tmp_path, monkeypatch), {f"lamp{number}": 20.5 for number in range(60)}
    async with defining(rig) as definitions:
        await rig.put(house, wait_s=2)
        assert definitions.waiting == alone.RECORDS  # readings have arrived, but no row
        await rig.minute(house)
        await trio.sleep(2)
        assert "60 columns go into one model" in definitions.waiting
        await rig.minute(house)
    assert len(rig.named("source.warning")) == 1
