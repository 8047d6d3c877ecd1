"""What users do with other tasks works with an environment, or is refused in one sentence.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import json
import math
import shutil
import subprocess
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace

import attrs
import numpy as np
import pytest
from gymnasium import spaces

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cli.status import _facts
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, DataError
from gossipfl.exports.model_files import write_model_file
from gossipfl.jobs.opening import open_job
from gossipfl.lab.studies import live
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.monitoring.page.machines import describe_machines
from gossipfl.node.device import Device, take_join_file
from gossipfl.operator.directory import Operator
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.reinforcement import task
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.tasks.reinforcement.doors import Doors

DOORS = "tests.tasks.reinforcement.doors:Doors"
SHORT = ("simulate", "4", "--environment", DOORS, "--rounds", "2")


@pytest.fixture(scope="module")
def learnt():
    return gossipfl.simulate(environment=Doors, nodes=2, rounds=8, discount=0.1)


@pytest.fixture
def lab(run, tmp_path):
    folder = tmp_path / "lab"
    status, _, errors = run(
        "cluster", "create", "lab", "--environment", DOORS, "--directory", str(folder)
    )
    assert status == 0, errors
    return folder


def test_each_node_is_scored_by_the_return_in_its_own_environment(learnt):
    assert learnt.result.scores == (10, 20)
    assert learnt.scores[0] < learnt.score == 15


def test_a_saved_policy_acts_with_the_numbers_of_its_environment(learnt, tmp_path):
    learnt.models[0].save(tmp_path / "doors.model")
    policy = gossipfl.load(tmp_path / "doors.model")
    assert [policy.act(each) for each in ([-1], np.float32([1]), 1.0)] == [1, 2, 2]
    assert policy.act([1], mask=[True, False]) == 1
    assert policy.predict(np.array([[-1], [1]])).argmax(1).tolist() == [0, 1]


@pytest.mark.parametrize(
    ("observation", "mask", "message"),
    [
        ([1, 2], None, "does not fit"),
        ([math.nan], None, "nan at x.0"),
        ((np.float32([1]), {}), None, "pass only the observation"),
        ([1], [0, 0], "allows one"),
        ([1], [1], "each of the 2 actions"),
    ],
)
def test_a_policy_refuses_what_it_cannot_answer(learnt, observation, mask, message):
    with pytest.raises(DataError, match=message):
        learnt.models[0].act(observation, mask)


@pytest.mark.parametrize("by_method", [True, False])
def test_a_policy_that_has_learnt_with_masks_needs_one(by_method, tmp_path):
    def make(context):
        made = Doors(context)
        if by_method:
            made.action_masks = lambda: [1, 0]
        else:
            made.step = lambda action: (*Doors.step(made, action)[:4], {"action_mask": [1, 0]})
        return made

    gossipfl.simulate(environment=make, nodes=1, rounds=1).models[0].save(tmp_path / "a.model")
    policy = gossipfl.load(tmp_path / "a.model")
    with pytest.raises(DataError, match=r"forbids actions: pass mask="):
        policy.act([1])
    assert policy.act([1], mask=[1, 0]) == 1
    assert policy.act([1], mask=True) in (1, 2)


@pytest.mark.parametrize(
    "space", [spaces.MultiBinary(2), spaces.Box(0, 1, (2,)), spaces.MultiDiscrete([2, 2])]
)
def test_a_mask_inside_the_observation_is_obeyed_and_exported(space, run, tmp_path):
    class Locked(Doors):
        observation_space = spaces.Dict(side=Doors.observation_space, action_mask=space)

        def look(self):
            return {"side": super().look(), "action_mask": np.int8([self.side > 0, self.side < 0])}

    found = gossipfl.simulate(environment=Locked, nodes=1, rounds=1)
    assert set(found.scores) == {0}  # the door that pays is always locked
    policy = found.models[0]
    assert [policy.act({"side": 1, "action_mask": each}) for each in ([1, 0], [0, 1])] == [1, 2]
    policy.save(model := tmp_path / "a.model")
    printed = run("export", str(tmp_path / "a.py"), "--model", str(model))[1]
    assert f"in this order: {', '.join(policy.inputs)}" in printed
    with pytest.raises(DataError, match="allows no action"):
        policy.act({"side": 1, "action_mask": [1, 0]}, mask=[0, 1])


def test_a_policy_of_an_untried_environment_warns_of_masks(lab, tmp_path):
    manifest = Operator(lab).manifest
    write_model_file(tmp_path / "a.model", TrainedModel(manifest, manifest.initial(), None))
    with pytest.warns(UserWarning, match="may forbid actions"):
        gossipfl.load(tmp_path / "a.model").act([1])


def test_a_return_that_has_not_risen_is_reported(learnt):
    def make(context):
        made = Doors(context)
        made.prize = 0
        return made

    assert not learnt.result.warning
    found = gossipfl.simulate(environment=make, nodes=1, rounds=1).result.warning
    assert "has not risen" in found
    assert "try more --rounds, and then --discount 0.999" in found


def test_a_return_that_random_actions_reach_too_is_reported(learnt):
    review = learnt.result.trials["actions"]
    assert review == {"blind_score": pytest.approx(7.5, abs=2.5)}
    found = attrs.evolve(learnt.result, trials={"actions": review | {"blind_score": 14}})
    assert "with random or constant actions" in found.warning


def test_a_return_that_doing_nothing_reaches_too_is_reported():
    class Idle(Doors):
        def step(self, action):
            seen, _, *rest = super().step(action)
            return seen, float(action == 1), *rest

    found = gossipfl.simulate(environment=Idle, nodes=1, rounds=4).result
    assert found.trials["actions"] == {"blind_score": 10}
    assert "has not risen" in found.warning


def test_progress_goes_through_a_pipe(run, monkeypatch, tmp_path):
    monkeypatch.setattr(live, "LINE_S", 0)
    assert "round 2 of 2: validation" in run(*SHORT, "--output", str(tmp_path / "a.model"))[2]


def test_a_policy_in_onnx_has_the_same_values(learnt, tmp_path):
    pytest.importorskip("onnx")
    learnt.models[0].export(tmp_path / "doors.onnx")
    runtime = import_module("onnx.reference").ReferenceEvaluator(str(tmp_path / "doors.onnx"))
    rows = np.float32([[-1], [1]])
    found = runtime.run(None, {runtime.input_names[0]: rows})[0]
    np.testing.assert_allclose(found, learnt.models[0].predict(rows), atol=1e-5)


@pytest.mark.skipif(not shutil.which("cc"), reason="needs a C compiler")
def test_a_policy_in_c_chooses_the_same_actions(learnt, tmp_path):
    learnt.models[0].export(tmp_path / "doors.h")
    (tmp_path / "main.c").write_text(
        '#include "doors.h"\n'
        "int best(float x) { float y[2]; doors_run(&x, y); return y[1] > y[0]; }\n"
        "int main(void) { return 10 + 2 * best(-1) + best(1); }\n"
    )
    subprocess.run(["cc", "main.c", "-lm"], cwd=tmp_path, check=True)
    assert subprocess.run([tmp_path / "a.out"], check=False).returncode == 11


@pytest.mark.long
def test_sweeps_with_faults_and_attacks_report_returns_and_repeat(run, tmp_path):
    faults = ("--loss", "0.1", "--churn", "0.1", "--attack", "signflip", "--attackers", "0.25")
    sweep = ("--trust", "open", "--sweep", "topology=ring,complete", "--workers", "1")
    files = ("--latex", str(tmp_path / "t.tex"), "--json", str(tmp_path / "r.json"))
    status, out, errors = run(*SHORT, *faults, *sweep, *files)
    assert status == 0, errors
    assert "%" not in out
    assert "Setting & Return & Worst node" in (tmp_path / "t.tex").read_text()
    runs = json.loads((tmp_path / "r.json").read_text())["runs"]
    assert [len(each["scores"]) for each in runs] == [3, 3]
    assert json.loads(run(*SHORT, *faults, *sweep, "--json", "-")[1])["runs"] == runs


def test_a_simulation_continues_from_a_policy(learnt, tmp_path):
    learnt.models[0].save(tmp_path / "doors.model")
    later = gossipfl.simulate(environment=Doors, nodes=1, rounds=1, start=tmp_path / "doors.model")
    assert later.scores[0] == 10


def test_nodes_that_start_from_a_policy_explore_little(learnt, lab, run, tmp_path):
    model, folder = tmp_path / "doors.model", tmp_path / "later"
    learnt.models[0].save(model)
    run("cluster", "create", "later", "--start", str(model), "--directory", str(folder))
    config, manifests = (
        NodeConfig(environment=DOORS),
        (Operator(lab).manifest, Operator(folder).manifest),
    )
    jobs = [open_job(config, each, bytes(32), Observer()) for each in manifests]
    assert [each.learner.exploration for each in jobs] == [1, 0.05]


def test_the_guide_keeps_the_best_policy_for_another_environment(monkeypatch, tmp_path):
    def make(context):
        return (
            Doors(context) if context else Doors(SimpleNamespace(node_config={"partition-id": 4}))
        )

    monkeypatch.chdir(tmp_path)
    guide = (Path(__file__).parents[3] / "docs/guides/reinforcement.md").read_text()
    code = guide.partition("### Keep the best")[2].split("```")[1].removeprefix("python")
    names = {"gossipfl": gossipfl, "make": make, "other": make(None)}
    exec(code.replace("nodes=4, rounds=30", "nodes=1, rounds=10, discount=0.1"), names)
    assert names["mean_return"](gossipfl.load("best.model"), make(None)) == names["best"] == 50


def test_a_callback_sees_each_evaluation_and_changes_nothing():
    seen, options = [], {"environment": Doors, "nodes": 2, "rounds": 3, "evaluate_every": 1}
    found = gossipfl.simulate(**options, callback=lambda *each: seen.append(each))
    assert [each[:2] for each in seen] == [*zip(found.rounds, found.scores, strict=True)][1:]
    first, last, final = (
        each[1].predict(np.ones((1, 1))).tolist()
        for each in (seen[0][2], seen[-1][2], found.models)
    )
    assert first != last == final
    assert gossipfl.simulate(**options).result.curve == found.result.curve


def test_a_simulation_marks_the_environments_of_evaluations_and_closes_all(tmp_path):
    def make(context):
        marks.append(context.node_config.get("evaluation", False))
        return Doors(context)

    marks, before = [], Doors.closed
    gossipfl.simulate(environment=make, nodes=2, rounds=1)
    assert marks == [False] * 3 + [True] * 2
    assert Doors.closed - before == 5


def test_a_simulation_that_ends_early_closes_its_environments():
    before = Doors.closed
    with pytest.raises(ZeroDivisionError):
        gossipfl.simulate(environment=Doors, nodes=2, rounds=1, callback=lambda *_: 1 / 0)
    assert Doors.closed - before == 5


def test_a_policy_answers_with_arrays_if_actions_have_parts(run, tmp_path):
    class Switches(Doors):
        action_space = spaces.MultiDiscrete([2, 2], start=[1, 0])

        def step(self, action):
            assert action[1] == 1
            return super().step(action[0])

        def action_masks(self):
            return [1, 1, 0, 1]

    found = gossipfl.simulate(environment=Switches, nodes=1, rounds=10, discount=0.1)
    found.models[0].save(model := tmp_path / "a.model")
    policy = gossipfl.load(model)
    assert [policy.act([x], mask=[1, 1, 0, 1]).tolist() for x in (-1, 1)] == [[1, 1], [2, 1]]
    assert run("export", str(tmp_path / "a.h"), "--model", str(model))[0] == 0


def test_no_step_is_taken_in_a_rig_with_a_long_name(run, tmp_path, monkeypatch):
    name, before = "rig" * 30, Doors.steps  # the colon is beyond the stored part of the name
    (tmp_path / f"{name}.py").write_text("from tests.tasks.reinforcement.doors import Doors")
    monkeypatch.syspath_prepend(tmp_path)
    options = ("--environment", f"{name}:Doors", "--directory", str(tmp_path / "lab"))
    assert run("cluster", "create", "lab", *options)[0] == 0
    assert Doors.steps == before


def test_the_help_of_train_offers_no_environment(run):
    found = run("train", "--help")[1]
    assert "--epochs" in found
    assert not any(each in found for each in ("--environment", "--discount"))


def test_a_plot_shows_returns(learnt, tmp_path):
    pytest.importorskip("matplotlib")
    learnt.save_plot(tmp_path / "plot.svg")
    assert "return, mean node" in (tmp_path / "plot.svg").read_text()


@pytest.mark.parametrize(
    "options",
    [
        "--data watch",
        "--target power",
        "--partition dirichlet:0.3",
        "--own-validation 0.2",
        "--anomalies",
        "--privacy epsilon=3",
        "--secure-aggregation",
        "--private head",
        "--baseline motef",
        "--attack labelflip --attackers 0.25 --workers 1",
    ],
)
def test_what_cannot_work_is_refused(run, options):
    status, _, errors = run(*SHORT, *options.split())
    assert status == 2
    assert "--environment cannot be combined with" in errors


def test_a_policy_reads_no_files_and_needs_no_privacy_later(learnt, run, tmp_path):
    model, rows = str(tmp_path / "doors.model"), tmp_path / "rows.csv"
    learnt.models[0].save(model)
    rows.write_text("x.0,y\n1,2\n")
    assert "reads no data files" in run("evaluate", str(rows), "--model", model)[2]
    assert "with a data file" in run("train", str(rows), "--environment", DOORS)[2]
    private = ("--start", model, "--privacy", "epsilon=3", "--directory", str(tmp_path / "lab"))
    assert "cannot be combined with --privacy" in run("cluster", "create", "lab", *private)[2]


def test_a_cluster_is_created_without_a_step_and_refuses_what_needs_rows(request, run, tmp_path):
    before = Doors.steps
    lab = request.getfixturevalue("lab")
    assert Doors.steps == before
    with pytest.raises(ConfigError, match="cannot be combined with microcontrollers"):
        plan_for(Operator(lab).manifest, NodeConfig())
    assert (
        "second task" in run("cluster", "define", "--add", "--anomalies", "--cluster", str(lab))[2]
    )
    (tmp_path / "s.toml").write_text("[training]\nlearning_rate = 0.01\n")
    settings = ("--settings", str(tmp_path / "s.toml"), "--cluster", str(lab))
    assert "release a model" in run("release", "publish", *settings)[2]


def test_a_node_runs_only_the_environment_that_its_owner_names(lab):
    def opened(manifest, **settings):
        return open_job(NodeConfig(**settings), manifest, bytes(32), Observer())

    with pytest.raises(ConfigError, match="name this device's own --environment"):
        opened(Operator(lab).manifest)
    with pytest.raises(ConfigError, match=r"has 4 inputs .* but the model has 1"):
        opened(Operator(lab).manifest, environment="CartPole-v1")
    with pytest.raises(ConfigError, match="give --data FILE"):
        opened(MANIFEST, environment=DOORS)


def test_a_device_closes_its_environment(lab, run, tmp_path):
    state, join = tmp_path / "node", tmp_path / "a.join"
    key = run("key", "--state", str(state))[1].split()[0]
    run("cluster", "admit", "a", "--public-key", key, "--cluster", str(lab), "--output", str(join))
    take_join_file(state, join)
    device = Device(NodeConfig(state=state, environment=DOORS, listen="127.0.0.1:0", mdns=False))
    before = Doors.closed
    device.close()
    assert Doors.closed == before + 1


@pytest.mark.long
async def test_nodes_learn_follow_restart_and_judge_releases(
    autojump_clock, lab, run, tmp_path, monkeypatch
):
    def start_anew(device, **settings):
        device.config = attrs.evolve(device.config, environment=DOORS, **settings)
        device.readings = open_job(device.config, manifest, device.key.public, Observer())
        return device.readings.learner

    def phases():
        return {(each.status()["release"] or {}).get("phase") for each in cluster.devices}

    monkeypatch.setattr(task, "ROUND_S", math.inf)
    manifest = attrs.evolve(Operator(lab).manifest, show_predictions=True)
    manifest = attrs.evolve(manifest, schema=attrs.evolve(manifest.schema, discount=0.1))
    cluster = SteadyCluster(tmp_path, [None, None], manifest=manifest)
    first, second = cluster.devices
    explorer, follower = start_anew(first), start_anew(second, explore=False)
    async with cluster.open():
        await cluster.start(second)
        await until(lambda: second.status()["rounds"] > 3, within_s=60)
        assert follower.steps == 0  # it has no policy yet

        await cluster.start(first)
        await until(lambda: follower.recent_return == 10 and explorer.steps > 2000, within_s=120)
        shown = dict(_facts(await second.running.status()))
        assert shown[second.name] == "return of recent episodes: 10"
        assert "follows the cluster's policy" in shown["note"]
        assert "labels" not in shown
        assert [each.status()["state"] for each in (first, second)] == ["training", "following"]
        async with cluster.watch(first) as viewer:
            await until(lambda: any(e.predictions for e in viewer.view().devices), within_s=60)
            assert "The return of recent episodes is" in describe_machines(viewer.view())

        await cluster.stop(first)
        restarted = start_anew(first)
        await cluster.start(first)
        assert restarted.steps >= explorer.steps

        good, plan = second.average(), Plan(stages=(1.0,), judge_s=2)
        bad = np.concatenate([good[:-66], -good[-66:]])  # the last layer
        await first.running.take_release(cluster.release(1, bad, plan))
        await until(lambda: phases() == {"rolled-back"}, within_s=60)
        await first.running.take_release(cluster.release(2, good, plan))
        await until(lambda: phases() == {"adopted"}, within_s=60)
