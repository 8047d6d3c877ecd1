"""The primitive operations of `transforms/steps.py` in C.

Successive steps that change each entry by itself share one loop, and need no buffer between them.
"""

import math
from typing import Final, Self, assert_never

import numpy as np
from attrs import Factory, asdict, define

from gossipfl.data.transforms import steps as primitive
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import Fill, Numbers, Shape, Step, Steps, shape_after
from gossipfl.exports.formats.c_program import Program, number
from gossipfl.exports.formats.functions import FUNCTIONS
from gossipfl.kernels.reference.imputation import ITERATIONS, TINY

# Buffers. A layer that needs another one for its result uses the second.
FIRST = "a"
SECOND = "b"
THIRD = "c"
OTHER: Final = {FIRST: SECOND, SECOND: FIRST}


@define(eq=False)
class Flow:
    """The array of one example on its way through the steps.

    entry: the expression for entry i.  buffer: the one that it can overwrite.
    pending: expressions of x that are still to be applied to each entry.
    """

    program: Program
    shape: Shape
    entry: str
    buffer: str = FIRST
    pending: list[str] = Factory(list)

    def apply(self, steps: Steps) -> Self:
        """`Fill` reads the argument `features`, so it can only be the first step."""
        for step in steps:
            self._apply(step)
            self.shape = shape_after(self.shape, step)
        return self

    def store(self, statement: str) -> None:
        """Add the loop that ends with this statement, in which x is the value of entry i."""
        lines = [f"float x = {self.entry};"]
        for before, expression in zip(["", *self.pending], self.pending, strict=False):
            if before.startswith("x *") and expression.startswith(("x +", "x -")):
                # volatile keeps the compiler from fusing the product with the sum.
                lines[-1] = f"{{ volatile float product = {before}; x = product; }}"
            lines.append(f"x = {expression};")
        self.program.each(math.prod(self.shape), [*lines, statement])

    def stored(self) -> str:
        """Write the entries to `buffer`. Returns its name in C."""
        name = self.program.buffer(self.buffer, math.prod(self.shape))
        if self.pending or self.entry != f"{name}[i]":
            self.store(f"{name}[i] = x;")
        self.entry = f"{name}[i]"
        self.pending = []
        return name

    def _apply(self, step: Step) -> None:
        program = self.program
        size = math.prod(self.shape)
        match step:
            case primitive.Reshape() | primitive.Cast():
                pass
            case Fill():
                self.entry = reading(program, step)
                if step.imputer is not None:
                    self._impute(step.imputer)
            case primitive.Apply(function, operand):
                value = "" if operand is None else self._constant(function, operand)
                self.pending.append(FUNCTIONS[function].c.format(value))
            case primitive.Clip():
                least = self._constant("least", step.least)
                most = self._constant("most", step.most)
                self.pending += [f"x < {least} ? {least} : x", f"x > {most} ? {most} : x"]
            case primitive.Mirror(reach):
                self.pending.append(f"x > {reach}f || x < -{reach}f ? {reach**2}f / x : x")
            case primitive.Take(places):
                table = self._table("places", places.astype(np.uint32))
                program.call("choose", self.stored(), self._result(step), table, len(places))
            case primitive.Product(matrix, is_left):
                factors = [
                    (self.stored(), self.shape),
                    (self._table("matrix", matrix), matrix.shape),
                ]
                (left, sizes), (right, (_, columns)) = factors[::-1] if is_left else factors
                program.call("product", left, right, self._result(step), *sizes, columns)
            case primitive.Centre(least):
                program.call("centre", self.stored(), size, least)
            case primitive.Lengthen(length, least):
                program.call("lengthen", self.stored(), size, f"{length}f", f"{least}f")
            case _:
                assert_never(step)

    def _impute(self, imputer: Imputer) -> None:
        program = self.program
        width = len(imputer.mean)
        for name, values in asdict(imputer).items():
            program.table(f"imputer_{name}", values)
        program.use("impute", WIDTH=str(width), ITERATIONS=str(ITERATIONS), TINY=number(TINY))
        room = program.buffer(OTHER[self.buffer], 4 * width)
        program.call("impute", "features", self.stored(), room)

    def _result(self, step: Step) -> str:
        """Continue in the other buffer. Returns its name in C."""
        self.buffer = OTHER[self.buffer]
        name = self.program.buffer(self.buffer, math.prod(shape_after(self.shape, step)))
        self.entry = f"{name}[i]"
        return name

    def _table(self, name: str, values: Numbers) -> str:
        return self.program.table(f"{name}{next(self.program.numbers)}", np.asarray(values))

    def _constant(self, name: str, values: Numbers) -> str:
        """The expression for the value that belongs to entry i."""
        found = np.asarray(values, np.float32)
        if found.size == 1:
            return number(found.item())
        index = "i" if found.size == math.prod(self.shape) else f"i % {found.size}"
        return f"{self._table(name, found)}[{index}]"


def reading(program: Program, fill: Fill) -> str:
    """The expression for feature i, with missing readings replaced."""
    width = len(fill.values)
    _use_is_missing(program, fill)
    missing = "@NAME@_is_missing"
    before = list[str]()
    if fill.marks.any():
        table = program.table("marked", (np.arange(width) - fill.sources).astype(np.uint8))
        before += [
            f"uint32_t marked = i - {table}[i % {width}]; /* the reading, if i is its mark */",
            f"if (marked != i && ({missing}(features, marked) || {missing}(features, i)))",
            "    return 1.0f;",
        ]
    if fill.is_held:
        before += [f"while ({missing}(features, i) && i >= {width})", f"    i -= {width};"]
    value = number(fill.values[0])
    if np.ptp(fill.values):
        value = f"{program.table('replacements', fill.values)}[i % {width}]"
    program.use("reading", BEFORE="".join(f"    {line}\n" for line in before), REPLACEMENT=value)
    return _with_neutral_texts(program, fill) if fill.texts else "@NAME@_reading(features, i)"


def _use_is_missing(program: Program, fill: Fill) -> None:
    comparisons = ""
    if fill.codes is not None:
        width = len(fill.values)
        table = program.table("missing_codes", fill.codes)
        for start in range(0, fill.codes.size, width):
            comparisons += f"\n        || features[i] == {table}[{start} + i % {width}]"
    program.use("is_missing", CODES=comparisons)


def _with_neutral_texts(program: Program, fill: Fill) -> str:
    spans = np.zeros((len(fill.values), 2), np.uint8)
    for places in fill.texts:
        spans[places, 0] = np.arange(len(places))
        spans[places, 1] = len(places)
    program.table("texts", spans)
    program.table("neutral", fill.neutral)
    program.use("with_texts", WIDTH=str(len(fill.values)))
    return "@NAME@_with_texts(features, i)"
