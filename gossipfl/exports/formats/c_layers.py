"""Each kind of layer as calls of C functions with floats.

A function takes the program, the layer and the name of the buffer with its input. It returns the
name of the buffer with its output.
"""

import math
from collections.abc import Callable
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.exports.formats.c_program import Program, listed, number
from gossipfl.exports.formats.c_steps import OTHER, THIRD, Flow
from gossipfl.exports.formats.parts import LAYER_STEPS, Part
from gossipfl.kernels import layout
from gossipfl.kernels.reference.activations import logistic
from gossipfl.learning.int8.inference import Int8Model
from gossipfl.learning.int8.stages import Stage

Writer = Callable[[Program, Part, str], str]
KINDS: Final = {
    layout.CONVOLUTION: "PRODUCT",
    layout.MAX_POOL: "LARGEST",
    layout.AVERAGE_POOL: "MEAN",
}
TABLES: Final = ("weights", "biases", "multipliers", "shifts", "steps")
# Sizes of the structures in `slide.h.in` and `stage.h.in`, on a 32-bit processor.
SLIDE_BYTES: Final = 48
STAGE_BYTES: Final = 52


def _tables(program: Program, part: Part, most: int | None = None) -> list[str]:
    """The learned numbers, or the first ones, with the names of their tensors."""
    return [program.table(*each) for each in part.named[:most]]


def _ends(program: Program, part: Part, x: str) -> tuple[str, str]:
    """The buffers of input and output."""
    source = program.buffer(x, math.prod(part.before))
    return source, program.buffer(OTHER[x], math.prod(part.bound.shape))


def _steps(program: Program, part: Part, x: str) -> str:
    flow = Flow(program, part.before, f"@NAME@_{x}[i]", x)
    flow.apply(LAYER_STEPS[part.bound.kind](part)).stored()
    return flow.buffer


def _dense(program: Program, part: Part, x: str) -> str:
    (count,) = part.bound.geometry
    sizes = count, math.prod(part.before) // count, math.prod(part.bound.shape) // count
    program.call("dense", *_ends(program, part, x), *sizes, *_tables(program, part))
    return OTHER[x]


def _slide(program: Program, part: Part) -> str:
    """A table with the sizes of a layer over images."""
    program.use_type("slide")
    name = f"@NAME@_slide{next(program.numbers)}"
    values = listed(map(listed, part.stage.geometry))
    program.constant(f"static const @NAME@_slide {name} = {values};", SLIDE_BYTES)
    return f"&{name}"


def _convolution(program: Program, part: Part, x: str) -> str:
    ends = _ends(program, part, x)
    slide = _slide(program, part)
    program.call("convolution", *ends, slide, *_tables(program, part))
    return OTHER[x]


def _pool(largest: bool) -> Writer:
    def write(program: Program, part: Part, x: str) -> str:
        program.call("pool", *_ends(program, part, x), _slide(program, part), int(largest))
        return OTHER[x]

    return write


def _norm(program: Program, part: Part, x: str) -> str:
    """LayerNorm has one group, of which each entry is a channel."""
    count = math.prod(part.before)
    channels, groups = part.bound.geometry if part.bound.kind == layout.GROUP_NORM else (count, 1)
    source = program.buffer(x, count)
    sizes = (1, count // channels, channels, groups)
    program.call("norm", source, source, *sizes, *_tables(program, part))
    return x


def _gru(program: Program, part: Part, x: str) -> str:
    (units,) = part.bound.shape
    memory = program.buffer(THIRD, 6 * part.bound.shape[0])
    tables = _tables(program, part)
    program.call("gru", *_ends(program, part, x), *part.before, units, *tables, memory)
    return OTHER[x]


def _fastgrnn(program: Program, part: Part, x: str) -> str:
    (units,) = part.bound.shape
    memory = program.buffer(THIRD, 2 * part.bound.shape[0])
    tables = _tables(program, part, 3)
    shares = (number(logistic(tensor[0])) for tensor in part.tensors[3:])
    program.call(
        "fastgrnn", *_ends(program, part, x), *part.before, units, *tables, *shares, memory
    )
    return OTHER[x]


def _transformer(program: Program, part: Part, x: str) -> str:
    """The order of the tensors is that of `TransformerBlock.bind`."""
    into, out, wider, narrower, for_out, for_wider, for_narrower, *norms = _tables(program, part)
    times, width = part.before
    heads, hidden = part.bound.geometry[1:3]
    count = times * width
    source = program.buffer(x, count)
    normal = program.buffer(OTHER[x], count)
    more = program.buffer(THIRD, times * max(3 * width, hidden))
    program.call("norm", source, normal, times, 1, width, 1, *norms[:2])
    program.call("dense", normal, more, times, width, 3 * width, into, 0)
    program.call("attention", more, normal, times, heads, width)
    program.call("dense", normal, more, times, width, width, out, for_out)
    program.call("add", source, more, count)
    program.call("norm", source, normal, times, 1, width, 1, *norms[2:])
    program.call("dense", normal, more, times, width, hidden, wider, for_wider)
    program.call("relu", more, times * hidden)
    program.call("dense", more, normal, times, hidden, width, narrower, for_narrower)
    program.call("add", source, normal, count)
    return x


WRITERS: Final[dict[int, Writer]] = {
    **dict.fromkeys(LAYER_STEPS, _steps),
    layout.DENSE: _dense,
    layout.LAYER_NORM: _norm,
    layout.GROUP_NORM: _norm,
    layout.GRU: _gru,
    layout.FASTGRNN: _fastgrnn,
    layout.CONVOLUTION: _convolution,
    layout.MAX_POOL: _pool(largest=True),
    layout.AVERAGE_POOL: _pool(largest=False),
    layout.TRANSFORMER: _transformer,
}


def write_int8(program: Program, network: Int8Model, inputs: Flow) -> None:
    """Add a table of stages, which write to `outputs`, with the bits of `int8/inference.py`."""
    stages = network.stages.stages
    (least, most) = network.stages.codes
    program.use_type("stage")
    rows = [_fields(program, stage, place, network) for place, stage in enumerate(stages)]
    table = ["static const @NAME@_stage @NAME@_stages[] = {", *rows, "};"]
    entries = max(math.prod(shape) for stage in stages for shape in (stage.image, stage.result))
    memory = f"static int16_t @NAME@_codes[2][{entries}]; /* of values between stages */"
    program.codes += 2 * entries
    program.constant("\n".join(table), STAGE_BYTES * len(stages))
    program.tables.append(memory)
    words = {
        "PER_STEP": number(np.float32(1) / network.arrays["step"][0]),
        "LEAST": f"{least}.0f",
        "MOST": f"{most}.0f",
        "STAGES": str(len(stages)),
    }
    program.use("int8", **words)
    inputs.store("@NAME@_codes[1][i] = @NAME@_read(x);")
    program.add("@NAME@_compute(outputs);")


def _fields(program: Program, stage: Stage, place: int, network: Int8Model) -> str:
    """The initialiser of a stage. Adds the tables that it refers to."""
    empty: NDArray[Any] = np.zeros(0)
    tables = (
        program.table(f"{name}{place}", network.arrays.get(f"{name}{place}", empty))
        for name in TABLES
    )
    codes = stage.codes or (0, 0)
    fields = (f"@NAME@_{KINDS[stage.kind]}", *map(listed, stage.geometry), *tables, *codes)
    return f"    {listed(fields)},"
