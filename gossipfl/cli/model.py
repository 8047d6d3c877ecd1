"""`gossipfl model`: shows a model, or converts it to 8-bit integers."""

from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.fields import option, takes
from gossipfl.cli.options.headings import LEARNING_SECTIONS
from gossipfl.cli.options.model_choice import ModelChoice
from gossipfl.cli.options.shared import readings_options, together
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.cli.support.lazy import Group
from gossipfl.common.options import options_of, read_options
from gossipfl.tasks.spec import ModelSpec


@click.group(cls=Group)
def command() -> None:
    """Show a model's layers, or convert it to 8-bit integers."""


SHOW_SECTIONS: Final = {
    "Usual options": ("like", "target", "features", "classes"),
    **LEARNING_SECTIONS,
}


@command.command(cls=SectionedAddressed, sections=SHOW_SECTIONS, rest="Other options")
@click.argument("model", type=click.Path(path_type=Path), required=False)
@together(*(option(field) for name, field in options_of(ModelSpec).items() if name != "model"))
@readings_options
def show(
    model: Path | None, like: Path | None, features: int | None, classes: int, **flags: Any
) -> None:
    """Show the layers of a model with their shapes, parameters and multiply-adds.

    MODEL is a TOML file, as for --architecture of `train`, or a trained model. Without it, the
    options define the model.

    \b
    gossipfl model show all.model                           (a trained model)
    gossipfl model show model.toml --like readings.csv --target activity
    gossipfl model show --hidden 64 --features 12 --classes 5
    """
    from gossipfl.cli.output.models import describe_subject, print_model
    from gossipfl.exports.model_files import read_model_file
    from gossipfl.learning.model_file import is_trained
    from gossipfl.tasks.manifests import make_manifest

    if model is not None and is_trained(model):
        trained = read_model_file(model)
        click.echo(f"trained model, {describe_subject(trained.manifest.schema)}")
        print_model(trained.manifest)
        return
    spec = read_options(ModelSpec, {**flags, "model": model})
    print_model(make_manifest("model", spec, like=like, features=features, classes=classes))


@command.command()
@click.argument("output", type=click.Path(path_type=Path))
@takes(chosen=ModelChoice)
def quantise(output: Path, chosen: ModelChoice) -> None:
    """Convert a model to 8-bit integers and write it to the file OUTPUT.

    The model must have been trained with --quantise int8. `predict` and `evaluate` can use the
    file.

    \b
    gossipfl model quantise small.model                     (model of the node on this device)
    gossipfl model quantise small.model --model all.model
    """
    from gossipfl.exports.model_files import write_model_file

    found = chosen.find()
    integers = found.integers()
    write_model_file(output, integers)
    click.echo(f"wrote {output}: {found.size:,} bytes of parameters became {integers.size:,}")
