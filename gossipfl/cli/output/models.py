"""Prints models as tables."""

import click
from rich.table import Column, Table

from gossipfl.cli.output.terminal import UncutTable, make_console
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.learning.models.sizes import (
    BYTES_PER_PARAMETER,
    DEVICE_PARAMETERS_MAX,
    PARAMETERS_ADVISED,
    PARAMETERS_MAX,
)
from gossipfl.learning.models.summary import Line, summarise, total
from gossipfl.tasks.registry import reporter_of

# Memory of a node without its model, and its vectors of the model's length besides one for each
# link.
NODE_BYTES = 70_000_000
VECTORS = 24
LINKS = 8


def print_agreement(agreement: Agreement) -> None:
    """Print the model of a cluster to standard output."""
    if isinstance(agreement, Manifest):
        click.echo(describe_layers(agreement))
    elif isinstance(agreement, ForeignManifest):
        _print_arrays(agreement)
    large = agreement if isinstance(agreement, ForeignManifest) and agreement.is_large else None
    if large is not None:
        _print_large(large)
    elif agreement.start is not None:
        size = len(agreement.start.content)
        click.echo(f"starts with a trained model, which adds {size:,} bytes to each join file")
    if privacy := agreement.protection.privacy:
        click.echo(f"privacy: {privacy.describe()}")
    if agreement.has_groups:
        click.echo("secure aggregation: devices send only masked parts of their group's sum")
    if agreement.parameters > PARAMETERS_ADVISED and large is None:
        click.echo(_costs(agreement))


def _print_large(manifest: ForeignManifest) -> None:
    from gossipfl.jobs.apps.needs import needs_of

    click.echo(f"This model is large. Each node needs {needs_of(manifest).describe(LINKS)}.")
    if manifest.pieces:
        click.echo(
            "Nodes get the first weights from their app or their neighbours. Run the first node on "
            f"this computer, or copy {manifest.weights_file} into its state directory."
        )


def _costs(agreement: Agreement) -> str:
    """What a model above the advised size costs each node."""
    size = BYTES_PER_PARAMETER * agreement.parameters
    memory = NODE_BYTES + (VECTORS + LINKS) * size
    app = "" if isinstance(agreement, Manifest) else " besides the app"
    is_for_devices = agreement.parameters <= DEVICE_PARAMETERS_MAX
    devices = "" if app or is_for_devices else "It is too large for microcontrollers. "
    return (
        f"This model is large. Each node needs about {memory / 1e6:,.0f} MB of memory{app}, and "
        f"sends about {agreement.exchange_bytes / 2000:,.0f} kB in each exchange. {devices}Up to "
        f"{PARAMETERS_ADVISED:,} parameters suit small devices, and often reach the same accuracy."
    )


def _print_arrays(manifest: ForeignManifest) -> None:
    """Print one line per array. Arrays outside the vector are not shared."""
    table = _table("array", "shape", "dtype", "parameters", "starts at")
    for spec in manifest.arrays:
        outside = "frozen" if spec.is_frozen else "stays local"
        count = f"{spec.size:,}" if spec.shared else outside
        spread = f" ± {spec.limit:.3g}" if spec.limit else ""
        begins = f"{spec.fill:.3g}{spread}" if manifest.start is None else "the app's"
        table.add_row(spec.name, _shape(spec.shape), spec.dtype, count, begins)
    console = make_console(highlight=False)
    console.print(table)
    console.print(manifest.summary(), soft_wrap=True)


def describe_layers(manifest: Manifest) -> str:
    """One line with the names, the shapes and the size of the layers."""
    model = manifest.model()
    notes = _notes(manifest)
    layers = []
    for line in summarise(model, manifest.training.batch_size):
        shape = f" {_shape(line.shape)}" if line.parameters else ""
        note = f" ({notes[line.name]})" if line.name in notes else ""
        layers.append(f"{line.name}{shape}{note}")
    size = f"{model.parameters:,} parameters, {BYTES_PER_PARAMETER * model.parameters:,} bytes"
    if model.loss not in ("cross-entropy", "squared-error"):
        size += f"; loss {model.loss}"
    source = f"{extractor}, " if (extractor := describe_extractor(manifest.schema)) else ""
    return f"Model: {source}{_shape(model.shape)} inputs, {', '.join(layers)}; {size}"


def describe_extractor(schema: Schema) -> str:
    """Such as "full feature extractor for windows of 100x6 at 25 Hz", or "" without one."""
    if (extractor := schema.extractor) is None:
        medium = medium_of(schema)
        return medium.describe() if medium.is_pictures else ""
    rate = f" at {schema.rate_hz:,g} Hz" if schema.rate_hz else ""
    shape = f"{extractor.rows}x{extractor.channels}"
    return f"{extractor.form} feature extractor for windows of {shape}{rate}"


def _notes(manifest: Manifest) -> dict[str, str]:
    """Names of layers that are not shared or not trained -> the reason."""
    split = manifest.split()
    return dict.fromkeys(split.fixed_names, "fixed") | dict.fromkeys(split.names, "private")


def print_model(manifest: Manifest) -> None:
    """Print one line per layer and the total."""
    model = manifest.model()
    batch = manifest.training.batch_size
    table = _table("layer", "shape", "parameters", "bytes", "forward", f"step of {batch}")
    table.add_column()
    if extractor := describe_extractor(manifest.schema):
        click.echo(extractor)
    table.add_row("input", _shape(model.shape))
    lines = summarise(model, batch)
    notes = _notes(manifest)
    for line in lines:
        note = notes.get(line.name, "") if line.parameters else ""
        table.add_row(*_cells(line), note)
    whole = total(lines)
    table.add_row(*_cells(whole), style="bold")
    console = make_console(highlight=False)
    console.print(table)
    console.print(
        f"{model.loss}; {whole.parameters:,} of at most {PARAMETERS_MAX:,} parameters; "
        "forward and step are multiply-adds",
        soft_wrap=True,
    )


def _table(subject: str, *numbers: str) -> Table:
    columns = (Column(each, justify="right", no_wrap=True) for each in numbers)
    return UncutTable(subject, *columns)


def _cells(line: Line) -> tuple[str, ...]:
    numbers = (line.parameters, line.bytes, line.forward, line.step)
    return line.name, _shape(line.shape), *(f"{number:,}" for number in numbers)


def _shape(shape: tuple[int, ...]) -> str:
    return "x".join(map(str, shape))


def describe_subject(schema: Schema) -> str:
    """What the model predicts from which columns."""
    columns = schema.columns
    named = f"{columns} columns" if isinstance(columns, int) else ", ".join(columns)
    return f"{reporter_of(schema).purpose} from {named}"
