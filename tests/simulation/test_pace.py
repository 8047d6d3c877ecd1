"""Without an interval, nodes are quick while they learn, and quiet once they have learnt.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from unittest.mock import AsyncMock

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.releases.publishing import Plan
from gossipfl.config import PRESETS
from gossipfl.data.dataset import Dataset
from gossipfl.fleet.view import Condition
from gossipfl.gossip.links import membership
from gossipfl.gossip.loop import pace
from gossipfl.gossip.mixing.checkpoints import Checkpoints
from gossipfl.learning import plateau
from gossipfl.learning.learner import NOT_JUDGED, Fit
from gossipfl.learning.settings import TrainingSettings
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.membership.overlay import Overlay
from gossipfl.protocol.wire.messages import Members, Ping, Pong
from tests.simulation.cluster import MANIFEST, Cluster, SteadyCluster, until
from tests.simulation.device import Device
from tests.simulation.multicast import MulticastDiscovery
from tests.simulation.readings import clouds, skewed
from tests.simulation.test_private import PRIVATE
from tests.simulation.test_releases import GOOD, phases
from tests.simulation.test_unlabelled import unlabelled
from tests.simulation.test_viewer import in_state
from tests.transports.memory import Faults

HOUR_S = 3600.0
DEFAULTS = {"interval_s": None, "resend_s": 10.0, "validation": 0.0}


@pytest.fixture(autouse=True)
def fewer_rounds(monkeypatch):
    monkeypatch.setattr(plateau, "WINDOWS", 2)
    monkeypatch.setattr(plateau, "WINDOW_ROUNDS", 8)
    monkeypatch.setattr(pace, "YOUNG_ROUNDS", 0)
    monkeypatch.setattr(pace, "USELESS_ROUNDS", 0)


def cluster_of(path, rng, nodes: int, **settings) -> Cluster:
    return SteadyCluster(path, [clouds(rng, 300) for _ in range(nodes)], **DEFAULTS | settings)


def interval_s(device: Device) -> float:
    return device.running.context.progress.interval_s


def reason(device: Device) -> str:
    return device.running.context.progress.interval_reason


async def become_quiet(*devices: Device) -> None:
    with trio.fail_after(3 * HOUR_S):
        while min(map(interval_s, devices)) < 320:  # noqa: ASYNC110
            await trio.sleep(30)


async def rounds_in(seconds: float, device: Device) -> int:
    before = device.running.model.rounds
    await trio.sleep(seconds)
    return device.running.model.rounds - before


async def bytes_a_day(cluster: Cluster, hours: float) -> float:
    """What a node sends on its links, with the headers of packets."""
    meters = [device.running.context.traffic for device in cluster.devices]
    before = sum(meter.total().line_bytes for meter in meters)
    await trio.sleep(hours * HOUR_S)
    sent = sum(meter.total().line_bytes for meter in meters) - before
    return sent * 24 / hours / len(meters)


def alone_with_folder(tmp_path, rng) -> tuple[Cluster, Device]:
    # With the few rows of MANIFEST's rounds, one loss would show a change only by luck.
    manifest = evolve(MANIFEST, training=TrainingSettings(learning_rate=0.2))
    cluster = SteadyCluster(tmp_path, [clouds(rng, 1000)], manifest=manifest, **DEFAULTS)
    [device] = cluster.devices
    device.folder = tmp_path / "data"
    device.folder.mkdir()
    return cluster, device


def add(device: Device, rows: Dataset) -> None:
    np.savez(device.folder / f"at-{trio.current_time():.0f}", X=rows.features, y=rows.targets)


@pytest.mark.long
async def test_nodes_learn_in_seconds_and_then_send_little(autojump_clock, tmp_path, rng):
    test = clouds(rng, 500)
    cluster = SteadyCluster(tmp_path, [*skewed(rng, 4), unlabelled(test)], **DEFAULTS)
    async with cluster.open():
        await cluster.start()
        assert await rounds_in(5, cluster.devices[0]) > 20
        await trio.sleep(10)
        assert min(cluster.accuracy(device, test) for device in cluster.devices) > 0.88
        await become_quiet(*cluster.devices)
        assert await bytes_a_day(cluster, hours=1) < 1.2e6
        for device in cluster.devices:
            assert not device.count("member.suspected") + device.count("fallback.switched")
            assert cluster.accuracy(device, test) > 0.88


@pytest.mark.long
async def test_nodes_on_batteries_keep_their_pace_and_their_links(
    autojump_clock, tmp_path, rng, sized
):
    cluster = cluster_of(tmp_path, rng, 8, **PRESETS["battery"])
    async with cluster.open():
        await cluster.start()
        assert await rounds_in(HOUR_S, cluster.devices[0]) < 20
        assert await bytes_a_day(cluster, hours=sized(2, 4)) < 0.15e6


async def test_a_new_member_wakes_quiet_nodes(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, rng, 2)
    known, fresh = cluster.devices
    async with cluster.open():
        await cluster.start(known)
        await become_quiet(known)
        await cluster.start(fresh)
        await until(lambda: fresh.count("exchange.first"), within_s=5)
        assert known.status()["pace"] == {"interval_s": 0.078, "reason": "a member has joined"}
        assert await rounds_in(5, known) > 20


@pytest.mark.long
async def test_a_long_trial_of_a_release_ends_in_time(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, rng, 2, validation=0.5, own_offsets=False)
    release = cluster.release(1, GOOD, Plan(stages=(1.0,), judge_s=900, tolerance=500))
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        await cluster.devices[0].running.take_release(release)
        await until(lambda: reason(cluster.devices[1]) == "there is a release", within_s=3)
        await trio.sleep(900)
        await until(lambda: phases(cluster) == {"adopted"}, within_s=15)
        await until(lambda: not cluster.devices[0].running.context.progress.trials, within_s=5)


@pytest.mark.parametrize(
    ("rows", "change", "expected"),
    [
        (300, lambda features: features, "there are new rows"),
        (150, lambda features: 3 * features, "the rows have drifted"),
        (150, lambda features: -features, "the model fits worse than before"),
    ],
)
async def test_rows_that_matter_wake_a_node(autojump_clock, tmp_path, rng, rows, change, expected):
    cluster, device = alone_with_folder(tmp_path, rng)
    new = clouds(rng, rows)
    async with cluster.open():
        await cluster.start()
        await become_quiet(device)
        add(device, evolve(new, features=change(new.features)))
        await until(lambda: reason(device) == expected, within_s=21)  # two looks at the folder
        assert await rounds_in(5, device) > 20


@pytest.mark.long
async def test_a_row_each_second_does_not_keep_a_node_quick(autojump_clock, tmp_path, rng):
    cluster, device = alone_with_folder(tmp_path, rng)
    device.readings = clouds(rng, 20_000)
    async with cluster.open():
        await cluster.start()
        await become_quiet(device)
        rounds = 0
        for _ in range(60):
            add(device, clouds(rng, 20))
            rounds += await rounds_in(20, device)
        assert device.count("data.arrived") > 50
        assert rounds < 15


async def test_a_quiet_node_takes_part_in_the_rounds_of_a_steady_one(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, rng, 2)
    quiet, steady = cluster.devices
    steady.config = evolve(steady.config, interval_s=5.0)  # as in release 0.5
    async with cluster.open():
        await cluster.start()
        await become_quiet(quiet)
        assert await rounds_in(300, quiet) > 15
        assert not steady.count("member.suspected") + steady.count("fallback.switched")


@pytest.mark.long
@pytest.mark.parametrize(
    ("apart_s", "have_met"),
    [(900, True), pytest.param(100, True, marks=pytest.mark.soak), (900, False)],
)
async def test_quiet_halves_exchange_again_within_two_minutes(
    autojump_clock, tmp_path, rng, apart_s, have_met
):
    cluster = cluster_of(tmp_path, rng, 4, view=1 if apart_s > 100 else 3)
    left, right = cluster.devices[:2], cluster.devices[2:]

    def exchanges() -> int:
        return sum(one.running.mixer.warmth(other.key.public) for one in left for other in right)

    async with cluster.open():
        if have_met:
            for device in left:
                device.config = evolve(device.config, view=3)
            await cluster.start()
            await become_quiet(*cluster.devices)
        cluster.network.partition([x.address for x in left], [x.address for x in right])
        if not have_met:
            await cluster.start()
        await trio.sleep(apart_s)
        before = exchanges()
        cluster.network.heal()
        if not have_met:
            cluster.multicast.repeat()
        await until(lambda: exchanges() > before, within_s=120)


@pytest.mark.long
async def test_a_viewer_tells_quiet_nodes_from_a_silent_one(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, rng, 4)
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        async with cluster.watch(cluster.devices[0]) as viewer:
            await trio.sleep(400)
            assert len(in_state(viewer, Condition.LEARNING)) == 4
            cluster.devices[3].gate.close()
            await until(lambda: in_state(viewer, Condition.SILENT) == {"node-3"}, within_s=15)


@pytest.mark.parametrize(
    "settings",
    [{"manifest": PRIVATE}, {"rounds": 1000}, {"bytes_per_day": 10**7}, {"interval_s": 5.0}],
)
async def test_budgets_and_given_counts_allow_no_quick_rounds(
    autojump_clock, tmp_path, rng, settings
):
    cluster = cluster_of(tmp_path, rng, 2, **settings)
    async with cluster.open():
        await cluster.start()
        assert 8 < await rounds_in(100, cluster.devices[0]) < 35


class Unmeasured:
    """An app that reports no loss. Its model approaches a point."""

    samples, size, step_size = 100, 6, 0.0

    def fit(self, parameters, correction):
        return Fit(parameters=parameters + (GOOD - parameters) / 400, loss=np.nan, steps=1)

    def evaluate(self, parameters):
        return NOT_JUDGED

    def complete(self, parameters):
        return parameters

    def snapshot(self):
        return b""


async def test_an_app_without_a_loss_is_quick_while_its_model_moves(autojump_clock, tmp_path):
    cluster = SteadyCluster(tmp_path, [Unmeasured()], **DEFAULTS)
    async with cluster.open():
        await cluster.start()
        assert await rounds_in(20, cluster.devices[0]) > 110
        await become_quiet(*cluster.devices)


@pytest.mark.long
async def test_a_node_has_the_own_model_of_a_table_during_its_quick_start(
    autojump_clock, tmp_path, rng, monkeypatch
):
    monkeypatch.undo()
    cluster = cluster_of(tmp_path, rng, 1, validation=0.1)
    [device] = cluster.devices
    async with cluster.open():
        await cluster.start()
        assert await rounds_in(15, device) > 150
        assert device.running.jobs[0].answering.own.evaluation is not None
        assert await rounds_in(30, device) > 150


async def test_the_clients_of_a_seed_keep_one_pace(autojump_clock, tmp_path, rng):
    readings = [*skewed(rng, 2), CoordinatorSettings()]
    cluster = SteadyCluster(tmp_path, readings, prefer_seed=True, **DEFAULTS)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(600)
        assert await rounds_in(100, cluster.devices[0]) == pytest.approx(20, abs=1)


async def test_rounds_do_not_outrun_a_slow_link(autojump_clock, tmp_path, rng):
    cluster = cluster_of(tmp_path, rng, 2, faults=Faults(delay_s=0.5))
    async with cluster.open():
        await cluster.start()
        await until(lambda: cluster.devices[0].count("exchange.first"), within_s=30)
        assert 15 < await rounds_in(20, cluster.devices[0]) <= 42


@pytest.mark.parametrize(("round_s", "rounds"), [(0.1, 60), (3.0, 12)])
async def test_quick_rounds_take_a_tenth_of_the_processor_but_none_is_later_than_usual(
    autojump_clock, tmp_path, rng, monkeypatch, round_s, rounds
):
    monkeypatch.undo()
    cluster = cluster_of(tmp_path, rng, 1)
    [device] = cluster.devices
    device.processor_clock = lambda: round_s * device.running.model.rounds
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        assert await rounds_in(60, device) == pytest.approx(rounds, abs=1)


async def test_a_pair_that_stays_linked_does_not_search_anew(
    autojump_clock, tmp_path, rng, monkeypatch
):
    renewed = []
    monkeypatch.setattr(MulticastDiscovery, "renew", lambda _: renewed.append(trio.current_time()))
    cluster = cluster_of(tmp_path, rng, 2)
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        assert not renewed
        await cluster.cut_power(cluster.devices[0])
        await until(lambda: renewed, within_s=HOUR_S)


@pytest.mark.parametrize("has_restarted", [True, False])
async def test_a_member_that_returns_wakes_others_only_if_it_has_run_apart(
    autojump_clock, tmp_path, rng, has_restarted
):
    cluster = cluster_of(tmp_path, rng, 3)
    leaver, *others = cluster.devices
    reasons = set()
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        cluster.network.partition([leaver.address], [each.address for each in others])
        await trio.sleep(900)
        assert all(each.count("member.died") for each in others)
        if has_restarted:
            await cluster.cut_power(leaver)
            await cluster.start(leaver)
        cluster.network.heal()
        for _ in range(1800):
            await trio.sleep(0.1)
            reasons.update(map(reason, others))
        assert leaver.neighbours()
    assert ("a member has returned" in reasons) != has_restarted
    assert "a member has joined" not in reasons


@pytest.mark.parametrize(
    ("count", "sign", "is_quick"),
    [(0, 1, False), (300, 1, True), (150, -1, True), (-10, 1, True)],
    ids=["nothing new", "many rows", "another law", "deleted rows"],
)
async def test_a_quiet_node_is_quick_after_a_start_only_with_something_new(
    autojump_clock, tmp_path, rng, count, sign, is_quick
):
    cluster, device = alone_with_folder(tmp_path, rng)
    async with cluster.open():
        await cluster.start()
        await become_quiet(device)
        await cluster.cut_power(device)
        if count < 0:
            device.readings = device.readings.take(np.arange(1000 + count))
        elif count:
            new = clouds(rng, count)
            add(device, evolve(new, features=sign * new.features))
        await cluster.start(device)
        assert (await rounds_in(120, device) > 3 * plateau.WINDOW_ROUNDS) == is_quick


@pytest.mark.parametrize(("is_behind", "unlinked_s"), [(False, 0), (True, 0), (True, 900)])
async def test_a_quiet_node_is_quick_after_a_start_if_the_cluster_has_learnt_meanwhile(
    autojump_clock, tmp_path, rng, is_behind, unlinked_s
):
    cluster = cluster_of(tmp_path, rng, 2)
    leaver, other = cluster.devices
    other.folder = tmp_path / "data"
    other.folder.mkdir()
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        await cluster.cut_power(leaver)
        if is_behind:
            new = clouds(rng, 1000)
            add(other, evolve(new, features=-new.features))
        await trio.sleep(900)
        cluster.network.partition([leaver.address], [other.address])
        await cluster.start(leaver)
        await trio.sleep(unlinked_s)
        cluster.network.heal()
        await until(leaver.neighbours, within_s=300)
        await until(lambda: reason(leaver) == "the node has started again", within_s=6)
        assert (await rounds_in(120, leaver) > 4 * plateau.WINDOW_ROUNDS) == is_behind


@pytest.mark.parametrize("is_crowd", [False, True])
async def test_quick_rounds_in_a_crowd_collect_changes(
    autojump_clock, tmp_path, rng, monkeypatch, is_crowd
):
    monkeypatch.setattr(pace, "YOUNG_ROUNDS", 400)
    monkeypatch.setattr(pace, "CROWD", 0 if is_crowd else 1)
    cluster = cluster_of(tmp_path, rng, 2)
    device = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await until(lambda: device.running.model.rounds, within_s=30)
        refresh = AsyncMock()
        device.running.model.training.inputs.after_refresh = refresh
        rounds = await rounds_in(7, device)
    assert rounds > 50
    assert refresh.await_count == pytest.approx(2 if is_crowd else rounds, abs=1)


@pytest.mark.parametrize("is_large", [False, True])
async def test_a_quiet_node_of_a_large_fleet_holds_news_of_members(
    autojump_clock, tmp_path, rng, monkeypatch, is_large
):
    monkeypatch.setattr(membership, "LARGE_FLEET", 0 if is_large else 1)
    cluster = cluster_of(tmp_path, rng, 2)
    mover, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        await become_quiet(mover, other)
        mover.running.peers.membership.announce((mover.address, "elsewhere:7411"))
        await trio.sleep(0.2)
        assert bool(other.count("member.moved")) != is_large
        await other.running.peers.mesh.peers[0].send(Ping())
        await until(lambda: other.count("member.moved"), within_s=1)


async def test_held_news_replace_a_pong_unless_a_daily_limit_can_drop_them(
    autojump_clock, tmp_path, rng, monkeypatch
):
    monkeypatch.setattr(membership, "LARGE_FLEET", 0)
    cluster = cluster_of(tmp_path, rng, 2)
    mover, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        await become_quiet(mover, other)
        service = mover.running.peers.membership
        for account, expected in [(None, [Members]), ("daily limit", [Pong, Members])]:
            service.announce((mover.address,))
            prober = AsyncMock(id=mover.running.peers.mesh.peers[0].id, account=account)
            await service.answer_probe(prober)
            assert [type(call.args[0]) for call in prober.send.await_args_list] == expected


async def test_held_news_also_leave_without_a_probe(autojump_clock, tmp_path, rng, monkeypatch):
    monkeypatch.setattr(membership, "LARGE_FLEET", 0)
    cluster = cluster_of(tmp_path, rng, 2)
    mover, other = cluster.devices
    async with cluster.open():
        await cluster.start()
        await become_quiet(mover, other)
        monkeypatch.setattr(Overlay, "wake_s", np.inf)  # no probes and no shuffles
        mover.running.peers.membership.announce((mover.address, "elsewhere:7411"))
        await trio.sleep(membership.HELD_S - 1)
        assert not other.count("member.moved")
        await until(lambda: other.count("member.moved"), within_s=2)


@pytest.mark.parametrize(
    ("exchanges", "high_rounds", "wakes"), [(99, 5, True), (0, 5, False), (0, 25, True)]
)
async def test_beside_a_new_link_only_a_lasting_jump_wakes_a_node(
    autojump_clock, tmp_path, rng, monkeypatch, exchanges, high_rounds, wakes
):
    cluster = cluster_of(tmp_path, rng, 2)
    device = cluster.devices[0]
    async with cluster.open():
        await cluster.start()
        await become_quiet(*cluster.devices)
        learner = device.running.model.training.learner
        losses = [0.6] * high_rounds
        usual_fit = learner.fit

        def fit(*arguments):
            device.running.peers.mesh.peers[0].warmth = exchanges
            result = usual_fit(*arguments)
            return evolve(result, loss=result.loss + losses.pop()) if losses else result

        monkeypatch.setattr(learner, "fit", fit)
        await until(lambda: not losses, within_s=600)
        assert (reason(device) == "the model fits worse than before") == wakes


async def test_a_node_that_slows_down_evaluates_only_every_five_seconds(
    autojump_clock, tmp_path, rng
):
    cluster = cluster_of(tmp_path, rng, 1)
    [device] = cluster.devices
    async with cluster.open():
        await cluster.start()
        await until(lambda: device.count("round") and 0.5 < interval_s(device) < 1, within_s=300)
        before = device.count("round")
        assert await rounds_in(10, device) > 6
        assert device.count("round") - before in (1, 2)


async def test_a_converged_model_gets_few_checkpoints(autojump_clock, tmp_path, rng, monkeypatch):
    cluster = cluster_of(tmp_path, rng, 1)
    (device,) = cluster.devices
    written = []
    write = Checkpoints.write_model
    monkeypatch.setattr(Checkpoints, "write_model", lambda own: written.append(1) or write(own))
    async with cluster.open():
        await cluster.start(device)
        await become_quiet(device)
        written.clear()
        rounds = await rounds_in(3 * HOUR_S, device)
    assert 10 < len(written) < rounds / 2  # those for the disk, every 15 minutes


async def test_a_given_checkpoint_interval_holds_for_a_converged_model(
    autojump_clock, tmp_path, rng, monkeypatch
):
    cluster = cluster_of(tmp_path, rng, 1, checkpoint_interval_s=4.0)
    (device,) = cluster.devices
    written = []
    write = Checkpoints.write_model
    monkeypatch.setattr(Checkpoints, "write_model", lambda own: written.append(1) or write(own))
    async with cluster.open():
        await cluster.start(device)
        await become_quiet(device)
        written.clear()
        rounds = await rounds_in(HOUR_S, device)
    assert len(written) >= rounds > 10
