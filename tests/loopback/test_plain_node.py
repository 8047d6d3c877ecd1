"""A real node loads only the code that it uses."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import numpy as np
import pytest

from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.runtime.status_socket import ask
from tests.loopback.test_processes import FAST, MANIFEST, directory, until, write_data

__all__ = ["directory"]

UNUSED: Final = (
    *("api", "lab", "adapters", "microcontrollers", "operator.viewer", "exports.formats"),
    *("node.additions", "node.joining", "node.checks"),
    *("monitoring.teaching", "monitoring.page", "monitoring.home_assistant"),
    *("monitoring.viewing", "monitoring.vitals_report", "monitoring.disclosing"),
    *("jobs.rollouts.release_track", "cluster.releases.distribution", "cluster.releases.rollout"),
    *("sources.live", "sources.mqtt", "runtime.mqtt", "gossip.groups"),
    *("tasks.anomaly_detection.online", "tasks.forecasting", "tasks.reinforcement"),
    *("data.schema_inference", "data.datasets", "data.pictures"),
    *("runtime.state.migrations.steps", "runtime.state.migrations.manifests"),
)
# A table can get new rows, so its node also watches for their silence.
ONLY_FOR_TABLES: Final = (
    *("data.readers.text", "data.records", "data.resampling.grid"),
    *("monitoring.alarms", "fleet.alarm_rules", "fleet.delivery"),
)


def loaded(member: Member, names: tuple[str, ...]) -> set[str]:
    """Those of these folders and files that its process has imported so far."""
    modules = re.findall(r"^import 'gossipfl\.([\w.]+)'", member.errors.read_text(), re.MULTILINE)
    return set(modules) & set(names)


def write_table(folder: Path) -> Path:
    path = folder / "readings.csv"
    with np.load(write_data(folder, 1)) as arrays:
        rows = np.column_stack([arrays["X"], arrays["y"]])
    np.savetxt(path, rows, "%g", ",", header="a,b,c,y", comments="")
    return path


async def test_plain_nodes_load_no_optional_part_until_it_is_needed(directory):
    files = write_data(directory, 0), write_table(directory)
    swarm = Swarm(directory, MANIFEST, from_files(files))
    swarm.link_by_peers(view=2)
    with_arrays, with_table = swarm.members
    for member in swarm.members:
        member.variables = {"PYTHONVERBOSE": "1"}
    async with swarm.running(*FAST):
        await until(lambda answers: all(x["exchanges"] >= 3 for x in answers), *swarm.members)
        assert not loaded(with_arrays, UNUSED + ONLY_FOR_TABLES)
        assert loaded(with_table, UNUSED + ONLY_FOR_TABLES) == set(ONLY_FOR_TABLES)

        assert (await with_arrays.ask("labels"))["labels"] == []
        assert loaded(with_arrays, UNUSED) == {"monitoring.teaching"}
        for member in swarm.members:
            assert (await ask(member.socket, "order", payload="maintenance"))["done"]


def test_the_names_are_those_of_folders_and_files():
    package = Path(__file__).parents[2] / "gossipfl"
    paths = [package.joinpath(*name.split(".")) for name in UNUSED]
    assert not [path for path in paths if not (path.is_dir() or path.with_suffix(".py").exists())]


@pytest.mark.long
def test_a_node_beside_the_key_does_not_load_what_defines_models():
    program = (
        "import sys, gossipfl.node.device, gossipfl.operator.duties\n"
        "print('gossipfl.tasks.manifests' in sys.modules)"
    )
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "False\n"
