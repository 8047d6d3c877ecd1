"""Commands load only what they use, on the devices of README's cluster."""

import re
import subprocess
import sys
from typing import Final

import pytest

from tests.loopback.computers import LOCAL, Computer, until
from tests.loopback.test_chip_in_first_cluster import write_rows

# The most modules of gossipfl. Those of libraries vary with their versions.
# The limits catch the import of a further subsystem. Keep them a fifth above the counts, and raise
# them if files were only split.
MOST: Final = {"--help": 19, "status": 165, "cluster invite": 140}
NODE_MOST: Final = 860
VERBOSE: Final = sys.executable, "-v", "-m", "gossipfl"


def modules_in(output: str) -> set[str]:
    return set(re.findall(r"^import '([\w.]+)'", output, re.MULTILINE))


def count_own(modules: set[str]) -> int:
    return sum(name.startswith("gossipfl") for name in modules)


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    computer = Computer(tmp_path_factory.mktemp("loaded") / "first")
    write_rows(computer.home / "rows.csv", "power", 0)
    with computer.serving("node", "--data", "rows.csv", "--target", "power") as wait_for:
        wait_for("training.started")
        until(lambda: "the device's own model" in computer.run("status"))
        yield computer


@pytest.mark.parametrize("command", MOST)
def test_a_command_that_only_shows_or_asks_loads_neither_numpy_nor_the_engine(first, command):
    done = subprocess.run(
        [*VERBOSE, *command.split()],
        env=first.variables,
        capture_output=True,
        text=True,
        check=True,
    )
    modules = modules_in(done.stderr)
    assert not modules & {"numpy", "gossipfl.kernels"}
    assert 0 < count_own(modules) <= MOST[command]


@pytest.mark.parametrize(
    "command", ["cluster", "journal", "node", "predict", "seed", "service", "simulate", "train"]
)
def test_the_help_of_a_command_does_not_load_numpy(command):
    done = subprocess.run([*VERBOSE, command, "-h"], capture_output=True, text=True, check=True)
    assert modules_in(done.stderr) & {"click", "numpy"} == {"click"}


def test_an_invited_node_loads_a_bounded_number_of_modules(first, tmp_path):
    invited = Computer(tmp_path / "invited")
    write_rows(invited.home / "rows.csv", "power", 1)
    node = "node", "--data", "rows.csv", "--join", first.run("cluster", "invite").strip()
    with invited.running("node", *VERBOSE, *node, *LOCAL, "--events", "json") as log:
        until(lambda: "exchange.first" in log.read_text())
    modules = modules_in(log.read_text())
    assert not modules & {"numba", "rich", "zeroconf", "difflib", "fractions", "tomllib"}
    assert 0 < count_own(modules) <= NODE_MOST


def test_showing_a_file_loads_neither_models_nor_the_json_parser(tmp_path):
    write_rows(tmp_path / "rows.csv", "power", 0)
    command = [*VERBOSE, "data", "show", tmp_path / "rows.csv", "--target", "power"]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert not modules_in(done.stderr) & {"gossipfl.cluster.manifest", "numba", "orjson"}
