"""`scripts/test --turn N` runs only the `long` tests whose turn it is. All other tests always run.

The name of a file decides its turn, and `.ci/run` takes the turn from the commit.
"""

from typing import Final
from zlib import crc32

import pytest

# So many that a turn takes a few minutes. Turn 0 has no files.
TURNS: Final = 20
# This real cluster is part of each turn.
ALWAYS: Final = "tests/examples/test_first_tutorial.py"
# These have no turn. They need systems that only `.ci/run --all` builds, or wait for 25 minutes.
NEVER: Final = (
    "tests/deploy/test_deployment.py",
    "tests/deploy/test_installation.py",
    "tests/deploy/test_release.py",
    "tests/examples/test_tutorial.py",
    "tests/firmware/test_esphome.py",
)


def turn_of_tree(tree: str) -> int:
    """tree: Git's hash of a commit's files, which a new message or date does not change."""
    return int(tree, 16) % (TURNS + 1)


def has_turn(file: str, turn: int) -> bool:
    if file == ALWAYS:
        return True
    return file not in NEVER and turn == 1 + crc32(file.encode()) % TURNS


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--turn", type=int, choices=range(TURNS + 1), help="leave out the long tests of other turns"
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    turn = config.getoption("--turn")
    if turn is None:
        return

    def is_wanted(item: pytest.Item) -> bool:
        return not item.get_closest_marker("long") or has_turn(item.nodeid.partition("::")[0], turn)

    config.hook.pytest_deselected(items=[item for item in items if not is_wanted(item)])
    items[:] = filter(is_wanted, items)
