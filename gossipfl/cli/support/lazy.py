"""Groups of commands."""

import importlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Final, NoReturn

import click

from gossipfl.common.suggestion import find_closest

SENTENCE_MAX: Final = 200
# Unlike --help, it prints one screen at most.
SUMMARY: Final = "-h"


class Group(click.Group):
    """Lists each command with the whole first sentence of its help, which click would cut."""

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.write_commands(ctx, formatter, "Commands", self.list_commands(ctx))

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if args[:1] == [SUMMARY] and not ctx.resilient_parsing:
            _print_summary(ctx)
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name, command, rest = super().resolve_command(ctx, args)
        if command is not None and SUMMARY in rest and not ctx.resilient_parsing:
            own = click.Context(command, ctx, name)
            with suppress(click.UsageError):  # click reports it when it parses them again
                *_, given = command.make_parser(own).parse_args(list(rest))
                if any(SUMMARY in each.opts for each in given):
                    _print_summary(own)
        if command is not None and len(rest) > 1 and not ctx.resilient_parsing:
            from gossipfl.cli.support.overwriting import refuse_replacing_input
            from gossipfl.cli.support.repeated import warn_of_repeated

            warn_of_repeated(command, rest)
            refuse_replacing_input(command, rest)
        return name, command, rest

    def write_commands(
        self,
        ctx: click.Context,
        formatter: click.HelpFormatter,
        heading: str,
        names: Iterable[str],
    ) -> None:
        """Write one section of commands, with equal columns in all sections."""
        width = max(map(len, self.list_commands(ctx)))
        with formatter.section(heading):
            formatter.write_dl([(f"{x:<{width}}", self.summary_of(ctx, x)) for x in names])

    def summary_of(self, ctx: click.Context, name: str) -> str:
        """The first sentence of a command's help."""
        command = self.get_command(ctx, name)
        return "" if command is None else command.get_short_help_str(limit=SENTENCE_MAX)


def _print_summary(ctx: click.Context) -> NoReturn:
    from gossipfl.cli.support.summary import summarise

    click.echo(summarise(ctx), color=ctx.color)
    ctx.exit()


class LazyGroup(Group):
    """Imports the module of a command only when it is used.

    modules: name of each command -> module of this package with the attribute `command`, or
        "module:attribute".
    summaries: the first sentence of each command's help, so that the group's help imports none.
    sections: heading in the help -> its commands. Without it, all commands have one heading."""

    def __init__(
        self,
        *args: Any,
        modules: Mapping[str, str],
        sections: Mapping[str, Iterable[str]] | None = None,
        summaries: Mapping[str, str] | None = None,
        **settings: Any,
    ) -> None:
        super().__init__(*args, **settings)
        self._summaries = summaries or {}
        self._modules = modules
        self.sections = sections or {"Commands": tuple(modules)}

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands below their headings."""
        for heading, names in self.sections.items():
            self.write_commands(ctx, formatter, heading, names)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """The command, its name and its arguments. An unknown name is an error with similar ones.

        click suggests only commands that are loaded.
        """
        name = args[0]
        if name not in self._modules and name[:1] != "-" and not ctx.resilient_parsing:
            close = find_closest(name, self._modules)
            ctx.fail(f"No such command {name!r}." + (f" Did you mean `{close}`?" if close else ""))
        return super().resolve_command(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:
        """The commands in the order of `modules`."""
        return list(self._modules)

    def get_command(self, ctx: click.Context, name: str) -> click.Command | None:
        """The command, or None for an unknown name."""
        if name not in self._modules:
            return None
        place, _, attribute = self._modules[name].partition(":")
        module = importlib.import_module(f"gossipfl.cli.{place}")
        command: click.Command = getattr(module, attribute or "command")
        return command

    def summary_of(self, ctx: click.Context, name: str) -> str:
        return self._summaries.get(name) or super().summary_of(ctx, name)
