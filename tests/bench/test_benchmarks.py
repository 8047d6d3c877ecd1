"""Every benchmark in scripts/bench works: its imports exist, and it runs with tiny inputs."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from symtable import symtable

import pytest

from scripts.bench.commands import SUBJECT_OF, SUBJECTS, Parts, choose, command_of
from scripts.bench.common.figures import Figures, Unavailable
from tests.durations import soaked

BENCH = Path(__file__).parents[2] / "scripts" / "bench"
PAGES = BENCH.parents[1] / "docs" / "measurements"
# CI runs these, which take seconds. All of them would take a quarter of an hour.
SHORT = (
    "attacks",
    "codec",
    "fleets",
    "gossip",
    "tables",
)
OWN = ("gossipfl", "scripts", "tests")


def imports(source: str) -> Iterator[tuple[str, str]]:
    """(module, name) of the repository, also in functions and in programs that are texts."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.ImportFrom(module=str(module)) if module.partition(".")[0] in OWN:
                yield from ((module, each.name) for each in node.names)
            case ast.Constant(value=str(text)) if re.search(r"^from gossipfl\S* imp", text, re.M):
                yield from imports(text)


def exists(module: str, name: str) -> bool:
    try:
        return hasattr(import_module(module), name) or find_spec(f"{module}.{name}") is not None
    except ModuleNotFoundError as error:
        if error.name.partition(".")[0] in OWN:
            return False
    # The module runs in an environment of its own, with packages that this one lacks.
    source = Path(find_spec(module).origin).read_text()
    return name in symtable(source, module, "exec").get_identifiers()


def test_every_name_that_a_benchmark_imports_exists():
    gone = [
        f"{path.relative_to(BENCH)}: {module}.{name}"
        for path in sorted(BENCH.rglob("*.py"))
        for module, name in imports(path.read_text())
        if not exists(module, name)
    ]
    assert gone == []


def test_a_name_that_is_gone_is_found_in_functions_and_texts():
    source = (
        'def f():\n from gossipfl import train, gone\nPROGRAM = "from gossipfl.gone import name"'
    )
    gone = {each for each in imports(source) if not exists(*each)}
    assert gone == {("gossipfl", "gone"), ("gossipfl.gone", "name")}


def test_the_command_and_the_folder_of_a_subject_share_its_name():
    commands = {path.name for path in BENCH.iterdir() if path.is_symlink()}
    folders = {path.name.replace("_", "-") for path in (BENCH / "subjects").iterdir()}
    assert commands == set(SUBJECTS)
    assert folders == set(SUBJECTS)


def test_the_code_of_a_benchmark_is_in_the_folder_of_its_subject():
    for name, subject in SUBJECT_OF.items():
        benchmark = SUBJECTS[subject][name]
        places = benchmark.parts.values() if isinstance(benchmark, Parts) else [benchmark]
        for place in places:
            module, function = place.split(":")
            assert module.startswith(subject.replace("-", "_") + ".")
            assert exists(f"scripts.bench.subjects.{module}", function)


def test_the_index_lists_each_benchmark_beside_the_page_that_names_its_command():
    index = (PAGES / "README.md").read_text()
    listed = []
    for page, names in re.findall(r"^\| \[.+\]\((\w+\.md)\) \| (.+) \|$", index, re.MULTILINE):
        text = (PAGES / page).read_text()
        commands = [f"scripts/bench/{name}" for name in re.findall(r"`(.+?)`", names)]
        assert [command for command in commands if f"`{command}" not in text] == [], page
        listed += commands
    assert sorted(listed) == sorted(map(command_of, SUBJECT_OF))


def test_the_first_word_chooses_a_benchmark_of_the_subject(capsys):
    assert choose("tables", ["screening", "--quick"]) == ("screening", ["--quick"])
    assert choose("tables", ["mesh"]) == ("tables", ["mesh"])  # a folder
    with pytest.raises(SystemExit, match="2"):
        choose("simulation", ["--quick"])
    assert "scripts/bench/simulation {published,simulator}" in capsys.readouterr().err


@pytest.mark.parametrize(("value", "verdict", "status"), [(2, "met", 0), (2.5, "short", 1)])
def test_a_figure_that_misses_its_target_sets_the_exit_status(value, verdict, status, capsys):
    figures = Figures()
    figures.add("start", value, "s", "<=", 2)
    with pytest.raises(SystemExit) as end:
        figures.finish()
    assert end.value.code == status
    assert capsys.readouterr().out == f"figure start {value} s target <= 2 {verdict}\n"


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="benchmarks read the counters of Linux")
@pytest.mark.parametrize("name", [*SHORT, *soaked(sorted({*SUBJECT_OF} - {*SHORT}))])
def test_a_benchmark_runs_to_its_figures(name):
    command = [BENCH / SUBJECT_OF[name], name, "--smoke"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode == Unavailable.STATUS:
        pytest.skip(done.stderr.splitlines()[-1])
    assert done.returncode == 0, done.stderr[-4000:]
    if not done.stdout and "left out" in done.stderr:
        pytest.skip("all parts need data or packages")
    assert "Traceback" not in done.stderr  # as of a process that it has started
    assert re.fullmatch(r"figure .* not judged", done.stdout.splitlines()[-1])
