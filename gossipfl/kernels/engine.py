"""Chooses between compiled kernels and their NumPy references, for the whole program.

Compression gives the same bytes with both, so the two ends of a link may differ in this. Training
results differ by rounding only.
"""

import ctypes
from functools import cache
from importlib import import_module
from typing import Any

from gossipfl.kernels.signatures import VECTOR_BITS
from gossipfl.kernels.toolchain.native import Kernel
from gossipfl.kernels.toolchain.presence import DISABLED, MISSING

NAME = "NumPy" if MISSING else "Numba"
WIDTH_KERNEL = Kernel("simd.width.vector_bits", VECTOR_BITS)


def _chosen(names: str) -> list[Any]:
    folder = "reference" if MISSING else "entry_points"
    return [import_module(f"gossipfl.kernels.{folder}.{name}") for name in names.split()]


kinds: Any = import_module(f"gossipfl.kernels.{'reference.kinds' if MISSING else 'kinds'}")
steps, orders, payload, scatter, updates = _chosen("steps orders payload scatter updates")


@cache
def vector_bits() -> int | None:
    """The width of the vectors in this program's machine code, or None if it runs none."""
    if MISSING or DISABLED:
        return None
    return int(ctypes.CFUNCTYPE(ctypes.c_int64)(WIDTH_KERNEL.entry)())


@cache
def signals() -> Any:
    """The front end's module, which only programs with such a model load."""
    return _chosen("signals")[0]


@cache
def quick() -> Any:
    """The module of the quick layer, which only nodes with labelled tables load."""
    return _chosen("quick")[0]


@cache
def curves() -> Any:
    """The module for the curves of that layer."""
    return _chosen("curves")[0]


@cache
def scores() -> Any:
    """The module for the weights of that layer's candidates."""
    return _chosen("scores")[0]


@cache
def cells() -> Any:
    """The module that converts the cells of requests, which only programs that are asked load."""
    return _chosen("cells")[0]


@cache
def answers() -> Any:
    """The module that answers their rows."""
    return _chosen("answers")[0]
