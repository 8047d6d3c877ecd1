"""`gossipfl export`: writes a model for other programs."""

from pathlib import Path
from typing import TYPE_CHECKING, Literal

import click

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.model_choice import ModelForm

if TYPE_CHECKING:
    from gossipfl.exports.export import Form


@click.command()
@click.argument("output", type=click.Path(path_type=Path))
@click.option(
    "--to",
    "form",
    type=click.Choice(["c", "onnx", "tflite", "numpy", "python", "model", "safetensors"]),
    help="Format to write.  [default: from the file's ending: .onnx, .tflite, .npz, .py, .model "
    "or .safetensors, otherwise c]",
)
@takes(chosen=ModelForm)
@click.option("--name", help="Prefix of the C identifiers.  [default: the file's name]")
@click.option(
    "--own",
    is_flag=True,
    help="With differential privacy, write the node's own model instead of the shared one. The "
    "guarantee does not cover it.",
)
def command(
    output: Path,
    form: "Form | Literal['safetensors'] | None",
    chosen: ModelForm,
    name: str | None,
    own: bool,
) -> None:
    """Write a model to the file OUTPUT, for programs that do not use gossipfl.

    c: a header with the parameters and a function that runs the model, for C99 and C++.

    onnx: a file for ONNX Runtime. Needs gossipfl[onnx].

    tflite: a file for LiteRT and TensorFlow Lite. Needs gossipfl[tflite].

    numpy: the matrices of a model of dense layers, or the arrays of an app.

    safetensors: the arrays of an app, such as a state_dict. Needs gossipfl[safetensors].

    python: a module that needs only NumPy.

    model: a model file of gossipfl, as `gossipfl train` writes it.

    Floats agree with `predict` to about six digits. With --int8, the results are identical to those
    of `predict --int8`.

    \b
    gossipfl export --to c steps.h                       (model of the node on this device)
    gossipfl export --to c steps.h --model all.model --int8
    gossipfl export steps.onnx --model all.model
    """
    from gossipfl.errors import ConfigError
    from gossipfl.exports.export import export_model
    from gossipfl.node.app_results import export_arrays, runs_app

    if chosen.model is None and runs_app(chosen.directory):
        if name or chosen.int8 or chosen.task or chosen.machine:
            raise ConfigError("the arrays of an app take no --name, --int8, --task or --machine")
        click.echo(export_arrays(chosen.directory, output, form, best=chosen.best))
        return
    if form == "safetensors":
        raise ConfigError("safetensors is for the arrays of an app: use --to numpy or --to onnx")
    if own and (chosen.shared or chosen.best):
        raise ConfigError("--shared and --best choose a shared model: leave them out, or --own")
    for line in export_model(chosen.find(), output, form, name, own=own):
        click.echo(line)
