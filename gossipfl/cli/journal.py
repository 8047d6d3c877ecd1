"""`gossipfl journal`: what has happened on this device, in sentences."""

import shutil
import time
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.local_state import find_state
from gossipfl.cli.options.shared import AS_JSON, WATCH, state_option
from gossipfl.cli.output.moments import describe_moment
from gossipfl.cli.output.plain import print_json
from gossipfl.common.paths import expand
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.fleet.notes.notes import TRENDS, Note, write_notes
from gossipfl.microcontrollers.gateway.register import GATEWAY
from gossipfl.runtime.event_reader import EventReader, day_of

LOG: Final = "events.jsonl"
WIDTH_MAX: Final = 100
# Seconds between two looks at the log.
POLL_S: Final = 2.0
_INDENT: Final = " " * 10


@click.command()
@state_option()
@click.option(
    "--days",
    type=click.IntRange(1),
    default=7,
    show_default=True,
    help="Number of days to show. Days without events do not count.",
)
@click.option(
    "--follow", is_flag=True, help="Continue with new notes until Ctrl-C, without rounds."
)
@click.option(
    "--fleet",
    is_flag=True,
    help="Tell what `gossipfl watch` on this computer has seen of all devices instead.",
)
@AS_JSON
def command(state: Path, days: int, follow: bool, fleet: bool, as_json: bool) -> None:
    """List the events on this device, oldest first.

    Repeated events of a day are one note, at the time of the last one. An exclamation mark shows a
    problem that has not ended. The command reads only the event log, so it works while the node
    runs and after it has stopped.
    """

    if follow and as_json:
        raise click.UsageError("--follow prints text only: omit --json")
    log = EventReader(_find_fleet_log(state) if fleet else _find_log(state))
    chosen = partial(filter, _is_about_fleet) if fleet else iter
    notes = write_notes(chosen(log.read()), day_of)
    shown = list(dict.fromkeys(note.day for note in notes))[-days:]
    notes = [note for note in notes if note.day in shown]
    if as_json:
        print_json(notes)
        return
    day = _print(notes)
    while follow:
        time.sleep(POLL_S)
        new = (event for event in chosen(log.read()) if event["event"] not in TRENDS)
        day = _print(write_notes(new, day_of), day)


def _find_log(state: Path) -> Path:
    """The log of the gateway or seed, if there is no node here."""

    log = expand(state) / LOG
    other = expand(GATEWAY) / LOG
    is_gateway = state == NodeConfig().state and not log.exists() and other.exists()
    return other if is_gateway else expand(find_state(state)) / LOG


def _find_fleet_log(state: Path) -> Path:
    """The log of the viewer on this computer.

    Raises ConfigError if there are several, and none is named.
    """
    if state != NodeConfig().state:
        return expand(state) / LOG
    found = sorted(expand(WATCH).glob(f"*/{LOG}"))
    if (expand(WATCH) / LOG).exists() or not found:
        return expand(WATCH) / LOG
    if len(found) > 1:
        names = " or ".join(f"--state {each.parent}" for each in found)
        raise ConfigError(f"this computer watches several clusters: add {names}")
    return found[0]


def _is_about_fleet(event: dict[str, Any]) -> bool:
    from gossipfl.operator.viewer.fleet_history import FLEET_EVENTS

    return event["event"] in FLEET_EVENTS


def _print(notes: list[Note], day: str | None = None) -> str | None:
    """Returns the day of the last note.

    day: the day whose title is printed already.
    """
    for note in notes:
        if note.day != day:
            title = describe_moment(note.last_s, "%A, %d %B %Y")
            click.echo("\n" * (day is not None) + click.style(title, bold=True))
            day = note.day
        click.echo(_describe(note))
    return day


def _describe(note: Note) -> str:
    mark = "!" if note.is_problem else " "
    text = f"{note.text} ({note.remark})" if note.remark else note.text
    lines = [_wrap(f"  {describe_moment(note.last_s, '%H:%M')} {mark} ", text)]
    if note.is_problem:
        lines[0] = click.style(lines[0], fg="yellow")
        if note.advice:
            lines.append(_wrap(_INDENT, note.advice))
    return "\n".join(lines)


def _wrap(start: str, text: str) -> str:
    width = min(WIDTH_MAX, shutil.get_terminal_size((WIDTH_MAX, 0)).columns)
    return click.wrap_text(text, width, initial_indent=start, subsequent_indent=_INDENT)
