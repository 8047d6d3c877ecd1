"""A model answers until a better one is ready, and no longer."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.assessing.assessment import assess
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.exports.model_files import decode_trained
from gossipfl.jobs.answering.handover import PATIENCE_ROUNDS, Handover
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.node.model_loading import answered_model, find_model, former_model
from gossipfl.operator.members.forgetting import forget
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.test_growing import CENTRES, all_run, write

FLOWS = np.linspace(2.5, 9.5, 30, dtype=np.float32)


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def log(path: Path, slope: float, *, rows: int = 150, flows=(2, 10)) -> str:
    """Appends rows of a pump."""
    rng = np.random.default_rng([*path.name.encode(), rows])
    lines = [] if path.exists() else ["flow,power\n"]
    for flow in rng.uniform(*flows, rows):
        lines.append(f"{flow:.3f},{slope * flow + rng.normal(0, 0.1):.3f}\n")
    with path.open("a") as file:
        file.writelines(lines)
    return str(path)


def answering(machine: Machine, **options) -> TrainedModel:
    return answered_model(machine.agent.report_model(), machine.agent.context.agreement, **options)


async def stored(machine: Machine) -> TrainedModel:
    return await trio.to_thread.run_sync(partial(find_model, None, machine.home.path))


def error(model: TrainedModel, slope: float) -> float:
    return float(np.abs(model.outputs(FLOWS[:, None])[:, 0] - slope * FLOWS).mean())


def is_former(machine: Machine) -> bool:
    return machine.agent.jobs[0].answering.is_former


def names(machine: Machine, state: str) -> bool:
    model = answering(machine)
    code = model.outputs(np.float32([CENTRES[state]]) + 10).argmax()
    return model.manifest.schema.classes[code] == state


async def learn(machine: Machine) -> None:
    agent = machine.agent
    await until(lambda: agent.context.progress.own and agent.model.rounds >= 32, within_s=90)


async def define(cluster: Drafted, machine: Machine, **changes) -> None:
    manifest = evolve(machine.agent.context.agreement, show_predictions=False, **changes)
    definitions = machine.device.definitions
    await definitions.take(cluster.sign(definitions.number + 1, manifest))
    await until(lambda: machine.job_of(manifest), within_s=30)


async def test_answers_stay_good_until_the_next_own_model_takes_over(
    cluster, autojump_clock, tmp_path
):
    cluster.found_by("a", data=log(tmp_path / "a.csv", 1), target="power")
    b = cluster.admit("b", data=log(tmp_path / "b.csv", 3))
    async with cluster.open():
        await learn(b)
        await define(cluster, b, layers=perceptron((8,)))
        for _ in range(70):
            assert error(answering(b), 3) < 0.2
            await trio.sleep(1)
        await until(lambda: not is_former(b), within_s=200)
        assert error(answering(b), 3) < 0.2 < 1 < error(answering(b, shared=True), 3)


async def test_running_and_stopped_nodes_and_files_know_errors_and_the_cluster_s_readings(
    cluster, autojump_clock, tmp_path
):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    cluster.admit("b", data=log(tmp_path / "b.csv", 3, flows=(10, 20)))
    flows = np.float32([[5], [19], [30], [-9]])
    async with cluster.open():
        await learn(a)
        await trio.sleep(60)
        narrow = assess(answering(a), flows)
        log(tmp_path / "a.csv", 4, rows=60)
        await trio.sleep(60)
        running = answering(a)
    assert narrow.high[0] - narrow.low[0] < 1
    stopped = await stored(a)
    for model in running, stopped, decode_trained(stopped.encode()):
        assessment = assess(model, flows)
        assert assessment.high[0] - assessment.low[0] > 4
        assert assessment.outside == [(), (), ("flow",), ("flow",)]
        assert assessment.low[3] < 0  # few labels are near 0, and a name is no floor


async def test_a_model_without_rounds_replaces_no_answer(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        await define(cluster, a, secure_aggregation=True)
        await define(cluster, a, layers=perceptron((8,)))
        await cluster.stop(a)
        assert error(decode_trained((await stored(a)).encode()), 3) < 0.2
        cluster.start(a)
        await trio.sleep(10)
        newest = await a.agent.predictions.newest()
        assert a.agent.model.rounds == 0
    power = float((tmp_path / "a.csv").read_text().rpartition(",")[2])
    assert newest.predictions[0].value == pytest.approx(power, abs=0.5)


@pytest.mark.parametrize("subject", ["device", "past"])
async def test_a_withdrawal_ends_the_former_model_once(
    cluster, autojump_clock, tmp_path, monkeypatch, subject
):
    async def restart(**settings) -> None:
        await cluster.stop(a)
        a.config = evolve(a.config, **settings)
        cluster.start(a)
        await trio.sleep(15)

    monkeypatch.setattr(Handover, "is_due", lambda *_, **__: False)
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        await restart()
        assert is_former(a)
        if subject == "device":
            monkeypatch.setattr("gossipfl.learning.own.training._has_aged", lambda *_: False)
            monkeypatch.setattr("gossipfl.learning.own.training._has_moved", lambda *_: False)
            own = a.agent.jobs[0].answering.own
            fits = own.fits
            forget(cluster.operator, cluster.admit("b").name)
            await until(lambda: own.fits > fits, within_s=90)
        else:
            await restart(forget_before="2026-01-01")
        assert not is_former(a)
        await restart()
        assert is_former(a)
        await define(cluster, a, layers=perceptron((8,)))
        assert is_former(a)


async def test_a_node_answers_before_it_has_switched(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        await trio.sleep(15)
        manifest = evolve(a.agent.context.agreement, layers=())
        await a.device.definitions.take(cluster.sign(2, manifest))
        assert error(former_model(a.agent.report_model(), a.home, manifest, None), 3) < 0.2
    assert error(await stored(a), 3) < 0.2


async def test_with_privacy_files_get_the_new_shared_model(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        schema = evolve(a.agent.context.agreement.schema, independent=True, input_scale=[(6, 2)])
        private = {"privacy": parse_privacy("epsilon=3"), "training": TrainingSettings()}
        await define(cluster, a, schema=schema, standardise="example", **private)
        model = answering(a)
        assert model.encode() == answering(a, shared=True).encode()
    assert error(model, 3) < 0.2 < error(decode_trained(model.encode()), 3)
    assert error(decode_trained(model.unprotected().encode()), 3) < 0.2
    assert (await stored(a)).reveals_rows


async def switch_privacy_on(cluster: Drafted, machine: Machine, scale) -> None:
    """Returns when the own model on the new shared one answers."""
    schema = evolve(machine.agent.context.agreement.schema, independent=True, input_scale=scale)
    private = {"privacy": parse_privacy("epsilon=1,alone"), "training": TrainingSettings()}
    await define(cluster, machine, schema=schema, standardise="example", layers=(), **private)
    await until(lambda: not is_former(machine), within_s=200)


@pytest.fixture
def _early_handover(monkeypatch) -> None:
    monkeypatch.setattr(Handover, "is_due", lambda *_, awaits_own, **__: not awaits_own)


@pytest.mark.usefixtures("_early_handover")
async def test_privacy_keeps_the_class_of_another_device_until_it_is_withdrawn(
    cluster, autojump_clock, tmp_path
):
    b = cluster.found_by("b", data=write(tmp_path / "b.csv", *CENTRES), target="state")
    a = cluster.admit("a", data=write(tmp_path / "a.csv", "idle", "cutting"))
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 60, within_s=120)
        await cluster.stop(b)
        await switch_privacy_on(cluster, a, [(10, 9)] * len(CENTRES["idle"]))
        for forgets_before in (None, "2026-01-01", "2026-01-01"):
            await cluster.stop(a)
            a.config = evolve(a.config, forget_before=forgets_before)
            cluster.start(a)
            await until(lambda: a.agent.jobs[0].answering.fixed and not is_former(a), within_s=90)
            await trio.sleep(5)
            assert names(a, "cutting")
            assert names(a, "jammed") == (forgets_before is None)
            assert answering(a).encode() == answering(a, shared=True).encode()


@pytest.mark.usefixtures("_early_handover")
async def test_privacy_keeps_the_range_of_another_device(cluster, autojump_clock, tmp_path):
    b = cluster.found_by("b", data=log(tmp_path / "b.csv", 3), target="power")
    log(tmp_path / "b.csv", 0, flows=(0, 2))
    a = cluster.admit("a", data=log(tmp_path / "a.csv", 3, flows=(5, 10)))
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 100, within_s=200)
        await cluster.stop(b)
        await switch_privacy_on(cluster, a, [(8, 6)])
        idle, running = answering(a).outputs(np.float32([[1], [8]]))[:, 0]
        assert -3 < idle < 1.5  # its own rows give 3
        assert running == pytest.approx(24, abs=1.5)


async def test_rows_that_move_the_scale_at_a_restart_spoil_no_answer(
    cluster, autojump_clock, tmp_path
):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        await cluster.stop(a)
        log(tmp_path / "a.csv", 3, rows=100, flows=(8, 10))
        cluster.start(a)
        for _ in range(20):
            assert error(answering(a), 3) < 0.2
            await trio.sleep(0.5)


async def test_a_law_that_changes_during_a_restart_is_answered_at_once(
    cluster, autojump_clock, tmp_path
):
    a = cluster.found_by("a", data=log(tmp_path / "a.csv", 3), target="power")
    async with cluster.open():
        await learn(a)
        await cluster.stop(a)
        log(tmp_path / "a.csv", 2, rows=60)
        cluster.start(a)
        assert error(answering(a), 2) > 5
        await until(lambda: error(answering(a), 2) < 1.5, within_s=5)


async def test_a_former_model_delays_no_new_class(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    async with cluster.open():
        await learn(a)
        cluster.start(cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed")))
        await until(lambda: all_run(cluster, 2), within_s=15)
        await until(lambda: not is_former(a), within_s=5)
        await trio.sleep(120)
        assert answering(a).shared is not None, "it has an own model"
        assert all(names(a, state) for state in ("idle", "cutting", "jammed"))


async def test_the_class_of_an_absent_device_outlasts_a_new_beginning(
    cluster, autojump_clock, tmp_path
):
    b = cluster.found_by("b", data=write(tmp_path / "b.csv", *CENTRES), target="state")
    a = cluster.admit("a", data=write(tmp_path / "a.csv", "idle", "cutting"), own_offsets=False)
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 40, within_s=90)
        await cluster.stop(b)
        await define(cluster, a, layers=perceptron((8,)))
        for _ in range(10):
            assert names(a, "jammed")
            await trio.sleep(8)


@pytest.mark.parametrize(("ratio", "patiences"), [(1.0, 1), (3.0, 3)])
def test_no_former_model_stays_for_ever(ratio, patiences):
    handover = Handover(ready_round=0, needs_company=True)
    is_due = partial(handover.is_due, [ratio], has_company=False, awaits_own=True)
    assert not is_due((patiences - 0.5) * PATIENCE_ROUNDS)
    assert is_due(patiences * PATIENCE_ROUNDS)
