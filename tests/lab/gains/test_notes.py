"""Each command that learns from files names what it leaves out or converts."""

import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.cli import compare, simulate, train


def write_rooms(folder):
    rng = np.random.default_rng(0)
    folder.mkdir()
    for name, unit, factor, shift in (("north", "°C", 1, 0), ("south", "°F", 1.8, 32)):
        lines = [f"air [{unit}],site,power"]
        for row, air in enumerate(rng.uniform(5, 25, 100)):
            power = f"{air + rng.normal():.2f}" if row % 10 else ""
            lines.append(f"{air * factor + shift:.2f},hall,{power}")
        (folder / f"{name}.csv").write_text("\n".join([*lines, ""]), "utf-8")
    return str(folder)


@pytest.mark.parametrize(
    "command",
    [
        ("train", "--epochs", "1"),
        ("simulate", "--rounds", "1", "--data"),
        ("simulate", "2", "--partition", "iid", "--rounds", "1", "--data"),
        pytest.param(("compare", "--rounds", "1"), marks=pytest.mark.long),
    ],
    ids=" ".join,
)
def test_a_command_names_the_columns_rows_and_units_that_it_changes(tmp_path, command):
    name, *options = command
    module = {"train": train, "simulate": simulate, "compare": compare}[name]
    arguments = [*options, write_rooms(tmp_path / "rooms"), "--target", "power"]
    result = CliRunner().invoke(module.command, arguments)
    assert result.exit_code == 0, result.output
    assert "the model leaves out site: always the same" in result.stderr
    assert "rows without power left out" in result.stderr
    assert "converted from °F to °C" in result.stderr
