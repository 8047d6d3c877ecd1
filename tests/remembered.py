"""Tests share the results of slow functions that depend only on their arguments.

Many tests forecast from the same readings, or learn what is normal in them. The first call with any
arguments runs the product's code. A test that changes a constant which these functions read has to
use other readings than all other tests.
"""

import copy
import hashlib
import tracemalloc
from collections.abc import Callable, Hashable, Iterator
from functools import wraps
from pkgutil import resolve_name
from typing import Any, Final

import attrs
import numpy as np
import pytest

# Each under the name by which it is called.
FUNCTIONS: Final = (
    "gossipfl.tasks.forecasting.outlook.find_baseline",
    "gossipfl.tasks.forecasting.baseline.trial_rows",
    "gossipfl.tasks.anomaly_detection.detectors.normal.find_states",
)
RESULTS_MAX: Final = 1000


def content(value: Any) -> Hashable:
    """Equal only for arrays, records and plain values with the same content."""
    if isinstance(value, np.ndarray):
        return value.dtype, value.shape, hashlib.blake2b(value.tobytes()).digest()
    if isinstance(value, list | tuple):
        return tuple(map(content, value))
    if attrs.has(type(value)):
        return type(value), *map(content, attrs.astuple(value, recurse=False))
    return value


def remembering(function: Callable[..., Any]) -> Callable[..., Any]:
    results: dict[Hashable, Any] = {}

    @wraps(function)
    def call(*arguments: Any) -> Any:
        if tracemalloc.is_tracing():  # a test measures the memory of the real work
            return function(*arguments)
        key = tuple(map(content, arguments))
        result = results.get(key)
        if result is None:
            result = function(*arguments)
            if len(results) >= RESULTS_MAX:
                results.clear()
            results[key] = result
        return copy.deepcopy(result)

    return call


@pytest.fixture(scope="session", autouse=True)
def shared_results() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for name in FUNCTIONS:
            patch.setattr(name, remembering(resolve_name(name)))
        yield
