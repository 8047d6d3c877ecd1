"""Summaries reach all members, and outlast their device."""

import attrs
import pytest
import trio

from gossipfl.cli.status import _facts
from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.fleet.status import NodeStatus, NoRoomStatus
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.microcontrollers.gateway.learner import DeviceLearner
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.operator.directory import Operator
from gossipfl.operator.members.forgetting import forget
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, job_of_summaries
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.messages import MomentsUpdate, decode
from gossipfl.runtime.state.leaving import leave
from gossipfl.runtime.status_socket import answer_with, read_answer
from tests.learning.rehearsal.rows import LEAK, OK, PUMPS, WORN, log_of, pump, summaries_of
from tests.simulation.cluster import MANIFEST, Cluster, until
from tests.simulation.drafted import manifest_of
from tests.simulation.holders import MANIFESTS, Holders, problems_of
from tests.simulation.readings import clouds

JOB = job_of_summaries(MANIFEST.task_name)
PUBLISH = SummarySharing.publish


@pytest.fixture(autouse=True)
def only_tests_publish(monkeypatch):
    monkeypatch.setattr(SummarySharing, "publish", lambda *_, **__: None)


def sharing(device, job: int = 0) -> SummarySharing:
    return device.agent.jobs[job].summaries


def publish(device, content: bytes, job: int = 0) -> None:
    PUBLISH(sharing(device, job), content, frozenset(content[:1]))


def held(device, job: int = 0) -> list[bytes]:
    return sorted(sharing(device, job).others().values())


def messages_in(frames: list[bytes]) -> list:
    outer = map(decode, frames)
    return [decode(x.frame) for x in outer if isinstance(x, JobFrame) and x.job == JOB]


def cluster_of(nodes: int, tmp_path, rng, **options) -> Cluster:
    return Cluster(tmp_path, [clouds(rng, 8) for _ in range(nodes)], interval_s=60.0, **options)


async def test_each_entry_reaches_each_node_once_and_then_nothing_is_sent(
    autojump_clock, tmp_path, rng, sent
):
    async with cluster_of(5, tmp_path, rng).open() as cluster:
        await cluster.start()
        await trio.sleep(20)
        assert not messages_in(sent)
        contents = {device: rng.bytes(CONTENT_MAX) for device in cluster.devices}
        for device, content in contents.items():
            publish(device, content)
        await trio.sleep(5)
        assert sum(isinstance(each, MomentsUpdate) for each in messages_in(sent)) == 5 * 4
        sent.clear()
        for device, content in contents.items():
            expected = {x.key.public: contents[x] for x in contents if x is not device}
            assert sharing(device).others() == expected
            publish(device, content)
        await trio.sleep(600)
        assert not messages_in(sent)


async def test_a_newcomer_gets_the_entry_of_a_revoked_device_after_a_restart_of_all(
    autojump_clock, tmp_path, rng
):
    async with cluster_of(3, tmp_path, rng).open() as cluster:
        owner, keeper, newcomer = cluster.devices
        await cluster.start(owner, keeper)
        publish(owner, b"storm")
        await until(lambda: held(keeper) == [b"storm"], within_s=20)
        newcomer.revocations = cluster.revoke(owner)
        await keeper.running.take_revocations(newcomer.revocations)
        await cluster.stop()
        await cluster.start(keeper, newcomer)
        await until(lambda: held(newcomer) == [b"storm"], within_s=40)
        assert sharing(newcomer).edition == 1


async def test_a_node_that_was_off_does_not_bring_back_what_was_withdrawn(
    autojump_clock, tmp_path, rng
):
    async with cluster_of(3, tmp_path, rng).open() as cluster:
        owner, keeper, sleeper = cluster.devices
        await cluster.start()
        publish(owner, b"storm")
        await until(lambda: held(sleeper) == [b"storm"], within_s=20)
        await cluster.stop(sleeper)
        publish(owner, b"")
        await trio.sleep(5)
        await cluster.stop()
        await cluster.start(keeper, sleeper)
        await trio.sleep(40)
        assert held(keeper) == held(sleeper) == [b""]


async def test_a_device_that_has_lost_its_state_replaces_its_higher_version(
    autojump_clock, tmp_path, rng
):
    async with cluster_of(2, tmp_path, rng).open() as cluster:
        owner, keeper = cluster.devices
        await cluster.start()
        for version in range(100):
            publish(owner, bytes([version]))
        await until(lambda: bool(held(keeper)), within_s=20)
        await cluster.stop(owner)
        cluster.wipe(owner)
        await cluster.start(owner)
        publish(owner, b"new")
        await until(lambda: held(keeper) == [b"new"], within_s=40)


@pytest.mark.parametrize("role", ["seed", "gateway"])
async def test_a_node_without_rows_keeps_entries_for_devices_that_never_meet(
    autojump_clock, tmp_path, rng, role
):
    chip = DeviceLearner(plan_for(MANIFEST, NodeConfig()), None)
    between = CoordinatorSettings() if role == "seed" else chip
    cluster = Cluster(tmp_path, [between, clouds(rng, 8), clouds(rng, 8)], mdns=False)
    keeper, owner, later = cluster.devices
    for client in (owner, later):
        client.config = attrs.evolve(client.config, peer=(keeper.address,))
    async with cluster.open():
        await cluster.start(keeper, owner)
        publish(owner, b"storm")
        await until(lambda: bool(held(keeper)), within_s=60)
        await cluster.stop()
        await cluster.start(keeper, later)
        await until(lambda: held(later) == [b"storm"], within_s=60)


@pytest.mark.parametrize("change", [{"trust": "open"}, {"secure_aggregation": True}])
async def test_nothing_travels_in_open_or_protected_clusters(
    autojump_clock, tmp_path, rng, sent, change
):
    manifest = attrs.evolve(MANIFEST, **change)
    async with cluster_of(2, tmp_path, rng, manifest=manifest).open() as cluster:
        deviant, honest = cluster.devices
        await cluster.start(deviant)
        sharing(deviant).travels = True
        await cluster.start(honest)
        for device in cluster.devices:
            publish(device, b"storm")
        await trio.sleep(30)
        assert honest.neighbours()
        assert not held(honest)
        assert len(messages_in(sent)) == 1  # the announcement of the deviant


async def test_viewers_get_no_frame(autojump_clock, tmp_path, rng, sent):
    async with cluster_of(1, tmp_path, rng).open() as cluster:
        (owner,) = cluster.devices
        await cluster.start()
        publish(owner, b"storm")
        async with cluster.watch(owner):
            await trio.sleep(3)
            assert owner.running.peers.mesh.viewers
        assert not messages_in(sent)


async def test_an_entry_waits_until_the_daily_limit_allows_it(
    autojump_clock, tmp_path, rng, monkeypatch
):
    """As in a large set, the entry does not fit into the greeting."""
    monkeypatch.setattr("gossipfl.protocol.gossip.spreading.MOMENTS_MAX", 1)
    cluster = cluster_of(2, tmp_path, rng, bytes_per_day=200_000)
    owner, keeper = cluster.devices
    async with cluster.open():
        await cluster.start()
        first, second = rng.bytes(5000), rng.bytes(5000)
        publish(owner, first)
        await until(lambda: held(keeper) == [first], within_s=2 * 3600)
        publish(owner, second)
        await trio.sleep(300)
        assert held(keeper) == [first]
        await until(lambda: held(keeper) == [second], within_s=8 * 3600)
        assert owner.count("link.up") == 1


async def test_entries_outlast_other_layers_another_order_of_tasks_and_a_protection(
    autojump_clock, tmp_path, monkeypatch
):
    cluster = Holders(tmp_path, monkeypatch)
    keeper, owner, later = (cluster.add(name, interval_s=10.0) for name in "abc")
    holder = cluster.move_key(keeper)
    deeper = manifest_of("x", "z", layers=perceptron([3]))
    values = attrs.evolve(MANIFEST, schema=Schema(columns=("x",), target="z"))
    protected = attrs.evolve(deeper, secure_aggregation=True)
    cluster.machines.remove(later)
    async with cluster.open():
        publish(owner, b"storm")
        await until(lambda: bool(held(keeper)), within_s=30)
        await cluster.stop(owner)
        holder.define([values, deeper], {})
        await until(lambda: keeper.job_of(deeper), within_s=60)
        cluster.start(later)
        await until(lambda: later.job_of(deeper) and held(later, 1) == [b"storm"], within_s=60)
        assert not held(later, 0)
        holder.define([protected], {})
        await until(lambda: later.job_of(protected), within_s=60)
        assert held(later) == [b"storm"]
        assert not sharing(later).travels


async def test_a_device_keeps_entries_of_its_former_cluster_to_itself(
    autojump_clock, tmp_path, monkeypatch
):
    cluster = Holders(tmp_path, monkeypatch)
    mover, owner = cluster.add("mover"), cluster.add("owner")
    async with cluster.open():
        publish(owner, b"storm")
        publish(mover, b"calm")
        await until(lambda: bool(held(mover)), within_s=30)
    leave(mover.home)
    other = Operator.create(tmp_path / "other", MANIFESTS[0])
    cluster.readmit(mover, other, 10)
    cluster.machines.remove(owner)
    stranger = cluster.add("stranger", other)
    async with cluster.open():
        await trio.sleep(20)
        assert held(mover) == [b"storm"]
        assert not held(stranger)
        publish(mover, b"calm")
        await until(lambda: held(stranger) == [b"calm"], within_s=5)


async def test_all_members_and_holders_forget_also_those_that_were_off(
    autojump_clock, tmp_path, monkeypatch
):
    cluster = Holders(tmp_path, monkeypatch)
    first, owner, keeper, sleeper = (cluster.add(name, interval_s=10.0) for name in "abcd")
    holder = cluster.move_key(first)
    restored = cluster.give_key(sleeper)
    async with cluster.open():
        publish(owner, b"storm")
        publish(first, b"calm")
        await until(lambda: len(held(sleeper)) == 2, within_s=30)
        await cluster.stop(sleeper)
        holder.revoke(owner.name)
        await until(lambda: not owner.neighbours(), within_s=60)
        assert held(keeper) == [b"calm", b"storm"]
        forget(holder, owner.name)
        await until(lambda: held(keeper) == [b"", b"calm"], within_s=60)
        await trio.sleep(1)  # the archive collects changes before it stores them
        await cluster.stop(first)
        await cluster.restart(keeper)
        cluster.start(sleeper)
        await trio.sleep(90)
        assert held(keeper) == held(sleeper) == [b"", b"calm"]
        assert restored.members == holder.members
        assert len(holder.members) == 4
        assert restored.archive(restored.ledger).is_forgotten(2)
        assert "admitted" not in problems_of(sleeper)


@pytest.mark.parametrize("shares", [True, False])
async def test_the_audit_says_whether_summaries_leave(autojump_clock, tmp_path, rng, shares):
    async with cluster_of(1, tmp_path, rng, share_summaries=shares).open() as cluster:
        await cluster.start()
        flows = (await answer_with(cluster.devices[0].running.answers()["outflow"]))["leaves"]
    assert [x["leaves"] for x in flows if x["what"].startswith("Summaries")] == [shares]


async def test_the_last_device_gets_a_place_for_a_new_form_of_a_known_class(
    autojump_clock, tmp_path, rng, monkeypatch
):
    monkeypatch.setattr("gossipfl.protocol.gossip.summaries.ENTRIES_MAX", 3)
    codec = SummaryCodec(PUMPS)
    logs = [pump(rng, OK, WORN) for _ in range(4)]
    leaking = pump(rng, OK, WORN, LEAK)
    logs.append(log_of(leaking.features, leaking.targets.clip(max=WORN)))
    contents = [codec.encode(summaries_of(rows, rng)) for rows in logs]
    async with cluster_of(5, tmp_path, rng).open() as cluster:
        devices = sorted(cluster.devices, key=lambda x: x.credentials().certificate.serial)
        first, *_, surplus, late = devices
        await cluster.start()
        assert not first.status()["no_room"]
        for device, content in zip(devices, contents, strict=True):
            PUBLISH(sharing(device), content, frozenset({OK, WORN}), codec)
        await trio.sleep(30)
        await cluster.stop(late)
        assert held(first) == sorted([contents[1], contents[4]])
        status = read_answer(NodeStatus, surplus.status())
        assert status.no_room == [NoRoomStatus(MANIFEST.task_name, "summaries", 2, 0)]
        assert "summaries of 2 or more devices, none" in dict(_facts(status))["no room"]
