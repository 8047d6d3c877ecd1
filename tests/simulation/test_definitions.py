"""A cluster begins with a draft, and its devices switch to each definition while they run."""

import csv

import pytest
import trio
from attrs import evolve
from msgpack import packb

from gossipfl.cluster.draft import Draft, sign_definition
from gossipfl.cluster.lineage import digest_of
from gossipfl.cluster.manifest import KIND
from gossipfl.cluster.offer import decode_offer
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError, Untrusted
from gossipfl.fleet.alarm_rules.lapse import Lapse
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.fleet.view import Condition
from gossipfl.monitoring.alarms.outlets import Outlets
from gossipfl.node.model_loading import answered_model
from gossipfl.operator.directory import Operator
from gossipfl.operator.viewer.offers import Standing
from gossipfl.operator.viewer.opening import ViewerDevice
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.wire.messages import KnownMoments, Request, decode
from gossipfl.runtime.state.moving import take_admission
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.runtime.state.reading import read_model
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, manifest_of

FIRST, SECOND = manifest_of("x", "y"), manifest_of("x", "y", "z")


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch)


def admit(cluster: Drafted, *names: str, **settings):
    return [cluster.admit(name, "x", "y", "z", **settings) for name in names]


def shown(viewer):
    return {each.name: each for each in viewer.view().devices}


@pytest.mark.smoke
async def test_devices_wait_together_and_learn_once_the_viewer_brings_a_definition(
    cluster, autojump_clock, sent
):
    nodes = admit(cluster, "a", "b", "c")
    seed = cluster.admit("seed", role="seed")
    async with cluster.open():
        viewer = cluster.watch()
        await until(lambda: len(viewer.links.reports) == 4, within_s=60)
        assert {each.condition for each in shown(viewer).values()} == {Condition.WAITING}
        assert "It records" in shown(viewer)["a"].advice
        assert nodes[0].status()["state"] == "recording"
        assert "b" in nodes[0].neighbours()
        assert not any(isinstance(decode(frame), Request | KnownMoments) for frame in sent)
        with pytest.raises(StateError, match=r"no model yet\. It records"):
            answered_model(nodes[0].agent.report_model(), FIRST)

        await viewer.context.definitions.take(cluster.sign(1, FIRST))
        used = {Standing(each.name, 1, True) for each in cluster.machines}
        await until(lambda: set(viewer.links.reports.values()) == used, within_s=5)
        await until(lambda: all(each.runs(FIRST) for each in [*nodes, seed]), within_s=60)
    for node in nodes:
        assert [len(node.found(name)) for name in ("node.starting", "definition.used")] == [1, 1]
        notes = write_notes(node.events, lambda _: "today")
        assert not [note for note in notes if "without being stopped" in note.text]


async def test_a_device_that_was_off_and_a_new_one_get_the_newest_definition(
    cluster, autojump_clock
):
    a, b, c = admit(cluster, "a", "b", "c")
    async with cluster.open():
        a.home.definition.write_bytes(cluster.sign(1, FIRST))
        await until(lambda: c.runs(FIRST), within_s=60)
        await cluster.stop(c)
        await a.device.take_definition(cluster.sign(2, SECOND))
        await until(lambda: b.runs(SECOND), within_s=60)
        (late,) = admit(cluster, "late")
        cluster.start(c, late)
        await until(lambda: c.runs(SECOND) and late.runs(SECOND), within_s=60)
    assert read_model(c.home.path / "earlier" / "state.db", FIRST.id).rounds > 0
    assert read_model(c.home.database, SECOND.id) is not None
    reasons = [event["reason"] for each in cluster.machines for event in each.found("link.down")]
    assert not [each for each in reasons if "model" in each]


async def test_a_device_without_a_column_says_so_passes_the_definition_on_and_heals(
    cluster, autojump_clock
):
    a, lacking, c = (
        cluster.admit(name, *columns, hints=False)
        for name, columns in (("a", "xyz"), ("lacking", "xy"), ("c", "xyz"))
    )
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, SECOND))
        await until(lambda: c.agent.context.agreement == SECOND, within_s=60)
        await trio.sleep(30)
        (problem,) = lacking.status()["problems"]
        assert "cannot use definition 1" in problem["problem"]
        assert "'z'" in problem["problem"]
        assert lacking.neighbours() == {"a", "c"}
        assert a.agent.mixer.applied == 0
        viewer = cluster.watch()
        await until(lambda: "lacking" in shown(viewer), within_s=60)

        lacking.write_rows(*"xyz")
        await until(lambda: lacking.runs(SECOND), within_s=120)
        assert lacking.status()["problems"] == []
    assert len(lacking.found("definition.unusable")) == 1


async def test_a_start_with_unsuitable_rows_keeps_the_stored_model(cluster, autojump_clock):
    (a,) = admit(cluster, "a")
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, SECOND))
        await until(lambda: a.status()["rounds"] >= 5, within_s=60)
        await cluster.stop(a)
        a.write_rows(*"xy")
        cluster.start(a)
        await trio.sleep(5)
        assert a.status()["state"] == "recording"
        await cluster.stop(a)
        a.write_rows(*"xyz")
        cluster.start(a)
        assert a.status()["rounds"] >= 5


async def test_outdated_and_foreign_definitions_are_refused_also_after_a_restart(
    cluster, autojump_clock
):
    (a,) = admit(cluster, "a")
    rivals = {cluster.sign(2, each): each for each in (FIRST, SECOND)}
    loser, winner = sorted(rivals, key=digest_of)
    async with cluster.open():
        await a.device.take_definition(winner)
        await cluster.stop(a)
        cluster.start(a)
        wrong = {
            "has definition 2": cluster.sign(1, FIRST),
            "is definition 2, but": loser,
            "bad signature": sign_definition(Authority.create(), 3, FIRST),
            "not issued": cluster.authority.sign("manifest", b"\0\0\0\3" + FIRST.body),
        }
        for reason, signed in wrong.items():
            with pytest.raises(Untrusted, match=reason):
                await a.device.take_definition(signed)
        a.home.definition.write_bytes(b"half a file")
        await until(lambda: bool(a.found("definition.refused")), within_s=30)
        await cluster.stop(a)
        cluster.start(a)
        assert a.agent.context.agreement == rivals[winner]


async def test_a_definition_of_a_newer_version_is_passed_on_and_asks_for_an_update(
    cluster, autojump_clock
):
    a, b = admit(cluster, "a", "b")
    newer = cluster.authority.sign(
        "definition", b"\0\0\0\1" + packb({"side": packb({"future": 1})})
    )
    async with cluster.open():
        await a.device.take_definition(newer)
        await until(lambda: bool(b.found("definition.unusable")), within_s=60)
        assert "update gossipfl here" in b.status()["problems"][0]["problem"]


async def test_a_definition_that_the_disk_refuses_is_adopted_later(cluster, autojump_clock):
    (a,) = admit(cluster, "a")
    async with cluster.open():
        a.home.adopted_definition.mkdir()
        await a.device.take_definition(cluster.sign(1, FIRST))
        assert a.status()["definition"]["number"] == 0
        a.home.adopted_definition.rmdir()
        await until(lambda: a.status()["rounds"] > 0, within_s=120)


async def test_both_ends_report_join_files_with_different_manifests(
    tmp_path, monkeypatch, autojump_clock
):
    cluster = Drafted(tmp_path, monkeypatch, FIRST)
    (a,) = admit(cluster, "a")
    other = cluster.authority.sign(KIND, evolve(FIRST, seed=1).body)
    (cluster.operator.path / "manifest").write_bytes(other)
    (b,) = admit(cluster, "b")
    async with cluster.open():
        await trio.sleep(20)
        for own, peer in ((a, b), (b, a)):
            assert own.found("definition.differs")[0]["peer"] == peer.name
            assert not own.agent.mixer.applied


async def test_two_definitions_with_one_number_are_reported_and_one_of_them_wins(
    cluster, autojump_clock
):
    a, b = admit(cluster, "a", "b")
    a.home.adopted_definition.write_bytes(cluster.sign(1, FIRST))
    b.home.adopted_definition.write_bytes(cluster.sign(1, evolve(FIRST, seed=1)))
    async with cluster.open():
        await trio.sleep(20)
        assert a.found("definition.differs")[0]["peer"] == "b"
        assert a.agent.context.agreement == b.agent.context.agreement
        assert a.agent.mixer.applied


async def test_a_protection_ends_only_with_consent_and_its_ledger_stays(cluster, autojump_clock):
    schema = evolve(FIRST.schema, independent=True)
    private = manifest_of("x", standardise="none", schema=schema, training=type(FIRST.training)())
    private = evolve(private, privacy=Privacy(epsilon=3.0, alone=True))
    (a,) = admit(cluster, "a")
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, private))
        await until(lambda: read_account(a.home).epsilon > 0, within_s=60)
        spent = read_account(a.home).epsilon
        await a.device.take_definition(cluster.sign(2, FIRST))
        for _ in range(2):
            await until(lambda: not a.agent.context.job.has_model, within_s=60)
            assert "no differential privacy" in a.device.definitions.obstacle
            assert "--allow-downgrade" in a.device.definitions.obstacle
            assert a.agent.context.protection.privacy
            assert decode_offer(await a.agent.context.offer((), b"")).is_bare
            await cluster.stop(a)
            cluster.start(a)
        for consents in (True, False):
            await cluster.stop(a)
            a.config = evolve(a.config, allow_downgrade=consents)
            cluster.start(a)
            assert a.agent.context.agreement == FIRST
        assert len(a.found("cluster.downgraded")) == 1
        assert read_account(a.home).epsilon >= spent > 0


async def test_only_admitted_viewers_get_the_offers_of_devices_with_rows(cluster, autojump_clock):
    cluster.admit("a", "x", "y")
    cluster.admit("seed", role="seed")
    async with cluster.open():
        viewer, member = cluster.watch(), cluster.watch("member", role="peer")
        await until(
            lambda: len(viewer.links.reports) == len(member.links.reports) == 2, within_s=60
        )
        ((name, offer),) = (await viewer.offers()).items()
        assert (name, decode_offer(offer).rows) == ("a", 60)
        assert [each.name for each in decode_offer(offer).columns] == ["x", "y", "side"]
        assert await member.offers() == {}


async def test_a_device_returns_from_another_cluster_to_its_definition(cluster, autojump_clock):
    (a,) = admit(cluster, "a")
    own, recording = a.home.admission.read_bytes(), a.home.path / "recording"
    recording.mkdir()
    other = Operator.create(cluster.folder / "other", Draft.of("other", {}))
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, FIRST))
        await until(lambda: a.status()["rounds"] >= 5, within_s=60)
        await cluster.stop(a)
        take_admission(a.home, other.admit("a", a.home.device_key().public, ("peer",)))
        cluster.start(a)
        assert (a.status()["cluster"], a.status()["definition"]["number"]) == ("other", 0)
        assert recording.exists()
        await cluster.stop(a)
        take_admission(a.home, own)
        cluster.start(a)
        assert a.status()["rounds"] >= 5


async def test_switches_lose_no_reading_and_repeat_no_alarm(cluster, autojump_clock):
    a = cluster.admit("a", data="python://", row_s=2.0, alarm=["x > 8"])
    data, inbox = with_inbox(a.config.data)
    a.config = evolve(a.config, data=data)
    async with cluster.open():
        await trio.sleep(1)
        for row in range(60):
            inbox.put({"x": 100.0 + row, "y": row % 7, "z": 1.0, "side": "left"}, {})
            if row in (20, 40):
                await a.device.take_definition(cluster.sign(row, FIRST if row == 20 else SECOND))
            await trio.sleep(2)
        assert a.agent.context.agreement == SECOND
        assert [each["rule"] for each in a.status()["alarms"]] == ["x > 8"]
    events = [each["event"] for each in a.events]
    assert events.index("alarm.began") < events.index("definition.adopted")
    assert [name for name in events if name in ("alarm.began", "alarm.ended")] == ["alarm.began"]
    days = sorted((a.home.path / "recording").glob("*.csv"))
    rows = [row for day in days for row in csv.DictReader(day.read_text().splitlines())]
    assert len({row["x"] for row in rows if row["x"]}) >= 60


async def test_limits_on_a_file_work_before_the_definition_and_begin_once(cluster, autojump_clock):
    (a,) = admit(cluster, "a", alarm=["X > 8", "left for 9 h"])
    a.config = evolve(a.config, columns=(("x", "t1"),))
    a.config.data.write_text("z,y,t1,side\n" + "1,2,3,left\n-1,3,4,right\n" * 30)
    async with cluster.open():
        await trio.sleep(10)
        with a.config.data.open("a") as file:
            file.write("1,2,9,left\n")
        await until(lambda: bool(a.found("alarm.began")), within_s=30)
        await a.device.take_definition(cluster.sign(1, FIRST))
        await until(lambda: a.status()["rounds"] >= 10, within_s=60)
    assert [each["rule"] for each in a.found("alarm.waiting")] == ["left for 9 h"]
    assert (len(a.found("alarm.began")), a.found("alarm.ended")) == (1, [])


async def test_the_alarms_of_a_viewer_follow_each_definition(cluster, autojump_clock, monkeypatch):
    told = []
    monkeypatch.setattr(Outlets, "announce", lambda _, changes: told.extend(changes))
    (a,) = admit(cluster, "a")
    a.config.data.write_text("x,y,z,side\n" + "1,2,3,right\n-1,3,4,left\n" * 30)
    values = evolve(FIRST, schema=Schema(columns=("x", "y"), target="z"), show_predictions=True)
    async with cluster.open():
        viewer = cluster.watch(alarm=["not right for 0 s"])
        await viewer.context.definitions.take(cluster.sign(1, evolve(FIRST, show_predictions=True)))
        await until(lambda: "a" in shown(viewer) and bool(shown(viewer)["a"].alarms), within_s=200)
        viewer.timeline.settled_s = 0
        await viewer.context.definitions.take(cluster.sign(2, values))
        await until(lambda: not shown(viewer)["a"].alarms, within_s=10)
        assert "watches nothing: no class or column 'right'" in viewer.view().notice
        await viewer.context.definitions.take(cluster.sign(3, evolve(FIRST, show_predictions=True)))
        await until(lambda: "watches nothing" not in viewer.view().notice, within_s=10)
    assert [x.subject for x in viewer.timeline.marks if x.kind == "definition"] == ["2", "3"]
    assert [x.turn.value for x in told if isinstance(x, Lapse)] == ["watch.lost", "watch.resumed"]


async def test_an_alarm_that_a_definition_lacks_is_a_problem(cluster, autojump_clock):
    (a,) = admit(cluster, "a", alarm=["unusual", "x > 8"])
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, FIRST))
        await until(lambda: a.status()["rounds"] > 0, within_s=200)
        assert a.agent.machines.first.alarms.rules == ("x > 8",)
        assert "“unusual” watches nothing" in a.status()["problems"][0]["problem"]


async def test_a_setting_that_a_definition_lacks_never_stops_the_node(cluster, autojump_clock):
    values = evolve(FIRST, schema=Schema(columns=("x", "y"), target="z"))
    (a,) = admit(cluster, "a", sure=90.0)
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, values))
        await trio.sleep(200)
        assert a.status()["state"] == "recording"
        assert len(a.found("definition.unusable")) == 1


async def test_a_viewer_keeps_its_chart_over_a_restart_with_a_new_definition(
    cluster, autojump_clock
):
    admit(cluster, "a")
    async with cluster.open():
        viewer = cluster.watch()
        await until(lambda: viewer.links.reports, within_s=60)
        viewer.timeline.settled_s = 0  # the wall clock stands still
        await viewer.context.definitions.take(cluster.sign(1, FIRST))
        await until(lambda: viewer.timeline.curves, within_s=120)
    device = ViewerDevice(viewer.context.config)
    restored = device.make_viewer().timeline
    device.close()
    assert restored.curves["a"].points[0] == viewer.timeline.curves["a"].points[0]
    assert ("definition", "1") in [(mark.kind, mark.subject) for mark in restored.marks]
