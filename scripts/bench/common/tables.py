"""Writes the tables of recorded figures into the pages of docs/measurements.

tables.toml in that folder declares them, and describes its own syntax. A page has each table
between `<!-- table NAME -->` and `<!-- end -->`. `scripts/reference` runs this module.
"""

import json
import re
import sys
import tomllib
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any, Final

from attrs import frozen

from scripts.bench.common.record import PUBLISHED

DECLARED: Final = PUBLISHED.with_name("tables.toml")
BLOCK: Final = re.compile(r"^<!-- table (?P<name>\S+) -->$.*?^<!-- end -->$", re.M | re.S)
FIELD: Final = re.compile(r"\{(?P<name>[^{}:]+):(?P<format>[^{}:]+)(?::(?P<form>range|kilo))?\}")
# The entries of figures.json, by "BENCHMARK NAME".
Recorded = Mapping[str, Mapping[str, Any]]


class TableError(Exception):
    """A page has a table that is not declared well, or that names an unrecorded figure."""


@frozen
class Table:
    """rows: lines of Markdown with fields. The first is the header."""

    benchmark: str
    rows: Sequence[str]

    def figures(self, row: str) -> list[str]:
        """The keys of a row's figures in figures.json."""
        return [self._key(field) for field in FIELD.finditer(row)]

    def fill(self, row: str, recorded: Recorded) -> str:
        return FIELD.sub(partial(self._number, recorded), row)

    def render(self, recorded: Recorded) -> str:
        """The table, and a paragraph with its origin. Raises TableError."""
        keys = [key for row in self.rows for key in self.figures(row)]
        missing = [key for key in keys if key not in recorded]
        if missing:
            raise TableError(f"not recorded: {', '.join(missing)}")
        header, *body = (self.fill(row, recorded) for row in self.rows)
        for row in body:
            if "{" in row:
                raise TableError(f"no valid field: {row}")
        columns = header.count("|") - 1
        rule = "|" + " --- |" * columns
        origin = describe_origin([recorded[key] for key in keys])
        return "\n".join([header, rule, *body, "", origin])

    def _key(self, field: re.Match[str]) -> str:
        name = field["name"]
        return name if " " in name else f"{self.benchmark} {name}"

    def _number(self, recorded: Recorded, field: re.Match[str]) -> str:
        values = recorded[self._key(field)]["values"]
        style = field["format"]
        if field["form"] == "range":
            return f"{min(values):{style}} to {max(values):{style}}"
        scale = 1000 if field["form"] == "kilo" else 1
        return f"{fmean(values) / scale:{style}}"


def describe_origin(entries: Sequence[Mapping[str, Any]]) -> str:
    """A sentence with the commands of these figures, and their numbers of runs."""
    fewest = min(entry["runs"] for entry in entries)
    most = max(entry["runs"] for entry in entries)
    if most == 1:
        runs = "one run"
    elif fewest == most:
        runs = f"{most} runs or random seeds"
    else:
        runs = f"{fewest} to {most} runs or random seeds"
    commands = dict.fromkeys(f"`{entry['command']}`" for entry in entries)
    return f"Each figure is from {runs} of {' or '.join(commands)}."


def read_tables() -> dict[Path, dict[str, Table]]:
    """The declared tables of each page, by their names."""
    pages = tomllib.loads(DECLARED.read_text("utf-8"))
    return {
        DECLARED.with_name(f"{page}.md"): {
            name: Table(table["benchmark"], table["rows"].splitlines())
            for name, table in tables.items()
        }
        for page, tables in pages.items()
    }


def with_tables(text: str, tables: Mapping[str, Table], recorded: Recorded) -> str:
    """The text of a page, with all its tables written anew. Raises TableError."""
    marked = [block["name"] for block in BLOCK.finditer(text)]
    if sorted(marked) != sorted(tables):
        raise TableError(f"it marks the tables {marked}, but {DECLARED.name} has {[*tables]}")

    def write(block: re.Match[str]) -> str:
        name = block["name"]
        return f"<!-- table {name} -->\n\n{tables[name].render(recorded)}\n\n<!-- end -->"

    return BLOCK.sub(write, text)


def main() -> None:
    """Writes all pages that it can, and exits with the errors of the others."""
    recorded = json.loads(PUBLISHED.read_text("utf-8"))
    errors = []
    for page, tables in read_tables().items():
        try:
            text = with_tables(page.read_text("utf-8"), tables, recorded)
        except TableError as error:
            errors.append(f"{page.name}: {error}")
        else:
            page.write_text(text, "utf-8")
    sys.exit("\n".join(errors) or None)


if __name__ == "__main__":
    main()
