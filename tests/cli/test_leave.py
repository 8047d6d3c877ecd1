"""`gossipfl leave` puts a membership aside or erases it, and loses nothing that it should keep."""

import os
import shlex
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

from gossipfl.cli.support import running, systemd
from gossipfl.cluster.additions import Additions
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.ledger import Account
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.common.files import write_private
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline
from gossipfl.errors import StateError
from gossipfl.node.device import Device
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.task_list import Task, define, extended, tasks_of
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node.founding import own_operator
from gossipfl.runtime.state import moving
from gossipfl.runtime.state.decisions import DECISIONS
from gossipfl.runtime.state.erasing import erase
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.leaving import leave
from gossipfl.runtime.state.moving import FILES, finish_move, take_admission
from gossipfl.runtime.state.privacy_ledger import open_used_rows, read_account
from gossipfl.runtime.state.saved import Kept, ModelCheckpoint
from gossipfl.runtime.state.written import begin_inventory
from tests.node.test_moving import end_at

SCHEMA = Schema(columns=("a", "b"), target="state", classes=("idle", "busy"), independent=True)
PLAIN = Manifest(cluster="home", schema=SCHEMA, standardise="none")
PRIVATE = evolve(PLAIN, privacy=parse_privacy("epsilon=3"))
SUMMED = evolve(PLAIN, secure_aggregation=True)
FIRST = "--data", "rows.csv", "--target", "state", "--save"


@pytest.fixture
def home(ok, tmp_path, monkeypatch) -> Home:
    rng = np.random.default_rng(0)
    for name, target in (("rows", "state"), ("heat", "heat")):
        lines = [f"a,b,{target}"]
        for a, b in rng.normal(size=(200, 2)):
            result = ("idle", "busy")[int(a > b)] if target == "state" else f"{a + b:.3f}"
            lines.append(f"{a:.3f},{b:.3f},{result}")
        Path(f"{name}.csv").write_text("\n".join([*lines, ""]))
    monkeypatch.setattr(systemd, "SYSTEM", tmp_path / "units")
    return Home(tmp_path / ".gossipfl/node")


@pytest.fixture
def start(run, home, monkeypatch):
    """Opens the node as `gossipfl node` does, and closes it instead of running it."""
    opened = list[Device]()
    monkeypatch.setattr(Device, "run", lambda device: opened.append(device) or _return())
    for name in ("prepare_to_stay", "share_free_blocks"):
        monkeypatch.setattr(running, name, lambda: None)

    def start_node(*flags: str, learns: bool = False) -> Device | str:
        """Returns the error if it is refused."""
        status, _, errors = run("node", *flags, "--no-mdns", "--listen", "127.0.0.1:0")
        if status:
            return errors
        device = opened.pop()
        if learns:
            vectors = np.full((3, device.manifest.parameters), 0.25, np.float32)
            model = ModelCheckpoint(1, vectors, 9, 0.0, 1.0, b"", b"", ())
            device.store.write([model, Kept("offsets", [0.5]), Kept("past alarms", [])])
        device.close()
        return device

    return start_node


async def _return() -> None:
    pass


def admit(home: Home, manifest: Manifest, role: str = "peer") -> Operator:
    operator = Operator.create(home.path.parent.parent / f"of-{manifest.id.hex()}", manifest)
    take_admission(home, operator.admit("shed", home.device_key().public, (role,)))
    return operator


def test_a_device_comes_back_with_the_printed_command(ok, home, start):
    admit(home, PLAIN)
    start("--data", "rows.csv", "--save", "--alarm", "busy", learns=True)
    said = ok("leave")
    assert "gossipfl cluster revoke shed" in said
    assert ok("leave") == said
    back = start(*shlex.split(said.splitlines()[-1])[2:])
    assert (back.manifest, back.saved.model.rounds) == (PLAIN, 9)
    assert back.config.alarm == ("busy",)


def write_join_file(home: Home, cluster: str) -> str:
    operator = Operator.create(Path(cluster), evolve(PLAIN, cluster=cluster))
    Path(f"{cluster}.join").write_bytes(operator.admit("shed", home.device_key().public, ("peer",)))
    return f"{cluster}.join"


def test_a_used_join_file_does_not_lead_back(ok, home, start):
    script = "--data", "rows.csv", "--join", write_join_file(home, "stolen")
    start(*script)
    ok("leave")
    assert "--join is not used again" in start(*script)
    for cluster in ("second", "third"):
        start("--data", "rows.csv", "--join", write_join_file(home, cluster))
        assert start(*script).manifest.cluster == cluster


def test_the_key_of_a_former_cluster_has_to_be_named(ok, refused, home, start):
    start(*FIRST)
    start("--join", write_join_file(home, "real"))
    assert "another cluster" in refused("cluster", "backup")
    ok("cluster", "show", *refused("cluster", "show").split()[-2:])


def test_a_node_makes_no_cluster_beside_one_that_it_cannot_read(home, start):
    start(*FIRST)
    directory = own_operator(home).path
    shutil.rmtree(home.path)
    (directory / "members.json").write_text("damaged")
    assert "makes no other one" in start(*FIRST)
    assert [*directory.parent.iterdir()] == [directory]


def test_a_first_node_names_the_option_for_the_protection_that_it_requires(start):
    command = *FIRST, "--require", "secure-aggregation"
    assert start(*command, start(*command).split()[-1]).manifest.has_groups


def test_a_full_disk_leaves_a_device_in_its_cluster(ok, refused, home, start, monkeypatch):
    def write_only_empty(path: Path, content: bytes) -> None:
        if content:
            raise StateError("No space left on device")
        write_private(path, content)

    start(*FIRST, learns=True)
    monkeypatch.setattr(moving, "write_private", write_only_empty)
    assert "No space" in refused("leave")
    assert start().saved.model.rounds == 9
    ok("leave", "--erase", "--yes")
    assert not any(home.path.iterdir())


def test_a_device_that_has_left_predicts_as_before(ok, home, start):
    start(*FIRST, learns=True)
    before = ok("predict", "rows.csv")
    ok("leave")
    files = set(home.path.rglob("*"))
    assert ok("predict", "rows.csv") == before
    assert set(home.path.rglob("*")) == files
    start()  # its new cluster has had no round yet
    assert ok("predict", "rows.csv") == before


@pytest.mark.parametrize("is_founder", [True, False])
def test_a_device_continues_its_task_and_model_in_a_new_cluster(ok, home, start, is_founder):
    if not is_founder:
        admit(home, PLAIN)
    before = start(*FIRST if is_founder else ("--data", "rows.csv", "--save"), learns=True)
    assert ("cluster backup" in ok("leave")) == is_founder
    start()  # the power fails before its first round
    after = start()
    assert after.credentials.authority != before.credentials.authority
    assert after.credentials.certificate.name == before.credentials.certificate.name
    assert evolve(after.manifest, cluster=before.manifest.cluster) == before.manifest
    assert set(after.saved.carried.parameters) == {0.25}
    assert (after.saved.kept["offsets"], after.saved.kept["past alarms"]) == ((0.5,), ())


@pytest.mark.parametrize(("without", "is_added"), [((), True), (("c",), False), (None, False)])
def test_a_new_cluster_gains_columns_only_if_none_was_left_out(ok, home, start, without, is_added):
    operator = admit(home, PLAIN)
    if without is not None:  # otherwise, members cannot know
        options = {"target": ("state",), "without": without, "states": ("state=idle,busy",)}
        home.adopted_definition.write_bytes(define(operator, [Task(options, PLAIN)]).signed)
    start("--data", "rows.csv", "--save")
    ok("leave")
    start()
    additions = Additions(
        columns=(ColumnOutline(name="c", bounds=(1, 5)),), classes={"state": ("jammed",)}
    )
    (task,) = extended(tasks_of(own_operator(home)), additions, {"a": 0, "b": 0})
    assert ("c" in task.manifest.schema.columns) == is_added
    assert ("jammed" in task.manifest.schema.classes) == (without is None)


def test_a_task_that_begins_again_after_a_theft_has_only_the_former_columns(ok, home, start):
    schema = evolve(SCHEMA, columns=("a",))
    thief = admit(home, evolve(SUMMED, schema=schema))
    config = start("--data", "rows.csv", "--save").config
    home.adopted_definition.write_bytes(thief.define([evolve(PLAIN, schema=schema)], {}).signed)
    ok("leave")
    start()
    (task,) = with_models("new", tasks_of(own_operator(home)), config)
    assert task.manifest.schema.columns == ("a",)


@pytest.mark.parametrize("manifest", [PRIVATE, SUMMED])
def test_a_protected_cluster_continues_with_its_protection_and_model(ok, home, start, manifest):
    admit(home, manifest)
    start("--data", "rows.csv", "--save", learns=True)
    ok("leave")
    after = start().manifest
    assert after.protection == manifest.protection
    assert set(after.initial()) == {0.25}


@pytest.mark.parametrize("stolen", [PLAIN, evolve(PRIVATE, privacy=parse_privacy("epsilon=9"))])
def test_a_definition_with_the_stolen_key_does_not_weaken_the_new_cluster(ok, home, start, stolen):
    thief = admit(home, PRIVATE)
    start("--data", "rows.csv", "--save", learns=True)
    home.adopted_definition.write_bytes(thief.define([stolen], {}).signed)
    ok("leave")
    after = start()
    assert after.definitions.joined.protection == PRIVATE.protection
    assert after.manifest.protection == PRIVATE.protection


@pytest.mark.parametrize("manifest", [PLAIN, SUMMED])
def test_the_script_of_a_first_device_works_in_its_next_cluster(home, start, manifest):
    start(*FIRST)
    admit(home, manifest)
    for _ in range(2):
        assert start(*FIRST).manifest == manifest


@pytest.mark.parametrize("lose", [Path.unlink, lambda path: path.write_text("{")])
def test_a_lost_record_is_no_new_consent(home, start, lose):
    script = "--data", "rows.csv", "--allow-downgrade"
    operator = admit(home, SUMMED)
    start(*script)
    home.adopted_definition.write_bytes(operator.define([PLAIN], {}).signed)
    lose(home.path / DECISIONS)
    assert start(*script).manifest.has_groups
    start("--data", "rows.csv")
    assert start(*script).manifest == PLAIN


def test_a_service_that_has_never_had_a_record_consents_once(home, start):
    """As after an upgrade from release 0.7."""
    script = "--data", "rows.csv", "--allow-downgrade"
    operator = admit(home, SUMMED)
    start("--data", "rows.csv")
    assert not (home.path / DECISIONS).exists()
    for defined, expected in ((PLAIN, PLAIN), (SUMMED, SUMMED), (PLAIN, SUMMED)):
        home.adopted_definition.write_bytes(operator.define([defined], {}).signed)
        assert start(*script).manifest.has_groups == expected.has_groups


def test_an_erased_device_takes_a_new_consent(ok, home, start):
    admit(home, SUMMED)
    start("--data", "rows.csv", "--allow-downgrade")
    ok("leave", "--erase", "--yes")
    assert not start(*FIRST, "--allow-downgrade").manifest.has_groups


def test_another_task_needs_leaving_and_then_ignores_the_options_of_the_former(ok, home, start):
    admit(home, PLAIN)
    start("--data", "rows.csv", "--alarm", "state = busy", "--sure", "80", "--save", learns=True)
    other = "--data", "heat.csv", "--target", "heat"
    assert "gossipfl leave" in start(*other)
    ok("leave")
    after = start(*other, "--save")
    assert (after.manifest.task_name, after.saved.carried) == ("heat", None)
    assert start().manifest == after.manifest


def test_the_same_target_with_other_columns_gets_another_model(ok, home, start):
    start(*FIRST, learns=True)
    ok("leave")
    Path("rows.csv").write_text(Path("rows.csv").read_text().replace("a,b,", "c,d,"))
    assert start(*FIRST).manifest.schema.columns == ("c", "d")


def test_a_new_definition_gets_the_model_also_if_the_node_ends_before_the_switch(home, start):
    operator = admit(home, PLAIN)
    start("--data", "rows.csv", "--save", learns=True)
    more = evolve(PLAIN, schema=evolve(SCHEMA, classes=("idle", "busy", "jammed")))
    home.adopted_definition.write_bytes(operator.define([more], {}).signed)
    for _ in range(2):
        saved = start().saved
        assert saved.carried.parameters.tolist() == [0.25] * more.parameters
        assert "offsets" not in saved.kept


def test_a_joined_cluster_with_another_task_is_not_blocked_by_saved_alarms(ok, home, start):
    start(*FIRST, "--alarm", "state = busy")
    ok("leave")
    heat = Manifest(cluster="yard", schema=Schema(columns=("a", "b"), target="heat"))
    key = home.device_key().public
    Path("a.join").write_bytes(Operator.create(Path("yard"), heat).admit("a", key, ("peer",)))
    assert start("--join", "a.join", "--data", "heat.csv").manifest == heat
    back = start("--join", str(home.path / "former/admission.join"))
    assert back.config.alarm == ("state = busy",)


@pytest.mark.parametrize("flags", [(), ("--erase", "--yes")])
@pytest.mark.parametrize("manifest", [PRIVATE, SUMMED])
def test_leaving_is_no_consent_to_less_protection(ok, home, start, manifest, flags):
    admit(home, manifest)
    start("--data", "rows.csv")
    ok("leave", *flags)
    other = "--data", "heat.csv", "--target", "heat"
    assert "--allow-downgrade" in start(*other)
    admit(home, PLAIN)
    assert "--allow-downgrade" in start("--data", "rows.csv")
    assert start("--data", "rows.csv", "--allow-downgrade").manifest == PLAIN


def test_weights_without_a_protection_stay_out_of_a_cluster_with_one(ok, home, start):
    admit(home, PLAIN)
    start("--data", "rows.csv", "--save", learns=True)
    ok("leave")
    admit(home, PRIVATE)
    assert start().saved.carried is None


def test_erasing_keeps_only_the_files_of_the_owner_and_the_signing_key(ok, refused, home, start):
    Path("rows.csv").rename(data := home.path / "split-rows.csv")
    start("--data", str(data), "--target", "state", "--save", learns=True)
    ok("leave")
    start(learns=True)
    owned = {data}
    for name in ("recording/day.csv", "event-pictures/1.jpg", "labels", "notes.txt", "latest-a"):
        (home.path / name).parent.mkdir(exist_ok=True)
        (home.path / name).write_text("rows")
        owned.add(home.path / name)
    assert "--yes" in refused("leave", "--erase")
    said = ok("leave", "--erase", "--yes")
    assert set(filter(Path.is_file, home.path.rglob("*"))) == owned
    assert set(map(str, owned)) <= set(said.partition("Not erased:")[2].split())
    assert f"Your own data files stay: {data}" in said
    assert "only copy" in said
    (removal,) = (line for line in said.splitlines() if "rm -rf" in line)
    assert f"{home.path.parent}/watch/" in removal
    assert len(list(home.path.parent.glob("clusters/*/authority.key"))) == 2


def test_erasing_refuses_a_directory_without_a_device(refused, tmp_path):
    (kept := tmp_path / "documents/archive/2025.pdf").parent.mkdir(parents=True)
    kept.write_text("tax")
    kept.parents[1].chmod(0o700)
    assert "no device" in refused("leave", "--erase", "--yes", "--state", str(kept.parents[1]))
    assert kept.exists()


def test_erasing_names_recordings_that_a_link_has_put_on_another_disk(ok, home, tmp_path):
    admit(home, PLAIN)
    (disk := tmp_path / "usb").mkdir()
    (disk / "day.csv").write_text("rows")
    (home.path / "recording").symlink_to(disk)
    assert str(disk) in ok("leave", "--erase", "--yes").partition("Not erased:")[2]
    assert (disk / "day.csv").exists()


def test_a_signing_key_in_the_state_directory_outlasts_leaving(ok, home, start, monkeypatch):
    monkeypatch.setattr("gossipfl.operator.first_node.founding.suits_usual_place", lambda _: False)
    authorities = set()
    for flags in ((), (), ("--erase", "--yes")):
        authorities.add(start(*FIRST).credentials.authority)
        assert "only copy" in ok("leave", *flags)
    assert len(authorities) == len(list(home.path.glob("*/authority.key"))) == 3


def test_erasing_renews_no_privacy_budget(ok, home):
    home.ledger.write_bytes(Account().with_step("a", 0.3, "reader", (5.0, 9.0)).encode())
    for _ in range(2):
        assert "privacy budget" in ok("leave", "--erase", "--yes")
        rows = Traces(np.array([[5.0, 5.0]]))
        entries = read_account(home).entries
        assert spent_by(entries, open_used_rows(home), "reader", rows).tolist() == [0.3]
    assert "5.0" not in home.ledger.read_text()


@pytest.mark.parametrize(("role", "program"), [("seed", "seed"), ("viewer", "watch")])
def test_seeds_and_viewers_leave_too(ok, refused, home, role, program):
    other = Home(home.path.parent / "seed")
    admit(other, PLAIN, role)
    assert f"--state {other.path}" in refused("leave")
    assert f"gossipfl {program}" in ok("leave", "--state", str(other.path))
    assert not other.admission.exists()


def test_a_gateway_is_only_erased(ok, refused, home):
    ok("gateway", "enrol", "lamp")
    gateway = home.path.parent / "gateway"
    for state in (gateway, gateway / "devices/lamp"):
        assert "counters" in refused("leave", "--state", str(state))
    ok("leave", "--state", str(gateway), "--erase", "--yes")
    assert not list(gateway.iterdir())


def test_a_running_service_is_named(refused, home):
    admit(home, PLAIN)
    unit = systemd.write_unit("gossipfl node", [sys.executable, "node"], Path.cwd())
    systemd.Manager(is_system=False).write("pump", unit)
    home.lock()
    assert "`systemctl --user stop gossipfl-pump.service`" in refused("leave")
    home.unlock()
    assert home.admission.exists()


@pytest.mark.long
@pytest.mark.parametrize("action", [leave, erase])
def test_a_repeated_command_completes_an_interrupted_one(tmp_path, action):
    step = 0
    while True:
        home = Home(tmp_path / f"{step}")
        names = ("admission.join", "own-cluster", *FILES)
        begin_inventory(home.path)
        for name in names:
            write_private(home.path / name, b"old")
        if not (child := os.fork()):
            end_at(step)
            action(home)
            os._exit(0)
        _, status = os.waitpid(child, 0)
        finish_move(home)
        if action is erase or home.admission.exists():
            action(home)
        left = {str(path.relative_to(home.path)) for path in home.path.rglob("[!.]*")}
        kept = {"former", *(f"former/{name}" for name in names)}
        assert left == (kept if action is leave else set())
        if not os.waitstatus_to_exitcode(status):
            break
        step += 1
    assert step > 10
