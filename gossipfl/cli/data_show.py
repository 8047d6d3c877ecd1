"""`gossipfl data show`: how a file is understood, or which sensors an address has."""

import json
import os
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click
from attrs import evolve

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.headings import LEARNING_SECTIONS
from gossipfl.cli.options.sensors import MACHINE, SECONDS
from gossipfl.cli.options.shared import file_or_addresses, given_options, path_option
from gossipfl.cli.support.sections import USUAL, SectionedCommand
from gossipfl.common.addresses import Addresses
from gossipfl.common.systems.memory import keep_free_blocks
from gossipfl.errors import ConfigError
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import SELECTORS, ModelSpec

if TYPE_CHECKING:
    from gossipfl.data.format import FileFormat
    from gossipfl.data.preprocessing.examples import Examples
    from gossipfl.data.schema import Schema

CORRECTIONS: Final = (
    *("predict", "column", "without", "kind", "clock", "fill", "unit", "missing", "separator"),
    *("decimal", "header", "day_first", "time_zone"),
)
SECTIONS: Final = {
    "Options for an ADDRESS": ("seconds", "machine", "as_json"),
    USUAL: ("target", *SELECTORS, "like", *CORRECTIONS),
    **LEARNING_SECTIONS,
}


@click.command(cls=SectionedCommand, sections=SECTIONS, rest="Other options")
@click.argument(
    "source", metavar="FILE|ADDRESS...", nargs=-1, required=True, callback=file_or_addresses
)
@click.option(
    "--for",
    "seconds",
    type=SECONDS,
    help="Seconds to listen.  [default: until Ctrl-C in a terminal, otherwise 10]",
)
@MACHINE
@path_option("--like", help="Read FILE as a node of a cluster that was created with this file.")
@click.option("--json", "as_json", is_flag=True, help="Print all values as JSON.")
@takes(spec=ModelSpec)
def command(
    source: str | Addresses,
    seconds: float | None,
    machine: tuple[str, ...],
    like: Path | None,
    as_json: bool,
    spec: ModelSpec,
) -> None:
    """Show the sensors at an ADDRESS, or how FILE is read.

    For an ADDRESS, it listens, and shows names, values, units, ages and what is left out. Put an
    address with options in quotes. All take ?only=NAME, ?without=NAME and ?prefix=TEXT.

    \b
    gossipfl data show mqtt://pi --machine room2
    gossipfl data show homeassistant://pi
    gossipfl data show 'serial:///dev/ttyUSB0?baud=115200'
    gossipfl data show 'modbus://plc?registers=meter.csv'
    gossipfl data show opc.tcp://plc
    sensors | gossipfl data show -

    For a FILE, it shows the columns, missing readings and target, and the inputs of a model. FILE
    is a text table (.csv, .txt, JSON lines, logs of Home Assistant or InfluxDB), another file with
    rows, such as an .xlsx or .parquet, or a folder of them. For a folder of recordings or
    pictures, it shows the classes and all faulty files. The command creates nothing.
    The options for a FILE are those of `gossipfl cluster create`.

    \b
    gossipfl data show history.csv --target "Set Temp"
    gossipfl data show meter.csv --target Verbrauch --window 96 --horizon 4
    """
    of_sensors = {"seconds", "machine"}
    if isinstance(source, Addresses):
        from gossipfl.cli.data_show_sensors import show_sensors

        if given_options() - {"source", "as_json", "missing", *of_sensors}:
            raise ConfigError(
                "addresses take only --for, --machine, --missing and --json. For other options, "
                "write a file with `gossipfl data record`, and show that"
            )
        show_sensors(source, seconds, machine, spec.format.missing, as_json=as_json)
    elif _is_port(source):
        raise ConfigError(f"{source} is a serial port; write serial://{Path(source).absolute()}")
    elif given_options() & of_sensors:
        raise ConfigError("--for and --machine are for addresses such as mqtt://HOST, not files")
    else:
        keep_free_blocks()
        _show_file(Path(source), like, spec, as_json=as_json)


def _is_port(name: str) -> bool:
    """Reading a port as a file would wait for ever."""
    return name not in (os.devnull, "/dev/stdin") and Path(name).is_char_device()


def _screened(examples: "Examples", schema: "Schema", given: "FileFormat") -> "Examples":
    """With a note for each finding."""
    from gossipfl.tasks.sound_rows import describe, screen_file

    task = task_of(schema)
    rows = task.builder.with_stuck(examples, given).dataset
    findings = screen_file(rows, schema, is_supervised=task.is_supervised).findings
    return evolve(examples, dataset=evolve(rows, notes=(*rows.notes, *map(describe, findings))))


def _show_file(file: Path, like: Path | None, spec: ModelSpec, *, as_json: bool) -> None:
    from gossipfl.cli.output import proposals
    from gossipfl.data.datasets.named import find_file
    from gossipfl.data.matching import read_matched
    from gossipfl.data.readers.endings import is_npz
    from gossipfl.data.readers.npz_source import load_npz
    from gossipfl.data.recordings.folder import has_pictures
    from gossipfl.data.schema_inference.arrays import array_schema
    from gossipfl.data.schema_inference.opening import open_file
    from gossipfl.data.windows import Windowing
    from gossipfl.tasks.reading import are_recordings, infer_schema, propose_schema

    given = spec.format
    choices = spec.choices()
    found = find_file(str(file))
    if not isinstance(found, Path):
        proposals.print_arrays(found, infer_schema(found), as_json=as_json)
    elif has_pictures(file) or (like and has_pictures(like) and not is_npz(file)):
        from gossipfl.cli.output.picture_folders import print_pictures

        print_pictures(file, like, spec, as_json=as_json)
    elif are_recordings(file, spec) or (like and not is_npz(file) and are_recordings(like, spec)):
        from gossipfl.cli.output.recordings import print_recordings

        print_recordings(file, like, spec, as_json=as_json)
    elif is_npz(file):
        windowing = spec.windowing() if choices.has_window else Windowing()
        own = array_schema(load_npz(file).at_rate(given.rate), windowing, choices)
        proposals.print_archive(file, own.without_extractor(), as_json=as_json)
    elif like is not None:
        schema = infer_schema(like) if is_npz(like) else None
        if schema is None:
            schema = propose_schema(like, spec.target, spec.windowing(), choices).schema
        read = partial(task_of(schema).builder.read_examples, file, needs_target=False)
        examples, given = read_matched(lambda own: (read(own), own), file, schema, given)
        proposals.print_examples(_screened(examples, schema, given), schema, given, as_json=as_json)
    elif "target" not in spec.given and spec.task is None:
        proposals.print_table(open_file(file, given, choices), choices.all_kinds, as_json=as_json)
    else:
        proposal = propose_schema(file, spec.target, spec.windowing(), choices, given)
        proposal = evolve(proposal, examples=_screened(proposal.examples, proposal.schema, given))
        if as_json:
            click.echo(json.dumps(proposals.plain(proposal)))
        else:
            proposals.print_proposal(proposal)
