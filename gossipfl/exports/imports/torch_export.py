"""Runs PyTorch modules, and turns those with a `forward` of their own into ONNX, in memory."""

import copy
import logging
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any

from gossipfl.common.arrays import Float32Array
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Shape


def export_module(module: Any, shape: Shape) -> Any:
    """The ONNX model of a module, which stays as it is.  shape: of one example.

    Raises ConfigError if the module does not take such an example, or PyTorch cannot export it.
    """
    torch = import_module("torch")
    name = type(module).__name__
    try:
        import_module("onnxscript")
    except ImportError:
        raise ConfigError(
            f"{name} has a forward() of its own. To read it, PyTorch needs the package onnxscript: "
            "pip install onnxscript"
        ) from None
    module = _ready(module)
    example = torch.zeros(1, *shape)
    try:
        with torch.no_grad():
            module(example)
    except Exception as error:  # the module is the user's code
        raise ConfigError(
            f"{name} does not take an example of shape {tuple(shape)}: {_first_line(error)}"
        ) from None
    try:
        with _quiet():
            return torch.onnx.export(module, (example,), dynamo=True, verbose=False).model_proto
    except Exception as error:  # of PyTorch and of onnxscript
        raise ConfigError(f"PyTorch cannot export {name}: {_first_line(error)}") from None


def run_module(module: Any, shape: Shape, features: Float32Array) -> Float32Array:
    """The outputs for f32[n, inputs].  shape: of one example, as the module takes it."""
    torch = import_module("torch")
    with torch.no_grad():
        outputs = _ready(module)(torch.from_numpy(features.reshape(-1, *shape)))
    found: Float32Array = outputs.numpy()
    return found


def _ready(module: Any) -> Any:
    """A copy for predictions."""
    return copy.deepcopy(module).cpu().float().eval()


def _first_line(error: Exception) -> str:
    return str(error).partition("\n")[0][:200]


@contextmanager
def _quiet() -> Iterator[None]:
    """Hides remarks about packages that the export does not need."""
    logger = logging.getLogger("torch.onnx")
    level = logger.level
    logger.setLevel(logging.ERROR)
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            yield
    finally:
        logger.setLevel(level)
