"""`gossipfl data record`: writes the readings of sensors as CSV."""

import io
import os
import stat
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, TextIO

import click

from gossipfl.cli.options.sensors import MACHINE, SECONDS, missing_pairs
from gossipfl.cli.options.shared import file_or_addresses, path_option
from gossipfl.cli.output.plain import check_text_ending, print_note
from gossipfl.common.addresses import Addresses
from gossipfl.common.listing import first_names
from gossipfl.common.machine_names import ONLY
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, DataError, Unreachable

if TYPE_CHECKING:
    from gossipfl.sources.live.capture import Capture
    from gossipfl.sources.live.feed import Notice
    from gossipfl.sources.live.output import Output


@click.command()
@click.argument(
    "addresses", metavar="ADDRESS...", nargs=-1, required=True, callback=file_or_addresses
)
@click.option(
    "--for",
    "seconds",
    type=SECONDS,
    help="Seconds to record, or a duration such as 2h.  [default: until Ctrl-C]",
)
@click.option(
    "--every",
    type=SECONDS,
    default=60,
    show_default=True,
    help="Seconds between rows. 0 records each line or message of a fast signal.",
)
@path_option(
    "-o",
    "--output",
    help="CSV file to which the rows are added, or a folder for several machines. With --every 0, "
    "a new .csv or .wav file.  [default: print them]",
)
@MACHINE
@click.option(
    "--missing",
    metavar="NAME=CODE",
    multiple=True,
    help="The only error code of a sensor, such as temp=-50, or temp= if all of its numbers are "
    "readings; repeatable.",
)
@click.option(
    "--history",
    metavar="DAYS",
    type=click.FloatRange(0, 3660),
    help="Days of Home Assistant's history with which the rows begin. With --for 0, no others.",
)
def command(
    addresses: Addresses | str,
    seconds: float | None,
    every: float,
    output: Path | None,
    machine: tuple[str, ...],
    missing: tuple[str, ...],
    history: float | None,
) -> None:
    """Record the sensors at each ADDRESS as CSV, with a column for each and a row each minute.

    A number is the last valid reading, and a switch the share of the time that it was on. Lost
    connections are made again. `gossipfl data show ADDRESS` shows the sensors first.

    \b
    gossipfl data record mqtt://pi --machine room2 --output room2.csv
    gossipfl data record serial:///dev/ttyUSB0 --every 1 --for 60
    gossipfl data record serial:///dev/ttyACM0 --every 0 --for 60 --output vibration.csv
    gossipfl data record homeassistant://pi --history 10 --for 0 --output home.csv
    """
    from gossipfl.sources.live.capture import check_connected
    from gossipfl.sources.live.overview import notes

    if not isinstance(addresses, Addresses):
        is_port = addresses.startswith("/dev/")
        example = f"serial://{addresses}" if is_port else "mqtt://HOST, or - for standard input"
        raise ConfigError(f"give an address, such as {example}")
    if every == 0:
        from gossipfl.cli.support.signal_stream import record_lines

        if machine or missing or history:
            raise ConfigError(
                "--every 0 records all values: leave out --machine, --missing, --history"
            )
        record_lines(addresses, output, seconds)
        return
    if output is not None and not output.exists():  # Earlier recordings are continued.
        check_text_ending(output, others=", or record a fast signal as .wav with --every 0")
    latest = {}

    def tell(notice: "Notice") -> None:
        latest[notice.place] = str(notice)
        click.echo(str(notice), err=True)

    try:
        captures = _record(
            NodeConfig(data=addresses, machine=machine, missing=missing_pairs(missing)),
            output,
            seconds,
            row_s=every,
            history_days=history or 0.0,
            on_notice=tell,
        )
        if not captures:
            return
        check_connected(captures[0].listener)
    except Unreachable as error:
        if str(error) in latest.values():
            sys.exit(2)  # The sentence is on the screen already.
        raise
    for note in dict.fromkeys(note for each in captures for note in notes(each.listener)):
        print_note(note)
    if empty := [each.listener.machine or "" for each in captures if not each.rows]:
        whose = f" for {first_names(empty, 10)}" if len(captures) > 1 else ""
        raise DataError(
            f"no row was written{whose}; `gossipfl data show` lists what arrives and is left out"
        )


def _record(
    config: NodeConfig, output: Path | None, seconds: float | None, **options: Any
) -> "list[Capture]":
    from gossipfl.sources.live.capture import record_to_files
    from gossipfl.sources.live.listener import selecting

    if ONLY not in config.machines:
        if output is None or output.suffix.lower() == ".csv" or str(output) == "-":
            raise ConfigError("several machines need --output FOLDER, which gets a file for each")
        try:
            output.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise ConfigError(f"cannot create the folder {output}: {error.strerror}") from None
        paths = {name: output / f"{name}.csv" for name in config.machines}
        return record_to_files(config, paths, seconds=seconds, **options)
    if output is None or str(output) in ("-", "/dev/stdout"):
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(encoding="utf-8")
        assert isinstance(config.data, Addresses)
        options |= selecting(config, ONLY)
        capture = _record_to_stream(config.data, sys.stdout, seconds, options)
        return [capture] if capture else []
    if output.exists() and not (output.is_file() or output.is_dir()):
        raise ConfigError(f"{output} is no file; write > {output} instead of --output")
    return record_to_files(config, {ONLY: output}, seconds=seconds, **options)


def _record_to_stream(
    addresses: Addresses, stream: TextIO, seconds: float | None, options: dict[str, Any]
) -> "Capture | None":
    """None if the reader of the stream has ended."""
    import trio

    from gossipfl.sources.live.capture import Capture
    from gossipfl.sources.live.output import SpooledOutput, StreamOutput

    told: set[str] = set()

    def tell_lost(_: object) -> None:
        lost = [each for each in getattr(output, "lost", ()) if each not in told]
        if lost:
            told.update(lost)
            click.echo(
                f"warning: not recorded, because the header was written before they reported: "
                f"{first_names(lost, 10)}. With --output FILE or --for SECONDS, columns are added",
                err=True,
            )

    can_rewrite = _is_new_file(stream)
    try:
        with ExitStack() as stack:
            output: Output = StreamOutput(stream)
            if can_rewrite or (seconds is not None and not stream.isatty()):
                folder = Path(stack.enter_context(TemporaryDirectory(prefix="gossipfl-record-")))
                output = SpooledOutput(stream, folder / "rows.csv", can_rewrite=can_rewrite)
            stack.callback(output.close)
            capture = Capture(addresses, output, on_row=tell_lost, **options)
            trio.run(capture.run, seconds)
    except OSError as error:
        with suppress(OSError):  # Python would fail again when it flushes at the end.
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        if isinstance(error, BrokenPipeError):
            return None
        raise ConfigError(f"cannot write the rows: {error.strerror}") from None
    return capture


def _is_new_file(stream: TextIO) -> bool:
    """Whether the shell has opened an empty file for this stream alone."""
    try:
        found = os.fstat(stream.fileno())
        errors = os.fstat(sys.stderr.fileno())
    except OSError:
        return False
    return stat.S_ISREG(found.st_mode) and not found.st_size and not os.path.samestat(found, errors)
