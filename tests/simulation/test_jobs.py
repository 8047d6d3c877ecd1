"""Devices run several tasks over one set of links, and gain or drop one while they run."""

from collections import defaultdict
from functools import partial

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.offer import decode_offer
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.node.model_loading import answered_model, find_model
from gossipfl.protocol.wire.archive import ARCHIVE_JOB
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.messages import Ping, encode
from gossipfl.runtime.state.reading import read_model
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine, manifest_of


def value_of(target: str, *columns: str):
    return manifest_of(*columns, schema=Schema(columns=columns, target=target), keep_ratio=1.0)


SIDE, SUM, HALF = manifest_of("x", "y"), value_of("sum", "x", "y"), value_of("half", "x", "z")


def write_rows(machine: Machine, *columns: str) -> None:
    x, y, z = np.random.default_rng([*machine.name.encode()]).normal(size=(3, 60))
    every = {"x": x, "y": y, "z": z, "sum": x + y, "half": z / 2}
    every["side"] = np.where(x < 0, "left", "right")
    names = columns or tuple(every)
    rows = [names, *zip(*(every[name] for name in names), strict=True)]
    machine.config.data.write_text("".join(",".join(map(str, row)) + "\n" for row in rows))


def admit(cluster: Drafted, *names: str, **settings) -> list[Machine]:
    found = [cluster.admit(name, "x", **settings) for name in names]
    for each in found:
        write_rows(each)
    return found


def run(machines, *manifests) -> bool:
    return all(each.runs(manifest) for each in machines for manifest in manifests)


def rounds(machine: Machine, manifest) -> int:
    job = machine.job_of(manifest)
    return 0 if job is None else job.model.rounds


@pytest.fixture
def drafted(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch)


@pytest.fixture
def fixed(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch, SIDE)


@pytest.mark.smoke
async def test_a_device_without_answers_learns_a_further_task_from_its_neighbour(
    drafted, autojump_clock
):
    a, b = admit(drafted, "a", "b")
    write_rows(b, "x", "y", "side")
    async with drafted.open():
        await a.device.take_definition(drafted.sign(1, SIDE, SUM))
        await until(lambda: run([a, b], SIDE, SUM) and rounds(b, SUM) > 40, within_s=120)
        taught, follower = (each.job_of(SUM) for each in (a, b))
        assert follower.context.progress.state == "following"
        assert taught.training.learner.evaluate(follower.model.mixer.replica.average).error < 0.2
        assert a.status()["accuracy"] > 0.8
        assert len(a.agent.peers.mesh) == 1
        own = [event for event in a.found("round") if "task" not in event]
        assert a.status()["events"]["round"] == len(own) < len(a.found("round"))
    notes = [note.text for note in write_notes(a.events, lambda _: "") if note.event == "round"]
    assert sorted(text.startswith("Task sum: ") for text in notes) == [False, True]


async def test_adding_dropping_and_restarting_keep_the_other_models(fixed, autojump_clock):
    a, b = admit(fixed, "a", "b")

    async def redefine(number: int, *manifests) -> None:
        before = a.agent
        await b.device.take_definition(fixed.sign(number, *manifests))
        await until(lambda: a.agent is not before, within_s=10)
        kept = [job for job in before.jobs if job.context.agreement in manifests]
        assert len(kept) == 2
        for former in kept:
            saved = a.job_of(former.context.agreement).context.saved.model
            assert saved.rounds == former.model.rounds > 0
            assert (saved.vectors[0] == former.model.mixer.replica.parameters).all()
        await until(lambda: run([a, b], *manifests), within_s=60)

    async with fixed.open():
        await until(lambda: run([a, b], SIDE), within_s=60)
        a.home.definition.write_bytes(fixed.sign(1, SIDE, SUM))
        await until(lambda: run([a, b], SIDE, SUM), within_s=60)
        await redefine(2, SIDE, HALF, SUM)
        await redefine(3, SIDE, HALF)
        assert a.job_of(SUM) is None
        await fixed.stop(a)
        dropped = read_model(a.home.of_job(SUM.id) / "state.db", SUM.id).rounds
        before = rounds(a, HALF)
        fixed.start(a)
        assert rounds(a, HALF) == before
        await until(lambda: run([a], SIDE, HALF), within_s=60)
        await redefine(4, SIDE, HALF, SUM)
        assert a.job_of(SUM).context.saved.model.rounds == dropped > 0
    assert [event.get("task") for event in a.found("definition.used")] == ["sum", "half"]


@pytest.mark.parametrize("tasks", [(HALF, SIDE), (SIDE, HALF)], ids=["first", "further"])
async def test_a_task_that_lacks_a_column_stops_no_other_and_heals(drafted, autojump_clock, tasks):
    a, lacking = admit(drafted, "a", "lacking", interval_s=5.0)
    write_rows(lacking, "x", "y", "side", "half")
    async with drafted.open():
        await a.device.take_definition(drafted.sign(1, *tasks))
        await until(lambda: run([a, lacking], SIDE), within_s=60)
        (problem,) = (each["problem"] for each in lacking.status()["problems"])
        assert "task half" in problem
        assert "'z'" in problem
        assert not a.runs(HALF)
        write_rows(lacking)
        await until(lambda: run([a, lacking], SIDE, HALF), within_s=150)
        assert not lacking.status()["problems"]


async def test_a_seed_keeps_the_first_task_and_gets_no_frame_of_another(
    fixed, autojump_clock, monkeypatch
):
    a, b = admit(fixed, "a", "b")
    seed = fixed.admit("seed", role="seed")
    received, put = defaultdict(set), Neighbour.put

    def noting(neighbour, message):
        is_signed = isinstance(message, JobFrame) and message.job == ARCHIVE_JOB
        if not (is_signed and neighbour.name == "seed"):
            received[neighbour.name].add(type(message))
        return put(neighbour, message)

    monkeypatch.setattr(Neighbour, "put", noting)
    async with fixed.open():
        await a.device.take_definition(fixed.sign(1, SIDE, SUM))
        await until(lambda: run([a, b], SUM), within_s=60)
        await until(lambda: seed.runs(SIDE), within_s=60)
    assert JobFrame in received["b"] - received["seed"]
    assert seed.device.definitions.number == 1


async def test_no_definition_adds_a_task_without_noise_to_a_private_cluster(
    tmp_path, monkeypatch, autojump_clock
):
    schema, training = evolve(SIDE.schema, independent=True), type(SIDE.training)()
    private = evolve(SIDE, standardise="none", schema=schema, training=training)
    private = evolve(private, privacy=Privacy(epsilon=8.0, alone=True))
    cluster = Drafted(tmp_path, monkeypatch, private)
    (a,) = admit(cluster, "a")
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, private, SUM))
        await until(lambda: bool(a.found("task.unusable")), within_s=60)
        assert "privacy" in a.found("task.unusable")[0]["reason"]
        assert [job.context.agreement for job in a.agent.jobs] == [private]
        assert decode_offer(await a.agent.context.offer((), b"")).is_bare


async def test_all_tasks_share_the_byte_limits(fixed, autojump_clock):
    nodes = admit(fixed, "a", "b", bytes_per_day=6_000_000, interval_s=2.0, max_message_bytes=64)
    for each in nodes:
        each.home.adopted_definition.write_bytes(fixed.sign(1, SIDE, SUM, HALF))
    async with fixed.open():
        await until(lambda: run(nodes, SIDE, SUM, HALF), within_s=120)
        await trio.sleep(10)
        traffic = nodes[0].agent.context.traffic
        started = traffic.total().line_bytes  # the handshake is repaid over a longer time
        await trio.sleep(120)
        assert traffic.total().line_bytes - started < 6_000_000 * 120 / 86_400


async def test_an_envelope_with_a_message_about_no_model_ends_the_link(fixed, autojump_clock):
    a, b = admit(fixed, "a", "b")
    async with fixed.open():
        await a.device.take_definition(fixed.sign(1, SIDE, SUM))
        await until(lambda: run([a, b], SUM), within_s=60)
        (link,), ended = a.agent.peers.mesh, len(b.found("link.down"))
        await link.send(JobFrame(b"none", b"\xff"))
        await link.send(JobFrame(SUM.id[:4], encode(Ping())))
        await until(lambda: len(b.found("link.down")) > ended, within_s=5)
        assert b.found("link.down")[-1]["reason"] == "a Ping for a further task"


async def test_programs_get_the_status_and_the_model_of_each_task(fixed, autojump_clock):
    a, b = admit(fixed, "a", "b")
    async with fixed.open():
        await a.device.take_definition(fixed.sign(1, SIDE, SUM, value_of("z", "missing")))
        await until(lambda: run([a, b], SIDE, SUM), within_s=60)
        tasks = a.status()["tasks"]
        assert [(each["name"], each["neighbours"]) for each in tasks] == [("side", 1), ("sum", 1)]
        assert "no column 'missing'" in a.agent.report_model("z")["no_model"]
        await fixed.stop(a)
        newest = answered_model(a.agent.report_model("sum"), SUM)
    find = partial(trio.to_thread.run_sync, lambda task: find_model(None, a.home.path, task=task))
    assert ((await find("sum")).parameters == newest.parameters).all()
    assert (await find("side")).manifest == (await find(None)).manifest == SIDE
    with pytest.raises(ConfigError, match="no task 'summ'; it has: side, sum, z"):
        await find("summ")


async def test_tasks_share_one_recording_and_its_limit_and_wait_quietly_for_rows(
    drafted, autojump_clock
):
    a = drafted.admit("a", data="python://", row_s=2.0, rows_max=90, alarm=["x > 8"])
    data, inbox = with_inbox(a.config.data)
    a.config = evolve(a.config, data=data)
    long = Schema(columns=("x",), target="y", windowing=Windowing(length=200, horizon=1))
    forecast = manifest_of("x", schema=long)
    a.home.adopted_definition.write_bytes(drafted.sign(1, SIDE, SUM, forecast))
    async with drafted.open():
        for row in range(70):
            x, y = row % 5 - 2.0, row % 7 / 2
            inbox.put({"x": x, "y": y, "sum": x + y, "side": "left" if x < 0 else "right"}, {})
            await trio.sleep(2)
        await until(lambda: rounds(a, SIDE) > 0 and rounds(a, SUM) > 0, within_s=60)
        status = a.status()
        assert [each["state"] for each in status["tasks"]] == ["training", "training", "waiting"]
        assert not status["problems"]
        assert status["samples"] == 30
