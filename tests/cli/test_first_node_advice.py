"""A first node says what it does with a doubtful column, and which command changes that."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.cli.node import command
from gossipfl.config import build_config
from gossipfl.data.dataset import check_trainable
from gossipfl.errors import ConfigError
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.tasks.reading import infer_schema, propose_schema, read

TOTAL = "energy seems to be a total, and is an input as it is: --increase energy uses"
SETTINGS = {"state": "first", "data": "log.csv", "target": "power"}


@pytest.fixture(autouse=True)
def log(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    rng = np.random.default_rng(0)
    lines = ["time,wind,energy,power\n"]
    energy = 1000.0
    for row, wind in enumerate(rng.uniform(3, 12, 400)):
        energy = 0.0 if row == 200 else energy + wind
        when = np.datetime64("2026-01-01T00:00") + np.timedelta64(10 * row, "m")
        lines.append(f"{when},{wind:.2f},{energy:.1f},{wind**2:.2f}\n")
    Path("log.csv").write_text("".join(lines))
    return Path("log.csv")


def test_a_total_that_has_restarted_is_no_input_in_silence(log):
    proposal = propose_schema(log, ("power",))
    assert proposal.schema.columns == ("wind", "energy")
    assert sum(hint.startswith(TOTAL) for hint in proposal.hints) == 1
    sentences = []
    open_alone(build_config(SETTINGS, "test"), sentences.append)
    assert sum(each.startswith(TOTAL) for each in sentences) == 1


@pytest.mark.parametrize(
    ("name", "cycle"),
    [
        ("hour", np.arange(24)),
        ("slot", 100 * (np.arange(96) // 4) + 15 * (np.arange(96) % 4)),
        ("count", np.arange(50)),
    ],
)
def test_a_fixed_cycle_is_no_total(log, name, cycle):
    step = np.timedelta64(86_400 // len(cycle), "s")
    times = np.datetime64("2026-01-01") + step * np.arange(1000)
    rows = zip(times, np.resize(cycle, 1000), np.arange(1000) % 7 / 3, strict=True)
    log.write_text(f"time,{name},power\n" + "".join(f"{a},{b},{c}\n" for a, b, c in rows))
    proposal = propose_schema(log, ("power",))
    assert name in proposal.schema.columns
    assert "total" not in str(proposal.hints)


def test_an_option_of_the_definition_names_its_command():
    with pytest.raises(ConfigError, match="then run `gossipfl cluster define --use-column"):
        command.main(["--use-column", "energy"], standalone_mode=False)


def test_a_column_that_the_owner_leaves_out_is_no_faulty_sensor(log):
    schema = infer_schema(log, "power")
    given = build_config(SETTINGS | {"without": ["energy"]}, "test").format
    rows = read(log, schema=schema, given=given)
    assert "constant here: energy" in check_trainable(rows)[-1]
    assert "constant" not in str(check_trainable(rows, optional=given.left_out_features(schema)))
