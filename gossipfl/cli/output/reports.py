"""Prints reports on models."""

from collections.abc import Iterable

import click

from gossipfl.cli.output.terminal import make_console, make_table
from gossipfl.exports.rounding import Rounding
from gossipfl.tasks.reports import Line


def print_lines(lines: Iterable[Line]) -> None:
    """Print sentences and tables to standard output."""
    for line in lines:
        if isinstance(line, str):
            click.echo(line)
            continue
        table = make_table(line.headings[:1], line.headings[1:])
        table.title = line.title
        for row in line.rows:
            table.add_row(*row)
        make_console().print(table)


def print_rounding(rounding: Rounding, what: str) -> None:
    """Print the effect of 8-bit integers.  what: the meaning of a score of 1."""
    plain, rounded, integers = (f"{score:.2%}" for score in rounding.scores)
    click.echo(
        f"{what} on {rounding.samples} rows: {plain} trained in float32, {rounded} trained with "
        f"rounding, {integers} in int8"
    )
    click.echo(
        f"int8 costs {rounding.cost:.2f} points; {rounding.float_bytes:,} bytes became "
        f"{rounding.int8_bytes:,}"
    )
