"""Looks at stores of lessons, and loads their code only if there is one."""

import re
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from gossipfl.errors import StateError
from gossipfl.sources.lessons.calls.places import has_store

_STORE_NAME: Final = re.compile(r"(lessons|results|early-results)-[0-9a-f]{8}(-.+)?\.db")


def count_changes(path: Path) -> int:
    """It grows with each lesson and each withdrawal, and is 0 without any. It blocks."""
    if not has_store(path):
        return 0
    from gossipfl.sources.lessons.results.store import open_lessons  # most nodes have none

    with suppress(StateError), closing(open_lessons(path, writes=False)) as store:
        return store.count_changes()
    return 1  # reading the lessons reports it


def check_stores(state: Path) -> list[str]:
    """Repairs the damaged stores of a state directory, and returns warnings. It blocks."""
    warnings = []
    for path in sorted(state.glob("*.db")):
        if not _STORE_NAME.fullmatch(path.name):
            continue
        from gossipfl.sources.lessons.results.store import check_store  # most nodes have none

        with suppress(StateError):  # reading the store reports it
            warnings += check_store(path)
    return warnings
