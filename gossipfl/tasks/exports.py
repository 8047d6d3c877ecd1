"""What a task adds to exported models. `exports/formats` writes it."""

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
from attrs import Factory, frozen
from numpy.typing import NDArray

# In C, a float has single precision unless it is a np.float64. Tuples become lists of literals.
Constant = int | float | np.floating | str | tuple[Any, ...]


@frozen(kw_only=True, eq=False)
class Wrapper:
    """A function that prepares the inputs of the network, calls it, and interprets its outputs.

    summary: its name and what it returns, for the user.
    templates: its C code, by the names of files in `exports/templates`.
    constants: the values of their marks @NAME@.
    tables: the constant arrays that they use. Each has the C type of its dtype.
    memory_bytes: of their static variables.
    python: the same in NumPy, if it exists. Exported programs get a copy of all that it uses.
    settings: constants of these programs. Its keywords of the same name, in lower case, get
        their values, and `network` gets the function `predict`.
    names: of the network's inputs and of its outputs, unless these are readings and predictions.
    """

    summary: str
    templates: tuple[str, ...]
    constants: Mapping[str, Constant]
    tables: Mapping[str, NDArray[Any]] = Factory(dict)
    memory_bytes: int
    python: Callable[..., object] | None = None
    settings: Mapping[str, object] = Factory(dict)
    names: tuple[tuple[str, ...], tuple[str, ...]] | None = None
