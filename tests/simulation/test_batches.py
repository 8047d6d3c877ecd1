"""README's private cluster learns by itself, batch after batch.

Clusters are steady where a test counts the rounds before a training run.
"""

import shlex
from functools import partial

import attrs
import numpy as np
import pytest
import trio

from gossipfl.cluster.privacy import learner
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.errors import ConfigError
from gossipfl.learning.rehearsal.sums import Cells
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.releases.publishing import deliver, release_course
from gossipfl.protocol.wire.definitions import JobFrame
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.readings import clouds
from tests.simulation.test_growing import recognises, write
from tests.simulation.test_private import PRIVATE, frames, others
from tests.simulation.test_rehearsal import ALL, USUAL, cluster, knows_all, restart

__all__ = ["cluster"]
CONTINUAL = attrs.evolve(
    PRIVATE,
    schema=attrs.evolve(PRIVATE.schema, input_scale=[(0, 1)] * 2),
    standardise="example",
    continual=True,
)


def batches(device) -> dict:
    privacy = device.status()["privacy"] if device.agent else None
    return privacy["batches"][0] if privacy else {}


def has_used(device, rows: int) -> bool:
    return batches(device).get("used_rows", 0) >= rows


async def test_three_devices_learn_later_rows_and_keep_the_class_of_a_gone_one(
    cluster, autojump_clock
):
    def rows(name, states):
        return {"data": write(cluster.folder / f"{name}.csv", *states, rows=400), "interval_s": 0.2}

    teacher = cluster.found_by("a", **rows("a", ALL), target="state", privacy="epsilon=3")
    second, third = (cluster.admit(name, **rows(name, USUAL)) for name in "bc")
    async with cluster.open():
        await until(lambda: batches(teacher) and teacher.status()["rounds"] > 10, within_s=10)
        assert teacher.agent.jobs[0].answering.fixed, "it answers before the first step"
        await until(lambda: batches(second).get("learning_rows"), within_s=100)
        await restart(cluster, second)
        await until(lambda: all(has_used(x, 350) for x in (teacher, second, third)), within_s=100)
        assert second.status()["privacy"]["steps"] == 50
        assert teacher.status()["privacy"]["epsilon"] == pytest.approx(3, abs=1e-3)
        assert batches(second)["until"] == "there are 100"
        await cluster.stop(teacher)
        rows("b", USUAL[::-1])
        write(cluster.folder / "c.csv", "it's blunt", rows=20)
        await until(lambda: has_used(second, 700), within_s=200)
        assert knows_all(second)
        assert recognises(third, *ALL)
        assert second.agent.context.privacy.book.account.count_batches() == 2
        advice = " ".join(problem["advice"] for problem in third.status()["problems"])
    assert "state+=it's blunt" in shlex.split(advice.split("`")[1])


def test_the_first_model_has_no_number_of_the_first_rows(cluster, monkeypatch):
    """Other rows give the same manifest, if the noised scales are the same."""
    monkeypatch.setattr(
        "gossipfl.operator.first_node.private.mechanisms.noised_scales",
        lambda readings, *_: [(10.0, 2.0)] * readings.shape[1],
    )
    schemas = []
    for name in "ab":
        path = cluster.folder / f"{name}.csv"
        write(path, *USUAL)
        path.write_text(path.read_text() + ",10,idle\n")
        cluster.found_by(name, data=str(path), target="state", privacy="epsilon=3")
        schemas.append(cluster.operator.manifest.schema)
    assert schemas[0] == schemas[1]
    assert schemas[0].knots


async def test_a_run_by_hand_gets_the_whole_budget_as_before(autojump_clock, tmp_path, rng):
    manifest = attrs.evolve(CONTINUAL, privacy=Privacy(epsilon=8))
    readings = [clouds(rng, 50) for _ in range(8)]
    cluster = SteadyCluster(tmp_path, readings, manifest=manifest)
    first, second, *_ = cluster.devices
    async with cluster.open():
        await cluster.start(first, second)
        await trio.sleep(20)
        assert batches(second)["until"].endswith("more devices join (about 1 min from now)")
        await first.running.take_release(cluster.course(1, steps=10, salt=b"by  hand"))
        await trio.sleep(120)
        assert second.status()["privacy"]["steps"] == 10
        assert "release course" in batches(second)["until"]
        assert not second.running.context.privacy.book.account.count_batches()


def found_private(cluster, names):
    """Each device dials only the one before it."""

    def rows(name):
        return {"data": write(cluster.folder / f"{name}.csv", *USUAL, rows=200), "interval_s": 0.2}

    first = cluster.found_by("a", **rows("a"), target="state", privacy="epsilon=3")
    return [first, *(cluster.admit(name, **rows(name)) for name in names)]


def admit_until_eight(cluster):
    for number in range(8 - len(cluster.machines)):
        cluster.admit(f"late{number}")


def count_batches(devices) -> list[int]:
    return [each.agent.context.privacy.book.account.count_batches() for each in devices]


async def test_early_devices_keep_their_rows_for_a_run_while_an_invitation_is_open(
    cluster, autojump_clock
):
    devices = found_private(cluster, "bc")
    Book(cluster.operator).issue(5, 3600)
    async with cluster.open():
        await until(lambda: all(map(batches, devices)), within_s=20)
        await until(lambda: min(x.status()["rounds"] for x in devices) > 100, within_s=200)
        assert count_batches(devices) == [0, 0, 0]
        assert "invited devices" in batches(devices[-1])["until"]
        admit_until_eight(cluster)
        file, _ = release_course(cluster.operator)
        deliver(file, cluster.folder / "unused", devices[0].config.state)
        await until(lambda: all(each.found("course.began") for each in devices), within_s=60)


@pytest.mark.parametrize("places", [5, 6], ids=["too few", "withdrawn"])
async def test_a_run_after_the_first_batch_fails_with_the_reason(cluster, autojump_clock, places):
    devices = found_private(cluster, "b")
    book = Book(cluster.operator)
    issued, _ = book.issue(places, 3600)
    async with cluster.open():
        await trio.sleep(10)
        if places == 6:
            book.withdraw(issued.number)
        await until(lambda: all(count_batches(devices)), within_s=100)
    admit_until_eight(cluster)
    with pytest.raises(ConfigError, match="has begun to train with its own noise"):
        release_course(cluster.operator)


async def live(path, readings) -> None:
    cluster = Cluster(path, readings, manifest=CONTINUAL, interval_s=1.0)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(30)


@pytest.mark.parametrize("is_control", [False, True], ids=["product", "control"])
def test_messages_follow_from_noised_sums_alone(tmp_path, rng, sent, monkeypatch, is_control):
    """The control rehearses what the node's real rows lack."""

    def locate(cells, rows):
        """Each device seems to have one class."""
        place = int(len(rows) <= 100)
        return np.full((len(rows), 2), place - 0.5), np.full(len(rows), place)

    private = learner.PrivateLearner
    monkeypatch.setattr(Cells, "locate", locate)
    monkeypatch.setattr(private, "_add_gradients", lambda self, *_: np.ones(self.size))
    # Signatures would differ each time, and with them the digests of summaries.
    monkeypatch.setattr("gossipfl.protocol.security.xeddsa.randombytes", bytes)
    if is_control:
        monkeypatch.setattr(private, "rehearse", private.rehearse_in_steps)
        monkeypatch.setattr(private, "rehearse_in_steps", lambda *_, **__: None)
    readings = [clouds(rng, 80, share=1), clouds(rng, 160, share=0)]
    pair = enumerate((readings, others(readings, rng)))
    first, second = [frames(sent, partial(live, tmp_path / str(i), rows)) for i, rows in pair]
    assert any(isinstance(message, JobFrame) and len(message.frame) > 100 for message in first)
    assert (first == second) != is_control
