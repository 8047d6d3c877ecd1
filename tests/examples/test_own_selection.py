"""The selection of the guide runs in the simulator and on real processes, unchanged."""

import json
from pathlib import Path

import pytest

from tests.examples.conftest import EXAMPLES, Run
from tests.manual.pages import DOCS, blocks, typed_lines

GUIDE = DOCS / "guides/own-algorithm.md"


def command_with(text: str) -> str:
    (line,) = (each for each in typed_lines(GUIDE.read_text("utf-8")) if text in each)
    return line


def test_the_guide_shows_the_code_of_the_example() -> None:
    code = next(block.text for block in blocks(GUIDE) if block.language == "python")
    assert (EXAMPLES / "own_selection.py").read_text().endswith(code)


@pytest.mark.long
def test_the_guide_draws_its_figure(shell: Run, folder: Path) -> None:
    pytest.importorskip("matplotlib", reason="the plot needs gossipfl[plot]")
    shell(f"{command_with('gossipfl simulate 16')} --plot selection.svg --rounds 10")
    assert "<svg" in (folder / "selection.svg").read_text()


@pytest.mark.long
def test_eight_processes_are_within_3_points_of_the_simulation(shell: Run, folder: Path) -> None:
    shell(f"{command_with('gossipfl swarm 8')} --json swarm.json")
    swarm = json.loads((folder / "swarm.json").read_text())
    simulated = swarm["baselines"]["gossip"]
    assert simulated["experiment"]["selection"] == "own_selection.py:MostDifferent"
    real_score = sum(swarm["scores"]) / 8
    assert real_score > 0.9
    assert real_score == pytest.approx(sum(simulated["scores"]) / 8, abs=0.03)


@pytest.mark.long
def test_the_rule_of_the_guide_runs_in_both_places(shell: Run, folder: Path) -> None:
    *_, code = (block.text for block in blocks(GUIDE) if block.language == "python")
    (folder / "median.py").write_text(code)
    shell(f"{command_with('--scheme plain')} --rounds 30 --json simulated.json")
    shell(f"{command_with('gossipfl swarm 4')} --rounds 30 --json swarm.json")
    (simulated,) = json.loads((folder / "simulated.json").read_text())["runs"]
    assert min(simulated["scores"]) > 0.7
    assert min(json.loads((folder / "swarm.json").read_text())["scores"]) > 0.7
