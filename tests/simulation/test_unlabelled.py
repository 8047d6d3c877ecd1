"""Nodes without labels learn from the others, and cost them almost nothing.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from statistics import fmean

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cli.status import _facts
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.fleet.view import Condition
from gossipfl.jobs.job import Job
from gossipfl.node.checks.learning_check import judge_status
from gossipfl.protocol.membership.records import id_of
from gossipfl.sources.folder import Folder
from gossipfl.sources.training_rows import TrainingRows
from tests.fleet.statuses import status_of
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.readings import clouds, skewed
from tests.simulation.test_courses import SHARED, SHORT, duration_s
from tests.simulation.test_growth import put
from tests.simulation.test_releases import GOOD, PLAN, phases
from tests.simulation.test_seed import SETTINGS


def unlabelled(rows: Dataset) -> Dataset:
    return attrs.evolve(rows, targets=np.empty((len(rows), 0), np.float32))


async def lessons(cluster: Cluster, test: Dataset, seconds: float = 240) -> list[float]:
    """The accuracy of each node after this time."""
    async with cluster.open():
        await cluster.start()
        await trio.sleep(seconds)
        return [cluster.accuracy(device, test) for device in cluster.devices]


async def test_half_of_the_nodes_without_labels_cost_the_others_no_accuracy(
    autojump_clock, tmp_path, rng, sized
):
    test, own, more = clouds(rng, 2_000), skewed(rng, 4), map(unlabelled, skewed(rng, 4))
    alone = await lessons(SteadyCluster(tmp_path / "alone", own), test, sized(80, 240))
    both = await lessons(SteadyCluster(tmp_path / "both", [*own, *more]), test, sized(80, 240))
    assert fmean(both[:4]) > fmean(alone) - 0.01
    assert min(both[4:]) > fmean(both[:4]) - 0.02


async def test_nodes_learn_from_each_other_through_one_without_labels(
    autojump_clock, tmp_path, rng
):
    test = clouds(rng, 2_000)
    one, other = skewed(rng, 2, 80)
    path = tmp_path / "line.csv"
    path.write_text("node-0,node-1\nnode-1,node-2\n")
    cluster = SteadyCluster(tmp_path, [one, unlabelled(one), other], topology=f"edges:{path}")
    scores = await lessons(cluster, test)
    assert min(scores) > 0.9


async def test_the_model_stays_as_it_is_while_all_labelled_nodes_are_away(
    autojump_clock, tmp_path, rng, sized
):
    rows, test = skewed(rng, 6), clouds(rng, 2_000)
    cluster = SteadyCluster(tmp_path, [*rows[:3], *map(unlabelled, rows[3:])])
    labelled, others = cluster.devices[:3], cluster.devices[3:]
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(60, 120))
        await cluster.stop(*labelled)
        await trio.sleep(sized(150, 600))
        assert min(cluster.accuracy(device, test) for device in others) > 0.92
        await cluster.start(*labelled)
        await trio.sleep(sized(50, 240))
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.92


async def test_a_new_node_without_labels_gets_the_model_and_changes_none(
    autojump_clock, tmp_path, rng
):
    test = clouds(rng, 2_000)
    cluster = SteadyCluster(
        tmp_path, [*skewed(rng, 3), *[unlabelled(clouds(rng, 50)) for _ in range(3)]]
    )
    labelled, others = cluster.devices[:3], cluster.devices[3:]
    async with cluster.open():
        await cluster.start(*labelled)
        await trio.sleep(120)
        before = min(cluster.accuracy(device, test) for device in labelled)
        await cluster.start(*others)
        for _ in range(60):
            await trio.sleep(1)
            assert min(cluster.accuracy(device, test) for device in labelled) > before - 0.01
        assert min(cluster.accuracy(device, test) for device in others) > before - 0.02


async def test_a_seed_averages_only_clients_with_labels(autojump_clock, tmp_path, rng, sized):
    """Three clients have 400 labelled rows each, and four have none."""
    test = clouds(rng, 2_000)
    rows = [*skewed(rng, 3, 400), *map(unlabelled, skewed(rng, 4))]
    cluster = SteadyCluster(tmp_path, [*rows, SETTINGS], mdns=False, hints=False, view=4)
    *nodes, seed = cluster.devices
    for device in nodes:
        device.config = attrs.evolve(device.config, peer=(seed.address,))
    async with cluster.open():
        await cluster.start()
        await trio.sleep(sized(60, 120))
        assert {device.status()["mode"] for device in nodes} == {"central"}
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.93
        assert seed.count("update.refused") == 0


async def test_labels_that_arrive_later_are_used_without_a_restart(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(
        tmp_path, [unlabelled(clouds(rng, 50)), *skewed(rng, 2)], folder_interval_s=5
    )
    device = cluster.devices[0]
    device.folder = tmp_path / "data"
    device.folder.mkdir()
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        status = device.status()
        assert (status["state"], status["samples"], status["readings"]) == ("following", 0, 50)
        assert (status["accuracy"], status["problems"]) == (None, [])
        put(device, "labelled.csv", clouds(rng, 40))
        await until(lambda: device.status()["state"] == "training", within_s=60)
        assert device.status()["samples"] == 40
    assert device.count("data.labelled") == 1


async def test_a_release_is_tested_only_by_nodes_with_labels(autojump_clock, tmp_path, rng):
    rows = [clouds(rng, 80) for _ in range(6)]
    cluster = SteadyCluster(tmp_path, [*rows[:2], *map(unlabelled, rows[2:])], validation=0.5)
    labelled, others = cluster.devices[:2], cluster.devices[2:]
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(labelled[0]) as viewer:
            ids = {id_of(device.key.public) for device in others}
            await until(lambda: set(viewer.roster.unlabelled()) == ids, within_s=60)
            plan = attrs.evolve(PLAN, unlabelled=viewer.roster.unlabelled())
            assert {device.condition for device in viewer.view().devices} == {Condition.LEARNING}
        await labelled[0].running.take_release(cluster.release(1, GOOD, plan))
        await until(lambda: phases(cluster) == {"adopted"}, within_s=120)
        reports = [stage["reports"] for stage in labelled[0].status()["release"]["stages"]]
        assert sum(reports) == 2


async def test_a_private_node_without_labels_adds_its_noise_also_after_a_restart(
    autojump_clock, tmp_path, rng
):
    test, rows = clouds(rng, 500), [clouds(rng, 200) for _ in range(8)]
    cluster = SteadyCluster(tmp_path, [*rows, unlabelled(clouds(rng, 200))], manifest=SHARED)
    device = cluster.devices[-1]
    async with cluster.open():
        await cluster.start()
        await device.running.take_release(cluster.course(1, steps=SHORT))
        await trio.sleep(duration_s(SHORT) / 2)
        await cluster.stop(device)
        await cluster.start(device)
        await trio.sleep(duration_s(SHORT) / 2 + 20)
        assert device.status()["privacy"]["steps"] == SHORT
        assert min(cluster.accuracy(each, test) for each in cluster.devices) > 0.8


async def test_a_cluster_without_any_labels_reports_it(autojump_clock, tmp_path, rng):
    rows = skewed(rng, 3)
    cluster = SteadyCluster(tmp_path, [*map(unlabelled, rows[:2]), rows[2]])
    *others, labelled = cluster.devices

    def reports():
        return {tuple(each["problem"][:9] for each in d.status()["problems"]) for d in others}

    async with cluster.open():
        await cluster.start(*others)
        await until(lambda: reports() == {("No device",)}, within_s=120)
        await cluster.start(labelled)
        await until(lambda: reports() == {()}, within_s=30)


async def test_a_node_without_rows_waits_and_counts_no_rounds(autojump_clock, tmp_path, rng):
    cluster = SteadyCluster(tmp_path, skewed(rng, 3), folder_interval_s=5)
    device = cluster.devices[0]
    device.folder = tmp_path / "data"
    device.folder.mkdir()
    readings = Readings(0.0, 100, b"key", is_supervised=True)
    rows = TrainingRows(readings, Folder(device.folder, cluster.manifest.schema))
    device.readings = Job(cluster.manifest, rows={"": rows})
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)
        status = device.status()
        assert (status["state"], status["rounds"], status["problems"]) == ("waiting", 0, [])
        assert status["exchanges"] > 0
        facts = dict(_facts(status_of(status)))
        assert facts["state"].startswith("waiting for rows, 0 rounds")
        assert "labels" not in facts
        assert "waits for rows" in judge_status(status_of(status))[0]
        put(device, "first.csv", clouds(rng, 40))
        await until(lambda: device.status()["rounds"] > 0, within_s=60)
        assert device.status()["state"] == "training"


@pytest.mark.parametrize("has_teacher", [True, False])
async def test_a_node_is_untaught_only_if_its_one_neighbour_lacks_labels_too(
    autojump_clock, tmp_path, rng, has_teacher
):
    one, other = skewed(rng, 2, 80)
    cluster = SteadyCluster(tmp_path, [one if has_teacher else unlabelled(one), unlabelled(other)])
    async with cluster.open():
        await cluster.start()
        await until(lambda: cluster.devices[1].status()["rounds"] > 55, within_s=3600)
        assert cluster.devices[1].status()["untaught"] != has_teacher
