"""Warnings for programs that use the Python API."""

import sys
import warnings
from collections.abc import Iterable


def warn_caller(texts: Iterable[str]) -> None:
    """Warn with the line of the program that has called gossipfl."""
    level = 1
    frame = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(
        ("gossipfl.", "contextlib")
    ):
        level = level + 1
        frame = frame.f_back
    for text in texts:
        warnings.warn(text, stacklevel=level)
