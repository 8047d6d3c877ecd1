"""The table at the top of the page of conflicts, on clusters that a first node has made."""

from pathlib import Path

import pytest

from gossipfl.cli.support.devices import Devices
from gossipfl.config import build_config
from gossipfl.microcontrollers.gateway.suitability import obstacle_for_chips
from gossipfl.node.seeding import coordinator_opener
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.operator.places import find_cluster
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.observer import Observer
from tests.loopback.test_chip_in_first_cluster import write_rows

PAGE = Path(__file__).parents[2] / "docs/reference/conflicts.md"
TABLE = PAGE.read_text().split("\n\n")[2].splitlines()
HEADINGS, _, *ROWS = ([cell.strip() for cell in line.split("|")[1:-1]] for line in TABLE)
CELLS = [
    (row[0], heading, cell)
    for row in ROWS
    for heading, cell in zip(HEADINGS[1:], row[1:], strict=True)
    if cell
]
SETTINGS = {
    "classes or values": {"target": "power"},
    "anomaly detection": {"anomalies": True},
    "forecasts": {"target": "power", "ahead": 24},
    "secure aggregation": {"target": "power", "secure_aggregation": True},
    "differential privacy": {"target": "power", "privacy": "epsilon=3"},
}
FLAGS = {
    "secure aggregation": ("--secure-aggregation",),
    "differential privacy": ("--privacy", "epsilon=3,alone"),
}
DEFINE = "cluster", "define", "--yes", "--now", "--like", "rows.csv"


def test_the_whole_table_is_found():
    assert {row for row, _, _ in CELLS} == SETTINGS.keys()
    assert len(CELLS) >= 18


@pytest.mark.parametrize(("row", "column", "cell"), CELLS)
def test_a_cell_says_what_happens(run, ok, monkeypatch, row, column, cell):
    monkeypatch.setattr(Devices, "deliver", lambda *_: [])
    write_rows(Path("rows.csv"), "power", 1)
    config = build_config({"state": "first", "data": "rows.csv", **SETTINGS[row]}, "test")
    open_alone(config)
    operator = Operator(find_cluster(None))
    for name in ("second", "third"):
        operator.admit(name, DeviceKey.generate().public, ("peer",))
    if column in FLAGS:
        status, *_ = run(*DEFINE, *FLAGS[column])
        works = status == 0 and FLAGS[column][0][2:] in operator.manifest.protection.measures
    elif column == "a seed":
        job = coordinator_opener(CoordinatorSettings())(config, operator.manifest, b"", Observer())
        works = job.coordinator is not None
    else:
        works = not obstacle_for_chips(operator.manifest)
    assert works == cell.startswith("yes")
    if cell.startswith("only with"):
        ok(*DEFINE, "--standardise", "none")
        assert not obstacle_for_chips(operator.manifest)
