"""The manual's figures are those that the benchmarks have recorded.

Tables are generated: see scripts/bench/common/tables.py.
A sentence links a number to its entry: `[0.93](figures.json "fallback seed-wall-over-flower")`. One
number is the mean of the entry's values, and "0.2 to 0.3" gives their range.
"""

import json
import re
from pathlib import Path
from statistics import fmean
from typing import Final

import pytest

from scripts.bench.commands import SUBJECT_OF
from scripts.bench.common import record
from scripts.bench.common.record import PUBLISHED, Measured
from scripts.bench.common.tables import Table, TableError, read_tables, with_tables

pytestmark = pytest.mark.smoke
RECORDED: Final = json.loads(PUBLISHED.read_text())
FIGURE: Final = re.compile(r'\[([^\]]+)\]\(figures\.json "([^"]+)"\)')
NUMBER: Final = re.compile(r"(?:(?<!\w)-)?\d+(?:\.\d+)?")
PAGES: Final = sorted(PUBLISHED.parent.glob("*.md"))
TABLES: Final = read_tables()
SHOWN: Final = [
    pytest.param(text, name, id=f"{page.name}: {name}")
    for page in PAGES
    for text, name in FIGURE.findall(page.read_text())
]


EXAMPLE: Final = {
    "mesh sent": {"values": [1200, 1800], "runs": 2, "command": "bench mesh"},
    "idle probes": {"values": [0.25], "runs": 1, "command": "bench idle"},
}
MARKED: Final = "Finding.\n\n<!-- table costs -->\nformer\n<!-- end -->\n\nMethod.\n"


def figures_in(line: str, page: Path) -> list[str]:
    """The names of the recorded figures in a line of this page: a sentence, or a table's row."""
    names = [name for _, name in FIGURE.findall(line)]
    for table in TABLES.get(page, {}).values():
        for row in table.rows:
            if table.fill(row, RECORDED) == line:
                names += table.figures(row)
    return names


def rounds_to(value: float, number: str) -> bool:
    return float(f"{value:.{len(number.partition('.')[2])}f}") == float(number)


def states(text: str, values: list[float], unit: str) -> bool:
    """Whether the text has the mean of the values, or their range. Bytes may be shown as kB."""
    scale = 1000 if unit == "bytes" and text.endswith("kB") else 1
    numbers = NUMBER.findall(text.replace(",", ""))
    wanted = (min(values), max(values)) if " to " in text else (fmean(values),)
    return len(numbers) == len(wanted) and all(
        rounds_to(value / scale, number) for value, number in zip(wanted, numbers, strict=True)
    )


@pytest.mark.parametrize(("text", "name"), SHOWN)
def test_a_figure_is_the_recorded_one(text, name):
    entry = RECORDED[name]
    assert states(text, entry["values"], entry["unit"]), f"{entry['command']} gave {entry}"


@pytest.mark.parametrize("page", sorted({*PAGES, *TABLES}), ids=lambda page: page.name)
def test_the_tables_of_a_page_are_those_of_the_record(page):
    text = page.read_text("utf-8")
    assert text == with_tables(text, TABLES.get(page, {}), RECORDED), "run scripts/reference"
    linked = [line for line in text.splitlines() if line.startswith("|") and FIGURE.search(line)]
    assert not linked, "declare this table in tables.toml"


def test_a_table_has_plain_numbers_and_names_its_commands_and_runs():
    rows = [
        "| mean | range | other |",
        "| {sent:.1f:kilo} kB | {sent:,.0f:range} | {idle probes:.2f} |",
    ]
    assert with_tables(MARKED, {"costs": Table("mesh", rows)}, EXAMPLE).split("\n\n") == [
        "Finding.",
        "<!-- table costs -->",
        "| mean | range | other |\n| --- | --- | --- |\n| 1.5 kB | 1,200 to 1,800 | 0.25 |",
        "Each figure is from 1 to 2 runs or random seeds of `bench mesh` or `bench idle`.",
        "<!-- end -->",
        "Method.\n",
    ]


@pytest.mark.parametrize(
    ("name", "cell", "message"),
    [
        ("costs", "{lost:.0f}", "not recorded: mesh lost"),
        ("other", "{sent:.0f}", "marks the tables"),
        ("costs", "{sent:.0f:mean}", "no valid field"),
    ],
)
def test_a_table_that_cannot_be_written_is_refused(name, cell, message):
    table = Table("mesh", ["| bytes |", f"| {cell} |"])
    with pytest.raises(TableError, match=message):
        with_tables(MARKED, {name: table}, EXAMPLE)


def test_each_link_to_a_recorded_figure_is_compared():
    pages = PUBLISHED.parents[1].rglob("*.md")
    assert len(SHOWN) == sum(page.read_text().count('figures.json "') for page in pages)


def test_a_figure_that_differs_from_the_record_is_found():
    values = [0.201, 0.226, 0.218]
    assert all(states(text, values, "MB") for text in ("0.20 to 0.23 MB", "0.215", "0.2"))
    assert not any(states(text, values, "MB") for text in ("0.16 to 0.19 MB", "0.23", "-0.2", "MB"))
    assert states("14.5 kB", [14_512], "bytes")


def test_recorded_figures_are_of_todays_benchmarks():
    assert {name.split()[0] for name in RECORDED} <= set(SUBJECT_OF)


def test_the_same_random_seeds_again_are_no_further_runs(tmp_path):
    path = tmp_path / "figures.json"
    for _ in range(2):
        figures = {"ratio": Measured([0.8, 0.9], "x", 2)}
        record.record(path, ["scripts/bench/fleets"], figures, replaces=True)
    assert json.loads(path.read_text())["fleets ratio"]["runs"] == 2


def test_runs_accumulate_until_the_code_or_the_command_changes(tmp_path, monkeypatch):
    path = tmp_path / "figures.json"

    def run(value: float, *options: str) -> dict:
        figures = {"bytes": Measured([value], "MB", 2), "lost": Measured([float("nan")], "", 1)}
        record.record(path, ["scripts/bench/traffic mesh", *options], figures)
        entries = json.loads(path.read_text())
        assert list(entries) == ["mesh bytes"]
        return entries["mesh bytes"]

    monkeypatch.setattr(record, "code_hash", lambda: "before")
    run(1, str(tmp_path))
    entry = run(2, str(tmp_path))
    assert (entry["values"], entry["runs"]) == ([1, 2], 4)
    assert entry["command"] == "scripts/bench/traffic mesh FOLDER"
    assert entry["processor"].endswith(" cores")
    assert run(3, "--quick")["values"] == [3]
    monkeypatch.setattr(record, "code_hash", lambda: "after")
    assert run(4, "--quick")["values"] == [4]
