"""Options that several commands share, and that are in no class of settings."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from gossipfl.common.addresses import Addresses, check_no_secret, is_address, parse_data
from gossipfl.common.machine_names import are_periods, names_of_files
from gossipfl.config import NodeConfig

if TYPE_CHECKING:
    from gossipfl.data.preprocessing.arrays import Arrays


_STATE = NodeConfig().state
# State directories of `gossipfl watch`, by cluster.
WATCH = Path("~/.gossipfl/watch")

_TABLES = "gossipfl.tables"
_TO_FOLDER = "put the files into a folder, and name that"
AS_JSON = click.option("--json", "as_json", is_flag=True, help="Print all values as JSON.")


def data_file(name: str) -> "Path | Arrays":
    """The type of --data: a path, or the name of a data set in this package."""
    from gossipfl.data.datasets.named import find_file

    return find_file(name)


def all_files[T](
    context: click.Context, parameter: click.Parameter, given: Sequence[T], *, joins: bool = True
) -> T | Path | None:
    """Like `one_file`, but several files are read together, as a folder of links to them.

    joins: tables become one. Otherwise they count as recordings, and the command has to call
    `refuse_tables` if its model takes none.
    """
    from tempfile import TemporaryDirectory

    from gossipfl.common.systems.links import show_file
    from gossipfl.data.readers.endings import EXPORTS, LINKS, SUFFIXES, is_media, is_text

    named = [*given] if joins or len(given) < 2 else [x for y in given for x in _pictures_of(y)]
    paths = [*dict.fromkeys(each for each in named if isinstance(each, Path) and each.is_file())]
    endings = {path.suffix.lower() for path in paths}
    are_recordings = all(map(is_media, paths)) or endings <= {".npy", ".mat"}
    if not (joins or are_recordings) and len(paths) > 1 and all(map(is_text, paths)):
        are_recordings = True
        context.meta[_TABLES] = len(paths)
    is_read = are_recordings or endings <= {*SUFFIXES} or endings <= {*EXPORTS}
    is_taken = are_recordings or (joins and (is_read or all(map(is_text, paths))))
    if len(given) < 2 or {*named} - {*paths} or not is_taken:
        return one_file(context, parameter, given)
    folder = Path(context.find_root().with_resource(TemporaryDirectory(prefix=LINKS)))
    common = Path(os.path.commonpath([os.path.abspath(path.parent) for path in paths]))
    for number, path in enumerate(paths, 1):
        if are_recordings:  # their folders can be classes
            link = folder / common.name / os.path.relpath(path, common)
        else:
            is_named = is_read or path.suffix.lower() in SUFFIXES
            link = folder / f"{number:04}-{path.name if is_named else path.stem + '.csv'}"
        link.parent.mkdir(parents=True, exist_ok=True)
        if not link.exists():
            show_file(link, path.resolve())
    click.echo(
        f"note: all {len(paths)} files are read" + ", as one table" * (not are_recordings), err=True
    )
    return folder / common.name if are_recordings else folder


def _pictures_of[T](given: T) -> Sequence[T | Path]:
    """Those of a folder of pictures. Anything else stands for itself."""
    from gossipfl.data.recordings.folder import has_pictures, recordings_in

    return recordings_in(given) if isinstance(given, Path) and has_pictures(given) else [given]


def refuse_tables() -> None:
    """Raises UsageError if `all_files` has taken several tables as recordings."""
    if count := click.get_current_context().meta.get(_TABLES):
        raise click.UsageError(f"this model takes one file or folder, not {count}: {_TO_FOLDER}")


def one_file[T](_: click.Context, parameter: click.Parameter, given: Sequence[T]) -> T | None:
    """The value of a parameter that takes one file.

    Scripts can repeat an option to override it, so the last one counts, with a warning. Raises
    BadParameter for several arguments.
    """
    remedy = _TO_FOLDER
    if len(given) > 1 and isinstance(parameter, click.Argument):
        raise click.BadParameter(f"this takes one file or folder, not {len(given)}: {remedy}")
    if len(given) > 1:
        flag = parameter.opts[0]
        click.echo(f"warning: only {flag} {given[-1]} is used; for all files, {remedy}", err=True)
    return next(reversed(given), None)


def machine_data[T](
    context: click.Context, parameter: click.Parameter, given: Sequence[T]
) -> T | Sequence[T] | Addresses | None:
    """Like `file_or_addresses`, but all files count. It needs `--machine` parsed."""
    if len(given) < 2 or any(each == "-" or is_address(each) for each in given):
        return file_or_addresses(context, parameter, given)
    paths = [*dict.fromkeys(Path(str(each)) for each in given)]
    if not context.params.get("machine") and len(paths) > 1:
        if are_periods(paths):
            note = "all files are of one machine; if they are not, give --machine for each"
        else:
            note = f"each --data is a machine: {', '.join(names_of_files(paths))}"
        click.echo(f"note: {note}", err=True)
    return given


def file_or_addresses[T](
    context: click.Context, parameter: click.Parameter, given: Sequence[T]
) -> T | Addresses | None:
    """Like `one_file`, but all addresses count. Raises ConfigError if one has a password."""
    if not any(each == "-" or is_address(each) for each in given):
        return one_file(context, parameter, given)
    found = parse_data(tuple(given))
    assert isinstance(found, Addresses)
    for address in found:
        check_no_secret(address)
    return found


def given_options() -> set[str]:
    """Names of the options on the command line."""
    context = click.get_current_context()
    return {
        key
        for key in context.params
        if context.get_parameter_source(key) is ParameterSource.COMMANDLINE
    }


def state_option[F: Callable[..., Any]](
    help: str = "The node's state directory.", default: Path = _STATE
) -> Callable[[F], F]:
    """Adds --state, the directory of a node."""
    return path_option("--state", default=default, show_default=True, help=help)


def path_option[F: Callable[..., Any]](*names: str, **settings: Any) -> Callable[[F], F]:
    """An option whose value is a `Path`."""
    return click.option(*names, type=click.Path(path_type=Path), **settings)


def data_option[F: Callable[..., Any]](
    flag: str, help: str, choose: Callable[..., Any] = one_file
) -> Callable[[F], F]:
    """An option for a `data_file`.  choose: its value if the option is repeated."""
    return click.option(
        flag, type=data_file, multiple=True, callback=choose, metavar="PATH", help=help
    )


def together[F: Callable[..., Any]](*options: Callable[[Any], Any]) -> Callable[[F], F]:
    """A decorator that adds these options, in the order of the help."""

    def decorate(function: F) -> F:
        for option in reversed(options):
            function = option(function)
        return function

    return decorate


CLUSTER = click.option(
    "--cluster", help="Name or directory of the cluster. Needed only if there are several."
)

# What describes the data: a file, or the number of columns and classes.
readings_options = together(
    data_option("--like", "Data file with the same columns as the devices' files."),
    click.option(
        "--features",
        type=click.IntRange(1),
        help="Number of feature columns, if there is no --like.",
    ),
    click.option(
        "--classes",
        type=click.IntRange(0),
        default=0,
        help="Number of classes, if there is no --like. 0: the target is a number.",
    ),
)

CSV_OUTPUT = path_option("-o", "--output", help="CSV file to write.  [default: print it]")
