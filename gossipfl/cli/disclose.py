"""`gossipfl disclose`: releases one thing that a private cluster hides, or takes it back."""

import sys
from pathlib import Path

import click

from gossipfl.cli.options.shared import state_option
from gossipfl.cli.support.watching import ask_node
from gossipfl.data.cells.words import clean_text
from gossipfl.errors import ConfigError


@click.command()
@click.argument("what", nargs=-1)
@click.option("--take-back", is_flag=True, help="Hide it again.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@state_option()
def command(what: tuple[str, ...], take_back: bool, yes: bool, state: Path) -> None:
    """Share alarms or a label that secure aggregation or differential privacy would hide.

    Viewers such as `gossipfl watch` then see the state of this device's alarms, or the other
    devices recognise the fault of that label. Without arguments, the command lists what you can
    release. The node has to run.

    \b
      gossipfl disclose alarms
      gossipfl disclose label 3
      gossipfl disclose label 3 --take-back
    """
    from gossipfl.monitoring.disclosing import Overview, find_choice
    from gossipfl.runtime.status_socket import read_answer

    if not what and (take_back or yes):
        raise ConfigError("name one thing: `gossipfl disclose alarms`, or `label NUMBER`")
    name = " ".join(what)
    choices = read_answer(Overview, ask_node(state, "outflow")).choices
    if choices and not name:
        for each in choices:
            click.echo(clean_text(f"{each.title}: {'released' if each.is_released else 'hidden'}"))
        return
    choice = find_choice(choices, name, is_release=not take_back)
    if not take_back:
        click.echo(clean_text(choice.sentence))
        if not (yes or choice.is_released):
            _confirm()
    answer = ask_node(state, "disclose", name=name, key=None if take_back else choice.key)
    if "done" not in answer:
        raise ConfigError(str(answer.get("error")))
    click.echo(clean_text(answer["done"]))


def _confirm() -> None:
    try:
        click.confirm("Release it?", abort=True)
    except click.Abort:
        if sys.stdin.isatty():
            raise
        raise ConfigError("nothing was released: a script agrees with --yes") from None
