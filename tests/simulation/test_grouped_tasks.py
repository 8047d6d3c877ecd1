"""The promise of groups with several tasks and definitions, in whole devices."""

from collections import defaultdict

import pytest
import trio
from attrs import evolve

from gossipfl.cluster.draft import Draft
from gossipfl.protocol.groups.seat import Seat
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, manifest_of
from tests.simulation.grouped import SECURE
from tests.simulation.test_group_promise import followed_by
from tests.simulation.test_grouped_drafts import groups_of, open_cluster
from tests.simulation.test_private_tasks import TASKS, define, write_log

FIRST = manifest_of("x", "y", secure_aggregation=True, training=SECURE.training)
SECOND = evolve(FIRST, schema=evolve(FIRST.schema, columns=("x",), target="y", classes=()))


def sums_of(machine, *manifests) -> list[int]:
    jobs = map(machine.job_of, manifests)
    return [job.context.progress.group.sums if job else 0 for job in jobs]


async def train(cluster: Drafted, number: int, *manifests) -> None:
    """Until all devices have a sum for each task of this definition."""
    await cluster.machines[0].device.take_definition(cluster.sign(number, *manifests))
    await until(lambda: all(all(sums_of(x, *manifests)) for x in cluster.machines), within_s=120)


@pytest.fixture
def added(monkeypatch):
    """For each manifest and seat, the statistics that went into its shares."""
    found = defaultdict(list)

    def note(_, seat, __, _sums):
        found[seat.terms.manifest_id, seat.place].append(seat.census.numbers)

    monkeypatch.setattr(Seat, "share_statistics", followed_by(Seat.share_statistics, note))
    return found


async def test_a_definition_that_returns_has_other_rows_of_every_device_in_its_statistics(
    tmp_path, monkeypatch, autojump_clock, added
):
    """Its editions begin again, so the difference would be the new rows of any one device."""
    cluster = open_cluster(tmp_path, monkeypatch)
    a, *_ = [cluster.admit(name, "x", "y") for name in "abc"]
    async with cluster.open():
        await a.agent.take_release(groups_of(cluster.operator))
        for number, manifest in enumerate((FIRST, SECOND, FIRST), 1):
            await train(cluster, number, manifest)
        summed = a.agent.jobs[0].sharing.own
        await cluster.stop(a)
        cluster.start(a)
        assert a.agent.jobs[0].sharing.own.encode() == summed.encode()
    assert [len(set(added[FIRST.id, place])) for place in range(3)] == [2, 2, 2]


async def test_an_absent_device_stops_only_its_group_in_each_task_and_all_get_the_models(
    tmp_path, monkeypatch, autojump_clock
):
    cluster = open_cluster(tmp_path, monkeypatch)
    a, b, c, *others = [cluster.admit(name, "x", "y") for name in "abcdef"]
    async with cluster.open():
        await a.agent.take_release(groups_of(cluster.operator))
        await train(cluster, 1, FIRST, SECOND)
        await cluster.stop(a)
        await trio.sleep(25)
        before = {x.name: sums_of(x, FIRST, SECOND) for x in (b, c, *others)}
        jobs = [job for x in (b, c) for job in x.agent.jobs]
        models = [job.model.mixer.replica.parameters.copy() for job in jobs]
        await trio.sleep(36)  # the pauses between rounds are random
        for machine in others:
            now = zip(sums_of(machine, FIRST, SECOND), before[machine.name], strict=True)
            assert all(new > old + 10 for new, old in now)
        assert all(sums_of(x, FIRST, SECOND) == before[x.name] for x in (b, c))
        for job, model in zip(jobs, models, strict=True):
            assert job.context.progress.group.waits_for == {"a": "unreachable"}
            assert (job.model.mixer.replica.parameters != model).any()


async def test_a_private_step_of_a_defined_task_is_weighted_by_the_rows_that_divide_it(
    tmp_path, monkeypatch, autojump_clock
):
    """Otherwise the noise of partners in a course does not cancel."""
    weights = []

    def note(_, seat, learner, *__):
        weights.append(seat._weight() * seat.totals.samples / learner.samples)

    monkeypatch.setattr(Seat, "train", followed_by(Seat.train, note))
    options = {"privacy": "epsilon=8,alone", "secure_aggregation": True}
    cluster = Drafted(tmp_path, monkeypatch, Draft.of(FIRST.cluster, options))
    for seed in range(3):
        write_log(tmp_path / f"{seed}.csv", seed, 100 + 15 * seed)
        first = cluster.admit(f"n{seed}", data=str(tmp_path / f"{seed}.csv"))
    async with cluster.open():
        await first.agent.take_release(groups_of(cluster.operator))
        await first.device.take_definition(await define(cluster, first, TASKS[0]))
        await until(lambda: len(weights) >= 12, within_s=120)
    assert weights == pytest.approx([1] * len(weights))
