"""Prints how a file is understood, as a table or as JSON."""

import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import attrs
import click
import numpy as np
from rich.console import Console

from gossipfl.cli.output.terminal import make_console, make_table
from gossipfl.common.durations import SYMBOLS
from gossipfl.common.listing import first_names
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.survey import Finding, survey, used_words
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.resampling.inference import infer_kinds
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.data.table import Column, Table
from gossipfl.tasks.registry import reporter_of

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.recordings import FolderProposal

SHOWN_ROWS: Final = 3
SHOWN_COLUMNS: Final = 300
WIDTH_MAX: Final = 400
COUNT_UNITS: Final = {0.0: "s (assumed)", 1e-3: "ms", 1e-6: "µs", 1e-9: "ns", **dict(SYMBOLS)}
LEFT_OUT: Final = "-"
Rules = dict[str, ColumnRule]
"""Name of a column -> how it becomes inputs."""
Kinds = Mapping[str, ColumnKind]
MEANINGS: Final[Mapping[ColumnKind, str]] = {
    "level": "an ordinary reading, such as a temperature",
    "amount": "a quantity per row that adds up, such as rain",
    "total": "the running count of a meter",
    "angle": "a direction",
    "state": "one of a few values, such as on and off",
    "diagnostic": "about the sensor itself, such as its battery",
}
CORRECTIONS: Final = (
    "If something is wrong here, correct it with --predict, --use-column, --without, --kind, "
    "--clock, --fill, --unit, --missing, --day-first or --time-zone: "
    "see `gossipfl data show --help`"
)


def plain(proposal: Proposal) -> dict[str, Any]:
    """A proposal as JSON values."""
    found = _plain(proposal.findings, proposal.kinds, proposal.schema, proposal.examples)
    return found | {"notes": [*found["notes"], *proposal.notes, *proposal.hints]}


def print_proposal(proposal: "Proposal | FolderProposal") -> None:
    """Print the columns, the target, the number of examples, and the options that change them."""
    if not isinstance(proposal, Proposal):
        click.echo("\n".join([*proposal.notes, *(f"note: {each}" for each in proposal.hints)]))
        return
    console = _console()
    schema = proposal.schema
    words = reporter_of(proposal.schema)
    _print_columns(console, proposal.findings, proposal.kinds, schema)
    console.print(
        f"\n{words.describe()}.  {words.count_examples(proposal.examples)}.", soft_wrap=True
    )
    _print_notes(console, [*_notes(proposal.examples), *proposal.notes, *proposal.hints])
    console.print(CORRECTIONS, style="dim", soft_wrap=True)


def print_table(table: Table, named: Kinds, *, as_json: bool) -> None:
    """Print the columns before a target is chosen.  named: the kinds that the user has chosen."""
    findings = survey(table, ())
    kinds = _kinds(table, named)
    if as_json:
        shown = [
            {"name": f.name, "kind": f.kind, "measures": _measures(f, kinds), "missing": _gaps(f)}
            for f in findings
        ]
        notes = {"written": table.written, "notes": list(table.notes)}
        click.echo(json.dumps({"columns": shown, **notes}))
        return
    console = _console()
    _print_columns(console, findings, kinds, None)
    console.print()
    _print_notes(console, filter(None, (table.written, *table.notes)))
    console.print("\nNext: name the column to predict with --target NAME")


def print_examples(examples: Examples, schema: Schema, given: FileFormat, *, as_json: bool) -> None:
    """Print a file as a node of a cluster with this schema reads it, with the cluster's names."""
    table = examples.timeline.table
    names = {table.find(own): name for name, own in given.own_names(schema).items()}
    renamed = [
        attrs.evolve(c, name=names[c], unit=c.measured_in) if c in names else c
        for c in table.columns
    ]
    findings = survey(table.replaced(renamed), schema.target)
    kinds = _kinds(table.replaced(renamed), dict(schema.kinds))
    if as_json:
        click.echo(json.dumps(_plain(findings, kinds, schema, examples)))
        return
    console = _console()
    _print_columns(console, findings, kinds, schema)
    console.print(f"\n{len(examples.dataset):,} examples")
    if not examples.dataset.is_labelled:
        target = ", ".join(schema.target)
        console.print(f"None has a value in {target}, so a node learns from the others.")
    _print_notes(console, _notes(examples))


def print_arrays(arrays: Arrays, schema: Schema, *, as_json: bool) -> None:
    """Print a published data set, or a folder of NPZ files."""
    counts = {
        "examples": len(arrays.targets),
        "test_examples": 0 if arrays.test is None else len(arrays.test.targets),
        "groups": 0 if arrays.groups is None else len(np.unique(arrays.groups)),
    }
    print_archive(Path(arrays.source), schema, as_json=as_json, counts=counts)
    if not as_json:
        told = (f"{count:,} {name.replace('_', ' ')}" for name, count in counts.items() if count)
        click.echo(", ".join(told))


def print_archive(
    path: Path, schema: Schema, *, as_json: bool, counts: dict[str, int] | None = None
) -> None:
    """Print an NPZ file, which has arrays instead of columns.  counts: further keys of the JSON."""
    classes = list(schema.classes)
    if as_json:
        found = {"inputs": schema.inputs, "shape": schema.shape, "classes": classes or None}
        click.echo(json.dumps(found | (counts or {})))
        return
    shape = "x".join(map(str, schema.shape))
    aim = f"one of {len(classes)} classes" if classes else f"{schema.values} values"
    click.echo(f"{path}: examples of {shape} numbers, to predict {aim}")


def _kinds(table: Table, named: Kinds) -> Kinds:
    clock = join_clock(table)[1]
    found = {find_name(name, table.names) or name: kind for name, kind in named.items()}
    return infer_kinds(table, None if clock is None else clock.values, found)


def _measures(finding: Finding, kinds: Kinds) -> str | None:
    """The kind of a column that has readings."""
    has_readings = finding.kind in ("number", "flag", "category", "constant")
    return kinds.get(finding.name) if has_readings else None


def _plain(
    findings: Sequence[Finding], kinds: Kinds, schema: Schema, examples: Examples
) -> dict[str, Any]:
    dataset = examples.dataset
    timeline = examples.timeline
    rules = schema.named_rules
    return {
        "rows": len(timeline.table),
        "examples": len(dataset),
        "repeated": timeline.repeated,
        "stretches": int(timeline.starts.size),
        "target": list(schema.target),
        "classes": list(schema.classes) or None,
        "inputs": schema.inputs,
        **(
            {"window": schema.windowing.length, "rate_hz": schema.rate_hz}
            if schema.is_signal
            else {}
        ),
        "columns": [_plain_column(finding, kinds, schema, rules) for finding in findings],
        "written": timeline.table.written,
        "notes": list(dataset.notes),
    }


def _plain_column(finding: Finding, kinds: Kinds, schema: Schema, rules: Rules) -> dict[str, Any]:
    missing = _gaps(finding)
    # A target with missing readings is not an input of its own row. Its past can be one, as the
    # column "use" shows.
    whole = finding.name not in schema.target or not missing
    return {
        "name": finding.name,
        "kind": finding.kind,
        "measures": _measures(finding, kinds),
        "input": finding.name in rules and whole,
        "use": _use(finding, schema, rules),
        "missing": missing,
        "first": finding.column.cell(0) if len(finding.column) else None,
        "reason": finding.reason or None,
    }


def _print_columns(
    console: Console, findings: Sequence[Finding], kinds: Kinds, schema: Schema | None
) -> None:
    """Print one line per column. On a narrow terminal, the table continues below."""
    headings = "column", "is a", "kind", "used as", "missing", "values", "first rows"
    picture = make_table(headings, no_wrap=True)
    rules = {} if schema is None else schema.named_rules
    told = [finding for finding in findings if finding.name or finding.kind != "empty"]
    targets = () if schema is None else schema.target
    shown = [f for place, f in enumerate(told) if place < SHOWN_COLUMNS or f.name in targets]
    for finding in shown:
        column = finding.column
        use = _use(finding, schema, rules)
        rows = range(min(SHOWN_ROWS, len(column)))
        first = ", ".join(_cell(column, row) for row in rows)
        kind = _measures(finding, kinds) or ""
        cells = (finding.name or "(no name)", finding.kind, kind, use, _missing(finding, rules))
        style = "dim" if use == LEFT_OUT else ""
        picture.add_row(*cells, _values(column), first, style=style)
    table_console = console if console.is_terminal else make_console(width=WIDTH_MAX)
    table_console.print(picture)
    if len(shown) < len(told):
        console.print(f"and {len(told) - len(shown):,} more columns; --json shows all")
    used_kinds = {_measures(finding, kinds) for finding in shown}
    if meanings := [f"{kind} = {text}" for kind, text in MEANINGS.items() if kind in used_kinds]:
        console.print(f"kind: {'; '.join(meanings)}", soft_wrap=True)
    unused = (f for f in findings if f.is_unusable and f.name not in rules)
    _print_notes(console, (f"{f.name}: {f.reason}; left out" for f in unused))


def _use(finding: Finding, schema: Schema | None, rules: Rules) -> str:
    if schema is None:
        return LEFT_OUT if finding.reason else "input?"
    if finding.name in schema.target:
        return "target, past" if finding.name in rules else "target"
    if finding.name not in rules:
        return LEFT_OUT
    width = rules[finding.name].width
    return "input" if width == 1 else f"{width} inputs"


def _missing(finding: Finding, rules: Rules) -> str:
    """The number of missing readings and their replacement."""
    gaps = _gaps(finding)
    rule = rules.get(finding.name)
    if not gaps:
        return ""
    if rule is None or rule == ColumnRule() or rule.kind != "number":
        return f"{gaps:,}"
    return f"{gaps:,}, read as {rule.fill + rule.offset:g}"


def _cell(column: Column, row: int) -> str:
    """The content of a cell. Times show how a date was understood."""
    cell = column.cell(row)
    if not isinstance(cell, float):
        return "-" if cell is None else cell
    if not (column.has_dates or column.daily):
        return f"{cell:g}"
    date, clock = str(np.datetime64(int(cell), "s")).split("T")
    if column.daily:
        return clock
    return f"{date} {clock}{' UTC' if column.utc else ''}"


def _values(column: Column) -> str:
    """The range of numbers and times, or the first words."""
    present = column.values[~column.missing]
    if not present.size:
        return ""
    if column.kind == "words":
        return first_names(used_words(column), 6)
    low = float(present.min()) + column.offset
    high = float(present.max()) + column.offset
    if column.has_dates:
        return _span(low, high) + (" UTC" if column.utc else "")
    if column.kind == "times":
        count_s = 1.0 if column.is_duration or column.count_s is None else column.count_s
        unit = COUNT_UNITS.get(count_s, "s")
        return f"{low:g} to {high:g} {unit}"
    return f"{low:g} to {high:g}{f' {column.unit}' if column.unit else ''}"


def _span(low: float, high: float) -> str:
    days = [str(np.datetime64(int(seconds), "D")) for seconds in (low // 86_400, high // 86_400)]
    return " to ".join(dict.fromkeys(days))


def _notes(examples: Examples) -> Iterable[str]:
    return filter(None, (examples.timeline.table.written, *examples.dataset.notes))


def _print_notes(console: Console, notes: Iterable[str]) -> None:
    for note in notes:
        console.print(f"- {note}", soft_wrap=True)


def _gaps(finding: Finding) -> int:
    return int(finding.column.missing.sum())


def _console() -> Console:
    """A console with the width of the terminal. In files, lines are not cut."""
    console = make_console(highlight=False)
    return console if console.is_terminal else make_console(highlight=False, width=WIDTH_MAX)
