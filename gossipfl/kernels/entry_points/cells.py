"""From cells to the inputs of a model. `reference/cells.py` names the arrays."""

from typing import Any

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import MAKE_INPUTS
from gossipfl.kernels.toolchain.native import Kernel

INPUTS_KERNEL = Kernel("inputs.cells.make_inputs", MAKE_INPUTS)


def make_inputs(plan: Any, cells: Any, times: Any, work: Any, states: Any, out: Any) -> int:
    return checked(INPUTS_KERNEL.call(*plan, cells, times, work, states, out), "make_inputs")
