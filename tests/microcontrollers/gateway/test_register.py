"""Folders of devices: codes, join files, and transfers between gateways."""

import shutil
from contextlib import closing
from pathlib import Path

import pytest
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.common.files import write_private
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.learning.models.sequential import perceptron
from gossipfl.microcontrollers.gateway.copies import is_copy, note_power_cut, stamp
from gossipfl.microcontrollers.gateway.handover import hand_over, take_over
from gossipfl.microcontrollers.gateway.register import DeviceFolder, Register
from gossipfl.microcontrollers.gateway.service import KEPT, kept_keyring
from gossipfl.operator.directory import Operator
from gossipfl.protocol.devices.keyring import keyring_of
from gossipfl.protocol.devices.keys import read_code
from gossipfl.runtime.state.definition import current_agreement
from gossipfl.runtime.state.moving import stored_admission
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.reading import read_kept
from gossipfl.runtime.state.saved import Kept

MANIFEST = Manifest(
    cluster="home", schema=Schema(columns=2, target="y", classes=("0", "1")), standardise="none"
)


@pytest.fixture
def operator(tmp_path: Path) -> Operator:
    return Operator.create(tmp_path / "cluster", MANIFEST)


def admitted(register: Register, operator: Operator, name: str) -> None:
    folder, _ = register.enrol(name)
    join_file = register.home.path / f"{name}.join"
    write_private(join_file, operator.admit(name, folder.home.device_key().public, ("peer",)))
    assert register.admit(join_file) == name


def test_an_enrolled_and_admitted_device_is_ready(tmp_path: Path, operator: Operator) -> None:
    register = Register(tmp_path / "gateway")
    folder, code = register.enrol("lamp")
    assert folder.enrolment() == keyring_of(read_code(code))
    assert not folder.is_ready
    register.enrol("pump")
    key = folder.home.device_key()
    admitted(register, operator, "lamp")
    assert folder.is_ready
    assert register.names() == ["lamp", "pump"]
    folder, other = register.enrol("lamp")
    assert other != code
    assert folder.home.device_key() == key
    assert folder.is_ready


def test_a_device_moves_with_its_counter_while_it_is_not_served(tmp_path, operator) -> None:
    register = Register(tmp_path / "gateway")
    admitted(register, operator, "lamp")
    folder = register.place("lamp")
    used = evolve(folder.enrolment(), counter=7).encode()
    with closing(open_store(folder.home.database, MANIFEST.id)[0]) as store:
        store.write([Kept(KEPT, used)])
    before = folder.home.admission.read_bytes()
    other = Operator.create(tmp_path / "other", evolve(MANIFEST, cluster="yard"))
    folder.home.lock()
    with pytest.raises(ConfigError, match="stop the gateway"):
        admitted(register, other, "lamp")
    assert folder.home.admission.read_bytes() == before
    folder.home.unlock()
    admitted(register, other, "lamp")
    assert read_kept(folder.home.database, other.manifest.id, KEPT) == used


@pytest.mark.parametrize("name", ["", ".", "..", ".lamp", "a/b", "../lamp", "a" * 64, "a b"])
def test_invalid_device_names_are_rejected(tmp_path: Path, name: str) -> None:
    register = Register(tmp_path / "gateway")
    with pytest.raises(ConfigError, match="not a valid device name"):
        register.enrol(name)
    assert register.names() == []


def test_a_join_file_of_another_gateways_device_is_rejected(
    tmp_path: Path, operator: Operator
) -> None:
    register, other = Register(tmp_path / "gateway"), Register(tmp_path / "other")
    register.enrol("lamp")
    admitted(other, operator, "pump")
    with pytest.raises(Untrusted, match="no device of this gateway"):
        register.admit(other.home.path / "pump.join")
    with pytest.raises(ConfigError, match="no device named pump"):
        register.place("pump")


def handed_over(tmp_path: Path, operator: Operator) -> tuple[Register, Register, Path]:
    """Two gateways, and the transfer file of a device with counter 7 for the second one."""
    here, there = Register(tmp_path / "here"), Register(tmp_path / "there")
    admitted(here, operator, "lamp")
    folder = here.place("lamp")
    keyring = folder.enrolment()
    store, _, _ = open_store(folder.home.database, MANIFEST.id)
    used = type(keyring)(keyring.identity, None, 7)
    store.write([Kept(KEPT, used.encode())])
    # Not closed, so that the write-ahead log stays as after a crash.
    transfer_file = tmp_path / "lamp.device"
    hand_over(folder, there.key().public, transfer_file)
    store.close()
    return here, there, transfer_file


def test_a_transferred_device_keeps_its_key_and_counter(tmp_path: Path, operator: Operator) -> None:
    here, there, transfer_file = handed_over(tmp_path, operator)
    assert here.names() == []
    folder = take_over(there, transfer_file)
    assert there.names() == ["lamp"]
    assert folder.is_ready
    store, saved, _ = open_store(folder.home.database, MANIFEST.id)
    store.close()
    assert kept_keyring(saved, folder.enrolment()).counter == 7


def is_copied(folder: DeviceFolder) -> bool:
    store, saved, _ = open_store(folder.home.database, MANIFEST.id)
    store.close()
    return is_copy(folder.home, saved)


def test_a_folder_restored_from_a_copy_is_detected(tmp_path: Path, operator: Operator) -> None:
    register = Register(tmp_path / "gateway")
    admitted(register, operator, "lamp")
    folder = register.place("lamp")
    path = folder.home.path
    assert not is_copied(folder)
    for _ in range(2):
        store, _, _ = open_store(folder.home.database, MANIFEST.id)
        store.write([stamp(folder.home)])
        store.close()
        assert not is_copied(folder)
        shutil.copytree(path, tmp_path / "backup", dirs_exist_ok=True)
    store, _, _ = open_store(folder.home.database, MANIFEST.id)
    store.write([stamp(folder.home)])
    store.close()

    # The database only, as by a tool that restores changed files.
    shutil.copy2(tmp_path / "backup" / "state.db", path)
    assert is_copied(folder)
    shutil.copytree(tmp_path / "backup", path, dirs_exist_ok=True)
    assert is_copied(folder)
    there, further = Register(tmp_path / "there"), Register(tmp_path / "further")
    hand_over(folder, there.key().public, tmp_path / "lamp.device")
    folder = take_over(there, tmp_path / "lamp.device")
    assert is_copied(folder)

    store, _, _ = open_store(folder.home.database, MANIFEST.id)
    store.write([stamp(folder.home)])
    store.close()
    hand_over(folder, further.key().public, tmp_path / "lamp.device")
    assert not is_copied(take_over(further, tmp_path / "lamp.device"))


def test_a_gateway_counts_as_a_copy_after_a_power_cut_until_its_counter_is_known(
    tmp_path: Path, operator: Operator
) -> None:
    register = Register(tmp_path / "gateway")
    admitted(register, operator, "lamp")
    home = register.place("lamp").home
    before, _, _ = open_store(home.database, MANIFEST.id)
    before.outlast_power_cuts()
    before.write([stamp(home)])
    (home.path / "working").unlink()  # what was in memory is lost
    after, saved, _ = open_store(home.database, MANIFEST.id)
    assert not is_copy(home, saved)
    assert note_power_cut(home, saved)
    after.close()
    store, saved, _ = open_store(home.database, MANIFEST.id)
    assert not note_power_cut(home, saved)
    assert is_copy(home, saved)
    store.write([stamp(home)])
    store.close()
    assert not is_copied(register.place("lamp"))
    before.close()


def test_a_transfer_file_is_accepted_once(tmp_path: Path, operator: Operator) -> None:
    _, there, transfer_file = handed_over(tmp_path, operator)
    folder = take_over(there, transfer_file)
    with pytest.raises(ConfigError, match="already"):
        take_over(there, transfer_file)
    back = Register(tmp_path / "back")
    hand_over(folder, back.key().public, tmp_path / "again.device")
    with pytest.raises(ConfigError, match="already"):
        take_over(there, transfer_file)
    assert take_over(back, tmp_path / "again.device").name == "lamp"


def test_a_damaged_transfer_file_or_one_for_another_gateway_is_rejected(
    tmp_path: Path, operator: Operator
) -> None:
    here, there, transfer_file = handed_over(tmp_path, operator)
    with pytest.raises(Untrusted, match="another gateway"):
        take_over(here, transfer_file)
    content = transfer_file.read_bytes()
    for damaged in (
        content[:-1],
        content[:40],
        content[:8],
        b"",
        content[:50] + bytes([content[50] ^ 1]) + content[51:],
    ):
        transfer_file.write_bytes(damaged)
        with pytest.raises((Untrusted, ConfigError)):
            take_over(there, transfer_file)
    assert there.names() == []


def test_a_device_with_a_damaged_database_is_not_handed_over(
    tmp_path: Path, operator: Operator
) -> None:
    """The database is also closed: Python 3.13 and newer warn about open connections."""
    here, there = Register(tmp_path / "here"), Register(tmp_path / "there")
    admitted(here, operator, "lamp")
    folder = here.place("lamp")
    folder.home.database.write_bytes(b"junk" * 1024)
    with pytest.raises(StateError, match="cannot read"):
        hand_over(folder, there.key().public, tmp_path / "lamp.device")
    assert not (tmp_path / "lamp.device").exists()


def test_a_device_is_not_handed_over_while_a_gateway_serves_it(
    tmp_path: Path, operator: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossipfl.microcontrollers.gateway.handover.RELEASE_TIMEOUT_S", 0.0)
    here, there = Register(tmp_path / "here"), Register(tmp_path / "there")
    admitted(here, operator, "lamp")
    serving = here.place("lamp")
    serving.home.lock()
    with pytest.raises(StateError, match="another gossipfl runs"):
        hand_over(here.place("lamp"), there.key().public, tmp_path / "lamp.device")
    assert not serving.is_ready  # a running gateway releases the device now
    serving.home.unlock()
    hand_over(here.place("lamp"), there.key().public, tmp_path / "lamp.device")
    assert take_over(there, tmp_path / "lamp.device").is_ready


def test_a_bad_folder_does_not_hide_the_other_boards(tmp_path: Path) -> None:
    register = Register(tmp_path / "gateway")
    for name in ("fan", "lamp"):
        register.enrol(name)
    register.path("fan").chmod(0o755)
    register.path("notes.txt").write_text("")
    assert register.boards() == ["fan", "lamp"]


def test_a_device_is_handed_over_with_the_definition_of_its_database(tmp_path, operator) -> None:
    here, there = Register(tmp_path / "here"), Register(tmp_path / "there")
    admitted(here, operator, "lamp")
    folder = here.place("lamp")
    linear = evolve(MANIFEST, layers=())
    write_private(folder.home.adopted_definition, operator.define([linear], {}).signed)
    hand_over(folder, there.key().public, tmp_path / "lamp.device")
    home = take_over(there, tmp_path / "lamp.device").home
    assert current_agreement(home, stored_admission(home.admission, home.device_key())) == linear


def test_a_model_that_no_esp32_can_train_is_refused_at_the_admission(tmp_path, operator) -> None:
    register = Register(tmp_path / "gateway")
    operator.define([evolve(MANIFEST, layers=perceptron((150, 150)))], {})
    with pytest.raises(ConfigError, match="cluster define --hidden 32"):
        admitted(register, operator, "lamp")
    assert not register.ready()
    assert register.admit(register.home.path / "lamp.join", any_size=True) == "lamp"


def test_enrolling_refuses_the_too_large_model_of_this_computer(ok, refused, tmp_path) -> None:
    clusters = tmp_path / ".gossipfl/clusters"
    Operator.create(clusters / "home", evolve(MANIFEST, layers=perceptron((150, 150))))
    assert "cluster define --hidden 32" in refused("gateway", "enrol", "lamp")
    assert not Register().names()
    ok("gateway", "enrol", "lamp", "--any-size")
    ok("gateway", "enrol", "lamp")  # it has lost its flash memory
    Operator.create(clusters / "chips", MANIFEST)
    ok("gateway", "enrol", "fan")


def test_enrolling_warns_of_a_cluster_here_that_takes_no_chips(run, tmp_path) -> None:
    schema = evolve(MANIFEST.schema, independent=True)
    private = evolve(MANIFEST, schema=schema, privacy=parse_privacy("epsilon=3"))
    Operator.create(tmp_path / ".gossipfl/clusters/home", private)
    status, _, errors = run("gateway", "enrol", "lamp")
    assert not status
    assert "cluster home takes no chips" in errors
