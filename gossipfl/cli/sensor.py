"""`gossipfl sensor`: says which sensor continues a column."""

from pathlib import Path

import click

from gossipfl.cli.options.shared import state_option
from gossipfl.cli.support.watching import ask_node
from gossipfl.data.cells.words import clean_text
from gossipfl.errors import ConfigError


@click.command()
@click.argument("column", required=False)
@click.option("--replaced-by", metavar="SENSOR", help="The sensor that continues the column.")
@click.option("--not-replaced-by", metavar="SENSOR", help="A sensor that the node has proposed.")
@click.option("--machine", metavar="NAME", help="The machine, if the device has several.")
@state_option()
def command(
    column: str | None,
    replaced_by: str | None,
    not_replaced_by: str | None,
    machine: str | None,
    state: Path,
) -> None:
    """Connect a replacement sensor, or a renamed one, to its existing column.

    The column keeps its name, history, model and limits. Without arguments, the command lists the
    node's questions and your earlier answers.

    \b
      gossipfl sensor air.temperature --replaced-by probe2.temperature
    """
    sensors = [each for each in (replaced_by, not_replaced_by) if each]
    if len(sensors) != bool(column):
        raise ConfigError("write: gossipfl sensor COLUMN --replaced-by SENSOR")
    what = "replace sensor" if replaced_by else "deny sensor" if column else "sensors"
    sensor = next(iter(sensors), None)
    answer = ask_node(state, what, works=True, column=column, sensor=sensor, machine=machine)
    if "lines" not in answer:
        error = str(answer.get("error"))
        is_old = error.startswith("ask one of")
        raise ConfigError("no node of this version runs here: restart it" if is_old else error)
    for line in answer["lines"]:
        click.echo(clean_text(line))
