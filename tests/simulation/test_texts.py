"""Members learn from each other's texts, and each can read only its own."""

from itertools import count
from pathlib import Path

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.offer import decode_offer, sign_targets
from gossipfl.config import NodeConfig, build_config
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.microcontrollers.gateway.suitability import fingerprint_of
from gossipfl.microcontrollers.header import device_module, facts_of
from gossipfl.operator.definitions.own_texts import hidden_targets
from gossipfl.operator.definitions.task_list import revised, tasks_of
from gossipfl.operator.viewer.proposals import plan_for, read_offers
from gossipfl.protocol.security.authority import Authority
from gossipfl.runtime.service import running
from gossipfl.sources.lessons.calls.places import with_calls
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.local_logs import call

LOADS = {"steel": 30, "brass": 20, "larch": 5, "quartz": 40}


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def draw(*stocks: str) -> list[tuple[str, float, float]]:
    rng = np.random.default_rng(len(stocks))
    drawn = [(str(rng.choice(stocks)), round(rng.uniform(1, 5), 2)) for _ in range(200)]
    return [(stock, speed, round(LOADS[stock.lower()] + 2 * speed, 2)) for stock, speed in drawn]


def write(path: Path, *stocks: str) -> str:
    lines = (",".join(map(str, row)) for row in draw(*stocks))
    path.write_text("\n".join(["stock,speed,power", *lines, ""]))
    return str(path)


def only_calls(state: Path) -> str:
    return str(with_calls(NodeConfig(state=state, target="power")).data)


def stocks_of(cluster: Drafted) -> tuple[str, ...]:
    if cluster.operator.definition is None:
        return ()
    return cluster.operator.manifest.schema.named_rules["stock"].values


def readable_in(content: bytes) -> set[str]:
    return {stock for stock in LOADS if stock.encode() in content.lower()}


def stored_by(machine: Machine) -> bytes:
    return b"".join(path.read_bytes() for path in machine.home.path.rglob("*") if path.is_file())


async def described(machine: Machine) -> list[str]:
    model = await call(machine, "describe", {})
    return next(each["values"] for each in model["inputs"] if each["name"] == "stock")


async def learn_together(cluster: Drafted, *machines: Machine, texts: int) -> None:
    await until(lambda: len(stocks_of(cluster)) == texts, within_s=120)
    await until(lambda: all(x.runs(cluster.operator.manifest) for x in machines), within_s=60)
    await trio.sleep(300)


async def test_members_learn_from_texts_that_only_their_owner_can_read(
    cluster, sent, autojump_clock, tmp_path
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "steel", "brass"), target="power")
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "STEEL", "larch", "quartz"))
    async with cluster.open():
        viewer = cluster.watch()
        await learn_together(cluster, a, b, texts=4)
        assert len(await viewer.offers()) == 2
        shown = await described(b)
    assert not readable_in(b"".join(sent) + cluster.operator.definition.signed)
    assert readable_in(stored_by(a)) == {"steel", "brass"}
    assert readable_in(stored_by(b)) == {"steel", "larch", "quartz"}
    assert {text for text in shown if not is_opaque(text)} == {"STEEL", "larch", "quartz"}
    assert cluster.operator.definition.ordinal == 2
    assert a.found("definition.made")[-1]["changes"].startswith("adds 2 hidden texts")
    (request,) = b.found("definition.requested")
    assert readable_in(request["names"].encode()) == {"larch", "quartz"}

    shared = gossipfl.load(state=a.home.path, shared=True)
    assert shared.inputs[:2] == ("stock=brass", "stock=steel")
    for ending in (".py", ".h", ".model"):
        path = tmp_path / f"saw{ending}"
        shared.export(path)
        assert readable_in(path.read_bytes()) == {"steel", "brass"}
        secret = (cluster.operator.path / "cluster.key").read_bytes()
        assert secret not in path.read_bytes()
        assert secret.hex()[:12].encode() not in path.read_bytes()
    saved = gossipfl.load(tmp_path / "saw.model")
    assert saved.inputs == shared.inputs
    for stock, load in LOADS.items():
        answer = saved.ask({"stock": stock.title(), "speed": 3})
        assert answer["value"] == pytest.approx(load + 6, abs=3), stock

    facts = facts_of(saved.trained)
    assert facts.fingerprint == fingerprint_of(cluster.operator.manifest)
    assert readable_in(device_module(facts).encode()) == {"steel", "brass"}


async def test_the_texts_of_lessons_are_hidden_and_shown_alike(
    cluster, sent, autojump_clock, tmp_path
):
    a = cluster.found_by("a", data=only_calls(tmp_path / "a"), target="power")
    b = cluster.admit("b", data=only_calls(tmp_path / "b"))
    async with cluster.open():
        for machine, stocks in ((a, ("steel", "brass")), (b, ("steel", "larch"))):
            rows = draw(*stocks)
            lessons = [{"readings": {"stock": x, "speed": y}, "value": z} for x, y, z in rows]
            await call(machine, "learn", lessons[:100])
            await trio.sleep(30)
        await learn_together(cluster, a, b, texts=3)
        shown = await described(b)
    assert not readable_in(b"".join(sent) + cluster.operator.definition.signed)
    assert {text for text in shown if not is_opaque(text)} == {"steel", "larch"}
    inputs = gossipfl.load(state=a.home.path).inputs
    assert readable_in(" ".join(inputs).encode()) == {"steel", "brass"}


@pytest.mark.parametrize("task", [{"target": "power"}, {"anomalies": True}])
async def test_the_texts_of_sensors_are_hidden_and_shown_alike(cluster, sent, autojump_clock, task):
    (address,), inbox = with_inbox(build_config({"data": "python://"}, "test").data)
    a = cluster.found_by("a", data=f"python://{address.host}", row_s=1.0, **task)
    rows = draw("steel", "brass")

    async def send() -> None:
        for row in count():
            await trio.sleep(1)
            inbox.put(dict(zip(("stock", "speed", "power"), rows[row % 200], strict=True)), {})

    async with cluster.open(), running(send):
        viewer = cluster.watch()
        await until(lambda: stocks_of(cluster), within_s=600)
        await trio.sleep(200)
        assert await viewer.offers()
    assert cluster.operator.definition.ordinal == 1
    assert not readable_in(b"".join(sent) + cluster.operator.definition.signed)
    assert {"stock=steel", "stock=brass"} <= {*gossipfl.load(state=a.home.path).inputs}


async def test_an_export_has_the_texts_of_all_machines_of_its_device(
    cluster, autojump_clock, tmp_path
):
    files = write(tmp_path / "one.csv", "steel", "brass"), write(tmp_path / "two.csv", "larch")
    a = cluster.found_by("a", data=[*files], target="power")
    async with cluster.open():
        await until(lambda: len(stocks_of(cluster)) == 3, within_s=120)
        await trio.sleep(60)
    assert all(map(is_opaque, stocks_of(cluster)))
    assert "adds larch to stock" in a.found("definition.made")[-1]["changes"]
    inputs = gossipfl.load(state=a.home.path, machine="one").inputs
    assert inputs[:3] == ("stock=brass", "stock=steel", "stock=larch")


async def test_a_definition_with_plain_texts_keeps_its_inputs_when_it_grows(
    cluster, autojump_clock, tmp_path, monkeypatch
):
    with monkeypatch.context() as as_release_0_11:
        as_release_0_11.setattr(Hiding, "text", lambda _self, _column, text: text)
        a = cluster.found_by("a", data=write(tmp_path / "a.csv", "steel", "brass"), target="power")
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "steel", "larch"))
    async with cluster.open():
        await learn_together(cluster, a, b, texts=3)
        offers = read_offers(cluster.operator, await cluster_offers(cluster))
        assert not plan_for(cluster.operator, *offers, tasks_of(cluster.operator)).renewed
    *known, added = stocks_of(cluster)
    assert known == ["brass", "steel"]
    assert is_opaque(added)
    assert cluster.operator.definition.ordinal == 2


async def cluster_offers(cluster: Drafted) -> dict[str, bytes]:
    viewer = cluster.watch()
    await trio.sleep(20)
    return await viewer.offers()


async def test_only_the_operator_gets_the_texts_of_a_column_that_becomes_a_target(
    cluster, autojump_clock, tmp_path
):
    cluster.admit("a", data=write(tmp_path / "a.csv", "steel", "brass"))
    operator = cluster.operator
    tasks = revised(tasks_of(operator), {"target": ("Stock",)})
    async with cluster.open():
        viewer = cluster.watch()
        await trio.sleep(20)
        offers, _ = read_offers(operator, await viewer.offers())
        assert "has not sent the classes" in plan_for(operator, offers, [], tasks).proposal.problem
        targets = hidden_targets(offers, tasks)
        for refused in (
            sign_targets(Authority.create(), targets),
            sign_targets(operator.authority, ["speed"]),
        ):
            offer = (await viewer.offers(refused))["a"]
            assert decode_offer(offer).columns
            assert not readable_in(offer)
        answers = await viewer.offers(sign_targets(operator.authority, targets))
    planned = plan_for(operator, *read_offers(operator, answers), tasks)
    assert planned.tasks[0].manifest.schema.classes == ("brass", "steel")
