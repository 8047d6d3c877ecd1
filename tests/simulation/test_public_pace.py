"""Protected nodes rest, and only public facts wake them. All run at the default pace."""

from functools import partial

import attrs
import numpy as np
import pytest
import trio

from gossipfl.transports.secure import SecureLink
from tests.chance import seeded
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.local_logs import without_mode
from tests.simulation.test_batches import batches
from tests.simulation.test_local_secrecy import LOG, remove_chance
from tests.simulation.test_private import run_in_order, without_signatures
from tests.simulation.test_private_days import HISTORY, ROWS, Homes

PRIVATE = {"privacy": "epsilon=3"}
SECURE = {"secure_aggregation": True}
HOUR_S = 3600
LONGEST_PAUSE_S = 480


def three_devices(folder, monkeypatch, protection):
    folder.mkdir(exist_ok=True)
    monkeypatch.setenv("HOME", str(folder))
    cluster = Drafted(folder, monkeypatch)
    a, b, c = (
        LOG.write(folder / f"{name}.csv", rows=600, salt=salt, change=without_mode)
        for salt, name in enumerate("abc")
    )
    cluster.found_by("a", data=a, target="power", interval_s=None, **protection)
    cluster.admit("b", data=b, interval_s=None)
    cluster.admit("c", data=c, interval_s=None)
    return cluster


def add_rows(device, count, flow):
    readings = np.random.default_rng(count).normal([flow, 3], size=(count, 2))
    with device.config.data.open("a") as file:
        for place, (one, other) in enumerate(readings):
            stamp = np.datetime64("2026-01-02T11:51:00") + np.timedelta64(place, "s")
            file.write(f"{stamp}Z,{one:.3f},{other:.2f},ok\n")


def home(homes, name):
    device = homes.home(name, HISTORY)
    device.config = attrs.evolve(device.config, interval_s=None, folder_interval_s=10.0)
    return device


def rests(device):
    return device.agent.context.progress.interval_s == 320


async def come_to_rest(cluster):
    with trio.fail_after(2 * HOUR_S):
        await trio.sleep(60)
        while not all(map(rests, cluster.machines)):  # noqa: ASYNC110
            await trio.sleep(60)


async def test_idle_protected_nodes_send_at_most_three_times_as_much(
    tmp_path, monkeypatch, autojump_clock
):
    def sent(cluster):
        return np.array([x.agent.context.traffic.total().line_bytes for x in cluster.machines])

    most = {}
    for name, protection in {"none": {}, "private": PRIVATE, "secure": SECURE}.items():
        cluster = three_devices(tmp_path / name, monkeypatch, protection)
        async with cluster.open():
            await come_to_rest(cluster)
            before = sent(cluster)
            await trio.sleep(HOUR_S / 2)
            most[name] = max(sent(cluster) - before)
            assert not any(device.found("group.waits") for device in cluster.machines)
    assert max(most.values()) <= 3 * most["none"]


async def test_a_due_batch_wakes_a_node_at_once(tmp_path, monkeypatch, autojump_clock):
    homes = Homes(tmp_path, monkeypatch, ROWS)
    device = home(homes, "a")
    async with homes.open():
        await come_to_rest(homes)
        homes.write("a", range(-500, -300))
        await until(lambda: batches(device)["learning_rows"], within_s=40)
        await trio.sleep(30)
        assert not rests(device)


def test_rows_of_a_day_teach_the_own_model_and_move_no_message(tmp_path, monkeypatch):
    sent = []
    put = SecureLink.put

    def noting(link, frame):
        sent[-1].append((trio.current_time(), without_signatures(frame)))
        return put(link, frame)

    async def live(folder, rows):
        folder.mkdir()
        homes = Homes(folder, monkeypatch)
        device = home(homes, "a")
        home(homes, "b")
        async with homes.open():
            await come_to_rest(homes)
            # The next round would notice the batch, so begin just after one.
            rounds = len(device.found("round"))
            await until(lambda: len(device.found("round")) > rounds, within_s=LONGEST_PAUSE_S)
            answering = device.agent.jobs[0].answering
            own = (answering.local or answering).own
            fits = own.fits
            homes.day = 30  # a batch is due, but rows must not make the node notice that
            homes.write("a", [30], rows=rows)
            await trio.sleep(40)
            assert rests(device)
            assert (own.fits > fits) == bool(rows)
            await trio.sleep(LONGEST_PAUSE_S)
            assert batches(device)["learning_rows"] == 30

    remove_chance(monkeypatch)
    # Local summaries would shift the seeded noise.
    secret_rng = "gossipfl.jobs.training.remembering.secret_rng"
    monkeypatch.setattr(secret_rng, lambda _: np.random.default_rng(0))
    monkeypatch.setattr(SecureLink, "put", noting)
    for rows in (0, 200):
        sent.append([])
        with seeded("both"):
            run_in_order(partial(live, tmp_path / str(rows), rows))
    for one, other in zip(*sent, strict=True):
        assert one == other


@pytest.mark.parametrize(
    ("count", "flow", "pauses"),
    [pytest.param(100, 0, 2, id="many"), pytest.param(40, 14, 4, id="few but new")],
)
async def test_the_sums_wake_a_group_for_the_rows_of_one_member(
    tmp_path, monkeypatch, autojump_clock, count, flow, pauses
):
    cluster = three_devices(tmp_path, monkeypatch, SECURE)
    host, _, member = cluster.machines
    async with cluster.open():
        await come_to_rest(cluster)
        before = host.agent.model.rounds
        add_rows(member, count, flow)
        await trio.sleep(pauses * LONGEST_PAUSE_S)
        assert host.agent.model.rounds > before + 50


async def test_a_resting_group_says_what_its_rows_wait_for(tmp_path, monkeypatch, autojump_clock):
    cluster = three_devices(tmp_path, monkeypatch, PRIVATE | SECURE)
    *others, member = cluster.machines

    def described():
        return member.agent.report_status().privacy.batches[0].describe()

    async with cluster.open():
        await come_to_rest(cluster)
        add_rows(member, 500, 5)
        for pause_s in (40, LONGEST_PAUSE_S):
            await trio.sleep(pause_s)
            assert "being learnt" not in described()
            assert "its group" in described()
        await come_to_rest(cluster)
        for device in others:
            add_rows(device, 500, 5)
        await trio.sleep(LONGEST_PAUSE_S + 60)
        assert "being learnt" in described()
        await cluster.stop(others[1])
        await trio.sleep(120)
        assert "being learnt" not in described()
        assert "in an unfinished batch wait" in described()
