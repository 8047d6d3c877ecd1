"""What the options of a new model mean for a folder of pictures."""

from pathlib import Path
from typing import Final

from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.pictures import propose_pictures
from gossipfl.data.schema_inference.proposal import UNNAMED
from gossipfl.data.schema_inference.recordings import FolderProposal
from gossipfl.data.transforms.picture_inputs import Kind
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import (
    Conv2D,
    Dense,
    Dropout,
    Layer,
    LayerNorm,
    MaxPool2D,
    ReLU,
)
from gossipfl.tasks.registry import chosen_task
from gossipfl.tasks.spec import ModelSpec

# The models if the user has chosen no layers.
LAYERS: Final[dict[Kind, tuple[Layer, ...]]] = {
    "pretrained": (),
    # With thousands of inputs and few pictures, all units of a ReLU die.
    "patches": (Dense(12), LayerNorm()),
    "pixels": (
        *(x for filters in (16, 32, 32) for x in (Conv2D(filters, 3), ReLU(), MaxPool2D(2))),
        Dropout(0.25),
    ),
}
CNN_TRAINING: Final = {"optimizer": "adamw", "learning_rate": 0.003, "batch_size": 16}


def default_layers(schema: Schema) -> tuple[Layer, ...]:
    assert schema.pictures is not None
    return LAYERS[schema.pictures.kind]


def propose_for_pictures(
    like: Path, spec: ModelSpec, *, needs_target: bool = True
) -> FolderProposal:
    """See `propose_pictures`."""
    choices = spec.choices()
    shape = spec.model.shape if spec.model else ()
    unsuited = {
        "--window": spec.window > 1 or spec.stride,
        "--horizon": spec.horizon,
        "--ahead": choices.ahead_h,
        "--pieces": spec.pieces,
        "--front-end small": spec.front_end == "small",
        "--judge": choices.anomalies not in ("", "auto"),
    }
    for flag in filter(unsuited.get, unsuited):
        raise ConfigError(f"{like} has pictures, and {flag} is for readings: leave it out")
    is_supervised = chosen_task(choices).is_supervised
    kind = _kind(spec, is_supervised=is_supervised)
    side = shape[0] if kind == "pixels" and shape else 0
    if side and shape != (side, side, 3):
        raise ConfigError(
            f"pictures become squares of three colours, not {list(shape)}: write "
            f"shape = [{side}, {side}, 3] in the model file"
        )
    target = () if spec.target == UNNAMED else spec.target
    return propose_pictures(
        like, target, choices, spec.format, kind, side, needs_target=needs_target and is_supervised
    )


def _kind(spec: ModelSpec, *, is_supervised: bool) -> Kind:
    """Dense layers only guess at pixels, so they stay behind the pretrained network."""
    file = spec.model
    is_cnn = file and (len(file.shape) > 1 or any(isinstance(x, Conv2D) for x in file.layers or ()))
    takes_pixels = spec.front_end == "none" or (is_cnn and not spec.front_end)
    if takes_pixels and not is_supervised:
        raise ConfigError(
            "--anomalies judges pictures by the pretrained network: leave out --front-end none "
            "and layers for pixels"
        )
    return "pixels" if takes_pixels else "pretrained" if is_supervised else "patches"
