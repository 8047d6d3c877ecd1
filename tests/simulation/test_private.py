"""Private clusters: others learn about a node's rows only from its private steps.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from functools import partial

import attrs
import msgpack
import numpy as np
import pytest
import trio
import trio.testing

from gossipfl.cli.status import describe_quality
from gossipfl.cluster.privacy.terms import MIXING_ROUNDS, ROUNDS_A_STEP, STEPS, Privacy
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.data.dataset import Dataset
from gossipfl.fleet.status import NodeStatus
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.wire.messages import Members, decode
from gossipfl.protocol.wire.relay import RelayFrame
from gossipfl.protocol.wire.releases import KnownRelease, ReleaseUpdate
from gossipfl.runtime.status_socket import read_answer
from tests.simulation.cluster import MANIFEST, SteadyCluster
from tests.simulation.readings import clouds

NODES = 4
OPEN = attrs.evolve(MANIFEST, keep_ratio=0.5)
PRIVATE = attrs.evolve(
    MANIFEST,
    schema=attrs.evolve(MANIFEST.schema, independent=True),
    keep_ratio=0.5,
    training=type(MANIFEST.training)(),
    privacy=Privacy(epsilon=8, alone=True),
)
WHOLE_S = STEPS * ROUNDS_A_STEP + MIXING_ROUNDS


async def test_a_private_mesh_learns_and_stops_when_its_budget_is_spent(
    autojump_clock, tmp_path, rng
):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, [clouds(rng, 300) for _ in range(3)], manifest=PRIVATE)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(1.2 * WHOLE_S)
        spent = [device.status()["privacy"] for device in cluster.devices]
        exchanges = [device.status()["exchanges"] for device in cluster.devices]
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.88
        await trio.sleep(20)
        assert spent == [device.status()["privacy"] for device in cluster.devices]
        assert all(
            now.status()["exchanges"] > then
            for now, then in zip(cluster.devices, exchanges, strict=True)
        )
    assert {device.count("training.ended") for device in cluster.devices} == {1}
    for each in spent:
        assert each["steps"] == each["planned_steps"] == STEPS
        assert each["epsilon"] == pytest.approx(8, abs=1e-3)


async def test_a_device_knows_if_the_shared_model_is_worse_than_a_fixed_answer(
    autojump_clock, tmp_path, rng
):
    odd = clouds(rng, 100)
    readings = [clouds(rng, 1000), attrs.evolve(odd, targets=1 - odd.targets)]
    cluster = SteadyCluster(tmp_path, readings, manifest=PRIVATE, validation=0.3, own_offsets=False)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(1.5 * USEFUL_ROUNDS)
        jobs = [read_answer(NodeStatus, device.status()).job for device in cluster.devices]
    said = ["no better than a fixed answer" in describe_quality(job, {}) for job in jobs]
    assert said == [False, True]


def others(readings: list[Dataset], rng: np.random.Generator) -> list[Dataset]:
    """The same number of rows, with other inputs and classes."""
    return [
        attrs.evolve(
            each, features=100 * each.features[::-1] + 7, targets=rng.integers(0, 2, len(each))
        )
        for each in readings
    ]


def run_in_order(main):
    """Even a seeded order of the cluster's tasks would depend on the number of local ones."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(trio._core._run._r, "shuffle", lambda _: None)
        return trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))


def frames(sent, main) -> list[object]:
    """The frames that the nodes of a cluster send, from the same random seed."""
    sent.clear()
    run_in_order(main)
    return [without_signatures(frame) for frame in sent]


def without_signatures(frame: bytes) -> object:
    """Removes signatures, which differ each time even if the content is equal."""
    match decode(frame):
        case Members() as members:
            return attrs.evolve(members, records=()), len(members.records)
        case ReleaseUpdate() as update:
            findings = tuple(msgpack.unpackb(report)[:2] for report in update.reports)
            return update.number, update.signed, findings
        case KnownRelease() as known:
            return attrs.evolve(known, digests=()), len(known.digests)
        case RelayFrame(number, mine, body):  # encrypted; its content is compared where it is sent
            return "relayed", number, mine, len(body), ""
        case message:
            return message


async def live(path, readings, manifest, seconds, *, is_central=False) -> None:
    """Runs a cluster in which releases spread, while a viewer watches.

    With `is_central`, a seed coordinates the nodes.
    """
    settings = {"validation": 0.3, "stop_after": 2, "mdns": not is_central, "hints": not is_central}
    seeds = [CoordinatorSettings(deadline_s=10.0)] if is_central else []
    cluster = SteadyCluster(path, [*readings, *seeds], manifest=manifest, **settings)
    nodes, plan = cluster.devices[:NODES], Plan(stages=(0.5, 1.0), judge_s=5, tolerance=50)
    for device in nodes if is_central else ():
        device.config = attrs.evolve(device.config, peer=(cluster.devices[-1].address,))
    releases = (
        cluster.release(1, np.ones(6, np.float32), plan),
        cluster.settings_release(1, plan, learning_rate=0.01),
    )
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[-1]):
            await trio.sleep(seconds / 2)
            for release in releases:
                await nodes[0].running.take_release(release)
            await trio.sleep(seconds / 2)
        assert {device.status()["mode"] for device in nodes} == {
            "central" if is_central else "gossip"
        }


@pytest.mark.parametrize(
    ("trust", "is_central"), [("closed", False), ("open", False), ("closed", True)]
)
def test_messages_follow_from_private_steps_alone(
    tmp_path, rng, sent, monkeypatch, trust, is_central
):
    """If the sums of private steps and the counts of right answers are replaced, other rows give
    identical messages.
    """

    def unseen(spec, parameters, data, limit):
        return np.full(spec.parameters, float(len(data[0]))), 1.0

    monkeypatch.setattr("gossipfl.cluster.privacy.learner.add_clipped", unseen)
    monkeypatch.setattr(
        "gossipfl.cluster.releases.private_reports.gained_answers", lambda before, after: 0.0
    )
    readings = [clouds(rng, 60) for _ in range(NODES)]
    manifest = attrs.evolve(PRIVATE, trust=trust)
    pair = readings, others(readings, rng)
    first, second = [
        frames(sent, partial(live, tmp_path / str(i), each, manifest, 40, is_central=is_central))
        for i, each in enumerate(pair)
    ]
    assert len(first) > 100
    assert {"Request", "Reply"} <= {type(message).__name__ for message in first}
    findings = [message[2] for message in first if isinstance(message, tuple) and len(message) == 3]
    assert any(findings), "no node has reported on a release"
    assert first == second


def test_the_same_comparison_finds_what_open_clusters_reveal(tmp_path, rng, sent):
    readings = [clouds(rng, 60) for _ in range(NODES)]
    pair = readings, others(readings, rng)
    first, second = [
        frames(sent, partial(live, tmp_path / str(i), each, OPEN, 10))
        for i, each in enumerate(pair)
    ]
    assert first != second
