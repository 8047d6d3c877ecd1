"""Shared by all tests: the same examples and one schedule in every run.

Hypothesis has no deadline, since first calls compile. `scripts/soak` looks for new examples.
"""

import fcntl
import gc
import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import settings
from xdist.scheduler import LoadScopeScheduling

from tests.commands import ok, refused, run

pytest_plugins = [
    "tests.chance",
    "tests.durations",
    "tests.failures",
    "tests.quick",
    "tests.remembered",
    "tests.skipped",
    "tests.turns",
]
__all__ = ["ok", "refused", "run"]  # fixtures
CLUSTERS = "tests/simulation/", "tests/loopback/", "tests/life/"
OWN_STEP = "smoke", "soak"
# These files wait for the real clock for minutes.
WAITING = (
    "tests/examples/test_tutorial.py",
    "tests/examples/test_secure_tutorial.py",
    "tests/transports/web/test_servers.py",
)
# One worker runs each of these folders alone. Begun late, it would work while the others are done.
WHOLE = "tests/loopback/", "tests/firmware/"
# So would one with a slow file of whole clusters.
FIRST = *WAITING, *WHOLE, "tests/simulation/"
# In place of the `timeout` of pyproject.toml.
SOAK_LIMIT_S = 6 * 3600
# The settings and downloads of other tools stay in the real home folder.
TOOL_PATHS = {
    "XDG_CACHE_HOME": ".cache",
    "PYENV_ROOT": ".pyenv",
    "PLATFORMIO_CORE_DIR": ".platformio",
    "PIP_CONFIG_FILE": ".config/pip/pip.conf",
    "NPM_CONFIG_CACHE": ".npm",
    "NPM_CONFIG_USERCONFIG": ".npmrc",
}
# Parameters of mallopt(3).
M_TRIM_THRESHOLD = -1
M_MMAP_THRESHOLD = -3

# Containers often set this variable. Then each process that a test starts compiles all modules.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# As in `gossipfl` itself. NumPy's threads would spin while the other workers need the cores.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
# Also where a test or another package imports ONNX Runtime itself.
os.environ["ORT_DISABLE_TELEMETRY"] = "1"
# As in a node. With Python's default, a twentieth of the time goes to searching for cycles.
gc.set_threshold(10_000)

settings.register_profile("same", deadline=None, derandomize=True, max_examples=50)
settings.register_profile("few", settings.get_profile("same"), max_examples=10)
settings.register_profile("new", deadline=None, max_examples=1000)
settings.load_profile("same")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Modules and tests stay, so searching them for cycles only takes time: a fifth of it."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[None]:
    """Workers import each file in turn: the first stores bytecode and kernels for the others."""
    if not (isinstance(collector, pytest.Module) and hasattr(collector.config, "workerinput")):
        return (yield)
    with collector.path.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_itemcollected(item: pytest.Item) -> None:
    # Nearly all tests of whole clusters are slow, so there `long` is the default.
    if item.nodeid.startswith(CLUSTERS) and not any(map(item.get_closest_marker, OWN_STEP)):
        item.add_marker(pytest.mark.long)
    if item.get_closest_marker("soak"):
        item.add_marker(pytest.mark.timeout(SOAK_LIMIT_S))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    def rank(item: pytest.Item) -> int:
        return next((n for n, name in enumerate(FIRST) if item.nodeid.startswith(name)), len(FIRST))

    # In a new clone, the real nodes of quick tests would compile what a worker compiles, too.
    if not config.getoption("--quick"):
        items.sort(key=rank)


@pytest.fixture(scope="session", autouse=True)
def own_home() -> Iterator[None]:
    """Nodes keep keys and state in ~/.gossipfl. No test may touch those of the developer.

    Its path is short, because it contains sockets.
    """
    with tempfile.TemporaryDirectory(prefix="home-") as home, pytest.MonkeyPatch.context() as patch:
        for variable, name in TOOL_PATHS.items():
            patch.setenv(variable, os.environ.get(variable) or str(Path.home() / name))
        patch.setenv("HOME", home)
        patch.setenv("USERPROFILE", home)  # Windows
        yield


@pytest.fixture(scope="session", autouse=True)
def own_hashes() -> None:
    """`scripts/test` fixes the order of sets. Nodes in other processes must not rely on it."""
    os.environ.pop("PYTHONHASHSEED", None)


@pytest.fixture(scope="session", autouse=True)
def quick_memory() -> Iterator[None]:
    """How a node with several tasks or machines saves memory would slow all later tests down.

    Freed blocks stay in this process instead. Mapping them anew doubles the time of forecasts.
    """
    from gossipfl.common.systems import memory  # not before `tests.chance`

    memory._call("mallopt", M_MMAP_THRESHOLD, 32 * 2**20)
    memory._call("mallopt", M_TRIM_THRESHOLD, 256 * 2**20)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gossipfl.node.opened_device.return_medium_blocks", lambda: None)
        patch.setattr("gossipfl.jobs.predictions.return_freed", lambda: None)
        for module in ("node.opened_device", "jobs.predictions"):
            patch.setattr(f"gossipfl.{module}.return_large_blocks", lambda: None)
        for module in ("node.device", "jobs.predictions", "jobs.training.folder_watcher"):
            patch.setattr(f"gossipfl.{module}.return_unused", lambda: None)
        yield


@pytest.fixture(autouse=True)
def unfrozen() -> Iterator[None]:
    """Starting a node freezes all objects, and Hypothesis does not find frozen ones."""
    yield
    gc.unfreeze()


@pytest.fixture(autouse=True)
def with_compiled_code() -> Iterator[None]:
    """Commands that link as a viewer give up compiled code for the rest of their process."""
    from gossipfl.kernels.toolchain import executable  # not before `tests.chance`

    yield
    executable.declined.clear()


class ByFolder(LoadScopeScheduling):
    """How workers share tests out: by file, and the folders of WHOLE in one piece.

    Real processes of two tests at once would wait for each other, and firmware is built once.
    """

    def _split_scope(self, nodeid: str) -> str:
        path = nodeid.partition("::")[0]
        return next((folder for folder in WHOLE if path.startswith(folder)), path)


def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> ByFolder:
    """Asked where tests run on several workers."""
    return ByFolder(config, log)
