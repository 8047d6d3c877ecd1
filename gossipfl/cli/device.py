"""`gossipfl device`: writes files for the firmware of microcontrollers."""

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

import click

from gossipfl.cli.device_demo import demo
from gossipfl.cli.options.any_size import ANY_SIZE
from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.model_choice import ModelChoice
from gossipfl.cli.options.shared import path_option
from gossipfl.cli.support.addressed import Addressed
from gossipfl.cli.support.lazy import Group
from gossipfl.common.files import write_output
from gossipfl.common.listing import count_of
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.errors import ConfigError, StateError

if TYPE_CHECKING:
    from gossipfl.answers.trained import UsableModel
    from gossipfl.microcontrollers.header import DeviceFacts

FORECASTING = click.option(
    "--cluster",
    help="Name or directory of a cluster of `gossipfl device cluster`, which needs no node.",
)

NEXT = {
    "arduino": "add the .zip to the Arduino IDE (Sketch > Include Library > Add .ZIP Library), or "
    "copy the folder to lib/ of a PlatformIO project",
    "esp-idf": "copy the folder to components/gossipfl, or begin with its examples/esp-idf",
    "zephyr": "add the folder to ZEPHYR_EXTRA_MODULES, and set CONFIG_GOSSIPFL=y",
    "micropython": "mpremote mip install {output}/package.json",
    "esphome": "move the folder to components/gossipfl beside your YAML file, and copy the lines "
    "for gossipfl from {output}/example.yaml",
}


@click.group(cls=Group)
def command() -> None:
    """Try microcontrollers without a board, and write files for their firmware.

    `header` and `samples` need a node of the cluster that has learnt something, or a model file.

    \b
    gossipfl device demo                              (three emulated devices that learn)
    gossipfl device cluster home --sensor temperature --unit °C --range -20 60
    gossipfl device library arduino gossipfl.zip      (also ESP-IDF, ESPHome, Zephyr, MicroPython)
    gossipfl device header cluster.h                  (sizes, scales, names of features and classes)
    gossipfl device samples readings.csv rows.h       (training data for boards without a sensor)
    """


command.add_command(demo)


@command.command("cluster")
@click.argument("name")
@click.option(
    "--sensor", required=True, help="Name of what the chips measure, such as temperature."
)
@click.option("--unit", default="", help="Unit of the readings, such as °C.")
@click.option(
    "--range",
    "limits",
    type=(float, float),
    required=True,
    metavar="LOW HIGH",
    help="Lowest and highest possible reading. Chips leave all others out.",
)
@click.option(
    "--ahead-minutes", type=int, default=60, show_default=True, help="Minutes to predict ahead."
)
@path_option(
    "--directory",
    help="Directory for the cluster's keys and member list. Default: ~/.gossipfl/clusters/NAME",
)
def create_cluster(
    name: str,
    sensor: str,
    unit: str,
    limits: tuple[float, float],
    ahead_minutes: int,
    directory: Path | None,
) -> None:
    """Create the cluster NAME, in which chips learn to predict their own sensor.

    They need no labels and no files. A sketch passes each reading to the library.
    """
    from gossipfl.common.paths import expand
    from gossipfl.data.resampling.inference import presume_kind
    from gossipfl.data.transforms.chip_forecast import ChipForecast
    from gossipfl.microcontrollers.forecasts import forecast_manifest, unsuited_warning
    from gossipfl.operator.directory import CLUSTERS, Operator
    from gossipfl.operator.places import cluster_flag

    low, high = limits
    forecast = ChipForecast(
        sensor=sensor, unit=unit, low=low, high=high, ahead_s=60 * ahead_minutes
    )
    path = directory or expand(CLUSTERS) / name
    Operator.create(path, forecast_manifest(name, forecast))
    click.echo(f"Created cluster {name} in {path}")
    click.echo(f"Its chips predict {forecast.describe()}.")
    if warning := unsuited_warning(sensor, presume_kind(sensor, unit, low, high)):
        click.echo(f"Warning: {warning}", err=True)
    click.echo("Next: run `gossipfl gateway enrol NAME` for each chip, and write its library")
    flag = cluster_flag(path) or f" --cluster {shlex.quote(path.name)}"
    click.echo(f"      gossipfl device library arduino gossipfl.zip{flag}")


def _find_model(chosen: ModelChoice, cluster: str | None) -> "UsableModel":
    """The chosen model, or else the first model of a cluster that has no scales to learn."""
    if cluster is None:
        return _as_started(chosen, chosen.find(shared=chosen.model is None and not chosen.best))
    from gossipfl.answers.trained import TrainedModel
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.operator.directory import Operator
    from gossipfl.operator.places import find_cluster

    if chosen.model is not None:
        raise click.UsageError("--model and --cluster both name the model: leave one out")
    manifest = Operator(find_cluster(cluster)).manifest
    if not isinstance(manifest, Manifest) or manifest.standardises:
        raise ConfigError(
            f"only the nodes of {cluster} know the scales of its inputs: leave --cluster out, and "
            "run this command beside a node that has learnt something"
        )
    return TrainedModel(manifest, manifest.initial_model(), None)


def _as_started(chosen: ModelChoice, model: "UsableModel") -> "UsableModel":
    """A model file stands for the cluster that starts with it, and that has no history."""
    from gossipfl.answers.combined import first_of
    from gossipfl.answers.trained import TrainedModel
    from gossipfl.answers.translating import without_history

    if chosen.model and isinstance(model, TrainedModel) and model.manifest.schema.history_s:
        return without_history(first_of(model))
    return model


def _find_facts(chosen: ModelChoice, cluster: str | None, any_size: bool) -> "DeviceFacts":
    """Raises ConfigError, before any file is written, if chips cannot train the model."""
    from gossipfl.microcontrollers.header import facts_of
    from gossipfl.microcontrollers.room import check_memory, memory_warning

    facts = facts_of(_find_model(chosen, cluster))
    if not any_size:
        check_memory(facts.manifest)
        if warning := memory_warning(facts.manifest):
            click.echo(f"Warning: {warning}", err=True)
    return facts


@command.command()
@click.argument("output", type=click.Path(path_type=Path))
@FORECASTING
@ANY_SIZE
@takes(chosen=ModelChoice)
def header(output: Path, cluster: str | None, any_size: bool, chosen: ModelChoice) -> None:
    """Write what a device has to know about its cluster to the file OUTPUT.

    A name that ends with .py gives a module for MicroPython, any other a C header. The file
    contains the order of the features, the numbers of the classes, the scales of the inputs, and
    the sizes that the model needs.
    """
    from gossipfl.microcontrollers.header import (
        device_header,
        device_module,
        preparation,
        room_text,
    )

    facts = _find_facts(chosen, cluster, any_size)
    write = device_module if output.suffix == ".py" else device_header
    write_output(output, write(facts).encode())
    schema = facts.manifest.schema
    outputs = f"{len(schema.classes)} classes"
    if facts.values:
        outputs = count_of(schema.values, "value")
    click.echo(f"wrote {output}: {schema.inputs} features, {outputs}")
    click.echo(room_text(facts))
    for line in preparation(schema):
        click.echo(f"note: {line}")


@command.command(cls=Addressed)
@click.argument("file", type=click.Path(path_type=Path))
@click.argument("output", type=click.Path(path_type=Path))
@takes(chosen=ModelChoice)
@takes(given=FileFormat)
def samples(file: Path, output: Path, chosen: ModelChoice, given: FileFormat) -> None:
    """Convert the data file FILE to samples for a device, and write them to OUTPUT.

    A name that ends with .h gives a header for the C library's ports, any other a file for
    MicroPython's RowFile. Features and classes have the order of the cluster.
    """

    from gossipfl.microcontrollers.header import facts_of
    from gossipfl.microcontrollers.samples import device_rows, write_row_file, write_rows
    from gossipfl.tasks.reading import read

    trained = _as_started(chosen, chosen.find())
    facts = facts_of(trained)
    given = given.after(trained.known)
    rows: Dataset = read(file, schema=facts.manifest.schema, given=given)
    features, classes = device_rows(rows, has_values=bool(facts.values))
    for note in rows.notes:
        click.echo(f"note: {note}", err=True)
    if output.suffix == ".h":
        write_rows(
            output, features, classes, facts.classes, features.shape[1] - rows.features.shape[1]
        )
    else:
        write_row_file(output, features, classes)
    click.echo(f"wrote {output}: {len(rows):,} samples")


@command.command()
@click.argument("kind", type=click.Choice(list(NEXT)))
@click.argument("output", type=click.Path(path_type=Path))
@FORECASTING
@ANY_SIZE
@takes(chosen=ModelChoice)
def library(
    kind: str, output: Path, cluster: str | None, any_size: bool, chosen: ModelChoice
) -> None:
    """Write the library for a build system to the folder OUTPUT, with examples.

    A name that ends with .zip gives an archive. The library contains the description of the
    cluster if a node here has learnt something, or with --model or --cluster.
    """
    from gossipfl.microcontrollers.library import description_of, library_files, write_library

    try:
        files = library_files(kind, _find_facts(chosen, cluster, any_size))
    except StateError as error:
        if chosen.model is not None or cluster is not None:
            raise
        files = library_files(kind, None)
        click.echo(
            f"note: {description_of(kind)} is missing, because {error}. Run this command again "
            "when a node here has learnt something",
            err=True,
        )
    write_library(output, files)
    click.echo(f"wrote {output}: {len(files)} files")
    click.echo(f"next: {NEXT[kind].format(output=output)}")
