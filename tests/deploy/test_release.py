"""scripts/release, in a clone of the newest commit."""

import json
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from gossipfl.kernels.toolchain import cache
from scripts.release import (
    ALL_PASSED,
    ROOT,
    UNRELEASED,
    VERSIONED,
    ReleaseError,
    compare_with_last_release,
    git,
    replace,
)

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone"),
]
COMPARISON = "scripts/last_release/main.py"
LEVEL = "x86-64-v3"


@pytest.fixture
def clone(tmp_path, monkeypatch) -> Path:
    if cache.folder().is_dir():
        shutil.copytree(cache.folder(), tmp_path / "gossipfl")
    monkeypatch.setenv("NUMBA_CACHE_DIR", str(tmp_path))
    # tests/compatibility runs all tests of the promises anyway.
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k 'released_command or released_ones'")
    # Otherwise each temporary clone compiles its modules in each process.
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    folder = tmp_path / "clone"
    git(ROOT, "clone", "--quiet", "--no-tags", ".", str(folder))
    git(folder, "config", "user.name", "test")
    git(folder, "config", "user.email", "test@example.org")
    if not re.search(UNRELEASED, (folder / "CHANGELOG.md").read_text(), re.MULTILINE):
        assert release(folder, "--next", "98.0.0") == ""
    return folder


def release(clone: Path, *arguments: str) -> str:
    """Returns the error, or an empty text."""
    command = [sys.executable, "-m", "scripts.release", *arguments]
    done = subprocess.run(command, cwd=clone, capture_output=True, text=True)
    assert bool(done.returncode) == bool(done.stderr)
    return done.stderr


def commit_as_tested(clone: Path, message: str) -> None:
    git(clone, "commit", "--all", "--allow-empty", "--message", message)
    (clone / ALL_PASSED).parent.mkdir(exist_ok=True)
    (clone / ALL_PASSED).write_text(git(clone, "rev-parse", "HEAD^{tree}"))


def test_a_change_after_the_last_run_of_all_tests_is_refused(clone):
    commit_as_tested(clone, "Note that all tests have passed")
    replace(clone / "gossipfl/errors.py", "^", "# An untested change.\n")
    git(clone, "commit", "--all", "--message", "Change a file")
    assert "run `.ci/run --all`" in release(clone, "99.0.0")


def test_wrong_versions_and_uncommitted_changes_are_refused(clone):
    assert "give three numbers" in release(clone, "v99.0")
    assert "is released" in release(clone, "0.7.0")
    assert "release that first" in release(clone, "--next", "99.0.0")
    (clone / "notes").touch()
    assert "git status" in release(clone, "99.0.0")


def test_versions_are_compared_by_their_numbers(clone):
    replace(
        clone / "CHANGELOG.md", UNRELEASED, "## 99.11.0 (unreleased)\n\n## 99.10.0\n\n## 99.9.0"
    )
    git(clone, "commit", "--all", "--message", "Claim two releases")
    assert "99.10.0 is released" in release(clone, "99.9.1")


def test_a_broken_promise_is_not_frozen_and_leaves_the_clone_unchanged(clone):
    replace(clone / "tests/compatibility/frozen/commands.json", '"--target', '"--vanished')
    commit_as_tested(clone, "Promise an option that is gone")
    before = git(clone, "rev-parse", "HEAD")
    assert "--vanished" in release(clone, "99.0.0")
    assert git(clone, "rev-parse", "HEAD") == before
    assert git(clone, "status", "--porcelain") == ""
    assert git(clone, "tag") == ""


def test_a_failed_comparison_with_the_last_release_stops_a_release(tmp_path):
    with pytest.raises(ReleaseError, match="last-release has failed"):
        compare_with_last_release(str(tmp_path / "no fleets"))


@pytest.mark.skipif(
    not any(ROOT.glob(f"build/packaged/{cache.sources()}-*/{LEVEL}")),
    reason="it needs the package index and machine code: run scripts/test-wheel first",
)
def test_a_release_is_dated_frozen_built_and_tagged(clone):
    shutil.copytree(ROOT / "build/packaged", clone / "build/packaged")
    # test_answers.py runs the other commands, which train and simulate.
    with (clone / "tests/compatibility/answers.py").open("a") as file:
        file.write('COMMANDS = {"scan": COMMANDS["scan"]}\n')
    # test_last_release.py tests the comparison.
    (clone / COMPARISON).write_text("import pathlib; pathlib.Path('build/compared').touch()")
    commit_as_tested(clone, "Freeze the answer of one command")
    assert release(clone, "99.0.0", "--levels", LEVEL) == ""
    assert (clone / "build/compared").exists()
    assert git(clone, "describe", "--dirty") == "v99.0.0"
    assert re.search(r"## 99\.0\.0\n\nReleased on 2\d{3}-", (clone / "CHANGELOG.md").read_text())
    assert [name for name in VERSIONED if "99.0.0" not in (clone / name).read_text()] == []
    statuses = json.loads((clone / "tests/compatibility/frozen/statuses.json").read_text())
    assert statuses["99.0 node"]["version"] == "99.0.0"
    assert {name.split()[0] for name in statuses} == {"99.0"}  # only the last release counts

    tracked = set(git(clone, "ls-files", "gossipfl").splitlines())
    (wheel,) = clone.glob("dist/gossipfl-99.0.0.*.whl")
    with zipfile.ZipFile(wheel) as archive:
        assert tracked - set(archive.namelist()) == set()
    with tarfile.open(clone / "dist/gossipfl-99.0.0.tar.gz") as sources:
        names = {file.name.partition("/")[2] for file in sources if file.isfile()}
    assert {name for name in names if name.startswith("gossipfl/")} == tracked
    assert {"PKG-INFO", "constraints.txt"} <= names

    assert "--next 99.1.0" in release(clone, "99.1.0")
    assert release(clone, "--next", "99.1.0") == ""
    assert "## 99.1.0 (unreleased)" in (clone / "CHANGELOG.md").read_text()
    assert git(clone, "tag") == "v99.0.0"
