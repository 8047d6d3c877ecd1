"""Examples that need one process learn what they claim."""

import re
from pathlib import Path

import pytest

from tests.examples.conftest import Run
from tests.examples.printed import after, percentages

# Prints which of two packages have run on the thread of the example's event loop.
WATCHED = """
import asyncio, runpy, sys
from gossipfl import Node

packages = set()

def note(frame, event, argument):
    module = frame.f_globals.get("__name__", "")
    if asyncio._get_running_loop():
        packages.add(module.partition(".")[0])

sys.setprofile(note)
runpy.run_path("thermostat_asyncio.py")
sys.setprofile(None)
print("in the loop:", *sorted(packages & {"asyncio", "gossipfl"}))
"""


@pytest.mark.long
def test_a_messy_file_is_learnt_and_a_later_one_predicted(run: Run, folder: Path) -> None:
    output = run("python sensor_file.py")
    assert percentages(after(output, "later.csv:"))[0] > 85
    assert after(output, "now:").strip() == "open"
    assert (folder / "window.model").exists()


@pytest.mark.long
def test_a_node_learns_inside_an_asyncio_program(run: Run) -> None:
    degrees, _ = after(
        run("python thermostat_asyncio.py"), "At 0 °C outside, the setpoint is"
    ).split()
    assert 20 <= float(degrees) <= 22


@pytest.mark.long
def test_no_code_of_the_node_runs_in_the_loop_of_that_program(shell: Run, folder: Path) -> None:
    (folder / "watched.py").write_text(WATCHED)
    assert "in the loop: asyncio\n" in shell("python watched.py")


@pytest.mark.long
def test_a_history_of_home_assistant_predicts_a_setpoint(run: Run) -> None:
    _, degrees = run("sh home-assistant.sh").splitlines()[-1].split(",")
    assert 14 < float(degrees) < 25


def test_compressed_updates_learn_as_much_with_fewer_bytes(run: Run, folder: Path) -> None:
    pytest.importorskip("matplotlib", reason="the plot needs gossipfl[plot]")
    output = run("python simulation.py")
    compressed, whole = (after(output, name) for name in ("compressed", "whole models"))
    assert percentages(compressed)[0] >= percentages(whole)[0]
    assert kilobytes(compressed) < 0.05 * kilobytes(whole)
    assert "<svg" in (folder / "simulation.svg").read_text()


def kilobytes(line: str) -> int:
    (number,) = re.findall(r"([\d,]+) kB", line)
    return int(number.replace(",", ""))


@pytest.mark.long
def test_a_bridge_between_two_houses_helps(run: Run) -> None:
    output = run("python own_topology.py")
    apart, one, three = (
        percentages(after(output, name))[0] for name in ("no bridge", "one bridge", "three bridges")
    )
    assert apart + 5 < min(one, three)


@pytest.mark.long
def test_an_own_rule_withstands_an_own_attack(run: Run) -> None:
    output = run("python own_rule.py")
    (_, mean), (_, nearest) = (percentages(after(output, name)) for name in ("mean", "nearest"))
    assert mean < 50
    assert nearest > 60


@pytest.mark.long
def test_an_own_algorithm_is_compared_with_others(run: Run, folder: Path) -> None:
    pytest.importorskip("matplotlib", reason="the chart needs gossipfl[plot]")
    output = run("python own_algorithm.py")
    whole, tracking = (
        percentages(after(output, f"mean baseline {name}")) for name in ("dpsgd", "Tracking")
    )
    assert tracking[0] > whole[0]
    assert (folder / "own_algorithm.pdf").read_bytes().startswith(b"%PDF")
    assert "Tracking" in (folder / "own_algorithm.tex").read_text()


@pytest.mark.long
def test_rooms_learn_when_to_heat(run: Run, folder: Path) -> None:
    output = run("python heater.py")
    first, last = map(int, re.findall(r"-?\d+", after(output, "Return of a day:")))
    assert first / 3 < last < 0
    assert after(output, "17 °C inside").endswith("heater on")
    assert after(output, "23 °C inside").endswith("heater off")
    assert len((folder / "heater.py").read_text().splitlines()) <= 60


def test_the_examples_import_only_documented_names():
    root = Path(__file__).parents[2]
    manual = " ".join(page.read_text() for page in (root / "docs").rglob("*.md"))
    sources = [*root.glob("examples/**/*.py"), *root.glob("examples/*.sh")]
    pattern = r"from (gossipfl\.[\w.]+) import (\([^)]*\)|.*)"
    imports = [found for path in sources for found in re.findall(pattern, path.read_text())]
    assert imports
    for module, names in imports:
        assert module in manual
        for name in re.findall(r"\w+", names):
            assert re.search(rf"\b{name}\b", manual), f"{module}.{name}"
