"""All commands and a node find the same in a damaged file."""

import re
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.api.simulate import prepare
from gossipfl.cli import data_show, evaluate, predict, train
from gossipfl.cli.status import describe_quality
from gossipfl.common.options import read_options
from gossipfl.data.quality.finding import POLICY, Cause
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.learning.own.training import FIRST_ROUND
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.manifests import make_manifest
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.unlike import problems

HEAT = read_options(TrainSpec, {"target": "heat"})
ROWS = 500
# The cells that are damaged and how, what all say, and the rows that they leave out and limit.
FAULTS = {
    "none": (np.s_[:0], lambda x: x, "", 0, 0),
    "zeros": (np.s_[50::50, 2], lambda _: 0, "in which the inputs do not explain heat", 0, 9),
    "stuck meter": (np.s_[200:300, 2], lambda _: 0, "in which heat is nonsense", 100, 0),
    "broken meter": (np.s_[400:, 2], lambda x: x % 1 * 6e4, "in which heat is nonsense", 100, 0),
    "input unit": (np.s_[:250, 1], lambda x: x / 1000, "before flow changes by a factor", 250, 0),
    "target unit": (np.s_[:250, 2], lambda x: x / 1000, "before heat changes by a factor", 250, 0),
    "once stuck": (np.s_[200:300, 0], lambda x: x[0], "in which outside was stuck", 100, 0),
    "stuck sensor": (np.s_[400:, 1], lambda _: 2, "flow has not changed for 100 rows", 0, 0),
}


def write(path: Path, cells=np.s_[:0], damage=lambda x: x) -> str:
    rng = np.random.default_rng([*path.name.encode()])
    inputs = rng.uniform((-10, 1), (15, 3), (ROWS, 2))
    table = np.c_[inputs, 200 + inputs @ (-8, 3) + rng.normal(0, 3, ROWS)]
    table[cells] = damage(table[cells])
    path.parent.mkdir(exist_ok=True)
    np.savetxt(path, table, "%.6g", ",", header="outside,flow,heat", comments="")
    return str(path)


def append(log: str, other: str) -> None:
    with Path(log).open("a") as file:
        file.write(Path(other).read_text().partition("\n")[2])


def run(module, *arguments: str) -> str:
    result = CliRunner().invoke(module.command, arguments, catch_exceptions=False)
    assert result.exit_code == 0
    return " ".join(result.output.split())


def test_each_cause_has_a_policy():
    assert POLICY.keys() == set(Cause)


@pytest.mark.long
@pytest.mark.parametrize("fault", FAULTS)
async def test_all_commands_and_a_node_agree(tmp_path, monkeypatch, capsys, autojump_clock, fault):
    cells, damage, phrase, left_out, limited = FAULTS[fault]
    sound = write(tmp_path / "logs/a.csv")
    log = write(tmp_path / "logs/b.csv", cells, damage)
    model = str(tmp_path / "b.model")
    fleet = read_fleet(tmp_path / "logs", None, HEAT)
    said = {
        "show": run(data_show, log, "--target", "heat"),
        "train": run(train, log, "--target", "heat", "--models", "1", "--output", model),
        "evaluate": run(evaluate, log, "--model", model),
        "compare": " ".join(fleet.notes),
    }
    _, simulated, _ = prepare(log, 2, target="heat", held_back=0)
    assert len(simulated.train) == ROWS - left_out
    assert (simulated.train.targets != simulated.test.targets).sum() == limited
    said["simulate a file"] = capsys.readouterr().err
    prepare(tmp_path / "logs", 2, target="heat", partition="by-group")
    if left_out + limited:
        said["simulate devices"] = capsys.readouterr().err
    for text in said.values():
        assert phrase in text
        counts = re.findall(r"training (?:leaves out|limits) (\d+)", text)
        assert sum(map(int, counts)) == left_out + limited
    assert len(fleet.holdouts["b"].earlier) + len(fleet.holdouts["b"].later) == ROWS - left_out
    assert (fleet.holdouts["b"].later.targets == 0).any() == (fault == "zeros")
    assert ("without them" in said["evaluate"]) == bool(left_out + limited)
    assert (
        float(re.search(r"squared error ([\d.]+)", run(evaluate, sound, "--model", model))[1]) < 4.5
    )
    assert ("250 rows before" in run(predict, log, "--model", model)) == (fault == "input unit")

    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    node = cluster.found_by("b", data=log, target="heat")
    async with cluster.open():
        await until(lambda: node.status()["error"] or node.status()["is_held"], within_s=60)
        job = (await node.agent.status()).job
        assert (job.rows_left_out, job.rows_limited) == (left_out, limited)
        assert job.is_held == (fault in ("broken meter", "input unit"))
        assert len(problems(node)) == (job.is_held or fault == "stuck sensor")
        if not job.is_held:
            assert phrase in str([*problems(node), *node.found("data.warning")])
            assert ("faulty rows" in describe_quality(job, {})) == bool(left_out + limited)
        write(Path(log))
        await until(lambda: not problems(node), within_s=120)


def test_compare_names_another_unit_than_that_of_the_first_device(tmp_path):
    write(tmp_path / "a.csv")
    write(tmp_path / "b.csv", np.s_[:, 0], lambda x: 3.6 * x)
    assert "b: outside is 3." in str(read_fleet(tmp_path, None, HEAT).notes)


def test_a_device_in_other_units_teaches_nothing_as_on_its_node(tmp_path, capsys):
    write(tmp_path / "a.csv")
    write(tmp_path / "b.csv", np.s_[:, 1], lambda x: 1000 * x)
    write(tmp_path / "c.csv")
    fleet = read_fleet(tmp_path, None, HEAT)
    assert [*fleet.holdouts] == ["a", "c"]
    assert "would pause" in fleet.left_out["b"]
    for nodes, note in ((2, "b is left out"), (3, "only because 3 devices are needed")):
        _, rows, _ = prepare(tmp_path, nodes, target="heat", partition="by-group", held_back=0)
        assert len(rows.train) == nodes * ROWS
        assert note in capsys.readouterr().err
    confirmed = read_options(TrainSpec, {"target": "heat", "unit": {"flow": "1"}})
    assert not read_fleet(tmp_path, None, confirmed).left_out


@pytest.mark.parametrize("fault", ["broken meter", "stuck meter", "input unit", "target unit"])
def test_rows_that_are_left_out_set_no_scale(tmp_path, fault):
    log = Path(write(tmp_path / "b.csv", *FAULTS[fault][:2]))
    spec = read_options(TrainSpec, {"target": "heat", "standardise": "example"})
    schema = make_manifest("hall", spec, like=log).schema
    assert schema.target_scale[0] == pytest.approx((186, 58), rel=0.1)
    assert schema.input_scale[1] == pytest.approx((2, 0.58), rel=0.1)


@pytest.mark.long
async def test_the_shown_error_counts_limited_values(tmp_path, monkeypatch, autojump_clock):
    """100 more in one row of twenty make an error of 22. The other rows have 3."""
    log = write(tmp_path / "b.csv", np.s_[7::20, 2], lambda x: x + 100)
    said = run(train, log, "--target", "heat", "--models", "1", "--validation", "0.3")
    assert "training limits 25 rows" in said
    for phrase in ("validation error", "a linear model gives"):
        assert 14 < float(re.search(rf"{phrase} ([\d.]+)", said)[1]) < 30

    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    node = cluster.found_by("b", data=log, target="heat")
    async with cluster.open():
        await until(lambda: node.status()["rounds"] > 2 * FIRST_ROUND, within_s=3600)
        assert min(each["error"] for each in node.found("round")) > 14
        assert node.status()["error"] < 35
        append(log, write(tmp_path / "c.csv", np.s_[7::20, 2], lambda x: x + 100))
        await until(lambda: node.status()["basis"] in ("last", "recent"), within_s=3600)
        assert 14 < node.status()["error"] < 30
        assert not problems(node)


@pytest.mark.parametrize("nodes", [None, 3])
@pytest.mark.parametrize(
    ("cells", "damage"),
    [(np.s_[:, 2], lambda x: x % 1 * 6e4), (np.s_[:, 1], lambda x: 1000 * x)],
    ids=["nonsense", "unit"],
)
def test_a_simulation_loses_no_node_to_the_screen(tmp_path, capsys, nodes, cells, damage):
    write(tmp_path / "a.csv")
    write(tmp_path / "b.csv", cells, damage)
    write(tmp_path / "c.csv")
    _, rows, _ = prepare(tmp_path, nodes, target="heat", partition="by-group", held_back=0)
    assert len(np.unique(rows.groups)) == 3
    assert "it trains here only because 3 devices are needed" in capsys.readouterr().err


@pytest.mark.long
async def test_the_node_of_an_older_machine_teaches(tmp_path, monkeypatch, autojump_clock):
    """Its readings hardly tell its wear, of which the first machine has seen little."""

    def log(name, days):
        rng = np.random.default_rng(days)
        inputs = rng.normal(5, 1, (days, 3))
        play = np.arange(days) / 50 + rng.normal(0, 0.02, days)
        path = tmp_path / f"{name}.csv"
        np.savetxt(path, np.c_[inputs, play], "%.4g", ",", header="a,b,c,play", comments="")
        return str(path)

    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    young = cluster.found_by("young", data=log("young", 60), target="play")
    young.is_first = False  # so no definition widens the scale
    old = cluster.admit("old", data=log("old", 900))
    async with cluster.open():
        await until(lambda: old.device.agent and old.status()["rounds"] > 40, within_s=1000)
        job = (await old.agent.status()).job
        assert (job.is_held, job.rows_left_out) == (False, 0)
