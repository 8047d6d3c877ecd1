"""A fault that is named on one device is recognised on the others."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

import numpy as np
import pytest
import trio
from attrs import evolve
from trio.testing import MockClock

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.protection import Protection
from gossipfl.data.datasets.cold_rooms import DOOR, UNITS, ColdRoom
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.jobs.opening import open_job
from gossipfl.learning.settings import TrainingSettings
from gossipfl.monitoring.teaching.recognising import Recognising
from gossipfl.monitoring.teaching.service import Teaching
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.wire import messages
from gossipfl.protocol.wire.teaching import KnownWords, WordsUpdate, WordsWanted
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.labels import NORMAL
from gossipfl.tasks.teaching.recogniser import Recogniser
from tests.simulation.cluster import Cluster
from tests.simulation.device import START_S, Device

ROOMS: Final = Manifest(
    cluster="cold",
    schema=Schema(
        columns=tuple(UNITS),
        target=("air",),
        values=1,
        windowing=Windowing(length=2, stride=1, horizon=1),
        target_scale=((4.0, 2.0),),
    ),
    layers=(),
    training=TrainingSettings(learning_rate=0.01, local_steps=1, batch_size=8),
)
HOUR_S: Final = 3600.0
# The door of the first room was open then.
OPEN: Final = (START_S - 3 * HOUR_S, START_S - 2 * HOUR_S)


class Room:
    """A device whose log has two days of rows."""

    def __init__(self, device: Device, log: Path, seed: int) -> None:
        self.device, self.log, self._room = device, log, ColdRoom(seed)
        self._last_s = START_S - 48 * HOUR_S
        log.write_text(f"time,{','.join(UNITS)}\n")
        self.write(OPEN[0])
        self.write(OPEN[1], "" if seed else DOOR)
        self.write(START_S)
        device.clock_off_s = -START_S
        device.directory.chmod(0o700)
        device.config = evolve(device.config, data=log, time_zone="UTC")
        device.readings = open_job(device.config, ROOMS, device.key.public, Observer())

    def write(self, until_s: float, fault: str = "") -> None:
        with self.log.open("a") as file:
            while self._last_s + 60 <= until_s:
                self._last_s += 60
                cells = ",".join(map(str, self._room.step(fault)))
                file.write(f"{np.datetime64(int(self._last_s), 's')}Z,{cells}\n")

    @property
    def teaching(self) -> Teaching:
        return self.device.running.teaching

    @property
    def fault(self) -> str | None:
        fault = self.device.running.machines.first.fault
        return fault and fault.word

    async def label(self, word: str = DOOR, times: tuple[float, ...] = OPEN) -> str:
        return await self.teaching.label("", word, *times)


@pytest.fixture
def clock(autojump_clock: MockClock) -> MockClock:
    """The time of nodes, which is that of the rows."""
    autojump_clock.jump(START_S)
    return autojump_clock


def make_rooms(folder: Path, count: int, *, by_seed: bool = False) -> tuple[Cluster, list[Room]]:
    """Each room dials only the one before, or all dial a seed."""
    settings = {"mdns": False, "hints": False, "interval_s": 600.0, "folder_interval_s": 60.0}
    cluster = Cluster(folder, [None] * count, manifest=ROOMS, **settings)  # type: ignore[list-item]
    rooms = [Room(each, folder / f"{n}.csv", n) for n, each in enumerate(cluster.devices)]
    if by_seed:
        cluster.devices.append(cluster.admit("seed", CoordinatorSettings()))
        cluster.devices[-1].clock_off_s = -START_S
    for n, room in enumerate(rooms):
        peer = cluster.devices[-1:] if by_seed else cluster.devices[:n][-1:]
        room.device.config = evolve(room.device.config, peer=tuple(x.address for x in peer))
    return cluster, rooms


async def until(holds: Callable[[], object], seconds: float = 180.0) -> None:
    with trio.fail_after(seconds):
        while not holds():  # noqa: ASYNC110
            await trio.sleep(1)


def about_words(sent: list[bytes]) -> list[bytes]:
    kinds = KnownWords, WordsWanted, WordsUpdate
    return [each for each in sent if isinstance(messages.decode(each), kinds)]


async def test_a_look_scans_the_month_at_most_once(clock, tmp_path, monkeypatch):
    cluster, (room,) = make_rooms(tmp_path, 1)
    scans, findings = [], Recogniser.findings
    monkeypatch.setattr(Recogniser, "findings", lambda *x: scans.append(1) or findings(*x))
    async with cluster.open():
        await cluster.start()
        recognising = Recognising(room.device.running.machines.first)
        for teacher in (b"one", b"other"):  # a new lesson and a new verdict at once
            recognising._verdict = "ice", True
            await recognising.look([(DOOR, teacher, b"", None)], [])
    assert len(scans) == 2


async def test_a_word_crosses_a_line_and_withdrawing_undoes_it(clock, tmp_path, sent):
    cluster, (first, middle, last) = make_rooms(tmp_path, 3)
    async with cluster.open():
        await cluster.start()
        await until(lambda: len(middle.device.neighbours()) == 2)
        await trio.sleep(5)
        assert not about_words(sent)
        answer = await first.label()
        assert answer.endswith("(61 rows). It teaches all machines of the cluster")
        await until(lambda: last.teaching.words == (DOOR,), 5)
        assert last.device.neighbours() == [middle.device.name]

        await trio.sleep(1800)
        last.write(trio.current_time(), DOOR)
        middle.write(trio.current_time())
        await until(lambda: last.fault == DOOR)
        assert middle.fault is None
        assert last.teaching.recognised(last.device.name)[-1].until_s is None
        assert (last.device.count("word.learnt"), last.device.count("fault.seen")) == (1, 1)
        assert len(about_words(sent)) <= 8

        await first.teaching.withdraw(first.device.name, 1)
        await until(lambda: last.fault is None, 5)
        assert last.teaching.words == last.teaching.recognised(last.device.name) == ()


async def test_a_later_device_learns_through_a_seed_while_the_teacher_is_off(clock, tmp_path):
    cluster, (teacher, later) = make_rooms(tmp_path, 2, by_seed=True)
    seed = cluster.devices[-1]
    async with cluster.open():
        await cluster.start(seed, teacher.device)
        await teacher.label()
        await until(lambda: seed.running.teaching.words)
        await cluster.stop()
        await cluster.start(seed, later.device)
        await until(lambda: later.teaching.words == (DOOR,))

        await seed.running.take_revocations(cluster.revoke(teacher.device))
        await until(lambda: not later.teaching.words and not seed.running.teaching.words)


async def test_a_device_that_was_away_does_not_bring_a_withdrawn_word_back(clock, tmp_path):
    cluster, (teacher, middle, away) = make_rooms(tmp_path, 3)
    async with cluster.open():
        await cluster.start()
        await teacher.label()
        await until(lambda: away.teaching.words)
        await cluster.stop(away.device)
        await teacher.teaching.withdraw(None, 1)
        await until(lambda: not middle.teaching.words)
        await cluster.stop(teacher.device)
        await cluster.start(away.device)
        assert away.teaching.words == (DOOR,)
        await until(lambda: not away.teaching.words)
        assert not middle.teaching.words


async def test_a_device_that_lost_its_labels_gets_them_back_and_can_withdraw_them(clock, tmp_path):
    cluster, (teacher, other) = make_rooms(tmp_path, 2)
    async with cluster.open():
        await cluster.start()
        await teacher.label()
        await until(lambda: other.teaching.words)
        await cluster.stop(teacher.device)
        for name in ("labels", "labels.copy", "words"):
            (teacher.device.directory / name).unlink()
        await cluster.start(teacher.device)
        await until(lambda: teacher.device.count("labels.recovered"))
        assert teacher.teaching.words == other.teaching.words == (DOOR,)
        await teacher.teaching.withdraw(None, 1)
        await until(lambda: not other.teaching.words)


async def test_a_label_survives_a_power_cut_and_the_loss_of_its_rows(clock, tmp_path):
    cluster, (room,) = make_rooms(tmp_path, 1)
    state, image = room.device.directory, tmp_path / "image"
    async with cluster.open():
        await cluster.start()
        await room.label()
        shutil.copytree(state, image, ignore=shutil.ignore_patterns("state.db*", "working"))
        await cluster.stop()
        lines = room.log.read_text().splitlines(keepends=True)
        room.log.write_text("".join([lines[0], *lines[-30:]]))
        room.device.directory, room.device.config = image, evolve(room.device.config, state=image)
        await cluster.start()
        await room.teaching.rename("Door-left-open", "open door")
        await trio.sleep(5)
        (label,) = await room.teaching.labels()
        assert (label.word, label.since_s, label.unused) == ("open door", OPEN[0], "")
        assert room.teaching.word_store.lists.own.lessons[0][1] == "open door"


async def test_a_label_without_rows_is_kept_and_teaches_when_they_arrive(clock, tmp_path):
    cluster, (room,) = make_rooms(tmp_path, 1)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(1200)
        assert "teaches nothing now: the machine has no rows" in await room.label(
            DOOR, (START_S + 1,)
        )
        room.write(trio.current_time(), DOOR)
        await until(lambda: room.teaching.word_store.lists.own, 700)
        assert (await room.teaching.labels())[0].unused == ""


@pytest.mark.parametrize(
    ("fault", "missing", "said"),
    [
        ("", (), "start all nodes with --missing air="),
        ("", (("air", ""),), "It teaches all machines"),
        (DOOR, (), "It teaches all machines"),
    ],
)
async def test_an_error_code_teaches_only_as_a_reading(clock, tmp_path, fault, missing, said):
    cluster, (_, room) = make_rooms(tmp_path, 2)
    device = room.device
    room.write(START_S + HOUR_S, fault)
    lines = [each.split(",") for each in room.log.read_text().splitlines()]
    for cells in lines[-60:]:
        cells[lines[0].index("air")] = "130"
    room.log.write_text("".join(",".join(cells) + "\n" for cells in lines))
    clock.jump(HOUR_S)
    device.config = evolve(device.config, missing=missing)
    device.readings = open_job(device.config, ROOMS, device.key.public, Observer())
    async with cluster.open():
        await cluster.start()
        assert said in await room.label("sensor open", (START_S + 60, START_S + HOUR_S))


async def test_a_label_grows_with_its_event_and_a_second_click_changes_nothing(clock, tmp_path):
    cluster, (room,) = make_rooms(tmp_path, 1)
    async with cluster.open():
        await cluster.start()
        with pytest.raises(ConfigError, match="no unusual event: give the times"):
            await room.label(DOOR, ())
        events = [Episode(since_s=each, until_s=each + 60, column="air") for each in OPEN]
        room.device.running.machines.first.episodes = lambda: tuple(events)
        await room.label("OK", ())
        events.pop()  # as accepting does
        assert "says so already" in await room.label("fine", ())

        events.append(Episode(since_s=START_S - 60, until_s=None, column="air"))
        assert "until the event ends" in await room.label(DOOR, ())
        await trio.sleep(900)
        assert (await room.teaching.labels())[-1].until_s >= START_S + 600
        events[-1] = evolve(events[-1], until_s=START_S + 840)
        await trio.sleep(120)
        found = [(x.word, x.since_s, x.until_s) for x in await room.teaching.labels()]
        assert found == [(NORMAL, OPEN[1], OPEN[1] + 60), (DOOR, START_S - 60, START_S + 840)]


async def test_a_private_cluster_gets_no_word(clock, tmp_path, monkeypatch):
    cluster, (teacher, _) = make_rooms(tmp_path, 2)
    async with cluster.open():
        await cluster.start(teacher.device)
        monkeypatch.setattr(Manifest, "protection", Protection(Privacy(epsilon=3)))
        assert "teaches only this device" in await teacher.label()
        assert teacher.teaching.word_store.lists.own is None
