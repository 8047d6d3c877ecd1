"""An option that names one thing never drops another one without a word."""

import click
import pytest

from gossipfl.cli import node, status, train, watch
from gossipfl.cli.support.repeated import warn_of_repeated


@pytest.mark.parametrize(
    ("command", "line", "said"),
    [
        (watch, "--cluster barn --text --cluster=dairy", "uses dairy and leaves out barn"),
        (status, "--state a --state b --state c", "uses c and leaves out a and b"),
        (node, "--target y --target y", ""),
        (train, "a.csv --target y --target z", ""),
        (watch, "--cluster barn --cluster barn", ""),
        (watch, "--cluster barn --alarm --cluster", ""),
        (watch, "--page 1 --page 2", ""),
    ],
)
def test_a_dropped_name_is_named(command, line, said, capsys):
    warn_of_repeated(command.command, line.split())
    printed = capsys.readouterr().err
    assert said in printed if said else not printed


def test_a_second_target_of_a_node_does_not_turn_the_first_into_an_input():
    with pytest.raises(click.UsageError, match="repeat the option with `gossipfl cluster create`"):
        warn_of_repeated(node.command, ["--target", "y", "--target", "z"])
