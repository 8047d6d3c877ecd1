"""Reads the parameters of functions, also of those that users supply."""

import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation may name a type that only mypy imports."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)
