"""`gossipfl data resample`: writes the readings of a file at regular intervals."""

from functools import partial
from pathlib import Path

import click

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.shared import CSV_OUTPUT
from gossipfl.cli.output.plain import check_text_ending, print_note, write_text
from gossipfl.cli.support.addressed import Addressed
from gossipfl.data.format import FileFormat
from gossipfl.runtime.outfile import check_place
from gossipfl.tasks.spec import kinds_of


def _read_interval(context: click.Context, option: click.Parameter, text: str) -> float | str:
    if text in ("week", "month"):
        return text
    seconds = {"hour": "3600", "day": "86400"}.get(text, text)
    found = float(click.IntRange(1, 7 * 86_400)(seconds, option, context))
    return "week" if found == 7 * 86_400 else found


@click.command(cls=Addressed)
@click.argument("file", type=click.Path(path_type=Path))
@click.option(
    "--every",
    metavar="SECONDS|hour|day|week|month",
    callback=_read_interval,
    default="hour",
    show_default=True,
    help="Time that each row covers. Intervals begin in local time, and weeks on Monday.",
)
@click.option(
    "--kind",
    multiple=True,
    help="What a column measures, such as energy=amount; repeatable.  [default: as `gossipfl data "
    "show` prints]",
)
@CSV_OUTPUT
@takes(given=FileFormat)
def command(
    file: Path, every: float | str, kind: tuple[str, ...], output: Path | None, given: FileFormat
) -> None:
    """Resample FILE to one row for each hour, day or other interval.

    A level becomes its mean weighted by time, an amount its sum, a meter what it has added, and a
    switch the share of the time that it was on. A cell is empty if readings cover less than half
    of its interval.

    \b
    gossipfl data resample meter.csv --every day
    gossipfl data resample rooms.csv --where room=hall --every 900 -o hall.csv
    """
    from gossipfl.cli.support.resampled import resample_file, write_intervals

    check_place(output)
    check_text_ending(output)
    rows = resample_file(file, every, kinds_of(kind), given)
    for note in rows.notes:
        print_note(note)
    write_text(output, partial(write_intervals, rows))
