"""While a device has a question, programs read its answers as they will after the reply."""

import pytest
import trio

import gossipfl
from gossipfl.api.model import Model
from gossipfl.gossip.mixing.model import FETCHING_EXCHANGES
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.node.additions.trial import Trial
from gossipfl.node.model_loading import answered_warnings
from tests.simulation.cluster import until
from tests.simulation.local_logs import call
from tests.simulation.test_one_answer import model_of
from tests.simulation.test_questions import cluster, join
from tests.simulation.unlike import Device, proposal

__all__ = ["cluster"]  # a fixture

IN_KW = {"power": "power (kW)"}
ROW = {"flow": 8.0, "pressure": 3.0, "outside": 12.0, "material": "steel"}
POWER_KW = pytest.approx(12, abs=1.5)


def found(cluster, target: str = "power", rows: int = 400):
    data = Device("a", target, names=IN_KW).write(cluster.folder, rows)
    return cluster.found_by("a", data=data, target=target)


async def ask(machine, readings=ROW):
    return await call(machine, "predict", {"readings": readings})


@pytest.mark.parametrize("has_learnt_alone", [False, True])
async def test_a_question_about_the_targets_unit_keeps_the_clusters(
    cluster, autojump_clock, has_learnt_alone
):
    a = found(cluster, rows=0 if has_learnt_alone else 400)
    b = cluster.admit("b", data=Device("b", factors={"power": 1000}).write(cluster.folder))
    async with cluster.open():
        if has_learnt_alone:
            await trio.sleep(20)
            assert (await ask(b))["value"] == pytest.approx(12_000, abs=1500)
            await cluster.stop(a)
            Device("a", names=IN_KW).write(cluster.folder)
            cluster.start(a)
        await until(lambda: proposal(b) and b.agent.mixer.applied, within_s=120)
        await trio.sleep(2)
        assert (await ask(b)).get("value", 0) < 100  # the cluster can still be untrained
        await trio.sleep(100)
        reply = await ask(b)
        assert (reply["target"], reply["unit"], reply["value"]) == ("power (kW)", "kW", POWER_KW)
        assert reply["interval"] is None or reply["interval"][1] < 20
        (warning,) = reply["warnings"]
        assert "W instead of kW?" in warning
        assert answered_warnings(b.agent.report_model()) == [warning]
        assert Model(model_of(b)).predict([ROW])[0] == POWER_KW
        assert (await b.agent.predictions.newest()).predictions[0].value < 20
        await cluster.stop(b)
    with pytest.warns(UserWarning, match="W instead of kW?"):
        stored = gossipfl.load(state=b.config.state)
    assert stored.ask(ROW)["target"] == "power (kW)"
    assert stored.predict([ROW])[0] == POWER_KW


async def test_random_first_weights_give_no_answer_in_place_of_the_own_model(
    cluster, autojump_clock
):
    cluster.machines.remove(found(cluster))
    b = cluster.admit("b", data=Device("b", factors={"power": 1000}).write(cluster.folder))
    async with cluster.open():
        await until(lambda: proposal(b), within_s=60)
        await trio.sleep(20)
        assert "learnt nothing yet" in (await ask(b))["error"]


async def test_an_answer_before_the_first_round_of_a_joined_device_warns(
    cluster, autojump_clock, monkeypatch
):
    found(cluster)
    async with cluster.open():
        await trio.sleep(60)
        b = join(cluster, Device("b", names=IN_KW))
        await until(lambda: b.agent and b.agent.mixer.applied >= FETCHING_EXCHANGES, within_s=120)
        # Real exchanges come first while the kernels load, which takes no virtual time.
        with monkeypatch.context() as patch:
            patch.setattr(AnsweringModel, "rounds", 0)
            (warning,) = (await ask(b))["warnings"]
        assert warning.startswith("this device has not trained yet")
        assert "warnings" not in await ask(b)


async def test_a_question_about_labels_keeps_the_clusters_classes(cluster, autojump_clock):
    found(cluster, "state")
    async with cluster.open():
        b = join(cluster, Device("b", "state", labels=("leer", "halb", "voll")))
        await until(lambda: proposal(b), within_s=60)
        await trio.sleep(100)  # after a minute, a device adds what its cluster lacks
        reply = await ask(b)
        assert reply["class"] == "full"
        assert "voll the same as full" in reply["warnings"][0]
        assert {*Model(model_of(b)).classes} == {"idle", "half", "full"}


@pytest.mark.parametrize(("name", "factor"), [("power", 1), ("power (W)", 1000)])
async def test_a_device_that_learns_alone_answers_in_the_clusters_unit(
    cluster, autojump_clock, name, factor
):
    found(cluster)
    device = Device("b", names={"outside": "t_amb", "power": name}, factors={"power": factor})
    async with cluster.open():
        await trio.sleep(20)
        b = join(cluster, device)
        await until(lambda: proposal(b), within_s=60)
        await trio.sleep(30)
        assert b.agent.jobs[0].answering.local.stands_alone
        readings = {device.names.get(column, column): cell for column, cell in ROW.items()}
        reply = await ask(b, readings)
        assert (reply["target"], reply["unit"], reply["value"]) == ("power (kW)", "kW", POWER_KW)
        assert "but t_amb: is that the same?" in reply["warnings"][0]
        assert answered_warnings(b.agent.report_model()) == reply["warnings"]


async def test_questions_about_an_input_and_the_targets_unit_give_no_value(cluster, autojump_clock):
    found(cluster)
    async with cluster.open():
        await trio.sleep(20)
        b = join(cluster, Device("b", factors={"outside": 1000, "power": 1000}))
        await until(lambda: len(proposal(b).get("unit", ())) == 2, within_s=60)
        await trio.sleep(30)
        assert (await ask(b))["error"].startswith("the node has a question")


async def test_the_likely_target_stays_proposed_while_the_model_is_astray(
    cluster, autojump_clock, monkeypatch
):
    found(cluster)
    likely = {"columns": ["power=leistung"]}
    async with cluster.open():
        b = join(cluster, Device("b", names={"power": "leistung"}, factors={"power": 20}))
        await until(lambda: proposal(b).items() >= likely.items(), within_s=120)
        trials = []
        monkeypatch.setattr(Trial, "agreement", lambda trial: trials.append(trial) or 0.0)
        await until(lambda: len(trials) > 1, within_s=300)
        assert proposal(b)["columns"] == likely["columns"]
