"""Holds the decrypted traffic of a growing cluster against the list of what leaves a device."""

from itertools import count
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.additions import Additions, open_additions
from gossipfl.cluster.protection import Protection
from gossipfl.config import build_config
from gossipfl.data.cells.opaque_texts import opaque_name
from gossipfl.fleet.audit.outflow import FLOWS, list_outflow
from gossipfl.node.additions import requests
from gossipfl.protocol.wire.messages import decode
from gossipfl.runtime.service import running
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.unlike import Device, proposal

NAMES = "Names and units of the columns"
TEXTS = "The classes, and hashes of the texts"
LACKING = "What the model lacks"
# With the current of cutting, "jammed" would be taken for another word for it.
AMPERES = {"idle": 0, "cutting": 4, "jammed": 12}


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


class Traffic:
    """All frames before encryption, and the requests in them before they were sealed."""

    def __init__(self, sent: list[bytes], cluster: Drafted) -> None:
        self.sent = sent
        self.requests: list[Additions] = []
        self._cluster = cluster

    def carriers(self, text: str) -> set[str]:
        """The kinds of message that have this text. Join files count as one."""
        wanted = text.encode()
        found = {type(decode(frame)).__name__ for frame in self.sent if wanted in frame}
        if any(text in repr(request) for request in self.requests):
            found.add("JobFrame")
        if wanted in self._cluster.operator.joined.body:
            found.add("join file")
        if wanted in self._cluster.operator.definition.signed:  # join files can bring it too
            found.add("DefinitionUpdate")
        return found


@pytest.fixture
def traffic(cluster, sent, monkeypatch) -> Traffic:
    found = Traffic(sent, cluster)
    seal = requests.seal_additions

    def noting(additions, *others):
        sealed = seal(additions, *others)
        found.requests.append(open_additions(sealed, cluster.operator.box_key))
        return sealed

    monkeypatch.setattr(requests, "seal_additions", noting)
    return found


def listed(*starts: str) -> set[str]:
    flows = [flow for flow in FLOWS if flow.what.startswith(starts)]
    assert len(flows) == len(starts)
    return {name for flow in flows for name in flow.carriers.split()}


def write(path: Path, states: str = "idle|cutting", **columns: str) -> str:
    """columns: the texts of each further one, or "" for numbers."""
    rng = np.random.default_rng([*path.name.encode()])
    lines = [",".join(["ampere", *columns, "state"])]
    for _ in range(120):
        state = states.split("|")[rng.integers(2)]
        texts = (x.split("|") if x else [f"{rng.normal():.3f}"] for x in columns.values())
        cells = [f"{rng.normal(AMPERES[state]):.3f}", *map(rng.choice, texts), state]
        lines.append(",".join(cells))
    path.write_text("\n".join([*lines, ""]))
    return str(path)


def hidden(cluster: Drafted, text: str) -> str:
    return opaque_name(text, cluster.operator.text_key)


def has_in_model(cluster: Drafted, *texts: str) -> bool:
    return all(text.encode() in cluster.operator.manifest.body for text in texts)


async def test_only_what_the_list_names_leaves_while_a_cluster_grows(
    cluster, traffic, autojump_clock, tmp_path
):
    first = write(
        tmp_path / "a.csv",
        stock="steel|brass",
        customer="northmill|southmill",
        blend="sweetish|sourish",
        glaze="mattish|shiny",
    )
    a = cluster.found_by("a", data=first, target="state", without=["blend"], columns={"glaze": ""})
    second = write(
        tmp_path / "b.csv",
        "idle|jammed",
        stock="steel|brass",
        coolant="glycol|kerosene",
        remark="Anna Quill|nothing",
        dosage="",
        supplier="eastmill|westmill",
    )
    settings = {"without": ["dosage"], "columns": {"supplier": "supplier"}}
    b = cluster.admit("b", data=second, alarm=["dosage > -9", "ampere > -9"], **settings)
    c = cluster.admit("c", data="python://", row_s=1.0, columns={"additive": ""})
    data, inbox = with_inbox(c.config.data)
    c.config = evolve(c.config, data=data)

    async def send() -> None:
        for row in count():
            await trio.sleep(1)
            readings = {"ampere": row % 7 + 0.5, "dust": row % 5 + 0.5, "additive": row % 3 + 0.5}
            operator = ("ingolf", "ottilie")[row // 3 % 2]
            inbox.put({**readings, "stock": "steel", "operator": operator, "state": "idle"}, {})

    async with cluster.open(), running(send):
        await until(lambda: has_in_model(cluster, "jammed", "dust"), within_s=300)
        await until(lambda: c.runs(cluster.operator.manifest), within_s=60)
        viewer = cluster.watch()
        await trio.sleep(20)
        assert len(await viewer.offers()) == 3

    left_out = "blend", "sweetish", "glaze", "mattish", "dosage", "additive"
    for text in (*left_out, "northmill", "Quill", "ingolf"):
        assert not traffic.carriers(text), text
        assert not traffic.carriers(hidden(cluster, text)), text
    for text in ("steel", "glycol"):
        assert not traffic.carriers(text), text
    for name in ("customer", "remark", "operator"):
        assert traffic.carriers(name) == {"Offer"}, name
    for text in ("jammed", hidden(cluster, "glycol"), "eastmill"):
        assert traffic.carriers(text) == {"Offer", "JobFrame", "DefinitionUpdate"}, text
        assert traffic.carriers(text) <= listed(TEXTS, LACKING)
    assert traffic.carriers("dust") <= listed(NAMES, LACKING)
    assert traffic.carriers("ampere > -9") == listed("Alarm rules")
    for device, name in ((a, "customer"), (b, "remark"), (c, "operator")):
        notes = [x["warning"] for x in device.found("data.warning") if "people" in x["warning"]]
        assert len(notes) == 1
        assert f"--columns {name}={name}" in notes[0]
    leaving = {each.what for each in list_outflow(Protection(), {}, {}) if each.leaves}
    kinds = {type(decode(frame)).__name__ for frame in traffic.sent}
    assert kinds <= {name for x in FLOWS if x.what in leaving for name in x.carriers.split()}


async def test_new_texts_of_an_input_leave_hidden_unless_they_are_rare_or_look_like_names(
    cluster, traffic, autojump_clock, tmp_path
):
    usual = {"stock": "steel|brass", "lot": "early|late"}
    cluster.found_by("a", data=write(tmp_path / "a.csv", **usual), target="state")
    second = tmp_path / "b.csv"
    write(second, stock="steel|larch", lot="early|anna@quill.example")
    second.write_text(second.read_text() + "0.1,ebony,early,idle\n" * 4)
    cluster.admit("b", data=str(second))
    larch = hidden(cluster, "larch")
    async with cluster.open():
        await until(lambda: has_in_model(cluster, larch), within_s=120)
        viewer = cluster.watch()
        await trio.sleep(80)
        assert len(await viewer.offers()) == 2
    assert {"JobFrame", "DefinitionUpdate"} <= traffic.carriers(larch) <= listed(TEXTS, LACKING)
    assert traffic.carriers(hidden(cluster, "ebony")) <= {"Offer"}
    for text in ("larch", "ebony", "quill", hidden(cluster, "anna@quill.example")):
        assert not traffic.carriers(text), text


async def test_a_larger_machine_sends_only_the_coarse_range_of_its_target(
    cluster, traffic, autojump_clock, tmp_path
):
    cluster.found_by("a", data=Device("a").write(tmp_path), target="power")
    cluster.admit("b", data=Device("b", size=20).write(tmp_path))
    async with cluster.open():
        await until(lambda: cluster.operator.definition.number > 1, within_s=120)
    ranges = [each.ranges for each in traffic.requests if each.ranges]
    assert {name for each in ranges for name in each} == {"power"}
    assert all(end == float(f"{end:.2g}") for each in ranges for end in each["power"])


async def test_only_viewers_get_a_question_and_only_without_left_out_columns(
    cluster, traffic, autojump_clock, tmp_path, sized
):
    cluster.found_by("a", data=Device("a").write(tmp_path), target="power")
    unlike = Device("b", names={"outside": "ambient"})
    b = cluster.admit("b", data=unlike.write(tmp_path))
    names = {"outside": "ambient", "wear": "dosage"}
    secretive = Device("c", columns=(*unlike.columns, "wear"), names=names)
    c = cluster.admit("c", data=secretive.write(tmp_path), without=["dosage"])
    async with cluster.open():
        await until(lambda: proposal(b) and proposal(c), within_s=60)
        await trio.sleep(sized(40, 100))
        assert not traffic.carriers("ambient")
        cluster.watch()
        await trio.sleep(sized(40, 100))
    assert traffic.carriers("outside=ambient") == listed("The text of an open question")
    assert not traffic.carriers("dosage")


@pytest.mark.parametrize("protection", [{"privacy": "epsilon=3"}, {"secure_aggregation": True}])
async def test_a_protection_keeps_all_texts_that_are_not_named(
    cluster, traffic, autojump_clock, tmp_path, protection
):
    first = write(tmp_path / "a.csv", stock="steel|brass", gear="slowish|fastish")
    cluster.found_by("a", data=first, target="state", columns={"gear": "gear"}, **protection)
    second = write(tmp_path / "b.csv", "idle|jammed", stock="teak|larch", gear="slowish|reverse")
    cluster.admit("b", data=second)
    async with cluster.open():
        viewer = cluster.watch()
        await trio.sleep(40)
        assert len(await viewer.offers()) == 2
    assert traffic.carriers("slowish") == {"DefinitionUpdate"}
    assert not traffic.requests
    for text in ("steel", "larch", "reverse", "jammed"):
        assert not traffic.carriers(text), text
    assert not traffic.carriers(cluster.operator.text_key)  # each opaque name has it


async def test_a_live_first_node_defines_a_model_without_its_left_out_sensor(
    cluster, traffic, autojump_clock
):
    settings = {"row_s": 1.0, "target": "ampere", "without": ["additive", "aditive"]}
    (address,), inbox = with_inbox(build_config({"data": "python://"}, "test").data)
    a = cluster.found_by("a", data=f"python://{address.host}", **settings)

    async def send() -> None:
        for row in count():
            await trio.sleep(1)
            inbox.put({"ampere": row % 7 + 0.5, "dust": row % 5 + 0.5, "additive": row % 3}, {})

    async with cluster.open(), running(send):
        viewer = cluster.watch()
        await until(lambda: cluster.operator.definition is not None, within_s=200)
        await trio.sleep(10)
        assert await viewer.offers()
    assert traffic.carriers("dust") == {"Offer", "DefinitionUpdate"}
    assert not traffic.carriers("additive")
    (typo,) = (x["warning"] for x in a.found("data.warning") if "--without" in x["warning"])
    assert "aditive" in typo
