"""Selects the quick tests, which `scripts/test` runs, or the rest, which CI runs after them.

A test is quick if it is in a folder of the gossip engine or marked `smoke`, and not marked `long`.
"""

import re
from functools import cache
from pathlib import Path
from typing import Final

import pytest

TESTS: Final = Path(__file__).parent
SMOKE: Final = re.compile(rb"mark\.smoke|with_smoke")
ENGINE: Final = (
    "answers",
    "cluster",
    "common",
    "gossip",
    "learning",
    "protocol",
    "runtime",
    "topologies",
    "transports",
)
# Optional features and long tables within these folders. Only their smoke tests are quick.
BESIDE_ENGINE: Final = (
    "cluster/privacy",
    "learning/int8",
    "learning/trainer/test_ridge.py",
    "protocol/devices",
    "protocol/groups",
    "topologies/test_topologies.py",
    "transports/test_mdns_namespaces.py",
    "transports/web",
)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run only the quick tests")
    parser.addoption("--rest", action="store_true", help="run all tests but the quick ones")
    parser.addoption("--all", action="store_true", help="run the quick tests and the rest")


@cache
def is_engine(path: Path) -> bool:
    def is_in(places: tuple[str, ...]) -> bool:
        return any(path.is_relative_to(TESTS / place) for place in places)

    return is_in(ENGINE) and not is_in(BESIDE_ENGINE)


def may_have_quick_tests(path: Path) -> bool:
    """Judges a file without importing it. Importing all files takes half a minute."""
    return is_engine(path) or SMOKE.search(path.read_bytes()) is not None


def is_quick(item: pytest.Item) -> bool:
    if item.get_closest_marker("long"):
        return False
    return is_engine(item.path) or item.get_closest_marker("smoke") is not None


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    is_test_file = collection_path.match("test_*.py")
    if config.getoption("--quick") and is_test_file and not may_have_quick_tests(collection_path):
        return True
    return None  # False would override `--ignore`


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    wants_quick = config.getoption("--quick")
    if wants_quick or config.getoption("--rest"):
        config.hook.pytest_deselected(items=[x for x in items if is_quick(x) != wants_quick])
        items[:] = [item for item in items if is_quick(item) == wants_quick]
