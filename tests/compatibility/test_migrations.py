"""Each database that a release has left is migrated whole, and a later format is refused."""

import subprocess
import sys
from pathlib import Path

import pytest

from gossipfl.runtime.state.migrations import FORMAT, OLDEST_FORMAT
from gossipfl.runtime.state.reading import load, open_for_reading, open_newest, read_format
from tests.compatibility.nodes import HERE, LOCAL, unpack
from tests.equipment.archives import extract
from tests.node.stored import comparable
from tests.runtime.state.test_migration import set_format

ARCHIVES = sorted(HERE.glob("*.tar.*"))
# Releases before 0.12 all wrote the oldest format.
FORMATS = {"twelfth.tar.xz": 6, "thirteenth.tar.xz": 6}
CONVERTED = {"alarms", "own networks", "own mixture", "anomalies", "fleet"}


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda path: path.name)
def test_the_steps_change_only_what_they_convert(archive, tmp_path):
    extract(archive.read_bytes(), tmp_path)
    databases = [*tmp_path.rglob("state.db")]
    assert databases
    for path in databases:
        with open_newest(path) as db:
            assert read_format(db, path) == FORMAT
            after = load(db, path)
        with open_for_reading(path) as db:
            assert read_format(db, path) == FORMATS.get(archive.name, OLDEST_FORMAT)
            before = load(db, path)
        for name, value in before.kept.items():
            if name.rpartition("/")[2] not in CONVERTED:
                assert repr(after.kept[name]) == repr(value), (path, name)
        if before.kept.get("own mixture") or before.kept.get("own vector"):
            assert after.kept["own vector"], path
            assert after.kept["answering base"], path
        before.kept.clear()
        after.kept.clear()
        assert comparable(after) == comparable(before)


def read_files(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("[!.]*") if path.is_file()}


@pytest.mark.long
@pytest.mark.parametrize(
    "command",
    [
        ("node", "--data", "data/kitchen.csv", "--listen", "127.0.0.1:0", *LOCAL),
        ("predict", "data/five.csv"),
        ("leave",),
    ],
    ids=lambda command: command[0],
)
def test_a_directory_of_a_later_format_is_refused_and_stays(command, tmp_path):
    state = unpack(tmp_path) / "kitchen"
    (state / "lock").touch()
    set_format(state / "state.db", FORMAT + 1)
    before = read_files(state)
    arguments = [sys.executable, "-m", "gossipfl", *command, "--state", str(state)]
    ended = subprocess.run(arguments, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ended.returncode != 0
    assert "install the newer version" in ended.stderr
    assert read_files(state) == before
