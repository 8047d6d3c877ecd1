"""Each kind of layer as a line of an exported NumPy program.

A function takes the program and the layer, and adds lines that change `x` [n, *shape].
"""

from collections.abc import Callable
from typing import Final

from gossipfl.exports.formats.numpy_steps import Script
from gossipfl.exports.formats.parts import LAYER_STEPS, Part
from gossipfl.kernels import layout
from gossipfl.kernels.reference.normalisation import EPSILON
from gossipfl.learning.int8.inference import Int8Model
from gossipfl.learning.int8.stages import Stage

Writer = Callable[[Script, Part], None]


def _arrays(script: Script, part: Part) -> list[str]:
    return [script.array(*each) for each in part.named]


def _steps(script: Script, part: Part) -> None:
    script.apply(LAYER_STEPS[part.bound.kind](part))


def _dense(script: Script, part: Part) -> None:
    x = "flatten(x)" if len(part.bound.shape) == 1 else "x"
    script.call("linear", x, *_arrays(script, part))


def _patches(script: Script, stage: Stage) -> None:
    """The entries below each position of the kernel."""
    script.call("patches", "x", stage.image, stage.kernel, stage.stride, stage.padding)


def _convolution(script: Script, part: Part) -> None:
    _patches(script, part.stage)
    script.call("convolution", "x", *_arrays(script, part))
    script.shape(part.bound.shape)


def _pool(function: str) -> Writer:
    def write(script: Script, part: Part) -> None:
        _patches(script, part.stage)
        script.add(f"x.{function}((3, 4))")
        script.shape(part.bound.shape)

    return write


def _layer_norm(script: Script, part: Part) -> None:
    gain, bias = _arrays(script, part)
    script.add(f"norm(x, {tuple(range(1, len(part.before) + 1))}, {EPSILON}) * {gain} + {bias}")


def _group_norm(script: Script, part: Part) -> None:
    (channels, groups) = part.bound.geometry
    (gain, bias) = _arrays(script, part)
    script.shape((-1, groups, channels // groups))
    script.call("norm", "x", (1, 3), EPSILON)
    script.shape(part.before)
    script.add(f"x * {gain} + {bias}")


def _recurrent(function: str) -> Writer:
    return lambda script, part: script.call(function, "x", *_arrays(script, part))


def _transformer(script: Script, part: Part) -> None:
    """The order of the tensors is that of `TransformerBlock.bind`."""
    into, out, wider, narrower, for_out, for_wider, for_narrower, *norms = _arrays(script, part)
    heads = part.bound.geometry[layout.HEADS - layout.GEOMETRY]
    normal = "norm(x, -1, {}) * {} + {}".format
    script.add(normal(EPSILON, *norms[:2]), "y")
    script.add(f"x + linear(attention(y, {into}, {heads}), {out}, {for_out})")
    script.add(normal(EPSILON, *norms[2:]), "y")
    script.add(f"np.maximum(linear(y, {wider}, {for_wider}), 0)", "y")
    script.add(f"x + linear(y, {narrower}, {for_narrower})")


WRITERS: Final[dict[int, Writer]] = {
    **dict.fromkeys(LAYER_STEPS, _steps),
    layout.DENSE: _dense,
    layout.LAYER_NORM: _layer_norm,
    layout.GROUP_NORM: _group_norm,
    layout.GRU: _recurrent("gru"),
    layout.FASTGRNN: _recurrent("fastgrnn"),
    layout.CONVOLUTION: _convolution,
    layout.MAX_POOL: _pool("max"),
    layout.AVERAGE_POOL: _pool("mean"),
    layout.TRANSFORMER: _transformer,
}


def write_int8(script: Script, network: Int8Model) -> None:
    """A model in 8-bit integers. `int8/inference.py` has the rules."""
    step = script.array("step", network.arrays["step"][0])
    script.call("quantise", "x", step, network.stages.codes)
    for number, stage in enumerate(network.stages.stages):
        own = {
            name: script.array(f"{name}{number}", network.arrays[f"{name}{number}"])
            for name in ("weights", "biases", "multipliers", "shifts", "steps")
            if f"{name}{number}" in network.arrays
        }
        _patches(script, stage)
        if not stage.computes:
            script.add("x.max((3, 4))")
        elif stage.kind == layout.AVERAGE_POOL:
            script.add("x.sum((3, 4))")
        else:
            weights = f"{own['weights']}.astype(np.float64)"  # holds the sums exactly
            script.call("convolution", "x", weights, own["biases"])
        if "steps" in own:
            script.add(f"flatten(x.astype(np.float32) * {own['steps']})")
        elif stage.codes is not None:
            factors = own["multipliers"], own["shifts"]
            script.call("requantise", "x.astype(np.int64)", *factors, stage.codes)
