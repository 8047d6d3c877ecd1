"""Builds the C code of an exported model from small functions."""

import itertools
import re
import textwrap
from collections.abc import Iterable, Iterator
from importlib.resources import files
from typing import Any, Final

import numpy as np
from attrs import Factory, define
from numpy.typing import NDArray

from gossipfl.exports.c_names import c_text
from gossipfl.kernels.reference.normalisation import EPSILON
from gossipfl.tasks.exports import Constant, Wrapper

ACROSS: Final = 7  # numbers per line of C
WIDTH: Final = 110  # characters per line of C
MATHEMATICS: Final = re.compile(r"\b([a-z]\w*f|fabs)\(")
# A table within a function of a task, with its numbers.
OWN_TABLE: Final = re.compile(r"static const double [^=(]+=([^;]+);")


@define(eq=False)
class Program:
    """The parts of a header. All identifiers begin with the mark @NAME@.

    body: lines of the function that runs the model.
    sizes: number of floats in each buffer. Layers read one buffer and write to another one.
    """

    types: dict[str, str] = Factory(dict)
    tables: list[str] = Factory(list)
    functions: dict[str, str] = Factory(dict)
    body: list[str] = Factory(list)
    sizes: dict[str, int] = Factory(dict)
    numbers: Iterator[int] = Factory(itertools.count)  # for names that need one
    codes: int = 0  # number of 8-bit codes in all buffers, stored in two bytes each
    after: str = ""  # functions that call the one that runs the model
    after_bytes: int = 0  # of their variables
    constant_bytes: int = 0  # of all tables and structures, on a 32-bit processor

    def use(self, name: str, **words: str) -> None:
        """Add a function with this template, after the functions that it calls."""
        if name in self.functions:
            return
        text = fill(template(name), {"EPSILON": f"{EPSILON}f", **words})
        self._use_called(text, name)
        self.functions[name] = text

    def _use_called(self, text: str, own: str = "") -> None:
        for other in re.findall(r"@NAME@_(\w+)\(", text):
            if other != own and _path(other).is_file():
                self.use(other)

    def use_type(self, name: str) -> None:
        self.types[name] = template(name)

    def call(self, function: str, *arguments: object) -> None:
        """Add a call to the body."""
        self.use(function)
        self.add(f"@NAME@_{function}({', '.join(map(str, arguments))});")

    def add(self, line: str) -> None:
        """Add a statement to the body, in lines of a readable length."""
        self.body += textwrap.wrap(
            line, WIDTH, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False
        )

    def each(self, count: int, statements: list[str]) -> None:
        """Add a loop with the index i to the body."""
        self._use_called("".join(statements))
        loop = f"for (uint32_t i = 0; i < {count}; i++) {{"
        self.body += [loop, *(f"    {each}" for each in statements), "}"]

    def buffer(self, name: str, size: int) -> str:
        """A buffer with room for this many floats."""
        self.sizes[name] = max(size, self.sizes.get(name, 0))
        return f"@NAME@_{name}"

    def table(self, name: str, values: NDArray[Any]) -> str:
        """Add a constant array of floats or integers. Returns its name, or 0 if it is empty."""
        if not values.size:
            return "0"
        kind = "float" if values.dtype.kind == "f" else f"{values.dtype.name}_t"
        numbers = [number(value) for value in values.reshape(-1)]
        lines = (", ".join(numbers[i : i + ACROSS]) for i in range(0, len(numbers), ACROSS))
        content = ",\n    ".join(lines)
        size = values.size * (4 if kind == "float" else values.itemsize)
        self.constant(f"static const {kind} @NAME@_{name}[] = {{\n    {content},\n}};", size)
        return f"@NAME@_{name}"

    def constant(self, definition: str, size: int) -> None:
        """Add the definition of a table or a structure.  size: in bytes, on a 32-bit processor."""
        if definition not in self.tables:  # two flows can begin with the same steps
            self.tables.append(definition)
            self.constant_bytes += size

    def wrap(self, wrapper: Wrapper) -> None:
        """Add a task's function behind the one that runs the model."""
        for name, values in wrapper.tables.items():
            self.table(name, values)
        words = {name: _literal(value) for name, value in wrapper.constants.items()}
        functions = fill("".join(map(template, wrapper.templates)), words)
        self.after = fill(template("strict"), {"FUNCTIONS": functions})
        self.after_bytes = wrapper.memory_bytes
        for numbers in OWN_TABLE.findall(functions):
            self.constant_bytes += 8 * len(re.findall(r"[^\s,{}]+", numbers))

    @property
    def memory_bytes(self) -> int:
        """Size of all variables."""
        return 4 * sum(self.sizes.values()) + 2 * self.codes + self.after_bytes

    def finish(self) -> dict[str, str]:
        """The texts of the header's frame."""
        functions = "\n".join(self.functions.values())
        code = functions + self.after + "".join(self.body)
        includes = ["<stdint.h>"]
        if MATHEMATICS.search(code):
            includes.insert(0, "<math.h>")
        buffers = [
            f"static float @NAME@_{name}[{size}];" for name, size in sorted(self.sizes.items())
        ]
        return {
            "CONSTANTS": f"{self.constant_bytes:,}",
            "MEMORY": f"{self.memory_bytes:,}",
            "INCLUDES": "\n".join(f"#include {name}" for name in includes),
            "AVR": self._for_avr(code),
            "TABLES": "\n".join([*self.types.values(), *self.tables, *buffers]),
            "FUNCTIONS": functions.rstrip("\n"),
            "BODY": textwrap.indent("\n".join(self.body), "    "),
            "AFTER": self.after,
        }

    def _for_avr(self, code: str) -> str:
        """On AVR, `double` has only 32 bits. A task that relies on 64 must not compile there."""
        if re.search(r"\bdouble\b", self.after):
            return template("no_avr")
        return template("avr_rint") if "rintf(" in code else ""


def template(name: str) -> str:
    text: str = _path(name).read_text("utf-8")
    return text


def fill(text: str, words: dict[str, str]) -> str:
    """Replace marks in a template, but not in the words. Other marks stay."""
    return re.sub(r"@([A-Z_]+)@", lambda mark: words.get(mark[1], mark[0]), text)


def listed(values: Iterable[object]) -> str:
    """An initialiser."""
    return "{" + ", ".join(map(str, values)) + "}"


def number(value: Any) -> str:
    """A C literal. Floats are hexadecimal and therefore exact."""
    if isinstance(value, np.integer):
        return str(value) if value > -(2**31) else "(-2147483647 - 1)"
    digits, _, exponent = float(value).hex().partition("p")
    return f"{digits.rstrip('0').rstrip('.')}p{exponent}f"


def _literal(value: Constant) -> str:
    if isinstance(value, tuple):
        return ", ".join(map(_literal, value))
    if isinstance(value, str):
        return c_text(value)
    return str(value) + "f" * (type(value) in (float, np.float32))


def _path(name: str) -> Any:
    return files("gossipfl").joinpath("exports", "templates", f"{name}.h.in")
