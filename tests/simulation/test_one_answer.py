"""Calls, commands, Python and exports give one answer, also with a local column or class."""

import numpy as np
import pytest
import trio
from attrs import evolve
from click.testing import CliRunner

import gossipfl
from gossipfl.api.model import Model
from gossipfl.cli.main import gossipfl as command
from gossipfl.cluster.draft import Step
from gossipfl.errors import StateError
from gossipfl.exports.export import export_model
from gossipfl.node.model_loading import answered_model
from gossipfl.operator.definitions.task_list import define, tasks_of
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.local_logs import Log, call, without_mode
from tests.simulation.test_lessons import ask, only_calls, rooms, teach

VALUES = Log(0, 10, rows=300, bend=1, has_modes=True, has_classes=False, has_codes=False, seed=1)
STATES = Log(0, 10, rows=300, bend=1, has_modes=False, has_classes=True, has_codes=False, seed=1)
FLOOD = {"flow": 35.0, "pressure": 9.0}
PROTECTIONS = [{"privacy": "epsilon=3,alone"}, {"secure_aggregation": True}]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def join(cluster, log, **options):
    """Returns a device with this log. The first device, which has these options, has no mode."""
    data = log.write(cluster.folder / "first.csv", rows=600, salt=1, change=without_mode)
    cluster.found_by("first", data=data, target="power", interval_s=5.0, **options)
    return cluster.admit("device", data=log.write(cluster.folder / "own.csv"), interval_s=5.0)


def model_of(machine, **options):
    return answered_model(machine.agent.report_model(), machine.agent.context.agreement, **options)


async def asked(machine, log, count=20):
    return [each["value"] for each in await call(machine, "predict", log.requests(count))]


async def live(machine):
    return (await machine.agent.predictions.newest()).predictions[0]


def readings(log, count=20):
    return [each["readings"] for each in log.requests(count)]


def floods(count):
    flows = np.linspace(30, 40, count)
    return [{"readings": FLOOD | {"flow": flow}, "value": "flooded"} for flow in flows]


@pytest.mark.smoke
async def test_a_local_column_gives_one_answer_everywhere(autojump_clock, cluster, tmp_path):
    device = join(cluster, VALUES, secure_aggregation=True)
    async with cluster.open():
        await trio.sleep(30)
        assert VALUES.error(await call(device, "predict", VALUES.requests())) < 1.5
        same = pytest.approx(await asked(device, VALUES), rel=1e-3)
        newest = VALUES.sample(VALUES.rows, 0)[0][-1]
        reply = await call(device, "predict", {"readings": newest})
        assert (await live(device)).value == pytest.approx(reply["value"], rel=1e-3)
        running = model_of(device)
        await cluster.stop(device)
    assert Model(running).predict(readings(VALUES)) == same
    assert gossipfl.load(state=device.config.state).predict(readings(VALUES)) == same

    export_model(running, tmp_path / "own.model")
    loaded = gossipfl.load(tmp_path / "own.model")
    assert loaded.predict(readings(VALUES)) == same
    assert loaded.inputs[:2] == ("flow", "pressure")
    assert gossipfl.load(tmp_path / "own.model", shared=True).inputs == ("flow", "pressure")

    plain = [*map(without_mode, readings(VALUES))]
    of_former_width = np.array([[row["flow"], row["pressure"]] for row in plain])
    with pytest.warns(UserWarning, match="mode"):
        by_place, by_name = loaded.predict(of_former_width), loaded.predict(plain)
    assert by_place == pytest.approx(by_name)

    onnxruntime = pytest.importorskip("onnxruntime")
    lines = export_model(running, tmp_path / "own.local.onnx")
    assert any("it also has mode" in x for x in lines)
    session = onnxruntime.InferenceSession(tmp_path / "own.local.onnx")
    features = loaded._inputs(readings(VALUES)).values
    assert session.run(None, {session.get_inputs()[0].name: features})[0].ravel() == same


async def test_a_file_without_a_local_column_gets_a_note(autojump_clock, cluster, tmp_path):
    log = evolve(STATES, has_modes=True)
    device = join(cluster, log, secure_aggregation=True)
    async with cluster.open():
        await trio.sleep(20)
        export_model(model_of(device), tmp_path / "own.model")
    arguments = [log.write(tmp_path / "plain.csv", change=without_mode)]
    arguments += ["--model", str(tmp_path / "own.model")]
    predicted = CliRunner().invoke(command, ["predict", *arguments], catch_exceptions=False)
    assert "mode is missing, so the predictions can be wrong" in predicted.output
    evaluated = CliRunner().invoke(command, ["evaluate", *arguments], catch_exceptions=False)
    assert "accuracy" in evaluated.output


async def test_with_privacy_only_the_own_file_agrees_with_calls(autojump_clock, cluster, tmp_path):
    device = join(cluster, VALUES, privacy="epsilon=3,alone")
    async with cluster.open():
        await until(lambda: not model_of(device, shared=True).is_initial, within_s=3600)
        await trio.sleep(30)
        same = pytest.approx(await asked(device, VALUES), rel=1e-3)
        running = model_of(device)
        shared = model_of(device, shared=True)
    export_model(running, tmp_path / "covered.model")
    assert (tmp_path / "covered.model").read_bytes() == shared.encode()
    assert b"mode=" not in shared.encode()
    export_model(running, tmp_path / "own.model", own=True)
    assert gossipfl.load(tmp_path / "own.model").predict(readings(VALUES)) == same


async def test_an_untrained_private_model_gets_no_file(autojump_clock, cluster, tmp_path):
    device = join(cluster, VALUES, privacy="epsilon=3")
    async with cluster.open():
        await trio.sleep(20)
        running = model_of(device)
    with pytest.raises(StateError, match="has learnt nothing yet"):
        export_model(running, tmp_path / "covered.h")
    with pytest.raises(StateError, match="has learnt nothing yet"):
        gossipfl.Model(running).save(tmp_path / "covered.model")
    assert not [*tmp_path.glob("covered.*")]
    assert "does not cover" in export_model(running, tmp_path / "own.model", own=True)[-1]


@pytest.mark.parametrize("protection", PROTECTIONS)
async def test_a_local_class_comes_last_and_goes_with_its_lessons(
    autojump_clock, cluster, protection
):
    device = join(cluster, STATES, **protection)

    async def says():
        return (await call(device, "predict", {"readings": FLOOD}))["class"]

    async with cluster.open():
        await trio.sleep(10)
        lessons = [lesson | {"id": place} for place, lesson in enumerate(floods(20))]
        await call(device, "learn", lessons)
        await trio.sleep(20)
        assert await says() == "flooded"
        classes = model_of(device, shared=True).manifest.schema.classes
        assert model_of(device).manifest.schema.classes == (*classes, "flooded")
        assert "The shared model does not learn these rows" in str(device.status()["problems"])

        await cluster.stop(device)
        cluster.start(device)
        await device.agent.started.wait()
        for _ in range(20):
            assert await says() == "flooded"
            await trio.sleep(1)

        await call(device, "learn", [lesson | {"value": "dry"} for lesson in lessons])
        await trio.sleep(30)
        assert await says() == "dry"


async def test_a_column_that_the_first_device_leaves_out_is_no_local_one(autojump_clock, cluster):
    data = VALUES.write(cluster.folder / "first.csv", salt=1)
    options = {"target": "power", "without": ["mode"], "secure_aggregation": True}
    first = cluster.found_by("first", data=data, interval_s=5.0, **options)
    device = cluster.admit("device", data=VALUES.write(cluster.folder / "own.csv"), interval_s=5.0)
    async with cluster.open():
        await trio.sleep(100)
        for machine in (first, device):
            assert model_of(machine).is_local
            assert model_of(machine).manifest.schema.row_columns == ("flow", "pressure")


async def test_a_device_adds_its_column_to_a_fixed_definition_at_once(autojump_clock, cluster):
    device = join(cluster, VALUES)
    cluster.machines.remove(device)
    async with cluster.open():
        await until(lambda: cluster.operator.definition, within_s=30)
        define(cluster.operator, tasks_of(cluster.operator), Step.DECIDED, grows=False)
        await trio.sleep(20)
        cluster.start(device)
        await trio.sleep(30)
        assert cluster.operator.manifest.schema.row_columns == ("flow", "pressure")
        assert model_of(device).local_columns == ("mode",)
        assert VALUES.error(await call(device, "predict", VALUES.requests())) < 1.5
        assert not model_of(cluster.machines[0]).is_local


async def test_a_device_that_stands_alone_has_no_shared_model(autojump_clock, cluster):
    data = cluster.folder / "first.csv"
    data.write_text("time,flow,pressure,power\n")
    first = cluster.found_by("first", data=str(data), target="power", interval_s=5.0)
    device = cluster.admit("device", data=VALUES.write(cluster.folder / "own.csv"), interval_s=5.0)
    cluster.machines.remove(first)
    async with cluster.open():
        await trio.sleep(20)
        same = pytest.approx(await asked(device, VALUES), rel=1e-3)
        assert Model(model_of(device)).predict(readings(VALUES)) == same
        with pytest.raises(StateError, match="has learnt alone so far"):
            model_of(device, shared=True)
        Model(model_of(device)).save(cluster.folder / "alone.model")
        for alone in (Model(model_of(device)), gossipfl.load(cluster.folder / "alone.model")):
            with pytest.raises(StateError, match="Pass readings by name"):
                alone.predict(np.ones((1, len(alone.inputs))))
            with pytest.raises(StateError, match=r"export to alone\.local\.py"):
                alone.export(cluster.folder / "alone.py")
            alone.export(cluster.folder / "alone.local.py")
        await cluster.stop(device)
        assert gossipfl.load(state=device.config.state).predict(readings(VALUES)) == same

        VALUES.write(data, rows=600, salt=1, change=without_mode)
        cluster.start(first, device)
        await device.agent.started.wait()
        for _ in range(40):  # through the arrival of the definition
            assert VALUES.error(await call(device, "predict", VALUES.requests())) < 1.5
            await trio.sleep(3)
        await until(lambda: model_of(device).has_shared, within_s=60)


async def test_a_first_device_without_rows_says_what_it_waits_for(autojump_clock, cluster):
    first = cluster.found_by("first", target="power", **only_calls(cluster, "first"))
    device = cluster.admit("device", data=VALUES.write(cluster.folder / "own.csv"))
    async with cluster.open():
        await trio.sleep(60)
        assert "waits for the first lessons" in first.status()["definition"]["next"]
        assert device.status()["learns_alone"]


async def test_a_local_class_raises_its_alarm_and_is_unknown_to_viewers(
    autojump_clock, cluster, tmp_path
):
    device = join(cluster, STATES)
    device.config = evolve(device.config, alarm=("flooded", "dry"))
    async with cluster.open():
        viewer = cluster.watch()
        await trio.sleep(20)
        await cluster.stop(cluster.machines[0])  # it would add the class
        await call(device, "learn", floods(20))
        await trio.sleep(120)
        with (tmp_path / "own.csv").open("a") as file:
            for time_s in range(NOW_S - 240, NOW_S + 1, 60):
                file.write(f"{np.datetime64(time_s, 's')}Z,35,9,\n")
        await trio.sleep(60)
        assert (await live(device)).label == "flooded"
        (seen,) = [each for each in viewer.view().devices if each.name == "device"]
        assert [each.label for each in seen.predictions] == [None]
        assert "flooded" not in repr(seen.predictions)
        assert device.found("alarm.began")[-1]["rule"] == "flooded"


async def test_lessons_teach_although_most_of_their_readings_are_lost(autojump_clock, cluster, rng):
    hall = cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"))
    async with cluster.open():
        await teach(hall, rooms(rng, 60, sun=3))
        await trio.sleep(40)
        for lesson in (later := rooms(rng, 300)):
            lesson["value"] += 3
            lesson["readings"] |= {"pressure": None, "sun": None}
        await teach(hall, later)
        await trio.sleep(100)
        assert (await ask(hall, {"outdoor": -4}))["value"] == pytest.approx(26, abs=0.7)


async def test_two_machines_of_a_device_teach_one_local_model(autojump_clock, cluster, tmp_path):
    data = VALUES.write(tmp_path / "first.csv", salt=1, change=without_mode)
    cluster.found_by("first", data=data, target="power", interval_s=5.0, secure_aggregation=True)
    files = [VALUES.write(tmp_path / f"{salt}.csv", salt=salt) for salt in (2, 3)]
    device = cluster.admit("device", data=files, machine=["north", "south"], interval_s=5.0)
    async with cluster.open():
        await trio.sleep(20)
        lesson = {"readings": readings(VALUES)[0], "value": 60, "machine": "north"}
        assert (await call(device, "learn", lesson))["rows"] == 1
        await trio.sleep(20)
        requests = [each | {"machine": "south"} for each in VALUES.requests(100)]
        assert VALUES.error(await call(device, "predict", requests)) < 1.5
