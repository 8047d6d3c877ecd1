"""What the owner has defined outlasts old backups, other holders of the key, and a new key."""

import shutil

import pytest
import trio

from gossipfl.cluster.draft import Step
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.fleet.audit.verification import verify
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.definitions.task_list import Task, define, plan, revised, tasks_of
from gossipfl.operator.directory import IN_STATE, Operator
from gossipfl.operator.first_node.founding import open_alone, own_operator
from gossipfl.operator.places import INVITING
from gossipfl.operator.releases.grouping import current_groups, plan_groups, release_groups
from gossipfl.operator.releases.publishing import release_settings, withdraw_release
from gossipfl.operator.viewer.steering import OperatorSteering
from gossipfl.protocol.invitations.passing import DIGEST_BYTES, PERMIT_KIND
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.wire.releases import SETTINGS
from gossipfl.runtime.state.audit_table import read_chain
from gossipfl.runtime.state.leaving import leave
from gossipfl.tasks.draft_options import corrected
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_growing import cluster, write

__all__ = ["cluster"]


def decide(operator: Operator, step: Step = Step.DECIDED, **given) -> None:
    tasks = revised(tasks_of(operator), given)
    define(operator, plan(operator.manifest.cluster, {}, tasks).tasks, step)


@pytest.mark.parametrize("meets", ["a new device", "no device"])
async def test_an_old_backup_adds_its_class_to_the_later_layers(
    cluster, autojump_clock, tmp_path, meets
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    b = cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed"))
    c = cluster.admit("c", data=write(tmp_path / "c.csv", "idle", "blunt"), peer=["b:7411"])
    restored = Operator(shutil.copytree(cluster.operator.path, b.home.path / IN_STATE))
    b.has_custody = True
    decide(cluster.operator, hidden=(24,))
    a.home.adopted_definition.write_bytes(cluster.operator.definition.signed)
    a.is_first = False
    cluster.machines = [b] if meets == "no device" else [b, c]
    async with cluster.open():
        await trio.sleep(25)
        assert (restored.definition.ordinal == 1) == (meets == "no device")
        cluster.start(a)
        await until(lambda: len(a.device.definitions.agreement().schema.classes) > 2, within_s=90)
    assert restored.manifest.layers[0].units == 24
    assert [each["number"] for each in a.found("definition.adopted")] == [3]


async def test_a_definition_that_loses_keeps_its_restrictions(cluster, autojump_clock, tmp_path):
    rows = write(tmp_path / "a.csv", "idle", "cutting", columns="sound,ampere,oil")
    a = cluster.found_by("a", data=rows, target="state")
    b = cluster.admit("b", data=rows)
    ours = cluster.operator
    theirs = Operator(shutil.copytree(ours.path, b.home.path / IN_STATE))
    b.has_custody = True
    decide(ours, hidden=(24,))
    given = {"without": ("oil",), "show_predictions": False}
    define(theirs, revised(tasks_of(theirs), given), Step.UNINFORMED)
    async with cluster.open():
        await trio.sleep(25)
        assert ours.definition == theirs.definition == a.device.definitions.newest
        merged = ours.manifest
        assert (merged.schema.columns, merged.layers[0].units) == (("sound", "ampere"), 24)
        assert not merged.show_predictions
        decide(ours, show_predictions=True)
        await trio.sleep(15)
    assert theirs.manifest.show_predictions


async def test_a_cluster_from_a_file_grows_while_its_owner_allows_it(
    autojump_clock, tmp_path, monkeypatch
):
    monkeypatch.setenv("HOME", str(tmp_path))
    rows = write(tmp_path / "a.csv", "idle", "cutting")
    options = corrected({}, {"target": ("state",)})
    (manifest,) = make_manifests("hall", [options], tmp_path / "a.csv", lambda *_: None)
    cluster = Drafted(tmp_path, monkeypatch, manifest)
    operator = cluster.operator
    a = cluster.admit("a", data=rows)
    (a.home.path / INVITING).write_bytes(bytes(operator.path))
    a.has_custody = True
    cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed", columns="sound,ampere,oil"))
    async with cluster.open():
        await trio.sleep(15)
        assert operator.definition is None
        define(operator, [Task(options, manifest)], grows=True)
        await until(lambda: operator.manifest.schema.optional == ("oil",), within_s=60)
        assert "jammed" in operator.manifest.schema.classes
        last = define(operator, tasks_of(operator), grows=False)
        cluster.start(cluster.admit("c", data=write(tmp_path / "c.csv", "idle", "blunt")))
        await trio.sleep(25)
    assert operator.definition == last


async def release_from_a_laptop(cluster: Drafted, phase: str, **changes) -> None:
    laptop = Operator(shutil.copytree(cluster.operator.path, cluster.folder / "laptop"))
    first = cluster.machines[0]
    await trio.sleep(10)
    quick = Plan(stages=(1.0,), judge_s=5, tolerance=100)
    await first.agent.take_release(release_settings(laptop, changes, quick))
    await until(lambda: first.status()["settings_release"]["phase"] == phase, within_s=60)


def steps_of(cluster: Drafted) -> set[int]:
    return {each.agent.training.learner.settings.local_steps for each in cluster.machines}


@pytest.mark.parametrize("phase", ["adopted", "rolled-back"])
async def test_growth_keeps_adopted_settings_and_the_audit_chain(
    cluster, autojump_clock, tmp_path, phase
):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    operator = cluster.operator
    usual = operator.manifest.training.local_steps
    wild = {} if phase == "adopted" else {"learning_rate": 10.0, "proximal": 1000.0}
    async with cluster.open():
        await release_from_a_laptop(cluster, phase, local_steps=23, **wild)
        cluster.start(cluster.admit("b", data=write(tmp_path / "b.csv", "idle", "jammed")))
        await until(lambda: operator.definition.ordinal == 2, within_s=90)
        await trio.sleep(15)
        if wild:
            assert "no device is known to have adopted" in str(a.found("data.warning"))
        else:
            assert steps_of(cluster) == {23}
            await a.agent.take_release(withdraw_release(operator, SETTINGS))
        await until(lambda: steps_of(cluster) == {usual}, within_s=60)
    report = verify(read_chain(a.home.database))
    assert not report.problems
    assert len({span.terms.manifest for span in report.spans}) == 2


async def test_a_new_key_keeps_released_settings_and_says_so(cluster, autojump_clock, tmp_path):
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", "idle", "cutting"), target="state")
    usual = cluster.operator.manifest.training.local_steps
    async with cluster.open():
        await release_from_a_laptop(cluster, "adopted", local_steps=23)
    leave(a.home)
    said = []
    open_alone(a.config, said.append)
    operator = own_operator(a.home)
    assert operator.manifest.training.local_steps == 23
    assert f"define --cluster {operator.path.name} --local-steps {usual}`" in said[-1]


async def test_a_node_brings_the_groups_of_a_laptop_into_its_folder(
    cluster, autojump_clock, tmp_path
):
    rows = write(tmp_path / "a.csv", "idle", "cutting")
    a = cluster.found_by("a", data=rows, target="state", secure_aggregation=True)
    for name in "bc":
        cluster.operator.admit(name, name.encode() * 32, ("peer",))
    laptop = Operator(shutil.copytree(cluster.operator.path, tmp_path / "laptop"))
    async with cluster.open():
        await trio.sleep(10)
        await a.agent.take_release(release_groups(laptop, plan_groups(laptop)))
        await trio.sleep(2)
    assert current_groups(cluster.operator) == current_groups(laptop)


@pytest.mark.parametrize("permit", ["its own", "of another viewer", "forged"])
async def test_only_a_viewer_with_the_key_makes_members_dial(cluster, autojump_clock, permit):
    member = cluster.admit("a", "x", "y")
    async with cluster.open():
        cluster.watch()
        await trio.sleep(5)
        device = cluster.viewing_device
        signer = Authority.create() if permit == "forged" else cluster.authority
        key = bytes(32) if permit == "of another viewer" else device.key.public
        device.own_knocks.permit = signer.sign(PERMIT_KIND, key)
        device.own_knocks.replace("00" * DIGEST_BYTES, 2**40, "server:7411")
        await trio.sleep(1)
        assert bool(member.agent.peers.relaying.knocks.call) == (permit == "its own")


@pytest.mark.parametrize("sender", ["none", "viewer", "another holder"])
async def test_groups_of_a_definition_need_consent_once_a_member_can_have_them(
    cluster, autojump_clock, tmp_path, sender
):
    rows = write(tmp_path / "a.csv", "idle", "cutting")
    a = cluster.found_by("a", data=rows, target="state", secure_aggregation=True)
    signer = cluster.operator
    for name in "bcdef":
        signer.admit(name, name.encode() * 32, ("peer",))
    if sender == "another holder":
        signer = Operator(shutil.copytree(signer.path, tmp_path / "laptop"))
    async with cluster.open():
        await trio.sleep(5)
        file = release_groups(signer, plan_groups(signer, by_define=True))
        if sender == "viewer":
            steering = OperatorSteering(signer, cluster.watch(), cluster.viewing_device)
            await trio.sleep(5)
            await steering.receipts()
        elif sender == "another holder":
            await a.agent.take_release(file)
        await trio.sleep(10)
    assert bool(plan_groups(cluster.operator, 6).consequence) == (sender != "none")
