"""Builds the function `predict` of exported NumPy programs, and writes the steps of transforms."""

from typing import Any, assert_never

import numpy as np
from attrs import Factory, asdict, define
from numpy.typing import NDArray

from gossipfl.data.transforms import steps as primitive
from gossipfl.data.transforms.steps import Numbers, Shape, Steps
from gossipfl.exports.formats.functions import FUNCTIONS
from gossipfl.kernels.reference.imputation import ITERATIONS, TINY


@define(eq=False)
class Script:
    """Lines that compute `x` again and again, and the arrays that they use."""

    lines: list[str] = Factory(list)
    arrays: dict[str, NDArray[Any] | np.generic] = Factory(dict)

    def add(self, expression: str, variable: str = "x") -> None:
        """Assign the value of an expression."""
        self.lines.append(f"{variable} = {expression}")

    def call(self, function: str, *arguments: object) -> None:
        """Assign the result of one of `numpy_functions` to x."""
        self.add(f"{function}({', '.join(map(str, arguments))})")

    def shape(self, shape: Shape) -> None:
        """Arrange the entries of each example."""
        self.add(f"x.reshape(len(x), {', '.join(map(str, shape))})")

    def array(self, name: str, values: Numbers) -> str:
        """The expression for a constant."""
        name += str(len(self.arrays)) * (name in self.arrays)
        self.arrays[name] = values
        return f'N["{name}"]'

    def apply(self, steps: Steps) -> None:
        """Add a line for each step."""
        for step in steps:
            match step:
                case primitive.Reshape(shape):
                    self.shape(shape)
                case primitive.Cast(kind):
                    self.add(f"x.astype(np.{kind.__name__})")
                case primitive.Fill():
                    self._fill(step)
                case primitive.Apply(function, operand):
                    value = "" if operand is None else self.array(function, operand)
                    self.add(FUNCTIONS[function].numpy.format(value))
                case primitive.Clip(least, most):
                    self.call("np.clip", "x", self.array("least", least), self.array("most", most))
                case primitive.Mirror(reach):
                    self.call("mirror", "x", reach)
                case primitive.Take(places):
                    self.add(f"x[:, {self.array('places', places)}]")
                case primitive.Product(matrix, is_left):
                    name = self.array("matrix", matrix)
                    self.add(f"{name} @ x" if is_left else f"x @ {name}")
                case primitive.Centre(least):
                    self.call("centre", "x", least)
                case primitive.Lengthen(length, least):
                    self.call("lengthen", "x", length, least)
                case _:
                    assert_never(step)

    def _fill(self, fill: primitive.Fill) -> None:
        if fill.codes is not None:
            self.call("remove_codes", "x", self.array("codes", fill.codes))
        if fill.imputer is not None:
            self.add("np.isnan(x)", "gaps")
        rules = self.array("replacements", fill.values), self.array("marked", fill.sources)
        self.call("replace_missing", "x", *rules, fill.is_held)
        if fill.texts:
            ends = [(places.start, places.stop) for places in fill.texts]
            texts = self.array("texts", np.array(ends, np.int32))
            self.call("neutralise", "x", texts, self.array("neutral", fill.neutral))
        if fill.imputer is not None:
            parts = (self.array(name, values) for name, values in asdict(fill.imputer).items())
            self.add(", ".join(parts), "imputer")
            self.call("impute", "x", "gaps", "imputer", ITERATIONS, TINY)
