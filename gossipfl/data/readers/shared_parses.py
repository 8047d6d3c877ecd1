"""Keeps the parsed columns of text files, while one command or a node's start reads them.

The proposal of a model, training, alarms and the outline each read a file with their own settings,
so they cannot share one table. They get copies of the same columns instead; see `text/reuse.py`.
The examples of forecasts take longer than parsing, so they are kept too; see `make_pairs_once`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final, Protocol

# Columns beyond this size are parsed again by each reader, so that they take no further memory.
BYTES_MAX: Final = 128 * 2**20


class Kept(Protocol):
    """What a reader keeps of one file."""

    @property
    def memory_bytes(self) -> int: ...


class SharedParses:
    """wants_all: whether a later reader needs the columns that the first one does not select."""

    def __init__(self, *, wants_all: bool) -> None:
        self.wants_all = wants_all
        self.is_open = True
        self._files: dict[int, Kept] = {}
        self._bytes = 0

    def find(self, key: int) -> Kept | None:
        return self._files.get(key)

    def keep(self, key: int, file: Kept) -> bool:
        """Returns False if there is no room."""
        former = self._files.get(key)
        size = self._bytes + file.memory_bytes - (0 if former is None else former.memory_bytes)
        if not self.is_open or size > BYTES_MAX:
            return False
        self._files[key] = file
        self._bytes = size
        return True

    def close(self) -> None:
        self.is_open = False
        self._files = {}


# Tasks and threads of trio inherit it, so each node of a process has its own.
_present: ContextVar[SharedParses | None] = ContextVar("shared parses", default=None)


@contextmanager
def parsing_once(*, wants_all: bool = False) -> Iterator[None]:
    """Within it, each text file is parsed once. See `SharedParses` for the argument."""
    parses = SharedParses(wants_all=wants_all)
    token = _present.set(parses)
    try:
        yield
    finally:
        parses.close()
        _present.reset(token)


def present_parses() -> SharedParses | None:
    """Those of the surrounding `parsing_once`, or None."""
    parses = _present.get()
    return parses if parses is not None and parses.is_open else None


def release_parses() -> None:
    """End the surrounding `parsing_once` early, if there is one, to free its memory."""
    if (parses := present_parses()) is not None:
        parses.close()
