"""`-h` fits a screen for each command."""

from collections.abc import Iterator

import click

from gossipfl.cli.main import gossipfl


def paths(command: click.Command, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    yield path
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from paths(command.get_command(context, name), (*path, name))


def test_each_command_has_a_help_of_at_most_40_lines(ok):
    lines = {path: ok(*path, "-h").splitlines() for path in paths(gossipfl)}
    assert len(lines) > 70
    assert [path for path, own in lines.items() if not 2 < len(own) <= 40] == []


def test_the_short_help_has_examples_and_usual_options_and_the_long_one_all(ok):
    short = ok("node", "--state", "here", "-h")
    assert "gossipfl node --join INVITATION" in short
    assert "--target" in short
    assert "--bytes-per-day" not in short
    assert "--bytes-per-day" in ok("node", "--help")
    assert "node, status" in ok("-h")


def test_the_value_of_an_option_is_no_request_for_help(refused):
    assert "-h" in refused("cluster", "show", "--cluster", "-h")
