"""The curves of the quick layer. `reference/curves.py` names the arrays."""

from typing import Any

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import ADD_CURVES, LOCATE, MAKE_UNITS, SIMPLIFY
from gossipfl.kernels.toolchain.native import Kernel

LOCATE_KERNEL = Kernel("quick.curves.locate", LOCATE)
SIMPLIFY_KERNEL = Kernel("quick.curves.simplify", SIMPLIFY)
ADD_KERNEL = Kernel("quick.curves.add_curves", ADD_CURVES)
UNITS_KERNEL = Kernel("quick.units.make_units", MAKE_UNITS)


def locate(readings: Any, table: Any, places: Any, out: Any) -> None:
    """Find readings among the knots."""
    checked(LOCATE_KERNEL.call(readings, *table, places, out), "locate")


def simplify(curves: Any, is_clock: Any, usual: Any, level: Any, out: Any) -> None:
    """Split curves into a level, and curves with only the knots at which they bend."""
    checked(SIMPLIFY_KERNEL.call(*curves, is_clock, usual, level, *out), "simplify")


def add_curves(readings: Any, table: Any, heights: Any, out: Any) -> None:
    """Add their heights at these readings."""
    checked(ADD_KERNEL.call(readings, *table, heights, out), "add_curves")


def make_units(curves: Any, is_clock: Any, inputs: Any, out: Any) -> int:
    """The ReLUs that have the sum of the curves. Returns their number."""
    return checked(UNITS_KERNEL.call(*curves, is_clock, inputs, *out), "make_units")
