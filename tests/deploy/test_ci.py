"""`.ci/run` lets the slow tests take turns. A tiny project stands in for this one."""

import json
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from scripts.ci import main, shares
from scripts.ci.passes import CHECKS, find_unproven, note_passes, read_passes
from scripts.ci.steps import NEWCOMER, select_skipped
from scripts.ci.times import (
    AFTER_EACH_CHANGE,
    ALWAYS,
    SCRIPTS,
    SLOW_TESTS,
    WAITING_S,
    Outcome,
    SlowFile,
    find_slow,
    read_times,
)
from scripts.ci.tree import PASSED, SUBJECTS, Tree
from scripts.release import ROOT, git

FOLDERS = "data", "fleet", "lab", "tasks"
FILES = [f"tests/{folder}/test_{folder}.py" for folder in FOLDERS]
# Each test notes that it has run. The clock is false, so that nothing has to be slow.
SAMPLE = """
import os
import pytest

@pytest.fixture(autouse=True)
def noted(request):
    with open("build/ran", "a") as file:
        print(request.node.nodeid, file=file)

def test_fast(): pass

def test_slow():
    os.spent[0] += 300
    assert not os.path.exists(f"build/{os.path.basename(__file__)}.broken")
"""
CONFTEST = """
import os
pytest_plugins = [f"tests.{x}" for x in ("durations", "failures", "quick", "skipped", "turns")]
os.spent = [0.0] * 5
os.times = lambda: tuple(os.spent)

def pytest_addoption(parser):
    parser.addoption("--hypothesis-profile")
"""
PLUGINS = "__init__", "durations", "failures", "quick", "skipped", "turns"
TEST_SCRIPT = f"""
case " $* " in *" tests/"* | *" tests "* | *" --rest "*) ;; *) set -- --quick "$@" ;; esac
exec "{sys.executable}" -m pytest --disable-plugin-autoload -p xdist.plugin "$@" -n 0
"""
COMMANDS = {
    "scripts/ci/prepare": "true",
    "scripts/ci/newcomer": 'exec scripts/test "$@"',
    "scripts/check": "test ! -e build/untidy",
    "scripts/test": TEST_SCRIPT,
}


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture
def project(tmp_path) -> Path:
    """Has four files with a slow test each, of which two fit into a share. All have passed."""
    for folder, file in zip(FOLDERS, FILES, strict=True):
        write(tmp_path / f"gossipfl/{folder}/code.py", "")
        write(tmp_path / file, SAMPLE)
    for name in PLUGINS:
        shutil.copy(ROOT / f"tests/{name}.py", tmp_path / "tests")
    for name, command in COMMANDS.items():
        write(tmp_path / name, f"#!/bin/sh\n{command}\n")
        (tmp_path / name).chmod(0o755)
    write(tmp_path / "conftest.py", CONFTEST)
    write(tmp_path / "pytest.ini", "")
    write(tmp_path / ".gitignore", "build\n__pycache__\n.pytest_cache\n")
    write(tmp_path / "build/ran", "")
    write(tmp_path / SLOW_TESTS, json.dumps({x: {"seconds": {"test_slow": 300}} for x in FILES}))
    write(tmp_path / PASSED, "{}")
    git(tmp_path, "init")
    note_passes(tmp_path, Tree(tmp_path), [CHECKS, *FILES])
    return tmp_path


def share_of(root: Path, budget_s: float = 800) -> list[str]:
    return shares.choose_share(read_times(root), read_passes(root), Tree(root), budget_s)


def run(project: Path, *arguments: str) -> tuple[int, list[str]]:
    """Returns the exit status, and the tests that ran."""
    write(project / "build/ran", "")
    status = main.main(project, list(arguments))
    return status, sorted((project / "build/ran").read_text().split())


def named(function: str, files: list[str]) -> list[str]:
    return [f"{file}::{function}" for file in files]


def test_a_changed_test_comes_first_and_then_the_tests_of_changed_code(project):
    assert share_of(project) == FILES[:2]
    write(project / "gossipfl/lab/deep/new.py", "")
    assert share_of(project) == [FILES[0], FILES[2]]
    write(project / FILES[3], SAMPLE + "\n")
    assert share_of(project) == FILES[2:]
    assert share_of(project, budget_s=400) == FILES[3:]


def test_a_changed_kernel_is_compiled_for_aarch64_however_many_tests_have_changed(project):
    write(project / AFTER_EACH_CHANGE, SAMPLE)
    files = [*FILES, AFTER_EACH_CHANGE]
    write(project / SLOW_TESTS, json.dumps({x: {"seconds": {"test_slow": 300}} for x in files}))
    note_passes(project, Tree(project), [AFTER_EACH_CHANGE])
    for file in FILES:
        write(project / file, SAMPLE + "\n")
    assert share_of(project) == FILES[:2]
    write(project / "gossipfl/kernels/toolchain/compiler.py", "")
    assert share_of(project) == [FILES[0], AFTER_EACH_CHANGE]


def test_unchanged_files_take_turns(project):
    first = share_of(project)
    note_passes(project, Tree(project), first)
    assert sorted(first + share_of(project)) == FILES


def test_changes_leave_room_for_the_file_that_has_waited_longest(project):
    for folder in FOLDERS[1:]:
        write(project / f"gossipfl/{folder}/code.py", "changed = True")
    assert share_of(project, budget_s=900) == FILES[:3]


def test_the_choice_depends_on_neither_commits_nor_the_place(project, tmp_path_factory):
    write(project / "gossipfl/tasks/code.py", "changed = True")
    before = share_of(project)
    git(project, "add", ".")
    git(project, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "1")
    clone = tmp_path_factory.mktemp("clone")
    git(project, "clone", "--depth=1", project.as_uri(), str(clone))
    assert FILES[3] in before
    assert share_of(clone) == before


@pytest.mark.long
def test_a_run_has_all_fast_tests_and_its_share_and_names_the_others(project, capsys):
    notes = (project / PASSED).read_text()
    assert run(project) == (0, sorted(named("test_fast", FILES) + named("test_slow", FILES[:2])))
    left_out = capsys.readouterr().out.rpartition("It leaves out")[2]
    assert [Path(file).name in left_out for file in FILES] == [False, False, True, True]
    assert (project / PASSED).read_text() == notes

    write(project / "build/untidy", "")
    assert run(project)[0] == 1


@pytest.fixture
def optional(project, monkeypatch) -> Path:
    """A file for quick tests. The package `extra` is in the developer's environment only."""
    shutil.copy(ROOT / NEWCOMER, project / NEWCOMER)
    write(project / "build/packages/extra.py", "")
    monkeypatch.setenv("PYTHONPATH", str(project / "build/packages"))
    return project / "tests/gossip/test_optional.py"


@pytest.mark.long
def test_a_run_begins_with_the_quick_tests_and_without_optional_packages(project, optional, capfd):
    write(optional, "import extra\ndef test_optional(): pass")
    assert run(project)[0] == 1
    steps = [line for line in capfd.readouterr().out.splitlines() if line.startswith("== ")]
    assert steps[0] == "== README's test command"
    assert "status 0" not in steps[1]


@pytest.mark.long
def test_a_quick_test_that_a_newcomer_skips_runs_with_its_package(project, optional):
    skipping = SAMPLE.partition("def test_fast")[0] + 'pytest.importorskip("extra")\n'
    write(optional, skipping + "def test_optional(): pass")
    status, ran = run(project)
    assert status == 0
    assert ran.count("tests/gossip/test_optional.py::test_optional") == 1


@pytest.mark.long
def test_the_shards_together_run_each_test_once(project):
    ran = [
        test for shard in range(shares.SHARDS) for test in run(project, f"--shard={shard + 1}")[1]
    ]
    assert sorted(ran) == sorted(named("test_fast", FILES) + named("test_slow", FILES))


@pytest.mark.long
def test_a_run_of_all_tests_resumes_with_what_has_not_passed(project):
    write(project / "tests/lab/test_new.py", SAMPLE)
    write(project / "build/test_lab.py.broken", "")
    status, ran = run(project, "--all")
    assert status == 1
    assert set(ran) >= {*named("test_slow", FILES), "tests/lab/test_new.py::test_slow"}
    assert read_times(project)["tests/lab/test_new.py"] == SlowFile({"test_slow": 300})
    assert find_unproven(project, Tree(project)) == [FILES[2]]

    (project / "build/test_lab.py.broken").unlink()
    assert run(project, "--all") == (0, named("test_slow", [FILES[2]]))
    assert run(project, "--all") == (0, [])


@pytest.mark.long
def test_a_file_that_cannot_be_imported_lets_no_other_pass_unseen(project):
    write(project / FILES[0], "import nothing_of_this_name")
    assert run(project, "--next") == (1, [])
    assert find_unproven(project, Tree(project)) == [CHECKS, *FILES]


def test_a_test_is_slow_by_a_case_by_a_shared_fixture_or_by_its_frameworks():
    outcomes = [
        *(Outcome(f"a.py::test_many[{case}]", False, 0.2, 0.0) for case in range(20)),
        Outcome("a.py::test_case[1]", False, 0.1, 0.0),
        Outcome("a.py::test_case[2]", False, 2.0, 0.0),
        Outcome("a.py::test_fixture", False, 0.1, 9.0),
        Outcome("b.py::test_torch", False, 0.1, 0.0, has_frameworks=True),
        Outcome(f"{ALWAYS}::test_cluster", False, 26.0, 0.0),
    ]
    assert find_slow(outcomes) == {
        "a.py": SlowFile({"test_case": 2.1, "test_fixture": 0.1}),
        "b.py": SlowFile({"test_torch": 0.1}, needs_frameworks=True),
    }


def test_only_a_new_test_or_one_that_has_its_turn_installs_the_frameworks():
    times = {file: SlowFile({"test_old": 1}, needs_frameworks=True) for file in ("a.py", "b.py")}
    noted = ["--deselect=a.py::test_old[1]", "a.py::test_old", "b.py"]
    assert select_skipped(noted, [], times) == []
    assert select_skipped(noted, ["b.py"], times) == ["b.py", noted[0]]
    for new in ("a.py::test_new", "c.py"):
        assert select_skipped([*noted, new], [], times) == [new, noted[0]]


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone")
def test_the_tables_of_this_repository_name_what_exists_and_its_shards_have_all_parts():
    times = read_times(ROOT)
    assert {AFTER_EACH_CHANGE, *SCRIPTS, *WAITING_S} <= times.keys()
    assert (ROOT / ALWAYS).exists()
    assert ALWAYS not in times
    names = git(ROOT, "ls-files").splitlines()
    for prefix in (*SUBJECTS, *(prefix for each in SUBJECTS.values() for prefix in each)):
        assert any(name.startswith(prefix) for name in names), prefix
    dealt = [part for shard in shares.deal(read_passes(ROOT), times) for part in shard]
    assert sorted(dealt) == sorted([CHECKS, *times])
    assert 0 < round(shares.cost_s(share_of(ROOT, main.SHARE_S), times), 6) <= main.SHARE_S
    assert max(shares.cost_s([file], times) for file in times) <= main.NEXT_S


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
