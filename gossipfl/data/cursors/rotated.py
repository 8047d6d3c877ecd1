"""Finds the rest of a log that was rotated, also if it was compressed."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from gossipfl.common.systems import system
from gossipfl.data.cursors.files import Mark, relatives
from gossipfl.data.readers.endings import PACKED
from gossipfl.errors import DataError

# Number of the newest compressed files that are searched.
PACKED_MAX: Final = 8


@contextmanager
def rotated(mark: Mark, path: Path) -> Iterator[Path | None]:
    """Where the file is that had this path and mark, or None. Blocks.

    A compressed file is unpacked into another folder, which lasts as long as the context.
    """
    with ExitStack() as stack:
        yield mark.find_moved(path) or _unpacked(mark, path, stack)


def _unpacked(mark: Mark, path: Path, stack: ExitStack) -> Path | None:
    near = (file for place in mark.places(path) for file in relatives(place, place.stem))
    names = [each for each in near if each.suffix.lower() in PACKED]
    if not names:
        return None
    from gossipfl.data.readers.packed import unpacked  # most logs need no decompressors

    with suppress(OSError):
        names.sort(key=lambda each: -system.changed_ns(each))
    for packed in names[:PACKED_MAX]:
        with suppress(DataError, OSError), ExitStack() as attempt:
            text = attempt.enter_context(unpacked(packed, start=mark.head))
            if mark.fits(text):
                stack.push(attempt.pop_all())
                return text
    return None
