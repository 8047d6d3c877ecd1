"""Seeds every source of chance in the process that runs the tests.

Keys, salts and `default_rng()` of the product draw from the system. Here they draw from a generator
that is seeded with the name of the running test, fixture or module. So a test gets the same bytes
alone and in the suite. GOSSIPFL_TEST_SEED selects other bytes. Processes that a test starts keep
the system's randomness.
"""

import os
import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import nacl.bindings
import numpy as np
import pytest
import trio
from hypothesis import settings
from hypothesis.internal.conjecture import providers

SEED: Final = int(os.environ.get("GOSSIPFL_TEST_SEED", "0"))
system_bytes: Final = os.urandom
"""For names that must differ between two runs on one machine at the same time."""
# These only pass the system's bytes on.
_PLUMBING: Final = "random", "secrets"


class _Streams:
    """A generator for each function that draws, so that one draw more shifts no other's bytes.

    Otherwise the random name of a temporary file would change all later keys and samples.
    """

    def __init__(self, seed: str) -> None:
        self._seed = seed
        self._generators: dict[str, random.Random] = {}

    def draw(self, function: str, size: int) -> bytes:
        if function not in self._generators:
            self._generators[function] = random.Random(f"{self._seed} {function}")
        return self._generators[function].randbytes(size)


_streams = [_Streams(str(SEED))]


def _seeded_bytes(size: int) -> bytes:
    caller = sys._getframe(1)
    while caller.f_globals.get("__name__") in _PLUMBING:
        caller = caller.f_back
    return _streams[-1].draw(caller.f_code.co_qualname, size)


@contextmanager
def seeded(name: str) -> Iterator[None]:
    """The system's random bytes follow from this name within the context."""
    _streams.append(_Streams(f"{SEED} {name}"))
    try:
        yield
    finally:
        _streams.pop()


# At once, before modules of the product import these functions by name. `secrets` and NumPy use the
# one in `random`.
os.urandom = random._urandom = nacl.bindings.randombytes = _seeded_bytes
os.register_at_fork(after_in_child=lambda: _streams.append(_Streams(system_bytes(32).hex())))


def pytest_sessionstart() -> None:
    """Hypothesis adds the constants of all imported modules to its examples.

    Then these would depend on the tests that ran before, so only the search for new ones does it.
    """
    if settings().derandomize:
        providers._get_local_constants = lambda: providers._local_constants


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[None]:
    with seeded(collector.name):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef, request: pytest.FixtureRequest):
    """A shared fixture does not depend on the test that needs it first."""
    module = fixturedef.func.__module__.rpartition(".")[2]
    with seeded(f"{module} {request.fixturename} {request.param_index}"):
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    trio._core._run._r.seed(SEED)  # the order in which tasks run
    random.seed(SEED)
    np.random.seed(SEED)
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(SEED)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    with seeded(item.name):
        return (yield)
