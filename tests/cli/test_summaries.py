"""`--help` shows whole sentences, and first what is used most."""

import sys

import click
import pytest
from click.testing import CliRunner

from gossipfl.cli.cluster_group import command as cluster
from gossipfl.cli.main import COMMANDS, gossipfl
from gossipfl.cli.summaries import CLUSTER_SUMMARIES, SECTIONS, SUMMARIES
from gossipfl.cli.support import sections
from gossipfl.cli.support.lazy import SENTENCE_MAX


@pytest.mark.parametrize("name", ["", *COMMANDS])
def test_no_summary_of_a_command_is_cut_on_a_narrow_terminal(name):
    group = gossipfl.get_command(click.Context(gossipfl), name) if name else gossipfl
    if isinstance(group, click.Group):
        shown = CliRunner().invoke(group, ["--help"], terminal_width=80).output
        heading = "Commands:" if name else next(iter(SECTIONS))
        assert heading in shown
        assert "..." not in shown.partition(heading)[2]


def test_help_that_is_longer_than_the_terminal_shows_the_usual_options(monkeypatch):
    def shown(*arguments: str) -> str:
        return CliRunner().invoke(gossipfl, ["node", *arguments]).output

    complete = shown("--help")
    assert "--probe-interval-s" in complete
    monkeypatch.setattr(sections, "fits_terminal", lambda text: False)
    assert "--data" in shown("--help")
    assert "--probe-interval-s" not in shown("--help")
    assert "`gossipfl node --help-all` also shows" in shown("--help")
    assert shown("--help-all") == complete


def test_a_terminal_gets_the_commands_of_the_first_day(run, monkeypatch):
    def listed(option: str) -> list[str]:
        lines = run(option)[1].splitlines()
        return [x for line in lines for x in COMMANDS if line.startswith(f"  {x}  ")]

    assert listed("--help") == [*COMMANDS]
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    first_day = ["demo", "node", "status", "predict", "cluster", "watch", "compare", "doctor"]
    assert listed("--help") == first_day
    assert listed("--help-all") == [*COMMANDS]


def test_a_misspelt_command_is_answered_with_a_similar_one():
    assert "Did you mean `status`?" in CliRunner().invoke(gossipfl, ["statsu"]).output


@pytest.mark.parametrize(("group", "listed"), [(gossipfl, SUMMARIES), (cluster, CLUSTER_SUMMARIES)])
def test_the_listed_summaries_are_those_of_the_commands(group, listed):
    context = click.Context(group)
    commands = {name: group.get_command(context, name) for name in group.list_commands(context)}
    assert {x: own.get_short_help_str(SENTENCE_MAX) for x, own in commands.items()} == listed
