"""Says so if an option that names one thing is given for several. click keeps only the last."""

from collections.abc import Sequence
from typing import Final

import click

from gossipfl.common.listing import join

# Scripts repeat other options on purpose, to override a default of their own.
NAMING: Final = (
    *("--cluster", "--state", "--model", "--architecture"),
    *("--machine", "--task", "--join", "--like", "--target"),
)
_ONE_TARGET: Final = (
    "This command takes one --target. To predict several columns, repeat the option with "
    "`gossipfl cluster create`, `cluster define` or `train`."
)


def warn_of_repeated(command: click.Command, arguments: Sequence[str]) -> None:
    """Prints a line on standard error for each such option.

    Raises UsageError for --target, because a dropped target would become an input.
    """
    if isinstance(command, click.Group) or not _may_repeat(arguments):
        return
    options = [each for each in command.params if isinstance(each, click.Option)]
    collecting = {
        each: click.Option([*each.opts, f"value_{place}"], multiple=True, nargs=each.nargs)
        for place, each in enumerate(options)
        if not (each.is_flag or each.count)
    }
    twin = click.Command(None, params=[collecting.get(each, each) for each in options])
    context = click.Context(twin, resilient_parsing=True, ignore_unknown_options=True)
    given = twin.make_parser(context).parse_args([*arguments])[0]
    for option, own in collecting.items():
        *earlier, last = given.get(str(own.name)) or [None]
        flag = next((each for each in reversed(option.opts) if each in NAMING), None)
        dropped = [each for each in dict.fromkeys(earlier) if each != last]
        if not (flag and dropped) or option.multiple:
            continue
        if flag == "--target":
            raise click.UsageError(_ONE_TARGET)
        left_out = join([_shown(each) for each in dropped])
        sentence = f"{flag} takes one value, so it uses {_shown(last)} and leaves out {left_out}"
        click.echo(f"gossipfl: {sentence}; run the command for each", err=True)


def _shown(value: object) -> str:
    from gossipfl.protocol.invitations.text import resembles_invitation

    return "an invitation" if resembles_invitation(str(value)) else str(value)


def _may_repeat(arguments: Sequence[str]) -> bool:
    flags = [each.partition("=")[0] for each in arguments]
    return any(flags.count(each) > 1 for each in NAMING)
