"""A recording keeps its needed rows when it is full, and all rows at a logout."""

import errno
import shutil
from contextlib import closing

import pytest
import trio

from gossipfl.data.results.matching import Result
from gossipfl.sources.lessons.calls.places import early_results_path
from gossipfl.sources.lessons.results.store import open_timed_only
from gossipfl.sources.live import recording
from gossipfl.sources.live.needed_rows import Needs
from gossipfl.sources.live.rows import time_text
from tests.sources.live.recorder_rig import START_S, Rig, cells

DAY_S = 86_400
ROWS = 40


@pytest.fixture
def rig(tmp_path, monkeypatch):
    return Rig(tmp_path, monkeypatch, target="moisture", recording_mb=0.005)


def time_of(number):
    """That of the row in which `air` has this number."""
    day, row = divmod(number, 100)
    return START_S + DAY_S * day + 60.0 * (row + 1)


async def record(rig, days, more=lambda _: {}):
    for day in days:
        await trio.sleep_until(DAY_S * day)
        async with rig.run():
            for number in range(100 * day, 100 * day + ROWS):
                await rig.minute({"air": number, **more(number)})


def numbers(rig, below=100):
    return [int(cell) for cell in cells(rig.card, "air") if cell and int(cell) < below]


def store(rig, results):
    with closing(open_timed_only(early_results_path(rig.state, "", ["moisture"]))) as own:
        own.append([Result(time_of(x) + 5, time_of(x) + 5, (1.0,)) for x in results])


def write_file(rig, results):
    rig.card.mkdir()
    lines = (f"{time_text(time_of(number))},1.5\n" for number in results)
    (rig.card / "lab.csv").write_text("".join(["time,moisture\n", *lines]))


@pytest.mark.parametrize("give", [store, write_file])
async def test_rows_with_results_stay_with_their_neighbours(rig, autojump_clock, give):
    give(rig, [10, 20])
    await record(rig, range(8))
    assert numbers(rig, 200) == [9, 10, 11, 19, 20, 21]
    assert sum(path.stat().st_size for path in rig.card.glob("day-*")) <= 5000
    assert not rig.named("data.warning", "recording.edited", "recording.failed")


async def test_a_result_in_its_row_stays_with_its_window(rig, autojump_clock):
    needs = Needs(["moisture"], reach_s=120)
    async with rig.run() as recorder:
        await recorder.keep(needs.note_name, needs.encode())
    await record(rig, range(8), lambda number: {"moisture": 5 if number == 20 else None})
    assert numbers(rig, 200) == [*range(17, 24)]


async def test_a_target_in_each_row_expires_as_usual(rig, autojump_clock):
    await record(rig, range(8), lambda number: {"moisture": number})
    assert not numbers(rig, 300)
    assert not rig.named("data.warning")


@pytest.mark.long
@pytest.mark.parametrize("keeps_rare", [True, False])
async def test_a_rare_class_stays_unless_privacy_forbids_it(rig, autojump_clock, keeps_rare):
    rig.flags["recording_mb"] = 0.007
    needs = Needs(["moisture"], has_classes=True, keeps_rare=keeps_rare)
    async with rig.run() as recorder:
        await recorder.keep(needs.note_name, needs.encode())
    await record(rig, range(9), lambda number: {"moisture": "wet" if number == 20 else "dry"})
    assert numbers(rig, 200) == [19, 20, 21] * keeps_rare


@pytest.mark.long
async def test_results_that_lose_their_rows_are_counted(rig, autojump_clock):
    results = [100 * day + row for day in range(8) for row in range(1, ROWS - 1, 4)]
    store(rig, results)
    await record(rig, range(8))
    lost = {*results} - {*numbers(rig, 1000)}
    assert 1 in lost
    assert f"the rows of {len(lost)} results" in rig.named("data.warning")[-1]["warning"]
    async with rig.run() as recorder:
        assert recorder.losses.results == len(lost)


async def test_with_a_full_disk_other_rows_go_first(rig, autojump_clock, monkeypatch):
    def refuse(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    rig.flags["recording_mb"] = 50
    monkeypatch.setattr(recording, "UNSAVED_BYTES_MAX", 2000)
    await record(rig, [0])
    store(rig, [110])
    with monkeypatch.context() as full:
        full.setattr(recording.os, "fsync", refuse)
        await record(rig, range(1, 5))
    async with rig.run() as recorder:
        pass
    assert [number for number in numbers(rig, 300) if number >= 100] == [109, 110, 111]
    assert recorder.losses.rows + recorder.rows == 5 * (ROWS + 1)
    assert "that the disk refused" in rig.named("data.warning")[-1]["warning"]


def log_out(rig):
    for folder in rig.memory.iterdir():
        shutil.rmtree(folder)


def begin_logout(rig):
    """The files go before their folder."""
    for path in rig.memory.glob("*/day-*"):
        path.unlink()


@pytest.mark.parametrize("delete", [log_out, begin_logout])
@pytest.mark.parametrize("more", [0, 2])
async def test_a_logout_deletes_no_row(rig, autojump_clock, delete, more):
    async with rig.run(is_killed=True):
        for number in range(25):
            await rig.minute({"air": number})
    async with rig.run():
        delete(rig)
        for number in range(25, 40):
            await rig.minute({"air": number})
        assert len(numbers(rig)) < 40
        delete(rig)
        for number in range(40, 40 + more):
            await rig.minute({"air": number})
    assert numbers(rig)[: 40 + more] == [*range(40 + more)]
    assert not rig.named("recording.edited", "recording.failed")
