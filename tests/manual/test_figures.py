"""The manual's figures are those that the benchmarks have recorded.

A page links a number to its entry: `[0.93](figures.json "fallback seed-wall-over-flower")`. One
number is the mean of the entry's values, and "0.2 to 0.3" gives their range.
"""

import json
import re
from statistics import fmean
from typing import Final

import pytest

from scripts.bench.commands import SUBJECT_OF
from scripts.bench.common import record
from scripts.bench.common.record import PUBLISHED, Measured

pytestmark = pytest.mark.smoke
RECORDED: Final = json.loads(PUBLISHED.read_text())
FIGURE: Final = re.compile(r'\[([^\]]+)\]\(figures\.json "([^"]+)"\)')
NUMBER: Final = re.compile(r"(?:(?<!\w)-)?\d+(?:\.\d+)?")
SHOWN: Final = [
    pytest.param(text, name, id=f"{page.name}: {name}")
    for page in sorted(PUBLISHED.parent.glob("*.md"))
    for text, name in FIGURE.findall(page.read_text())
]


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
