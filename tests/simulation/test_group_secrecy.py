"""With secure aggregation, no message shows which member of a group has which rows.

Clusters are steady where tests count frames, links or bytes, which the pace would move.
"""

from bisect import bisect_right
from functools import partial

import attrs
import msgpack
import numpy as np
import pytest
import trio

from gossipfl.cluster.releases.publishing import Plan
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.groups.census import read_totals
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.groups import GroupBegin, GroupShare
from gossipfl.protocol.wire.messages import KnownMoments, MomentsUpdate, MomentsWanted, decode
from gossipfl.protocol.wire.releases import ReleaseUpdate
from gossipfl.transports.secure import SecureLink
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.grouped import SECURE, form_groups
from tests.simulation.readings import clouds
from tests.simulation.test_private import PRIVATE, frames

ROWS = 40, 150, 70, 60, 60, 60
PLAN = Plan(stages=(1.0,), judge_s=3, tolerance=50)
# A good model, except for the first device of `unlike`.
RELEASED = np.array([-2, -1, 2, 1, 0, 0], np.float32)
MANIFESTS = {
    "plain": SECURE,
    "summaries": attrs.evolve(
        SECURE, continual=True, schema=attrs.evolve(SECURE.schema, input_scale=[(0, 1)] * 2)
    ),
    "private": attrs.evolve(PRIVATE, secure_aggregation=True),
    "ordinary": attrs.evolve(SECURE, secure_aggregation=False),
}


def unlike(rng):
    """The rows of six devices. The first has other readings than all others, and wrong classes."""
    first, *rest = (clouds(rng, each) for each in ROWS)
    return [attrs.evolve(first, features=5 * first.features + 1, targets=1 - first.targets), *rest]


async def live(path, readings, manifest, *, has_seed) -> None:
    """Two groups train while a viewer watches, a model is released, and the first host restarts."""
    seeds = [CoordinatorSettings(deadline_s=10.0)] if has_seed else []
    settings = {"validation": 0.3, "stop_after": 2, "mdns": not has_seed}
    cluster = SteadyCluster(path, [*readings, *seeds], manifest=manifest, **settings)
    nodes = cluster.devices[:6]
    for device in nodes if has_seed else ():
        device.config = attrs.evolve(device.config, peer=(cluster.devices[-1].address,))
    release = cluster.release(1, RELEASED, PLAN)
    async with cluster.open():
        await cluster.start()
        async with cluster.watch(cluster.devices[-1]):
            if manifest.has_groups:
                await form_groups(cluster, nodes[:3], nodes[3:])
            await trio.sleep(15)
            await nodes[0].running.take_release(release)
            await trio.sleep(15)
            await cluster.stop(nodes[0])
            await cluster.start(nodes[0])
            await trio.sleep(15)


async def live_until_rest(path, readings, manifest, **_) -> None:
    """One group at the default pace."""
    cluster = Cluster(path, readings[:3], manifest=manifest)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await trio.sleep(3600)
        assert cluster.devices[0].status()["pace"]["interval_s"] == 320


@pytest.fixture
def sent(monkeypatch) -> list[bytes]:
    """All frames by time and link. Within one instant, the order of links is the scheduler's."""
    found, keys, put = [], [], SecureLink.put

    def noting(link, frame):
        del keys[len(found) :]  # each run clears the frames
        key = trio.current_time(), link.local, link.remote_static
        place = bisect_right(keys, key)
        keys.insert(place, key)
        found.insert(place, frame)
        return put(link, frame)

    monkeypatch.setattr(SecureLink, "put", noting)
    return found


@pytest.fixture
def swap(tmp_path, rng, sent, monkeypatch):
    """Returns all messages of two runs, between which two devices have swapped their rows.

    Noise belongs to a device and cannot be swapped. So private steps have none here, and votes on
    releases count the same number of answers. All draw the same weights and rows for summaries.
    """
    for module in ("remembering", "group_rehearsing"):
        name = f"gossipfl.jobs.training.{module}.secret_rng"
        monkeypatch.setattr(name, lambda _: np.random.default_rng(0))
    monkeypatch.setattr("gossipfl.cluster.privacy.learner.blurred", lambda values, *_: values)
    monkeypatch.setattr("gossipfl.cluster.releases.private_reports.gained_answers", lambda *_: 15.0)
    # Tasks run in a fixed order. One more write to a device's own disk would shift a random one.
    monkeypatch.setattr("trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING", True)
    monkeypatch.setattr("trio._core._run._r.shuffle", lambda _: None)

    def run(kind, one, other, *, has_seed=False, life=live):
        readings = unlike(rng)
        if kind == "summaries":  # the second group lacks a class
            readings[3:] = (rows.take(np.flatnonzero(rows.targets)) for rows in readings[3:])
        swapped = readings.copy()
        swapped[one], swapped[other] = readings[other], readings[one]
        return [
            frames(sent, partial(life, tmp_path / str(i), rows, MANIFESTS[kind], has_seed=has_seed))
            for i, rows in enumerate((readings, swapped))
        ]

    return run


def without_shares(messages):
    """Only their host gets shares. Their lengths remain."""
    return [
        attrs.evolve(each, body=bytes(len(each.body))) if isinstance(each, GroupShare) else each
        for each in messages
    ]


def votes_in(messages):
    """The findings of all reports on releases."""
    updates = [each for each in messages if isinstance(each, tuple) and len(each) == 3]
    return [finding for _, _, findings in updates for finding in findings]


@pytest.mark.parametrize(
    ("kind", "one", "other", "has_seed"),
    [
        pytest.param("plain", 0, 1, False, id="the host and a member"),
        pytest.param("plain", 1, 2, False, id="two members"),
        pytest.param("plain", 0, 2, True, id="with a seed"),
        pytest.param("private", 0, 1, False, id="with differential privacy"),
    ],
)
def test_members_that_swap_their_rows_change_only_masked_shares(swap, kind, one, other, has_seed):
    first, second = swap(kind, one, other, has_seed=has_seed)
    kinds = {type(each).__name__ for each in first}
    assert {"Request", "Reply", "GroupSum", "Vitals", "Report"} <= kinds
    assert votes_in(first), "no node has reported on the release"
    assert first != second
    assert without_shares(first) == without_shares(second)


def test_a_swap_does_not_change_when_a_group_rests(swap):
    first, second = swap("plain", 0, 1, life=live_until_rest)
    assert first != second
    assert without_shares(first) == without_shares(second)


def as_content(message):
    """Entries of summaries without their signatures and digests, which differ in each run."""
    if not isinstance(message, JobFrame):
        return message
    match inner := decode(message.frame):
        case MomentsUpdate(entries):
            return [msgpack.unpackb(entry)[1] for entry in entries]
        case KnownMoments() | MomentsWanted():
            return type(inner), len(message.frame)
    return message


@pytest.mark.parametrize(("one", "other"), [(3, 5), pytest.param(0, 1, marks=pytest.mark.soak)])
def test_a_swap_changes_neither_the_summaries_nor_what_groups_rehearse(swap, one, other):
    first, second = ([*map(as_content, run)] for run in swap("summaries", one, other))
    begins = [each for each in first if isinstance(each, GroupBegin) and each.totals]
    assert any(read_totals(begin.totals).rehearsed for begin in begins)
    assert any(isinstance(each, list) for each in first), "no entry has travelled"
    assert first != second
    assert without_shares(first) == without_shares(second)


def test_the_same_comparison_finds_a_swap_in_an_ordinary_cluster(swap):
    first, second = swap("ordinary", 1, 2)
    for kind in ("Request", "MomentsUpdate", "Vitals"):
        one, other = ([x for x in each if type(x).__name__ == kind] for each in (first, second))
        assert one != other


async def test_a_device_votes_with_one_bit_and_only_so_often_even_if_it_restarts(
    autojump_clock, tmp_path, rng, sent, monkeypatch
):
    monkeypatch.setattr("gossipfl.jobs.rollouts.model_track.REPORTS_MAX", 1)
    readings = [clouds(rng, 400) for _ in range(3)]
    cluster = SteadyCluster(tmp_path, readings, manifest=SECURE, validation=0.3)
    first = cluster.devices[0]

    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        await trio.sleep(20)
        phases = []
        for number in range(1, 5):
            await first.running.take_release(cluster.release(number, -RELEASED, PLAN))
            await trio.sleep(20)
            phases.append(first.status()["release"]["phase"])
            assert first.status()["release"]["stages"][0]["median_change"] is None
            await cluster.cut_power()
            await cluster.start()
    assert (phases[0], phases[-1]) == ("rolled-back", "judged")
    updates = [each for each in map(decode, sent) if isinstance(each, ReleaseUpdate)]
    read = first.credentials().read_report
    votes = [read(report) for report in {report for each in updates for report in each.reports}]
    voters = [each.name for each in votes]
    assert (
        len(set(voters)) == len(voters) >= 2
    )  # the third is dropped if two have ended the release
    assert {(each.finding.worse, each.finding.change) for each in votes} == {(True, 0)}


async def test_statistics_under_the_name_of_a_member_do_not_become_its_share(
    autojump_clock, tmp_path, rng
):
    """Otherwise a node could plant those of all members but one, and subtract them from the sum."""
    cluster = SteadyCluster(tmp_path, [clouds(rng, 40) for _ in range(4)], manifest=SECURE)
    *members, outsider = cluster.devices
    async with cluster.open():
        await cluster.start()
        sharing = outsider.running.jobs[0].sharing
        planted = attrs.evolve(sharing.own, owner=members[0].key.public[:8], count=1000).rounded()
        sharing.add(planted)
        held = members[0].running.jobs[0].sharing.moments
        await until(lambda: held.of(planted.owner) is not None, within_s=30)
        await form_groups(cluster, members)
        assert held.of(members[0].running.jobs[0].rounds.group.roles.id).count == 3 * 40


async def test_a_device_names_the_inputs_that_are_too_large_for_sums(autojump_clock, tmp_path, rng):
    readings = [clouds(rng, 40) for _ in range(3)]
    readings[1].features[:, 1] *= 1e17
    cluster = SteadyCluster(tmp_path, readings, manifest=SECURE)
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
    found = [
        [each["warning"] for each in device.events if each["event"] == "data.warning"]
        for device in cluster.devices
    ]
    assert found[0] == found[2] == []
    assert f"scaled wrongly: {SECURE.schema.names[1]};" in found[1][0]


async def test_a_new_session_restores_the_learning_rate_of_all_seats(autojump_clock, tmp_path, rng):
    """Otherwise a host could let the steps of all seats but one diverge, which silences them."""
    cluster = SteadyCluster(tmp_path, [clouds(rng, 40) for _ in range(3)], manifest=SECURE)
    host, seat, _ = cluster.devices
    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        seat.running.model.training.learner.rate_limit = 1e-9
        await until(lambda: seat.status()["learning_rate"] == 1e-9, within_s=30)
        await cluster.stop(host)
        await cluster.start(host)
        await until(lambda: seat.status()["learning_rate"] == 0.05, within_s=60)
