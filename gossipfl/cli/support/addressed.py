"""Commands that read a table, and take the addresses of sensors instead of its file.

The addresses are recorded into a file before the command runs, so it knows nothing of them.
"""

import csv
import re
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from gossipfl.cli.options.sensors import SECONDS, missing_pairs
from gossipfl.cli.options.shared import file_or_addresses
from gossipfl.cli.support.sections import SectionedCommand
from gossipfl.common.addresses import Addresses, is_address
from gossipfl.errors import ConfigError

if TYPE_CHECKING:
    from gossipfl.sources.on_demand import Listening

_KEY: Final = "gossipfl.listening"
HEADING: Final = "Live sensors instead of a file, such as mqtt://HOST"


def _keep(context: click.Context, option: click.Parameter, value: object) -> None:
    if isinstance(value, tuple):  # several machines are refused, and none is dropped
        value = ",".join(value) if value else None
    if value is not None:
        context.meta.setdefault(_KEY, {})[option.name] = value


def _option(*names: str, **settings: Any) -> click.Option:
    return click.Option(list(names), expose_value=False, callback=_keep, **settings)


# Followed by a number, --history counts days. Alone, it asks a model for running means.
DAYS_FLAG: Final = "--history DAYS"
_DAYS: Final = re.compile(r"\.?\d[\d.]*")
OPTIONS: Final = (
    _option(
        "--for",
        "seconds",
        type=SECONDS,
        help="Seconds to listen, or a duration such as 2h.  [default: until Ctrl-C]",
    ),
    _option(
        "--row-s",
        type=click.FloatRange(0, min_open=True),
        help="Seconds between two rows.  [default: 60]",
    ),
    _option(
        "--machine",
        metavar="NAME",
        multiple=True,
        help="Name of one machine in the names of sensors.",
    ),
    _option(
        DAYS_FLAG,
        "history_days",
        metavar="",
        type=click.FloatRange(0, 3660),
        help="Days of history to read from Home Assistant. Without --for, the command reads only "
        "this history.  [default: 10]",
    ),
)


class Addressed(click.Command):
    """tables: names of the parameters that take the table.

    listens: whether the command calls `listening` and `record` itself.
    reads_input: whether it reads a table on standard input itself, if its file is -.
    """

    def __init__(
        self,
        *args: Any,
        tables: tuple[str, ...] = ("file", "data", "like"),
        listens: bool = False,
        reads_input: bool = False,
        **settings: Any,
    ) -> None:
        super().__init__(*args, **settings)
        self._tables = [each for each in self.params if each.name in tables]
        self._listens = listens
        self.reads_input = reads_input
        # Commands that choose a model of a node have their own `--machine`.
        self._added = [each for each in OPTIONS if all(each.name != x.name for x in self.params)]
        self.params += self._added

    def make_parser(self, ctx: click.Context) -> Any:
        """Called by click. Its parser has found the words of each parameter, but no values yet."""
        parser = super().make_parser(ctx)
        parse = parser.parse_args

        def parse_args(args: list[str]) -> Any:
            words, rest, order = parse(_with_days_flag(args))
            if self.get_help_option(ctx) in order:  # the help must not wait for standard input
                return words, rest, order
            if is_address(words.get("test")) and not ctx.resilient_parsing:
                # Both would be recorded at the same time, so the test would have the training rows.
                raise ConfigError(
                    "--test takes a file; write one with `gossipfl data record ADDRESS --output "
                    "FILE`, at another time or machine than the training rows"
                )
            for table in self._tables:
                _replace_addresses(ctx, table, words, rest, reads_input=self.reads_input)
            return words, rest, order

        parser.parse_args = parse_args  # type: ignore[method-assign]
        return parser

    def invoke(self, ctx: click.Context) -> Any:
        """Called by click when all options are valid."""
        if _KEY in ctx.meta and "addresses" not in ctx.meta[_KEY]:
            raise ConfigError(
                "--for, --row-s, --machine and --history DAYS are for addresses such as "
                "mqtt://HOST, not for files"
            )
        if _KEY in ctx.meta and ctx.params.get("machine"):
            ctx.meta[_KEY]["machine"] = ctx.params["machine"]
        if _KEY in ctx.meta and not self._listens:
            _respell(ctx, record())
        return super().invoke(ctx)


class SectionedAddressed(Addressed, SectionedCommand):
    def __init__(self, *args: Any, **settings: Any) -> None:
        super().__init__(*args, **settings)
        self.sections = {**self.sections, HEADING: [each.name or "" for each in self._added]}


def _with_days_flag(args: list[str]) -> list[str]:
    words = []
    for word, following in zip_longest(args, args[1:], fillvalue=""):
        has_days = word == "--history" and _DAYS.fullmatch(following)
        is_joined = word.startswith("--history=")
        words.append(word.replace("--history", DAYS_FLAG) if has_days or is_joined else word)
    return words


def _replace_addresses(
    context: click.Context,
    table: click.Parameter,
    words: dict[str, Any],
    rest: list[str],
    *,
    reads_input: bool,
) -> None:
    """Puts the name of the future recording in their place.  rest: surplus arguments."""
    name = table.name or ""
    value = words.get(name)
    is_list = isinstance(value, list | tuple)
    given = [*value] if isinstance(value, list | tuple) else [value]
    is_argument = isinstance(table, click.Argument)
    given += rest if is_argument else []
    # Without the options of addresses, - is a table and no stream of readings.
    has_options = any(isinstance(words.get(each.name or ""), str | list) for each in OPTIONS)
    is_lines = "-" in given and (has_options or not reads_input)
    if context.resilient_parsing or not (is_lines or any(map(is_address, given))):
        return
    from gossipfl.sources.on_demand import new_file

    addresses = file_or_addresses(context, table, given)
    assert isinstance(addresses, Addresses)
    if given == ["-"] and not has_options:
        from gossipfl.sources.standard_input import STANDARD_INPUT, file_of

        path = context.with_resource(file_of(STANDARD_INPUT))
    else:
        path = new_file()
        context.meta.setdefault(_KEY, {}).update(addresses=addresses, path=path)
    words[name] = (str(path),) if is_list else str(path)
    if is_argument:
        rest.clear()


def _respell(context: click.Context, recording: Path) -> None:
    """Replaces the ids of entities in options by the names of their columns."""
    from gossipfl.sources.live.names import find_sensor

    with recording.open(encoding="utf-8-sig", newline="") as file:
        columns = next(csv.reader(file), [])
    machines = [context.meta[_KEY].get("machine")]
    for key in ("target", "known", "column", "without"):
        if isinstance(given := context.params.get(key), tuple):
            context.params[key] = tuple(find_sensor(x, columns, machines) or x for x in given)


def tell(sentence: str) -> None:
    click.echo(sentence, err=True)


def listening() -> "Listening | None":
    """What the present command shall listen to, or None if it has a file."""
    context = click.get_current_context()
    given = context.meta.get(_KEY)
    every = context.params.get("every")
    if given is None:
        return None
    from gossipfl.sources.on_demand import ROW_S, Listening

    # Resampling with --every needs rows that are at least as frequent.
    step: dict[str, Any] = {"row_s": every} if isinstance(every, float) and every < ROW_S else {}
    given = given | {"missing": missing_pairs(context.params.get("missing") or ())}
    return Listening(**step | {key: value for key, value in given.items() if key != "path"})


def record() -> Path:
    """Fills the file that the present command has got instead of its addresses."""
    wanted = listening()
    assert wanted is not None
    return wanted.record(click.get_current_context().meta[_KEY]["path"], tell)
