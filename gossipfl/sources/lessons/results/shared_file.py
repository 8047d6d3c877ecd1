"""The one SQLite connection that all users of a store in this process share.

A repair replaces the file, and checking and scrubbing open it without SQLite. Both are safe only if
no other connection of the process is open.
"""

import os
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final
from weakref import WeakSet, WeakValueDictionary

from gossipfl.runtime.state.reading import Damaged, translated
from gossipfl.sources.lessons.results.database import empty_log
from gossipfl.sources.lessons.results.encoding import Codec
from gossipfl.sources.lessons.results.log_file import log_path


class SharedFile:
    """Its users hold `lock`.

    is_copy: whether `db` is in memory, because the disk lacks room.
    room_needed: the free bytes with which the file is worth another try.
    damage: what the copy has kept and lost of a damaged file, as sentences.
    is_checked: whether all rows were read, and nothing has failed since.
    has_traces: whether the files can still have withdrawn results.
    taken: the files of earlier releases that `db` has taken, or that do not exist.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._log_path = log_path(path)
        self.lock = threading.RLock()
        self.users = WeakSet[object]()
        self.db: sqlite3.Connection | None = None
        self.codec = Codec()
        self.is_copy = False
        self.room_needed = 0
        self.damage = ""
        self.is_checked = False
        self.has_traces = False
        self.taken: set[Path] = set()
        self.repairs = 0
        self.warnings: list[str] = []
        self._inode = 0
        self._log_inode = 0

    def __del__(self) -> None:
        """The last user can go without closing its store."""
        self.disconnect()

    def use(self, db: sqlite3.Connection, *, is_copy: bool) -> None:
        self.disconnect()
        self.db = db
        self.is_copy = is_copy
        self._inode = _find_inode(self.path)
        self._log_inode = 0 if is_copy else _find_inode(self._log_path)

    def join(self, user: object) -> None:
        if user not in self.users:
            self.users.add(user)
            if self.db is not None and self._inode != _find_inode(self.path):  # deleted or replaced
                self.disconnect()
                self.is_checked = False

    def leave_deleted_log(self) -> None:
        """Disconnects if the log has lost its name. That moves its content into the file.

        A program that opens and closes the file beside its node releases the locks of SQLite.
        The next other program then takes itself for the last user, and deletes the log.
        """
        if self.db is None or not self._log_inode:
            return
        is_deleted = self._log_inode != _find_inode(self._log_path)
        if is_deleted and self._inode == _find_inode(self.path):
            empty_log(self.db)
            self.disconnect()

    def disconnect(self) -> None:
        if self.db is not None:
            self.db.close()
        self.db = None
        self.codec = Codec()
        self.is_copy = False
        self.taken = set()

    @contextmanager
    def transaction(self, begin: str) -> Iterator[sqlite3.Connection]:
        """Raises StateError."""
        db = self.db
        assert db is not None
        is_done = False
        try:
            db.execute(begin)
            self.codec.follow(db)
            yield db
            db.execute("COMMIT")
            is_done = True
        except sqlite3.Error as error:
            problem = translated(self.path, error)
            if isinstance(problem, Damaged):
                self.is_checked = False
            raise problem from None
        finally:
            if not is_done:  # that also undoes the transaction
                self.disconnect()


def _find_inode(path: Path) -> int:
    try:
        return path.stat().st_ino
    except OSError:
        return 0


# By process too, because a forked child must not use the connection of its parent.
_FILES: Final = WeakValueDictionary[tuple[int, Path], SharedFile]()
_FINDING: Final = threading.Lock()


def shared_file(path: Path) -> SharedFile:
    resolved = path.parent.resolve() / path.name
    with _FINDING:
        return _FILES.setdefault((os.getpid(), resolved), SharedFile(resolved))
