"""The classes of the guide run in the simulator and on real processes, unchanged."""

import json
from pathlib import Path

import numpy as np
import pytest

import gossipfl
from gossipfl.plugins.checks import check_rule
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.coordinator.coordinator import Coordinator
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from tests.examples.conftest import EXAMPLES, Run
from tests.manual.pages import DOCS, blocks, typed_lines

GUIDE = DOCS / "guides/experiments.md"
SECTION = GUIDE.read_text("utf-8").partition("## Your own gossip algorithm")[2]


def command_with(text: str) -> str:
    (line,) = (each for each in typed_lines(SECTION) if text in each)
    return line


def write_class(name: str, folder: Path) -> str:
    """Save this class of the guide as a reader does. Returns FILE.py:Class."""
    (code,) = (block.text for block in blocks(GUIDE) if f"class {name}(" in block.text)
    path = folder / f"{name.lower()}.py"
    path.write_text(code)
    return f"{path}:{name}"


def test_the_guide_shows_the_code_of_the_example() -> None:
    code = next(block.text for block in blocks(GUIDE) if block.language == "python")
    example = (EXAMPLES / "own_selection.py").read_text()
    assert "".join(example.split()).endswith("".join(code.split()))  # the guide has shorter lines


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
    write_class("Median", folder)
    shell(f"{command_with('--scheme plain')} --rounds 30 --json simulated.json")
    shell(f"{command_with('swarm 4 --data watch --rule')} --rounds 30 --json swarm.json")
    (simulated,) = json.loads((folder / "simulated.json").read_text())["runs"]
    assert min(simulated["scores"]) > 0.7
    assert min(json.loads((folder / "swarm.json").read_text())["scores"]) > 0.7


def test_the_momentum_of_the_guide_follows_the_formula_on_a_seed(tmp_path: Path) -> None:
    """Step t is the sum over all rounds s up to t of 0.9 ** (t - s) times their mean update."""
    rule = write_class("Momentum", tmp_path)
    check_rule(rule)
    rng = np.random.default_rng(0)
    seed = Coordinator(CoordinatorSettings(rule=rule), 5, rng)
    samples = {b"small": 10, b"large": 30}
    for client, rows in samples.items():
        seed.join(client, rows)
    updates = rng.normal(size=(6, 2, 5)).astype(np.float32)
    means = np.average(updates, axis=1, weights=[10, 30])
    for t, of_round in enumerate(updates):
        for (client, rows), update in zip(samples.items(), of_round, strict=True):
            seed.add_update(client, t + 1, rows, Delta(np.arange(5, dtype="i4"), update, 5), t)
        expected = sum(0.9 ** (t - s) * means[s] for s in range(t + 1))
        np.testing.assert_allclose(seed.close().step, expected, atol=1e-6)


def test_the_momentum_of_the_guide_follows_the_formula_in_a_simulation(tmp_path: Path) -> None:
    earlier = []

    def heavy_ball(own, models, weights):
        """The same formula without a velocity: the mean, plus 0.9 times the last step."""
        earlier.append(own)
        return weights @ models + 0.9 * (own - earlier[-2:][0])

    points = np.random.default_rng(0).normal(size=(400, 2))
    rows = points, (points[:, 0] > points[:, 1]).astype(int)

    def probabilities(rule) -> np.ndarray:
        run = gossipfl.simulate(rows, 4, rounds=10, linear=True, baseline="fedavg", rule=rule)
        return run.shared_models[0].probabilities(points)

    momentum = probabilities(write_class("Momentum", tmp_path))
    assert momentum == pytest.approx(probabilities(heavy_ball), abs=1e-4)
    assert momentum != pytest.approx(probabilities("mean"), abs=0.05)


@pytest.mark.long
def test_the_momentum_of_the_guide_learns_in_both_places(shell: Run, folder: Path) -> None:
    write_class("Momentum", folder)
    shell(f"{command_with('--baseline fedavg')} --rounds 30 --json simulated.json")
    shell(f"{command_with('--with-seed')} --rounds 30 --json swarm.json")
    (simulated,) = json.loads((folder / "simulated.json").read_text())["runs"]
    assert min(simulated["scores"]) > 0.7
    assert min(json.loads((folder / "swarm.json").read_text())["scores"]) > 0.7
