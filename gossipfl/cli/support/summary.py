"""What `-h` prints: the help of a command, cut to one screen."""

import inspect
import re
from collections.abc import Mapping, Sequence
from textwrap import wrap
from typing import Final

import click

from gossipfl.cli.support.sections import USUAL

LINES_MAX: Final = 40
# Of these, the description of a command can take the following number.
TEXT_LINES_MAX: Final = 20
# Characters for the flags of an option.
FLAGS_MAX: Final = 22


def summarise(ctx: click.Context) -> str:
    """The whole help if it fits, and otherwise its beginning and the usual options or commands."""
    command = ctx.command
    whole = click.Command.get_help(command, ctx)
    if whole.count("\n") < LINES_MAX:
        return whole
    formatter = ctx.make_formatter()
    command.format_usage(ctx, formatter)
    _write_text(formatter, command.help or "")
    formatter.write_paragraph()
    if isinstance(command, click.Group):
        _write_commands(formatter, getattr(command, "sections", {"": command.list_commands(ctx)}))
    else:
        _write_options(formatter, ctx)
    formatter.write_paragraph()
    formatter.write_text(f"`{ctx.command_path} --help` has more.")
    return formatter.getvalue().rstrip("\n")


def _write_text(formatter: click.HelpFormatter, text: str) -> None:
    """The paragraphs that fit. Examples go before further prose."""
    paragraphs = inspect.cleandoc(text).split("\n\n")
    first, *others = paragraphs
    chosen = [first]
    for paragraph in sorted(others, key=lambda each: not each.startswith("\b")):
        wrapped = click.wrap_text(
            "\n\n".join([*chosen, paragraph]), formatter.width, "  ", "  ", True
        )
        if wrapped.count("\n") < TEXT_LINES_MAX:
            chosen.append(paragraph)
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_text("\n\n".join(each for each in paragraphs if each in chosen))


def _write_commands(formatter: click.HelpFormatter, sections: Mapping[str, Sequence[str]]) -> None:
    formatter.write_heading("Commands")
    with formatter.indentation():
        for heading, names in sections.items():
            formatter.write_text(
                ", ".join(names) if not heading else f"{heading}: {', '.join(names)}"
            )


def _write_options(formatter: click.HelpFormatter, ctx: click.Context) -> None:
    """The first sentence of each, as far as there is room."""
    records = {
        each.name: record
        for each in ctx.command.params
        if isinstance(each, click.Option) and (record := each.get_help_record(ctx))
    }
    sections: Mapping[str, Sequence[str]] = getattr(ctx.command, "sections", {})
    headings = list(sections)[: list(sections).index(USUAL) + 1] if sections else []
    usual = [name for heading in headings for name in sections[heading] if name in records]
    formatter.write_heading(USUAL)
    room = LINES_MAX - formatter.getvalue().count("\n") - 2
    shown = [records[name] for name in dict.fromkeys(usual or records)][:room]
    width = formatter.width - FLAGS_MAX - 4
    for lines_max in (3, 2, 1):
        described = [_describe(*record, width, lines_max) for record in shown]
        if sum(map(len, described)) <= room:
            break
    formatter.write("".join(f"{line}\n" for lines in described for line in lines))


def _describe(flags: str, text: str, width: int, lines_max: int) -> list[str]:
    if len(flags) > FLAGS_MAX:
        flags = flags.split()[0].rstrip(",")
    sentence = re.split(r"(?<=\.)\s|\s\[", text)[0]
    first, *others = wrap(sentence, width, max_lines=lines_max, placeholder=" ...") or [""]
    return [f"  {flags:<{FLAGS_MAX}}  {first}", *(" " * (FLAGS_MAX + 4) + each for each in others)]
