"""Prints the columns that devices offer, and what became of a definition."""

import math
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import click

from gossipfl.cli.output.fleet_list import WIDTH
from gossipfl.cli.output.terminal import make_console, make_table
from gossipfl.cluster.draft import Definition
from gossipfl.common.durations import describe_duration
from gossipfl.common.listing import first_names
from gossipfl.config import NodeConfig
from gossipfl.operator.definitions.common_columns import Compared, Offers
from gossipfl.operator.definitions.proposing import Proposal, about
from gossipfl.operator.directory import DEFINITION, Operator
from gossipfl.operator.places import cluster_flag
from gossipfl.operator.viewer.offers import Standing

# More devices share one column of the table.
DEVICES_MAX: Final = 6
LINES_MAX: Final = 12


def print_columns(found: Proposal, offers: Offers) -> None:
    """The share of rows with readings for each column and device, and what to do or wait for."""
    console = make_console(width=None if sys.stdout.isatty() else WIDTH, highlight=False)
    shown = list(offers) if len(offers) <= DEVICES_MAX else []
    headings = "column", "unit", "kind", "range", *(shown or ["devices"]), ""
    table = make_table(headings, overflow="fold")
    for each in sorted(found.columns, key=lambda each: bool(each.reason)):
        cells = [_cell(each, device, offers) for device in shown] or [f"{len(each.offers)}"]
        column = each.column
        use = f"left out: {each.reason}" if each.reason else "used"
        kind = "" if column.form in ("empty", "text") else column.kind
        low, high = column.used_range
        has_range = column.form == "number" and column.has_range
        ends = f"{_short(low)} to {_short(high)}" if has_range else ""
        style = "dim" * bool(each.reason)
        table.add_row(column.name, column.unit, kind, ends, *cells, use, style=style)
    if found.columns:
        if any(offers[each].span_s and not offers[each].is_bare for each in shown):
            table.add_row(
                "(recorded)", "", "", "", *(describe_duration(offers[d].span_s) for d in shown)
            )
        console.print(table)
    waits = [
        f"Wait: {each.reason}"
        + ("" if math.isinf(each.seconds) else f" (up to {about(each.seconds)})")
        for each in found.waits
    ]
    for lines in (found.remarks, waits):
        for line in lines[:LINES_MAX]:
            click.echo(line)
        if len(lines) > LINES_MAX:
            click.echo(f"... and {len(lines) - LINES_MAX} more")


def _short(value: float) -> str:
    return f"{float(f'{value:.3g}'):g}"


def _cell(compared: Compared, device: str, offers: Offers) -> str:
    own = compared.offers.get(device)
    if own is None:
        return "-"
    if own.form == "empty":
        return "not yet"
    unit = f", in {own.unit}" if own.unit not in ("", compared.column.unit) else ""
    return ("yes" if offers[device].is_bare else f"{100 * own.share:.0f} %") + unit


def print_standings(
    operator: Operator, standings: Sequence[Standing], definition: Definition, output: Path | None
) -> None:
    """Which devices have this definition, and how the others get it."""
    newest = operator.definition or definition
    # The winner among two with one number is signed again, with the next one.
    last = newest.number if newest.bodies == definition.bodies else definition.number
    known = {each.name: each.is_used for each in standings if each.number >= definition.number}
    later = [each.name for each in standings if each.number > last]
    present = {name: is_used for name, is_used in known.items() if name not in later}
    show = f"gossipfl cluster show{cluster_flag(operator.path)}"
    number = definition.ordinal
    names = [each.name for each in operator.devices]
    groups = {
        "in use on {}": [name for name in names if present.get(name)],
        "on {}, but not in use yet. That can take a minute; see `gossipfl status` there": [
            name for name in names if present.get(name) is False
        ],
        "already followed by a later one on {}": [name for name in names if name in later],
        "not yet on {}": (absent := [name for name in names if name not in known]),
    }
    for sentence, found in groups.items():
        if found:
            click.echo(f"Definition {number} is {sentence.format(first_names(found, LINES_MAX))}.")
    if later:
        click.echo(f"`{show}` has the one that counts. If it lacks your change, repeat that.")
    if not names:
        click.echo(f"Definition {number} is signed. Admit the devices, and run this again.")
    elif absent and known:
        click.echo("Devices get it from their neighbours when they are back.")
    elif absent:
        file = output or operator.path / DEFINITION
        place = NodeConfig().state / DEFINITION
        click.echo(f"Run this again when a device is reachable, or copy {file} to one, as {place}")
    if output is not None:
        click.echo(f"Wrote {output}")
