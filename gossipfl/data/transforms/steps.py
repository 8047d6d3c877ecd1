"""The primitive operations in which transforms state themselves, with their method `steps`.

Exporters know only these. A step changes the array of one example. Transforms take it in any shape
of the right size, so they begin with the `Reshape` that they need.
"""

from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.transforms.imputation import Imputer

Numbers = NDArray[Any] | np.floating
Shape = tuple[int, ...]
# The limit of a `Clip` that leaves an entry as it is.
UNLIMITED: Final = np.finfo(np.float32).max


@frozen
class Reshape:
    """Arranges the entries along one axis or two."""

    shape: Shape


@frozen(eq=False)
class Apply:
    """Applies one of `FUNCTIONS` in `exports/formats/functions.py`.

    operand: its second argument, if it has one. It is broadcast along the first axes.
    """

    function: str
    operand: Numbers | None = None


@frozen(eq=False)
class Clip:
    """Keeps entries between two limits, which are broadcast like an operand."""

    least: Numbers
    most: Numbers


@frozen
class Mirror:
    """An entry x beyond `reach` becomes reach ** 2 / x."""

    reach: float


@frozen(eq=False)
class Take:
    """Selects entries of a vector."""

    places: IndexArray


@frozen(eq=False)
class Product:
    """x @ matrix, or matrix @ x if it `is_left`. Both have two axes."""

    matrix: Float32Array
    is_left: bool = False


@frozen
class Centre:
    """Subtracts the mean of a vector, and divides by the largest difference, or by `least`."""

    least: float


@frozen
class Lengthen:
    """Gives a vector this length. One that is shorter than `least` counts as that long."""

    length: float
    least: float


@frozen
class Cast:
    """Later steps compute with this type in ONNX and NumPy. C and TFLite always use float32."""

    kind: type[np.floating]


@frozen(eq=False)
class Fill:
    """Replaces NaN and codes in the readings [rows, width].

    is_held: whether the previous reading in the example is tried first.
    values: f32[width], the replacements.
    sources: i32[width]. For an input that marks missing readings, the place of the reading.
        Otherwise its own place.
    texts: the places of the inputs of each text, with its mark. If all of them are 0 afterwards,
        the text is unknown, and gets the inputs of `neutral`.
    imputer: then overwrites the replacements with estimates. Only for single rows.
    codes: f32[k, width], numbers that stand for a missing reading. UNLIMITED fills spare places.
    """

    rows: int
    is_held: bool
    values: Float32Array
    sources: NDArray[np.int32]
    texts: tuple[range, ...] = ()
    imputer: Imputer | None = None
    codes: Float32Array | None = None

    @property
    def neutral(self) -> Float32Array:
        """f32[width]: equal shares for the values of each text, otherwise 0."""
        shares = np.zeros(len(self.values), np.float32)
        marks = self.marks
        for places in self.texts:
            own = [place for place in places if not marks[place]]
            shares[own] = 1 / len(own)
        return shares

    @property
    def other_inputs(self) -> list[NDArray[np.int32]]:
        """i32[width] for each step of a graph: another input of the same text, or the input itself.

        The distance doubles, so a few steps add up all inputs of a text.
        """
        longest = max(map(len, self.texts), default=1)
        steps = []
        for step in range((longest - 1).bit_length()):
            others = np.arange(len(self.values), dtype=np.int32)
            for places in self.texts:
                others[places] = np.roll(places, 2**step)
            steps.append(others)
        return steps

    @property
    def marks(self) -> Float32Array:
        """f32[width]: 1 for inputs that mark missing readings, otherwise 0."""
        return np.asarray(self.sources != np.arange(len(self.sources)), np.float32)

    @property
    def earlier_rows(self) -> list[NDArray[np.int32]]:
        """i32[rows] for each step of a graph: the row from which it takes what is still missing.

        The distance doubles, so a few steps reach across the window.
        """
        steps = range((self.rows - 1).bit_length() if self.is_held else 0)
        return [np.maximum(np.arange(self.rows, dtype=np.int32) - 2**step, 0) for step in steps]


Step = Reshape | Apply | Clip | Mirror | Take | Product | Centre | Lengthen | Cast | Fill
Steps = tuple[Step, ...]


def shape_after(shape: Shape, step: Step) -> Shape:
    match step:
        case Reshape():
            return step.shape
        case Take():
            return step.places.shape
        case Product(matrix, is_left):
            return (len(matrix), shape[1]) if is_left else (shape[0], matrix.shape[1])
    return shape


def rounding_steps(step: np.float32, codes: tuple[int, int]) -> Steps:
    """From numbers to whole multiples of `step`, counted between the least and the most code."""
    limits = Clip(np.float32(codes[0]), np.float32(codes[1]))
    return Apply("multiply", np.float32(1) / step), limits, Apply("round")
