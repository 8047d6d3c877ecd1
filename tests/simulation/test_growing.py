"""The first node makes a cluster from its file, and adds the classes and columns of all others."""

import shutil
import time
from itertools import count
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.protection import Protection
from gossipfl.node.agent import Agent
from gossipfl.operator.backups.archive import Backup
from gossipfl.operator.backups.restoring import restore
from gossipfl.operator.backups.saving import read_files
from gossipfl.operator.definitions import growth
from gossipfl.operator.definitions.chips import note_chips
from gossipfl.operator.places import INVITING
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.wire.definitions import ADDITIONS_JOB, JobFrame
from gossipfl.protocol.wire.messages import decode
from gossipfl.runtime.service import running
from gossipfl.runtime.state.protections import keep_promise
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine

CENTRES = {"idle": (0, 0), "cutting": (4, 0), "jammed": (0, 4), "blunt": (4, 4)}


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def write(path: Path, *states: str, columns: str = "sound,ampere", rows: int = 120) -> str:
    """Appends rows. Columns after the first two are noise."""
    rng = np.random.default_rng([*path.name.encode(), *states[0].encode()])
    lines = [] if path.exists() else [f"{columns},state\n"]
    for state in rng.choice(states, rows):
        readings = rng.normal(10, 0.3, columns.count(",") + 1)
        readings[:2] += CENTRES.get(state, (8, 8))
        lines.append("".join(f"{each:.3f}," for each in readings) + f"{state}\n")
    with path.open("a") as file:
        file.writelines(lines)
    return str(path)


def all_run(cluster: Drafted, number: int) -> bool:
    manifest = cluster.operator.manifest
    is_known = cluster.machines[0].device.definitions.number == number
    return is_known and all(each.runs(manifest) for each in cluster.machines)


def shared_model(agent: Agent) -> TrainedModel:
    _, scale = agent.model.to_predict_with(None)
    return TrainedModel(agent.context.job.manifest, agent.mixer.replica.average.copy(), scale)


def recognises(machine: Machine, *states: str) -> bool:
    """Whether the shared model on this device does."""
    manifest = machine.agent.context.job.manifest
    model = shared_model(machine.agent)
    rows = np.array([CENTRES[each] for each in states], np.float32) + 10
    return tuple(manifest.schema.classes[x] for x in model.outputs(rows).argmax(1)) == states


def requests(sent: list[bytes]) -> list[bytes]:
    jobs = (frame for frame in sent if isinstance(decode(frame), JobFrame))
    return [frame for frame in jobs if decode(frame).job == ADDITIONS_JOB]


@pytest.mark.long
async def test_all_learn_the_classes_of_a_later_device_and_of_later_rows(
    cluster, autojump_clock, tmp_path, sent
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "cutting"))
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        await trio.sleep(20)
        assert not requests(sent)

        cluster.start(cluster.admit("c", data=write(tmp_path / "c.csv", "jammed")))
        await until(lambda: all_run(cluster, 2), within_s=15)
        assert requests(sent)
        assert not any(b"jammed" in frame for frame in requests(sent))
        await until(lambda: recognises(a, "idle", "cutting", "jammed"), within_s=120)

        write(tmp_path / "b.csv", "blunt")
        write(tmp_path / "b.csv", "bluntt", rows=1)
        await until(lambda: all_run(cluster, 3), within_s=120)
        sent.clear()
        await until(lambda: recognises(a, *CENTRES) and recognises(b, *CENTRES), within_s=120)
        assert cluster.operator.manifest.schema.classes == tuple(sorted(CENTRES))
        await trio.sleep(40)
        assert not requests(sent)


async def test_a_new_class_keeps_what_was_learnt(cluster, autojump_clock, tmp_path):
    states = "idle", "cutting", "jammed"
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", *states), target="state")
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 30, within_s=120)
        former = a.agent
        cluster.start(cluster.admit("b", data=write(tmp_path / "b.csv", "blunt")))
        await until(lambda: a.agent is not former, within_s=15)
        old, new = shared_model(former), shared_model(a.agent)
    rows = np.array([CENTRES[each] for each in states], np.float32) + 10
    assert new.manifest.schema.classes == ("blunt", *old.manifest.schema.classes)
    # The statistics of the inputs change with each device that joins.
    outputs = evolve(new, scale=old.scale).outputs(rows)
    assert old.outputs(rows).max(1).min() > 1
    assert outputs[:, 1:] == pytest.approx(old.outputs(rows), abs=0.5)
    assert outputs.argmax(1).all()


@pytest.mark.parametrize("states", [("idle", "jammed"), ("0", "3")])
async def test_a_first_device_with_one_class_begins_when_another_joins(
    cluster, autojump_clock, tmp_path, states
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", states[0]), target="state")
    async with cluster.open():
        await until(lambda: "only the class" in a.device.definitions.next_step, within_s=15)
        cluster.start(cluster.admit("b", data=write(tmp_path / "b.csv", states[1])))
        await until(lambda: all_run(cluster, 1), within_s=15)
    assert cluster.operator.manifest.schema.classes == states


async def test_junk_labels_end_with_the_allowance_of_their_device(
    cluster, autojump_clock, tmp_path, monkeypatch
):
    monkeypatch.setattr(growth, "DEFINITIONS_MAX", 1)
    monkeypatch.setitem(CENTRES, "rubbish", (-8, 8))  # or it would be another word for junk
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "junk"))
    async with cluster.open():
        await until(lambda: all_run(cluster, 2), within_s=30)
        await cluster.stop(a)
        a.config = evolve(a.config, target=None)
        cluster.start(a)
        write(tmp_path / "b.csv", "idle", "rubbish")
        await until(lambda: "asked for too many" in str(a.found("data.warning")), within_s=120)
        cluster.start(cluster.admit("c", data=write(tmp_path / "c.csv", "idle", "jammed")))
        await until(lambda: all_run(cluster, 3), within_s=30)
    assert cluster.operator.manifest.schema.classes == ("cutting", "idle", "jammed", "junk")


async def test_devices_with_other_sensors_need_no_settings(cluster, autojump_clock, tmp_path):
    files = {
        name: write(tmp_path / f"{name}.csv", "idle", "cutting", columns=f"sound,ampere{more}")
        for name, more in {"a": ",oil", "b": "", "c": ",oil,dust,light,wind"}.items()
    }
    cluster.found_by("a", data=files.pop("a"), target="state")
    for name, path in files.items():
        cluster.admit(name, data=path)
    async with cluster.open():
        optional = "oil", "dust", "light", "wind"
        await until(lambda: cluster.operator.manifest.schema.optional == optional, within_s=30)
        await until(lambda: all_run(cluster, cluster.operator.definition.number), within_s=15)
        await until(lambda: all(x.status()["accuracy"] == 1 for x in cluster.machines), within_s=90)
        assert not any(each.found("data.warning") for each in cluster.machines)


async def test_a_column_that_a_file_gets_later_is_added(cluster, autojump_clock, tmp_path):
    path = tmp_path / "a.csv"
    cluster.found_by("a", data=write(path, "idle", "cutting"), target="state")
    cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "cutting"))
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        await trio.sleep(5)
        path.rename(tmp_path / "a.csv.1")
        write(path, "cutting", "idle", columns="sound,ampere,flow")
        await until(lambda: all_run(cluster, 2), within_s=90)
    assert cluster.operator.manifest.schema.optional == ("flow",)


async def test_the_class_of_another_device_costs_no_rotated_rows(cluster, autojump_clock, tmp_path):
    path = tmp_path / "a.csv"
    a = cluster.found_by("a", data=write(path, "idle", "cutting"), target="state")
    cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "cutting"))
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        path.rename(tmp_path / "a.csv.1")
        write(path, "cutting", "idle", rows=3)
        await until(lambda: a.status()["readings"] == 123, within_s=60)
        cluster.start(cluster.admit("c", data=write(tmp_path / "c.csv", "jammed")))
        await until(lambda: all_run(cluster, 2), within_s=30)
        assert a.status()["readings"] == 123


async def test_a_log_that_was_emptied_brings_a_class_without_its_header(
    cluster, autojump_clock, tmp_path
):
    path = tmp_path / "b.csv"
    cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    cluster.admit("b", data=write(path, "idle", "cutting"))
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        await trio.sleep(30)
        later = tmp_path / "later.csv"
        write(later, "idle", "jammed", rows=40)
        path.write_text(later.read_text().partition("\n")[2])
        await until(lambda: all_run(cluster, 2), within_s=90)
    assert "jammed" in cluster.operator.manifest.schema.classes


def log(path: Path, minutes: range, start_s: float, **means: float) -> str:
    rng = np.random.default_rng([*path.name.encode(), minutes.start])
    lines = [] if path.exists() else [",".join(["time", *means])]
    for minute in minutes:
        stamp = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start_s + 60 * minute))
        lines.append(",".join([stamp, *(f"{rng.normal(x, 0.3):.2f}" for x in means.values())]))
    with path.open("a") as file:
        file.write("\n".join([*lines, ""]))
    return str(path)


@pytest.mark.long
async def test_a_sensor_of_one_machine_finds_faults_there_and_stops_no_other(
    cluster, autojump_clock, tmp_path
):
    start_s = time.time() - 60 * 2010
    plain, equipped = tmp_path / "press.csv", tmp_path / "pump.csv"
    log(plain, range(2000), start_s, pressure=7, current=42)
    log(equipped, range(2000), start_s, pressure=7, current=42, noise=60)
    files = [str(plain), str(equipped)]
    a = cluster.found_by("a", data=files, anomalies=True, alarm=["unusual"])

    async with cluster.open():
        await until(lambda: len(a.found("anomaly.ready")) == 2, within_s=300)
        await trio.sleep(20)
        assert [each["label"] for each in a.status()["predictions"]] == ["normal", "normal"]
        assert a.found("alarm.began") + a.found("data.warning") == []
        log(plain, range(2000, 2010), start_s, pressure=12, current=42)
        log(equipped, range(2000, 2010), start_s, pressure=7, current=42, noise=65)
        await until(lambda: len(a.found("alarm.began")) == 2, within_s=120)
    causes = {each["machine"]: each["columns"] for each in a.found("anomaly.seen")}
    assert causes == {"press": "pressure", "pump": "noise"}


@pytest.mark.long
async def test_a_device_with_live_sensors_does_without_one_and_adds_another(
    cluster, autojump_clock, tmp_path
):
    columns = "sound,ampere,oil"
    path = write(tmp_path / "a.csv", "idle", "cutting", columns=columns)
    a = cluster.found_by("a", data=path, target="state", interval_s=5.0)
    b = cluster.admit("b", data="python://", columns=["oil="], row_s=1.0, interval_s=5.0)
    data, inbox = with_inbox(b.config.data)
    b.config = evolve(b.config, data=data)
    rng = np.random.default_rng(0)

    async def send() -> None:
        for row in count():
            await trio.sleep(1)
            readings = dict(zip(("sound", "ampere", "dust"), rng.normal(10, 1, 3), strict=True))
            inbox.put({**readings, "state": ("idle", "jammed")[row // 10 % 2]}, {})

    async with cluster.open(), running(send):
        await until(lambda: "dust" in str(a.found("definition.made")), within_s=300)
        await until(lambda: b.runs(cluster.operator.manifest), within_s=300)
        await until(lambda: b.status()["readings"] > 60, within_s=300)
        schema = b.agent.context.job.manifest.schema
        assert (schema.optional, schema.classes[-1]) == (("oil", "dust"), "jammed")
        await b.agent.status()
        status = b.status()
        assert status["predictions"]
        assert [*status["silences"], *status["problems"]] == []


async def test_a_device_that_keeps_its_protection_requests_nothing(
    cluster, autojump_clock, tmp_path, sent
):
    cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed"))
    authority = cluster.operator.authority.public
    keep_promise(b.home, authority, Protection(secure_aggregation=True))
    async with cluster.open():
        await until(lambda: "--allow-downgrade" in b.device.definitions.obstacle, within_s=15)
        await trio.sleep(60)
    assert cluster.operator.manifest.schema.classes == ("cutting", "idle")
    assert not b.device.definitions.requests


@pytest.mark.parametrize("is_replaced", [True, False])
async def test_the_holder_of_a_restored_key_adds_classes_and_columns(
    cluster, autojump_clock, tmp_path, monkeypatch, is_replaced
):
    files = [write(tmp_path / f"{name}.csv", "idle", "cutting") for name in "ab"]
    a = cluster.found_by("a", data=files[0], target="state")
    b = cluster.admit("b", data=files[1])
    backup = Backup(name="hall", made_s=1, files=dict(read_files(cluster.operator.path)))
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        await cluster.stop(a)
        cluster.machines.remove(a)
        shutil.rmtree(a.home.path)
        shutil.rmtree(cluster.operator.path)
        if is_replaced:
            restore(backup, tmp_path / "new")
            cluster.start(cluster.found_by("new", data=files[0], target="state", peer=["b:7411"]))
        else:
            await cluster.stop(b)
            cluster.operator = restore(backup, b.home.path)
            b.has_custody = True
            cluster.start(b)
        path = write(tmp_path / "c.csv", "idle", "jammed", columns="sound,ampere,oil")
        c = cluster.admit("c", data=path)
        cluster.start(c)
        await until(lambda: "jammed" in cluster.operator.manifest.schema.classes, within_s=60)
        await until(lambda: all_run(cluster, cluster.operator.definition.number), within_s=60)
    assert c.agent.context.job.manifest.schema.optional == ("oil",)


@pytest.mark.parametrize("is_linked", [True, False])
async def test_a_node_beside_the_first_one_adds_only_what_that_one_does_not(
    cluster, autojump_clock, tmp_path, monkeypatch, is_linked
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    monkeypatch.setattr("gossipfl.operator.beside.is_locked", lambda state: state == a.home.path)
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "cutting"))
    (b.home.path / INVITING).write_bytes(bytes(cluster.operator.path))
    b.has_custody = True
    async with cluster.open():
        await until(lambda: all_run(cluster, 1), within_s=15)
        if not is_linked:
            await cluster.stop(a)
        write(tmp_path / "b.csv", "idle", "cutting", "jammed")
        await until(lambda: "jammed" in cluster.operator.manifest.schema.classes, within_s=300)
        await trio.sleep(60)
    assert bool(b.found("definition.made")) != is_linked
    assert cluster.operator.definition.number == 2


async def test_additions_wait_while_a_chip_is_a_member(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    chip = DeviceKey.generate().public
    cluster.operator.admit("lamp", chip, ("peer",))
    note_chips(cluster.operator, [chip.hex()])
    cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed"))
    async with cluster.open():
        await until(lambda: "lamp would need new" in str(a.found("data.warning")), within_s=30)
        await trio.sleep(30)
        assert cluster.operator.definition.number == 1
        cluster.operator.revoke("lamp")
        await until(lambda: all_run(cluster, 2), within_s=90)


async def test_a_grown_error_outlasts_the_class_of_another_device(
    cluster, autojump_clock, tmp_path
):
    path = tmp_path / "a.csv"
    a = cluster.found_by("a", data=write(path, "idle", "cutting", rows=400), target="state")
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 40, within_s=120)
        write(tmp_path / "later.csv", "idle", rows=40)
        changed = (tmp_path / "later.csv").read_text()
        with path.open("a") as file:
            file.write(changed.partition("\n")[2].replace("idle", "cutting"))
        await until(lambda: a.status()["readings"] == 440 and a.status()["growth"], within_s=120)
        before = a.status()
        cluster.start(cluster.admit("b", data=write(tmp_path / "b.csv", "blunt")))
        await until(lambda: all_run(cluster, 2), within_s=15)
        await trio.sleep(10)
        assert (a.status()["growth"], a.status()["accuracy"]) == (before["growth"], 0)


@pytest.mark.long
async def test_no_request_outlives_the_definition_that_answers_it(
    cluster, autojump_clock, tmp_path
):
    """Each new link would carry it, and 64 of them would leave no room for others."""
    cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    for name in ("jammed", "blunt", "loose"):
        cluster.admit(name, data=write(tmp_path / f"{name}.csv", "idle", name))
    async with cluster.open():
        await trio.sleep(30)
        assert len(cluster.operator.manifest.schema.classes) == 5
        assert not any(each.device.definitions.requests for each in cluster.machines)
