"""`gossipfl cluster` with several clusters."""

import shutil
from pathlib import Path

import pytest

from gossipfl.cluster.manifest import open_manifest
from gossipfl.operator.directory import Operator
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey, encode_public


def create(ok, name: str, *more: str) -> str:
    return ok("cluster", "create", name, "--features", "3", *more)


@pytest.fixture
def key() -> str:
    return encode_public(DeviceKey.generate().public)


def test_suggested_commands_name_the_cluster_if_there_are_several(ok, refused, key):
    assert create(ok, "home").endswith("--public-key KEY\n")
    assert create(ok, "hut").endswith("--public-key KEY --cluster hut\n")
    elsewhere = create(ok, "work", "--directory", "my work")
    assert elsewhere.endswith("--cluster './my work'\n")
    line = refused("cluster", "revoke", "pi", "--cluster", "hut")
    assert "`gossipfl cluster show --cluster hut`" in line
    admitted = ok("cluster", "admit", "pi", "--public-key", key, "--cluster", "hut")
    assert "gossipfl node --join pi.join --data FILE" in admitted
    assert "gossipfl gateway admit pi.join" in admitted


def test_clusters_are_listed(ok, key):
    assert "No clusters on this computer. The first node makes one" in ok("cluster", "list")
    create(ok, "home")
    create(ok, "hut")
    ok("cluster", "admit", "pi", "--public-key", key, "--cluster", "hut")
    Path(".gossipfl/clusters/home/members.json").write_text("{")
    home, hut = ok("cluster", "list").splitlines()
    assert home.startswith("home  /")
    assert "members.json is damaged" in home
    assert hut.startswith("hut   1 device in /")


def test_a_cluster_is_shown_by_its_name(ok, refused):
    create(ok, "home")
    create(ok, "hut")
    assert ok("cluster", "show", "hut") == ok("cluster", "show", "--cluster", "hut")
    assert "cluster hut" in ok("cluster", "show", "hut")
    assert "name the cluster once" in refused("cluster", "show", "hut", "--cluster", "home")


def test_the_classes_of_a_new_cluster_are_named(ok):
    Path("a.csv").write_text("x,state\n" + "1,off\n2,ok\n" * 9)
    created = ok("cluster", "create", "home", "--like", "a.csv", "--target", "state")
    assert "Classes: off, ok. `gossipfl label` teaches further faults.\n" in created


def test_predictions_are_shown_to_members_only_on_request(ok, refused):
    Path("a.csv").write_text("x,state\n" + "1,off\n2,ok\n" * 9)
    like = ("--like", "a.csv", "--target", "state")
    ok("cluster", "create", "home", *like)
    ok("cluster", "create", "pumps", *like, "--show-predictions")
    assert not Operator(Path(".gossipfl/clusters/home")).manifest.show_predictions
    assert Operator(Path(".gossipfl/clusters/pumps")).manifest.show_predictions
    private = ("--show-predictions", "--privacy", "epsilon=3")
    assert "leave --show-predictions out" in refused("cluster", "create", "clinic", *like, *private)


def test_a_removed_cluster_can_be_restored(ok, refused, key):
    create(ok, "home")
    create(ok, "hut")
    ok("cluster", "admit", "pi", "--public-key", key, "--cluster", "hut")
    assert "needs --yes" in refused("cluster", "remove", "hut")
    removed = ok("cluster", "remove", "hut", "--yes")
    assert "hut" not in ok("cluster", "list")
    assert "cluster home," in ok("cluster", "show")
    _, aside, path = removed.splitlines()[-1].rsplit(" ", 2)
    shutil.move(aside, path)
    assert "pi" in ok("cluster", "show", "--cluster", "hut")


def test_a_directory_restored_from_a_backup_is_reported(run, ok, key):
    create(ok, "home")
    ok("cluster", "admit", "pi", "--public-key", key)
    home = Path(".gossipfl/clusters/home")
    shutil.copytree(home, "backup")
    shutil.rmtree(home)
    shutil.move("backup", home)
    status, _, errors = run("cluster", "revoke", "pi")
    assert status == 0
    assert "was restored from a backup" in errors
    assert ok("cluster", "show")


def test_a_new_cluster_admits_the_devices_of_an_earlier_one(ok, refused):
    """They keep their keys, and the earlier cluster does not change."""
    create(ok, "pumps")
    keys = {name: DeviceKey.generate() for name in ("pump1", "pump2", "lost")}
    for name, key in keys.items():
        ok("cluster", "admit", name, "--public-key", encode_public(key.public))
    ok("cluster", "revoke", "lost")
    before = ok("cluster", "show", "pumps")
    made = create(ok, "pumps2", "--devices-of", "pumps")
    assert "join files of pump1, pump2 to pumps2-join" in made
    assert sorted(path.name for path in Path("pumps2-join").iterdir()) == [
        "pump1.join",
        "pump2.join",
    ]
    for name in ("pump1", "pump2"):
        admission = open_with(keys[name], Path(f"pumps2-join/{name}.join").read_bytes())
        assert open_manifest(admission.manifest, admission.authority).cluster == "pumps2"
    assert ok("cluster", "show", "pumps") == before
    assert "nowhere" in refused(
        "cluster", "create", "third", "--features", "3", "--devices-of", "nowhere"
    )
    assert "third" not in ok("cluster", "list")


def test_devices_with_problems_are_named_below_the_list(run, ok, monkeypatch):
    create(ok, "pumps")
    sick = {
        "name": "pump3",
        "serial": 3,
        "condition": "troubled",
        "problem": "It is clogged.",
        "advice": "Rinse it.",
    }
    well = {"name": "pump1", "serial": 1, "condition": "learning"}
    fleet = {"cluster": "pumps", "now_s": 0, "devices": [sick, well]}
    monkeypatch.setattr("gossipfl.cli.support.watching.ask_viewer", lambda *_: fleet)
    _, out, errors = run("cluster", "show")
    assert "clogged" not in out  # programs read the list
    assert errors == "pump3: It is clogged. Rinse it.\n"
