"""`gossipfl replay`: shows which events a node would have reported for earlier logs."""

import math
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.fields import FORMAT_SECTION, flags_of, option
from gossipfl.cli.options.shared import AS_JSON, path_option, together
from gossipfl.cli.output.plain import print_json, print_note
from gossipfl.cli.support.sections import USUAL, SectionedCommand
from gossipfl.common.listing import escaped
from gossipfl.common.options import options_of
from gossipfl.data.format import FileFormat
from gossipfl.errors import ConfigError
from gossipfl.lab.defaults import HISTORY_DAYS
from gossipfl.offline_training.reading_progress import CLEAR
from gossipfl.runtime.outfile import check_place
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.spec import ModelSpec

# The options of `cluster create` that decide what is scored.
COLUMNS: Final = ("without", "column", "kind", "increase", "every", "clock", "judge", "rare")
SECTIONS: Final = {
    USUAL: ("output", "alone", "history_days", "false_events", "role", "state", "as_json"),
    "Columns, as for `cluster create`": COLUMNS,
    **FORMAT_SECTION,
}
ABSENT: Final = {
    "--data": "name the logs without it",
    "--anomalies": "a replay always detects anomalies",
    "--target": "a replay detects anomalies; `gossipfl compare` tests a model with a target",
    "--page": "--output FILE.html writes the page",
}


@click.command(cls=SectionedCommand, sections=SECTIONS, rest="Other options", absent=ABSENT)
@click.argument("logs", nargs=-1, required=True, type=click.Path(path_type=Path), metavar="LOG...")
@path_option("--output", metavar="FILE.html", help="File for a page with the curves of all events.")
@click.option("--alone", is_flag=True, help="Judge each machine by itself, without a cluster.")
@click.option(
    "--history-days",
    multiple=True,
    metavar="[MACHINE=]DAYS",
    help="Days at the start of each log, or of one, that the node has when it starts; repeatable.  "
    f"[default: {HISTORY_DAYS:g}]",
)
@path_option("--state", help="State directory of a node whose saved settings apply to the logs.")
@AS_JSON
@flags_of(Sensitivity, FileFormat)
@together(*(option(options_of(ModelSpec)[name]) for name in COLUMNS))
def command(
    logs: tuple[Path, ...],
    output: Path | None,
    alone: bool,
    history_days: tuple[str, ...],
    state: Path | None,
    as_json: bool,
    **flags: Any,
) -> None:
    """Find out which anomalies a node would have reported in earlier logs.

    Each LOG is a file or a folder with the dated rows of one machine, or a node's state directory
    or saved.toml, whose names and units apply. Several machines form a cluster with the columns of
    the first one. The rows pass through the anomaly detection of a node in the order of time, so it
    learns and calibrates as in service.

    \b
    gossipfl replay pump.csv --output events.html
    gossipfl replay pumps/*.csv --false-events 0.3 --json
    gossipfl replay old1.csv old2.csv new.csv --history-days new=0
    """
    from gossipfl.lab.replay.request import replay_logs

    if output is not None and output.suffix.lower() not in (".html", ".htm"):
        raise ConfigError(f"{output}: the page is HTML; end the name with .html, or use --json")
    check_place(output)
    found = replay_logs(
        logs,
        flags,
        alone=alone,
        history_days=_read_days(history_days),
        state=state,
        note=lambda note: print_note(escaped(note)),
        progress=lambda machines: _Progress(machines).show,
    )
    if as_json:
        print_json(found.plain())
    else:
        for line in found.lines():
            click.echo(escaped(line))
    if output is not None:
        found.write_page(output)
        click.echo(f"wrote {output}", err=True)
    elif not as_json and any(machine.events for machine in found.machines):
        print_note("--output events.html draws the curves of these events")


def _read_days(texts: Sequence[str]) -> dict[str, float]:
    """The days of history by machine, and under "" for all others."""
    given = {"": HISTORY_DAYS}
    for text in texts:
        machine, _, number = text.rpartition("=")
        try:
            given[machine] = float(number)
        except ValueError:
            given[machine] = math.nan
    return given


class _Progress:
    """Keeps one line of a terminal up to date. A pipe gets a line for each quarter."""

    def __init__(self, machines: str) -> None:
        self._machines = escaped(machines)
        self._quarters = -1

    def show(self, share: float) -> None:
        line = f"replaying {self._machines}: {100 * share:.0f} %"
        if sys.stderr.isatty():
            click.echo(CLEAR + (line if share < 1 else ""), nl=False, err=True)
        elif share < 1 and int(4 * share) > self._quarters:
            self._quarters = int(4 * share)
            click.echo(line, err=True)
