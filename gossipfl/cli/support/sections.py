"""Commands whose options have headings in the help."""

import shutil
import sys
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final

import click

from gossipfl.errors import ConfigError

# The last heading that a short help shows.
USUAL: Final = "Usual options"


class SectionedCommand(click.Command):
    """sections: heading -> names of parameters in this order.  rest: heading of all
    other options. An option appears only under the first heading that names it.
    absent: option that users expect here -> what to do instead.

    If all options do not fit on the terminal, --help shows the usual ones, and --help-all shows
    all. Programs and pagers always get all.
    """

    def __init__(
        self,
        *args: Any,
        sections: Mapping[str, Sequence[str]],
        rest: str,
        absent: Mapping[str, str] | None = None,
        **settings: Any,
    ) -> None:
        super().__init__(*args, **settings)
        self.sections = sections
        self.rest = rest
        self.absent = absent or {}
        self._is_short = False

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Called by click, which would suggest an option with a similar name and another use."""
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if advice := self.absent.get(error.option_name):
                raise ConfigError(f"no option {error.option_name}: {advice}") from None
            raise

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        """Called by click, which adds --help here as well."""
        return [*super().get_params(ctx), help_all("options")]

    def get_help(self, ctx: click.Context) -> str:
        """Called by click for --help."""
        text = super().get_help(ctx)
        if fits_terminal(text):
            return text
        self._is_short = True
        try:
            return super().get_help(ctx)
        finally:
            self._is_short = False

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Called by click."""
        records = {
            parameter.name: record
            for parameter in self.get_params(ctx)
            if isinstance(parameter, click.Option)
            and (record := parameter.get_help_record(ctx)) is not None
        }
        headings = list(self.sections)
        shown = headings[: headings.index(USUAL) + 1] if self._is_short else headings
        for heading in shown:
            if rows := [records.pop(name) for name in self.sections[heading] if name in records]:
                with formatter.section(heading):
                    formatter.write_dl(rows)
        if self._is_short:
            formatter.write_paragraph()
            formatter.write_text(f"`{ctx.command_path} --help-all` also shows the options for:")
            with formatter.indentation():
                formatter.write_text("; ".join([*headings[len(shown) :], self.rest]))
            return
        with formatter.section(self.rest):
            formatter.write_dl(list(records.values()))


def fits_terminal(text: str) -> bool:
    """Whether a terminal shows the text without scrolling. True if there is no terminal."""
    return not sys.stdout.isatty() or text.count("\n") < shutil.get_terminal_size().lines


def _show_all(ctx: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given and not ctx.resilient_parsing:
        click.echo(click.Command.get_help(ctx.command, ctx), color=ctx.color)
        ctx.exit()


@cache  # click expects the same object each time
def help_all(things: str) -> click.Option:
    return click.Option(
        ["--help-all"],
        is_flag=True,
        is_eager=True,
        expose_value=False,
        callback=_show_all,
        help=f"Show all {things} and exit.",
    )
