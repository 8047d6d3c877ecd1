"""A steady stream of rows causes few passes over all rows, and its faults are still found soon."""

import pytest
import trio

from gossipfl.common.backlog import PAUSE_MAX_S, Backlog
from gossipfl.data.quality.finding import Cause
from gossipfl.data.quality.screen import Screen
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_lessons import kept, only_calls, rooms, schema_of, teach
from tests.simulation.unlike import Device, proposal

KNOWN = 2000


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def found(cluster, **settings):
    return cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"), **settings)


async def teach_history(hall, rng):
    for _ in range(KNOWN // 1000):
        await teach(hall, rooms(rng, 1000))
    await until(lambda: schema_of(hall) and hall.agent.model.rounds > 3, within_s=60)


async def stream(hall, lessons):
    for lesson in lessons:
        await teach(hall, [lesson])
        await trio.sleep(1)


def count_learnt(hall):
    return len(hall.agent.training.inputs.train)


def note_findings(monkeypatch):
    """For each look of the screen: its time, and the causes that mark some."""
    looks = []
    look = Screen.look

    def noting(screen, rows, new=None):
        screened = look(screen, rows, new)
        looks.append((trio.current_time(), {finding.cause for finding in screened.findings}))
        return screened

    monkeypatch.setattr(Screen, "look", noting)
    return looks


async def test_a_lesson_each_second_is_learnt_in_batches(autojump_clock, cluster, rng, monkeypatch):
    looks = note_findings(monkeypatch)
    hall = found(cluster)
    async with cluster.open():
        await teach_history(hall, rng)
        inputs = hall.agent.training.inputs
        looks.clear()
        refreshes = inputs.refreshes
        await stream(hall, rooms(rng, 60))
        assert len(looks) < 15
        assert inputs.refreshes - refreshes < 15
        (rows,) = inputs.machines.values()
        await until(lambda: count_learnt(hall) == rows.readings.places, within_s=PAUSE_MAX_S)
        assert len(kept(hall)) == KNOWN + 60


async def test_the_last_lessons_of_a_stream_are_screened_without_a_round(
    autojump_clock, cluster, rng, monkeypatch
):
    looks = note_findings(monkeypatch)
    hall = found(cluster, interval_s=10_000)
    async with cluster.open():
        for _ in range(KNOWN // 1000):
            await teach(hall, rooms(rng, 1000))
        await until(lambda: schema_of(hall) and hall.agent.model.rounds, within_s=60)
        await trio.sleep(4 * PAUSE_MAX_S)
        await stream(hall, rooms(rng, 25))
        await teach(hall, rooms(rng, 1))
        last_s = trio.current_time()
        stirred = hall.agent.context.progress.stirred
        await trio.sleep(PAUSE_MAX_S)
        assert looks[-1][0] >= last_s
        assert stirred.is_set()


async def test_a_lesson_each_second_brings_a_quiet_node_few_rounds(autojump_clock, cluster, rng):
    hall = found(cluster, interval_s=None)
    async with cluster.open():
        await teach_history(hall, rng)
        progress = hall.agent.context.progress
        await until(lambda: progress.interval_s > 2 * PAUSE_MAX_S, within_s=3600)
        rounds = hall.agent.model.rounds
        await stream(hall, rooms(rng, 120))
        assert hall.agent.model.rounds - rounds <= 3


def with_other_unit(lessons):
    for lesson in lessons:
        lesson["readings"]["pressure"] *= 1000
    return lessons


def with_stuck_sensor(lessons):
    """The sensor recovers, since only then can the labels show that it has harmed them."""
    for lesson in lessons[:50]:
        lesson["readings"]["outdoor"] = 4.5
    return lessons


@pytest.mark.parametrize(
    ("spoil", "cause"), [(with_other_unit, Cause.FORMER_UNIT), (with_stuck_sensor, Cause.NONSENSE)]
)
async def test_a_fault_is_found_at_most_one_pause_later_than_with_a_look_in_each_round(
    autojump_clock, tmp_path, rng, monkeypatch, spoil, cause
):
    monkeypatch.setenv("HOME", str(tmp_path))
    looks = note_findings(monkeypatch)
    lessons = spoil(rooms(rng, 80))
    delays_s = []
    for name in "deferred", "each round":
        (tmp_path / name).mkdir()
        cluster = Drafted(tmp_path / name, monkeypatch)
        hall = found(cluster)
        async with cluster.open():
            await teach_history(hall, rng)
            await stream(hall, rooms(rng, 10))
            start_s = trio.current_time()
            looks.clear()
            for lesson in lessons:
                if not any(cause in causes for _, causes in looks):
                    await stream(hall, [lesson])
            delays_s.append(min(at_s for at_s, causes in looks if cause in causes) - start_s)
        monkeypatch.setattr(Backlog, "is_due", lambda *_: True)
    deferred_s, prompt_s = delays_s
    assert deferred_s < prompt_s + 15


async def test_the_last_rows_of_a_quick_log_are_screened_without_a_round(
    autojump_clock, cluster, monkeypatch
):
    monkeypatch.setattr("gossipfl.sources.folder.GROWN_SHARE", 0.0)
    looks = note_findings(monkeypatch)
    usual = Device("a")
    data = usual.write(cluster.folder, KNOWN)
    settings = {"interval_s": 10_000, "folder_interval_s": 0.5}
    hall = cluster.found_by("a", data=data, target=usual.target, **settings)
    async with cluster.open():
        await until(lambda: schema_of(hall) and hall.agent.model.rounds, within_s=60)
        looks.clear()
        for _ in range(8):
            usual.write(cluster.folder, 2)
            await trio.sleep(2)
        assert 0 < len(looks) < 6
        Device("a", factors={"outside": 1000}).write(cluster.folder, 30)
        await until(lambda: proposal(hall), within_s=PAUSE_MAX_S)
        assert hall.agent.model.rounds == 1
