"""`gossipfl`: the group of all commands, and the output of errors."""

import codecs
import errno
import io
import os
import re
import sys
from typing import Final, NoReturn

import click

from gossipfl import __version__
from gossipfl.cli.summaries import FIRST_DAY, SECTIONS, SUMMARIES
from gossipfl.cli.support.lazy import LazyGroup
from gossipfl.cli.support.secret_arguments import protect_arguments
from gossipfl.cli.support.sections import help_all
from gossipfl.errors import GossipFLError, all_errors
from gossipfl.runtime.starting import lasting_imports, spare_collections

# For encodings that lack these signs. Double quotes would change the fields of CSV.
_ASCII_SIGNS: Final[dict[int, int | str]] = {
    **str.maketrans("▁▂▃▄▅▆▇█░▒▓·", "_.-:=+*#:+*."),
    **str.maketrans("“”\N{RIGHT SINGLE QUOTATION MARK}", "'''"),
    **str.maketrans("—\N{EN DASH}\N{MINUS SIGN}", "---"),
    ord("…"): "...",
    ord("±"): "+/-",
    ord("≤"): "<=",
    ord("≥"): ">=",
    ord("≈"): "~",
}
# Each name is also a module of this package with the attribute `command`, unless `modules` names
# another.
COMMANDS: Final = tuple(SUMMARIES)
NO_MEMORY: Final = (
    "there is not enough memory. Split a long log into a folder of smaller files, such as one for "
    "each month, give a node a lower --rows-max, or let this program use more memory"
)
# These read all recordings before they print anything else.
READING: Final = (
    "compare",
    "train",
    "evaluate",
    "data",
    "cluster",
    "simulate",
    "swarm",
    "partition",
)


class MainGroup(LazyGroup):
    """In a terminal, --help shows the commands of the first day. Programs and pagers get all."""

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        return [*super().get_params(ctx), help_all("commands")]

    def get_help(self, ctx: click.Context) -> str:
        """Called by click for --help."""
        if not sys.stdout.isatty():
            return super().get_help(ctx)
        formatter = ctx.make_formatter()
        self.format_usage(ctx, formatter)
        self.format_help_text(ctx, formatter)
        self.write_commands(ctx, formatter, "Commands for the first day", FIRST_DAY)
        formatter.write_paragraph()
        formatter.write_text(f"`{ctx.command_path} --help-all` shows all commands.")
        return formatter.getvalue().rstrip("\n")


@click.group(
    cls=MainGroup,
    modules={name: name for name in COMMANDS} | {"import": "importing", "cluster": "cluster_group"},
    summaries=SUMMARIES,
    sections=SECTIONS,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@click.version_option(__version__, prog_name="gossipfl")
@click.pass_context
def gossipfl(context: click.Context) -> None:
    """Serverless federated learning for edge and IoT devices: classification, regression, anomaly
    detection and forecasting. Readings never leave their device.

    See eight devices learn together, on this computer: gossipfl demo wearables

    \b
    Train on a file. --target names the column to predict:
      gossipfl train --data readings.csv --target activity --output my.model
      gossipfl predict new.csv --model my.model

    Would your devices learn better together? gossipfl compare FOLDER --target activity

    \b
    Train on several devices together:
      first device  gossipfl node --data readings.csv --target activity --save
      first device  gossipfl cluster invite --devices 2
      the others    gossipfl node --join INVITATION --data readings.csv --save
    """
    from gossipfl.common.systems import system

    system.prepare_output()
    if context.invoked_subcommand in READING:
        from gossipfl.offline_training.reading_progress import reading_progress

        context.with_resource(reading_progress())


def _replace_with_ascii(error: UnicodeError) -> tuple[str, int]:
    """Signs get a similar one. Letters are escaped, so that different labels stay different."""
    assert isinstance(error, UnicodeEncodeError)
    text = error.object[error.start : error.end].translate(_ASCII_SIGNS)
    return text.encode("ascii", "backslashreplace").decode(), error.end


def main() -> None:
    """The program's entry point.

    Errors of gossipfl are printed in one line, with exit status 2. Ctrl-C gives 130.
    """
    protect_arguments()
    codecs.register_error("gossipfl-ascii", _replace_with_ascii)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="gossipfl-ascii")
    # For small models, NumPy's threads wait for each other longer than they compute, above all
    # beside other programs.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    spare_collections()
    try:
        _load_command(sys.argv[1:])
        gossipfl.main(prog_name="gossipfl", standalone_mode=False)
    except click.ClickException as error:
        shown = io.StringIO()
        error.show(shown)
        click.echo(_hide_invitations(shown.getvalue()), nl=False, err=True)
        sys.exit(error.exit_code)
    except click.Abort, KeyboardInterrupt:
        sys.exit(130)
    except GossipFLError as error:
        _exit_with(error)
    except BaseExceptionGroup as group:  # from a trio nursery
        if group.subgroup(KeyboardInterrupt):
            sys.exit(130)
        errors = all_errors(group)
    except Exception as error:
        _exit_if_explained(error)
        raise
    else:
        return
    _end_with_cause(errors)  # in the handler, the group would replace the cause's own context


def _end_with_cause(errors: list[BaseException]) -> NoReturn:
    """Raises the first bug without its groups, so that the last lines of the output name it."""
    import traceback

    bugs = [error for error in errors if not isinstance(error, GossipFLError)]
    if not bugs:
        _exit_with(errors[0])
    _exit_if_explained(bugs[0])
    for error in errors:
        if error is not bugs[0]:
            click.echo(_hide_invitations("".join(traceback.format_exception(error))), err=True)
    raise bugs[0]


def _load_command(arguments: list[str]) -> None:
    """Import the command that click will ask for, with few searches for cycles."""
    if arguments:
        with lasting_imports():
            gossipfl.get_command(click.Context(gossipfl), arguments[0])


def _exit_if_explained(error: BaseException) -> None:
    """Ends with a sentence if the cause is a lack of memory or a plug-in, and so no bug."""
    if isinstance(error, MemoryError) or getattr(error, "errno", None) == errno.ENOMEM:
        click.echo(f"gossipfl: {NO_MEMORY}", err=True)
        sys.exit(1)
    from gossipfl.common.plugins import blame

    if sentence := blame(error):
        click.echo(f"gossipfl: {sentence}", err=True)
        sys.exit(1)


def _exit_with(error: BaseException) -> NoReturn:
    click.echo(f"gossipfl: {_hide_invitations(str(error))}", err=True)
    sys.exit(2)


def _hide_invitations(message: str) -> str:
    """Errors quote an invitation that was pasted in the wrong place, and people share errors."""
    return re.sub(r"(?i)gfli1-[a-z0-9]{26,}", "INVITATION", message)
