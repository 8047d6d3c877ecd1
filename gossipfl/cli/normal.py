"""`gossipfl normal`: tells a node that an unusual event was normal."""

import time
from pathlib import Path

import click

from gossipfl.cli.options.shared import state_option
from gossipfl.cli.support.watching import ask_node
from gossipfl.data.cells.words import clean_text
from gossipfl.errors import ConfigError
from gossipfl.fleet.words import stretch
from gossipfl.monitoring.teaching.times import parse_stretch


@click.command()
@state_option()
@click.option(
    "--since",
    metavar="TIME",
    help="Accept all events from this time on, such as 14:00 or 'yesterday 20:00'.",
)
@click.option("--machine", metavar="NAME", help="The machine, if the device has several.")
def command(state: Path, since: str | None, machine: str | None) -> None:
    """Accept the latest anomaly as normal.

    The node then trains on its rows, and similar ones raise no alarm. `gossipfl journal` shows all
    events.
    """

    from_s, _ = parse_stretch(since, None, time.time())
    answer = ask_node(state, "normal", from_s=from_s, machine=machine)
    if "accepted" not in answer:
        raise ConfigError(str(answer.get("error")))
    click.echo(f"{answer['accepted']}.")
    for since_s, until_s, column in answer["events"]:
        times = stretch(since_s, until_s, time.time())
        click.echo(clean_text(f"{answer['machine']}: {column}, {times}"))
