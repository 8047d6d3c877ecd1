"""`.ci/run` lets the long tests take turns. A tiny project stands in for this one."""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from scripts.release import ALL_PASSED, ROOT, git
from tests.turns import ALWAYS, NEVER, TURNS, has_turn, turn_of_tree

FILES = ["tests/data/test_data.py", "tests/fleet/test_fleet.py", "tests/lab/studies/test_study.py"]
# Each test notes that it has run.
SAMPLE = """
import os
import pytest

@pytest.fixture(autouse=True)
def noted(request):
    with open(os.environ["RAN"], "a") as file:
        print(request.node.nodeid, file=file)

def test_fast(): pass

@pytest.mark.long
def test_long(): pass
"""
WITH_EXTRA = SAMPLE.partition("def test_fast")[0] + 'pytest.importorskip("extra")\n'
CONFTEST = """
pytest_plugins = [f"tests.{x}" for x in ("durations", "failures", "quick", "skipped", "turns")]

def pytest_addoption(parser):
    parser.addoption("--hypothesis-profile")
"""
PLUGINS = "__init__", "durations", "failures", "quick", "skipped", "turns"
PYTEST = f'exec "{sys.executable}" -m pytest --disable-plugin-autoload -p xdist.plugin "$@" -n 0'
INSTALLERS = "setup", "install", "esphome", "test-wheel", "ci/prepare", "ci/devices", "ci/windows"
COMMANDS = {
    **{f"scripts/{name}": "true" for name in INSTALLERS},
    ".venv/bin/python": f'exec "{sys.executable}" "$@"',
    "scripts/check": "test ! -e build/untidy",
    "scripts/test": PYTEST,
    "scripts/test-adapters": f'[ "$1" != --install ] || exit 0\nPYTHONPATH=build/extra {PYTEST}',
}


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture
def project(tmp_path) -> Path:
    """Its files have a fast and a long test each. The package `extra` is in `build/extra`."""
    for file in FILES:
        write(tmp_path / file, SAMPLE)
    for name, command in COMMANDS.items():
        write(tmp_path / name, f"#!/bin/sh\n{command}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / ".ci").mkdir()
    for name in (".ci/run", "scripts/ci/newcomer", *(f"tests/{x}.py" for x in PLUGINS)):
        shutil.copy(ROOT / name, tmp_path / name)
    write(tmp_path / "conftest.py", CONFTEST)
    write(tmp_path / "pytest.ini", "[pytest]\nmarkers = long")
    write(tmp_path / ".gitignore", "build\n__pycache__\n.pytest_cache\n")
    write(tmp_path / "build/extra/extra.py", "")
    git(tmp_path, "init")
    git(tmp_path, "add", ".")
    git(tmp_path, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "1")
    return tmp_path


def run(project: Path, *arguments: str, **variables: str) -> tuple[str, list[str]]:
    """Returns the errors, and the tests that ran."""
    ran = project / "build/ran"
    ran.write_text("")
    inherited = {name: value for name, value in os.environ.items() if name != "TURN"}
    environment = {**inherited, "RAN": str(ran), **variables}
    command = project / ".ci/run", *arguments
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.stdout.startswith("== README's test command")
    failed = "".join(x for x in done.stderr.splitlines(True) if x.startswith("Failed: "))
    assert bool(done.returncode) == bool(failed), done.stderr
    return failed, sorted(ran.read_text().split())


def named(function: str, files: list[str]) -> list[str]:
    return [f"{file}::{function}" for file in files]


def turns_of(file: str) -> list[int]:
    return [turn for turn in range(TURNS + 1) if has_turn(file, turn)]


def test_each_file_has_one_turn_apart_from_the_exceptions():
    files = {path.relative_to(ROOT).as_posix() for path in ROOT.glob("tests/**/test_*.py")}
    assert {ALWAYS, *NEVER} <= files
    assert {len(turns_of(file)) for file in files - {ALWAYS, *NEVER}} == {1}
    assert len(turns_of(ALWAYS)) == TURNS + 1
    assert not any(map(turns_of, NEVER))


@pytest.mark.long
def test_a_run_has_all_fast_tests_and_the_long_ones_of_its_turn(project):
    (turn,) = turns_of(FILES[0])
    due = [file for file in FILES if has_turn(file, turn)]
    assert due != FILES
    ran = sorted(named("test_fast", FILES) + named("test_long", due))
    assert run(project, TURN=str(turn)) == ("", ran)
    write(project / "build/untidy", "")
    assert run(project, TURN=str(turn)) == ("Failed: static checks\n", ran)


@pytest.mark.long
def test_the_commit_chooses_the_turn_and_a_run_changes_no_file(project):
    turn = turn_of_tree(git(project, "rev-parse", "HEAD^{tree}"))
    assert run(project) == run(project, TURN=str(turn))
    assert not git(project, "status", "--porcelain")
    assert not (project / ALL_PASSED).exists()


@pytest.mark.long
def test_a_newcomer_lacks_optional_packages(project):
    write(project / "tests/gossip/test_optional.py", "import extra\ndef test_optional(): pass")
    failed, _ = run(project, TURN="1", PYTHONPATH=str(project / "build/extra"))
    assert failed == "Failed: README's test command\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("folder", "turn", "is_installed"), [("gossip", "1", True), ("data", "0", False)]
)
def test_a_skipped_test_runs_once_with_its_package(project, folder, turn, is_installed):
    file = f"tests/{folder}/test_optional.py"
    write(project / file, WITH_EXTRA + "def test_optional(): pass")
    packages = str(project / "build/extra") if is_installed else ""
    failed, ran = run(project, TURN=turn, PYTHONPATH=packages)
    assert not failed
    assert ran.count(f"{file}::test_optional") == 1


@pytest.mark.long
def test_only_a_passed_run_of_all_tests_on_a_commit_is_recorded(project):
    write(project / "build/untidy", "")
    assert run(project, "--all")[0]
    (project / "build/untidy").unlink()
    write(project / "uncommitted", "")
    assert not run(project, "--all")[0]
    assert not (project / ALL_PASSED).exists()

    (project / "uncommitted").unlink()
    assert run(project, "--all") == (
        "",
        sorted(named("test_fast", FILES) + named("test_long", FILES)),
    )
    assert (project / ALL_PASSED).read_text().split() == git(
        project, "rev-parse", "HEAD^{tree}"
    ).split()


@pytest.mark.long
def test_a_hanging_test_fails_with_the_stacks_of_its_threads_and_the_next_one_runs(tmp_path):
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pytest"]["ini_options"]
    assert 0 < settings["timeout"] <= 600
    sample = """
import threading
import pytest

def wait_for_good(): threading.Event().wait()

thread = threading.Thread(target=wait_for_good, daemon=True)
thread.start()

@pytest.mark.timeout(0.5)
def test_hanging(): thread.join()

def test_next(): pass
"""
    write(tmp_path / "test_sample.py", sample)
    command = sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "pytest_timeout"
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert "in wait_for_good" in done.stdout
    assert "1 failed, 1 passed" in done.stdout
