"""Models that a program builds from layers."""

from collections.abc import Iterable
from os import PathLike
from typing import Any

from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.learning.model_file import ModelFile
from gossipfl.learning.models.layers import Dense, Layer


class Sequential:
    """The layers of a model, for `train` and `simulate`.

    >>> layers = gossipfl.Sequential([gossipfl.Dense(8), gossipfl.ReLU()])
    >>> gossipfl.train("rooms.csv", target="window", model=layers, epochs=2).classes
    ('closed', 'open')

    The data define the shape of the input, the loss and the last layer: Dense, with an output for
    each class or value. You can include the last layer or leave it out.

    shape: shape of an example for the first layer, such as (28, 28, 1). Default: as in the data.
    Raises ConfigError for objects that are not layers.
    """

    def __init__(self, layers: Iterable[Layer], shape: Iterable[int] = ()) -> None:
        self.layers = tuple(layers)
        self.shape = tuple(shape)
        for place, layer in enumerate(self.layers, start=1):
            if isinstance(layer, type) or not hasattr(layer, "bind"):
                raise ConfigError(f"layer {place} is {layer!r:.60}: write a layer, as in Dense(32)")

    def __repr__(self) -> str:
        shape = f", shape={self.shape}" if self.shape else ""
        return f"Sequential({list(self.layers)}{shape})"

    @property
    def _output(self) -> Dense | None:
        """The last layer, if it is included."""
        last = self.layers[-1] if self.layers else None
        return last if isinstance(last, Dense) and not last.each else None

    def as_file(self) -> ModelFile:
        """The same as a model file."""
        layers = self.layers[:-1] if self._output else self.layers
        return ModelFile(
            source="the model", layers=layers, shape=self.shape, settings={}, training={}
        )

    def check(self, manifest: Manifest) -> None:
        """Raise ConfigError if the last layer does not fit the data."""
        outputs = manifest.model().outputs
        if self._output and self._output.units != outputs:
            raise ConfigError(
                f"the model ends with Dense({self._output.units}), but these data need "
                f"Dense({outputs}): correct it, or leave it out and end with an activation"
            )


def find_layers(given: Any) -> Sequential | None:
    """The layers in the argument `model`, or None if it is a file or absent. Raises ConfigError."""
    if hasattr(given, "state_dict"):
        from gossipfl.exports.imports.torch_modules import read_module

        found = read_module(given)  # of PyTorch; its weights are not used
        return Sequential([*found.layers, Dense(found.outputs)])
    if given is None or isinstance(given, (str, PathLike)):
        return None
    if not isinstance(given, Sequential):
        raise ConfigError(
            f"a model is Sequential([...]), a module of PyTorch or a model file, not {given!r:.40}"
        )
    return given
