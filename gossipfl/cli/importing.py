"""`gossipfl import`: reads a trained model of another program."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

import attrs
import click

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.shared import data_option
from gossipfl.cli.support.addressed import Addressed
from gossipfl.common.options import shared_values
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.learning.report import ValueReport
from gossipfl.tasks.spec import ModelSpec, ReadingSpec

if TYPE_CHECKING:
    from gossipfl.exports.imports.found import Found


@click.command(cls=Addressed, tables=("like",))
@click.argument("file", type=click.Path(path_type=Path))
@click.argument("output", type=click.Path(path_type=Path))
@data_option(
    "--like",
    "Data file with the columns on which the model was trained, in the same order. Default: "
    "numbered columns.",
)
@click.option(
    "--classes",
    metavar="NAMES",
    help="Names of the classes in the order of the model's outputs, with commas between them.  "
    "[default: those in FILE, or in --like in the order of the alphabet]",
)
@takes(spec=ReadingSpec)
def command(
    file: Path, output: Path, like: Path | Any | None, classes: str | None, spec: ReadingSpec
) -> None:
    """Convert FILE, a model that another program has trained, and write it to OUTPUT.

    FILE ends with .onnx, .tflite or .npz. It can come from PyTorch, Keras, scikit-learn or
    `gossipfl export`. A cluster can start with OUTPUT, and `predict` and `export` take it.

    \b
    gossipfl import activity.onnx activity.model --like readings.csv --target activity
    gossipfl cluster create home --start activity.model
    """
    from gossipfl.cli.output.models import print_model
    from gossipfl.exports.imports.importing import import_model, numbered
    from gossipfl.exports.model_files import write_model_file
    from gossipfl.tasks.manifests import schema_like
    from gossipfl.tasks.reading import read

    names = tuple(classes.split(",")) if classes else ()

    def describe(found: "Found") -> Schema:
        if like is None:
            if found.answer == "unknown" and spec.predict is not None:
                is_value = spec.predict == "value"
                found = attrs.evolve(found, answer="values" if is_value else "classes")
            elif found.answer == "unknown" and found.outputs > 1 and not found.classes:
                click.echo(
                    f"note: takes the {found.outputs} outputs for classes; if they are values, add "
                    "--predict value",
                    err=True,
                )
            schema = numbered(found)
        else:
            loss = "binary" if found.answer == "sigmoid" else "auto"
            model = ModelSpec(**shared_values(ReadingSpec, spec), loss_function=loss, pieces=0)
            schema = schema_like(like, model)
        return _with_classes(schema, names or found.classes, is_given=bool(names))

    imported = import_model(file, describe)
    model = imported.model
    write_model_file(output, model)
    print_model(model.manifest)
    for note in imported.notes:
        click.echo(note)
    if like is not None:
        report = model.judge(read(like, schema=model.manifest.schema, given=spec.format))
        measure = "R squared" if isinstance(report, ValueReport) else "accuracy"
        click.echo(f"{measure} on {like}: {report.score:.3f}")
    click.echo(f"wrote {output}")


def _with_classes(schema: Schema, names: tuple[str, ...], *, is_given: bool) -> Schema:
    """The schema with its classes in the order of the model's outputs."""
    if not names or (not is_given and set(names) != set(schema.classes)):
        return schema
    if len(names) != len(schema.classes):
        raise ConfigError(f"--classes: {len(names)} names for {len(schema.classes)} classes")
    return attrs.evolve(schema, classes=names)
