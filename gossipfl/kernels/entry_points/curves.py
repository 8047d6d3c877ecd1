"""The curves of the quick layer. `reference/curves.py` names the arrays."""

from typing import Any

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import LOCATE, SIMPLIFY
from gossipfl.kernels.toolchain.native import Kernel

LOCATE_KERNEL = Kernel("quick.curves.locate", LOCATE)
SIMPLIFY_KERNEL = Kernel("quick.curves.simplify", SIMPLIFY)


def locate(readings: Any, table: Any, places: Any, out: Any) -> None:
    """Find readings among the knots."""
    checked(LOCATE_KERNEL.call(readings, *table, places, out), "locate")


def simplify(curves: Any, is_clock: Any, usual: Any, level: Any, out: Any) -> None:
    """Split curves into a level, and curves with only the knots at which they bend."""
    checked(SIMPLIFY_KERNEL.call(*curves, is_clock, usual, level, *out), "simplify")
