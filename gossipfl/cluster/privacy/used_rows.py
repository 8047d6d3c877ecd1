"""Remembers which rows took part in which course, so that each row pays only for its own ones."""

import hashlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import msgpack
import numpy as np
from attrs import define

from gossipfl.cluster.privacy.ledger import Book
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import Keys, hash_cells, unique_keys
from gossipfl.errors import StateError

if TYPE_CHECKING:
    from gossipfl.cluster.privacy.course import Course

MARK: Final = b"gossipfl used rows 1\n"
HASH_BYTES: Final = 16
FILE_MAX: Final = 512 * 2**20


def keys_of(rows: Dataset) -> Keys:
    """u64[n]: recognises rows in other files and after a restart, by their content.

    If several rows are equal, their keys differ, and depend on how many of them there are.
    """
    targets = rows.targets.reshape(len(rows), -1)
    return unique_keys(hash_cells(np.concatenate([rows.features, targets], 1, dtype=np.float32)))


class UsedRows:
    """The keys of the rows of each course.  changes: their number since it was read."""

    def __init__(
        self, keep: Callable[[bytes], None], courses: dict[str, Keys] | None = None
    ) -> None:
        """keep: stores the file's content durably. It can raise StateError."""
        self.changes = 0
        self._keep = keep
        self._courses = courses or {}

    def rows_of(self, course: str) -> Keys | None:
        """The sorted keys of a course's rows, or None if it is not known."""
        return self._courses.get(course)

    def read(self, name: str) -> Keys:
        """An array, which is empty if it is not known."""
        return self._courses.get(name, np.zeros(0, np.uint64))

    def names(self, prefix: str) -> list[str]:
        return [name for name in self._courses if name.startswith(prefix)]

    def enter(self, course: str, keys: Keys) -> None:
        """Store the rows of a course. Call it before the first step. Raises StateError.

        Tasks call it under the lock of the ledger.
        """
        self.update({course: np.sort(keys)})

    def update(self, arrays: dict[str, Keys]) -> None:
        """Like `enter`, for several arrays at once."""
        courses = {**self._courses, **arrays}
        self._keep(encode_courses(courses))
        self._courses = courses
        self.changes += 1


def encode_courses(courses: dict[str, Keys]) -> bytes:
    """The content of the file, with a hash."""
    body = msgpack.packb({name: keys.astype("<u8").tobytes() for name, keys in courses.items()})
    return MARK + _hash(body) + bytes(body)


def decode_courses(content: bytes, name: str) -> dict[str, Keys]:
    """The courses in a file. Raises StateError, with the file's name, if it is damaged."""
    body = content[len(MARK) + HASH_BYTES :]
    if content != MARK + _hash(body) + body:
        raise StateError(
            f"{name} is damaged: restore a copy, or delete it. Without it, all rows count as used, "
            "and this device can train only with a new --state, a new key and new rows"
        )
    found = msgpack.unpackb(body)
    return {course: np.frombuffer(keys, "<u8").astype(np.uint64) for course, keys in found.items()}


def _hash(body: bytes) -> bytes:
    return hashlib.blake2b(body, digest_size=HASH_BYTES).digest()


@define(eq=False)
class PrivacyRecords:
    """book: all steps. rows: which rows took part in them, if the cluster has courses.

    course: the number and the terms of the newest one. The first task gets it for all tasks.
    is_by_hand: whether `release course` has started it. Later rows then wait for that command too.
    """

    book: Book
    rows: UsedRows
    course: "tuple[int, Course] | None" = None
    is_by_hand: bool = False
