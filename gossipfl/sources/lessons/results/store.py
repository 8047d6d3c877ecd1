"""Keeps the lessons of one machine and target on the disk, or its results for times."""

import math
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, Final, NamedTuple

from gossipfl.data.results.matching import Cell, Key, Result
from gossipfl.runtime.state.migrations.lesson_lines import files_of_lessons, files_of_results
from gossipfl.sources.lessons.calls.places import database_path
from gossipfl.sources.lessons.results import tables
from gossipfl.sources.lessons.results.connection import Connection
from gossipfl.sources.lessons.results.encoding import (
    COLUMNS,
    decode_label,
    decode_text,
    encode_text,
    pack,
)
from gossipfl.sources.lessons.results.lot_index import LotIndex
from gossipfl.sources.lessons.results.names import spread_copies
from gossipfl.sources.lessons.results.tables import Dropped, Tally

# Begins the id of a lesson that came without one.
NAMELESS: Final = "\t"
# Results that are in memory together while all are read.
PART: Final = 1000
# Damage to the end of the log looks like a power cut, and undoes the last call. So a correction,
# or a list of this length, does not stay there.
LOGGED_MAX: Final = 100
_PRESENT: Final = "body IS NOT NULL"
_IN_LOT: Final = "id = ? AND until_s = ?"
_Rows = Sequence[tuple[Any, ...]]


class Overflow(NamedTuple):
    """What one change has pushed out of a full store.  note: the same as a sentence."""

    keys: list[Key]
    note: str


class Change(NamedTuple):
    """result: without values if it is withdrawn.  is_first: whether it has replaced none."""

    number: int
    result: Result
    is_first: bool


class ResultStore:
    """Its methods block, and raise StateError. It creates its file with the first write.

    kind: "lessons" or "results".
    keeps_rare: whether the first value of a result is a class that may decide what is dropped.
    tally, dropped: as of the last call of `count` or `append`. Any thread may read them.
    """

    def __init__(self, kind: str, connection: Connection) -> None:
        self.kind = kind
        self.path = connection.path
        self.keeps_rare = False
        self.tally = Tally()
        self.dropped = Dropped(0, 0.0, {})
        self._connection = connection
        self._repairs = 0  # those that the tally has seen

    def close(self) -> None:
        """The next call opens the file again."""
        self._connection.close()

    def migrate(self) -> None:
        """Returns when the file has all that earlier releases have stored."""
        with self._connection.writing():
            pass

    def count(self) -> int:
        """The number of results."""
        if self._connection.exists:
            with self._connection.reading() as db:
                self._follow(db)
        return self.tally.kept

    def _follow(self, db: sqlite3.Connection) -> None:
        repairs = self._connection.count_repairs()
        if tables.count_changes(db) != self.tally.changes or repairs != self._repairs:
            self._repairs = repairs
            self.tally = tables.read_tally(db)
            self.dropped = tables.read_dropped(db)

    def has_dropped(self) -> bool:
        """Unlike `count`, it looks at no result."""
        return bool(self._query("SELECT 1 FROM dropped LIMIT 1"))

    def count_changes(self) -> int:
        """It grows with each result and each withdrawal."""
        rows = self._query("SELECT coalesce(max(number), 0) FROM results")
        return int(rows[0][0]) if rows else 0

    def append(self, results: Sequence[Result]) -> Overflow | None:
        """Returns when they are on the disk. One without values withdraws the one with its key.

        The files of the store then have no trace of that.
        """
        overflow = None
        with self._connection.writing() as db:
            self._follow(db)
            tally = self.tally
            dropped = self.dropped
            for result in results:
                tally = tables.put_result(db, self._connection.codec, result, tally)
            are_new = tally.kept == self.tally.kept + len(results)
            spread_copies(db, self.tally.changes, tally.changes)
            tally = tables.forget_withdrawals(db, tally)
            if tally.overflows:
                keys, newly = tables.drop_results(db, tally, keeps_rare=self.keeps_rare)
                tally = tables.read_tally(db)
                dropped = tables.read_dropped(db)
                overflow = Overflow(keys, newly.describe(self.kind, tally.kept))
        self.tally = tally
        self.dropped = dropped
        if self._connection.has_traces or not all(result.values for result in results):
            self._connection.scrub()
        elif not are_new or len(results) >= LOGGED_MAX:
            self._connection.empty_log()
        return overflow

    def take_warnings(self) -> list[str]:
        """Of damage that was found since the last call. It repairs that first."""
        if self._connection.is_suspect:
            self.count()
        return self._connection.take_warnings()

    def read_parts(self, newest: int | None = None) -> Iterator[list[Result]]:
        """All results, or this number of the newest. The newest come last."""
        before = f"SELECT number FROM results WHERE {_PRESENT} ORDER BY number DESC LIMIT 1"
        found = [] if newest is None else self._query(f"{before} OFFSET {newest}")
        last = found[0][0] if found else 0
        while part := [*self._read(f"number > ? ORDER BY number LIMIT {PART}", [(last,)])]:
            last = part[-1][0]
            yield [result for _, result in part]

    def read_changes(self, after: int) -> Iterator[list[Change]]:
        """What was stored or withdrawn after this result of `count_changes`, in parts."""
        query = f"SELECT number, arrival, {COLUMNS} FROM results WHERE number > ? ORDER BY number"
        while self._connection.exists:
            with self._connection.reading() as db:
                rows = db.execute(f"{query} LIMIT {PART}", (after,)).fetchall()
                changes = [self._decode_change(*row) for row in rows]
            if changes:
                yield changes
            if len(changes) < PART:
                return
            after = changes[-1].number

    def _decode_change(self, number: int, arrival: int, *row: Any) -> Change:
        """A damaged result counts as withdrawn."""
        name, until_s, since_s, body, _ = row
        result = None if body is None else self._connection.codec.decode(row)
        withdrawal = Result(since_s, until_s, (), 0.0, id=_as_name(name))
        if body is not None and result is None:
            self._connection.suspect()
        return Change(number, result or withdrawal, number == arrival)

    def find(self, keys: Iterable[Key]) -> dict[Key, Result]:
        found = self._select(tables.HAS_KEY, [*map(tables.encode_key, keys)])
        return {result.key: result for result in found}

    def find_timed(self, since_s: float = -math.inf, until_s: float = math.inf) -> list[Result]:
        """The results for times that touch this stretch."""
        return self._select("id = x'' AND until_s >= ? AND since_s <= ?", [(since_s, until_s)])

    def find_within(self, since_s: float, until_s: float) -> list[Result]:
        """The results for times that lie within this stretch."""
        condition = "id = x'' AND until_s BETWEEN ? AND ? AND since_s >= ?"
        return self._select(condition, [(since_s, until_s, since_s)])

    def find_lots(self, lots: Mapping[str, float], table: str = "results") -> list[Result]:
        """The lessons of each id that have this `Result.lot_s`, or else its "requests"."""
        return self._select(f"{_IN_LOT} ORDER BY since_s", _encode_lots(lots), table)

    def find_newest(self, lots: Mapping[str, float]) -> list[Result]:
        """Like `find_lots`, with only one lesson of each."""
        return self._select(f"{_IN_LOT} ORDER BY since_s DESC LIMIT 1", _encode_lots(lots))

    def find_numbered(self, numbers: Iterable[float]) -> list[Result]:
        return self._select("number = ?", [(number,) for number in numbers])

    def read_named(self, names: Iterable[str]) -> Iterator[tuple[int, Result]]:
        """All lessons of these ids, each with its `Change.number`."""
        return self._read("id = ?", [(encode_text(name),) for name in names])

    def read_lots(self) -> tuple[LotIndex, float]:
        """The newest lot of each id, unless that is withdrawn, and the latest time of a lesson."""
        lots = LotIndex()
        if not self._connection.exists:
            return lots, 0.0
        query = f"SELECT id, until_s, {_PRESENT} FROM results ORDER BY 1, 2, 3"
        with self._connection.reading() as db:
            for content, lot_s, is_present in db.execute(query):
                if not (name := _as_name(content)).startswith(NAMELESS):
                    lots.put(name, lot_s if is_present else None)
            return lots, db.execute("SELECT max(since_s) FROM results").fetchone()[0] or 0.0

    def read_first_labels(self) -> list[Cell]:
        """The first two different ones among the first values of all results."""
        query = "SELECT DISTINCT label FROM results WHERE label IS NOT NULL ORDER BY number LIMIT 2"
        return [decode_label(label) for (label,) in self._query(query)]

    def has_only_label(self, label: Cell, after: int) -> bool:
        """Whether each change after this result of `count_changes` is a result with this label."""
        query = "SELECT 1 FROM results WHERE number > ? AND label IS NOT ? LIMIT 1"
        return not self._query(query, after, pack(label))

    def read_requests(self) -> Iterator[Result]:
        """Those that wait for their result, the newest last."""
        return (request for _, request in self._read("1 ORDER BY number", [()], "requests"))

    def save_requests(self, new: Sequence[Result], ended: Iterable[Key]) -> None:
        """ended: each removes its whole lot."""
        with self._connection.writing() as db:
            lots = {(encode_text(name), lot_s) for _, lot_s, name in ended}
            db.executemany(f"DELETE FROM requests WHERE {_IN_LOT}", lots)
            tables.put_requests(db, self._connection.codec, new)
            tables.forget_requests(db, max((request.size for request in new), default=0))

    def _query(self, query: str, *arguments: object) -> list[Any]:
        if not self._connection.exists:
            return []
        with self._connection.reading() as db:
            return db.execute(query, arguments).fetchall()

    def _select(self, condition: str, arguments: _Rows, table: str = "results") -> list[Result]:
        return [result for _, result in self._read(condition, arguments, table)]

    def _read(
        self, condition: str, arguments: _Rows, table: str = "results"
    ) -> Iterator[tuple[int, Result]]:
        """The numbered results that meet a condition with any of these arguments."""
        if not (arguments and self._connection.exists):
            return
        query = f"SELECT number, {COLUMNS} FROM {table} WHERE {_PRESENT} AND {condition}"
        with self._connection.reading() as db:
            for number, *row in (row for own in arguments for row in db.execute(query, own)):
                if result := self._connection.codec.decode(row):
                    yield number, result
                else:
                    self._connection.suspect()


def _encode_lots(lots: Mapping[str, float]) -> _Rows:
    return [(encode_text(name), lot_s) for name, lot_s in lots.items()]


def _as_name(content: object) -> str:
    """A damaged id counts as none."""
    try:
        return decode_text(content) if isinstance(content, bytes) else NAMELESS
    except UnicodeError:
        return NAMELESS


def open_lessons(path: Path, timed: Path | None = None, *, writes: bool = True) -> ResultStore:
    """path: from `lessons_path`.  timed: that of the results for times, if there is a model."""
    former = files_of_lessons(path, timed)
    return ResultStore("lessons", Connection(database_path(path), former, repairs=writes))


def open_timed(path: Path, lessons: ResultStore) -> ResultStore:
    """lessons: the store that takes those of release 0.8 from the same files."""
    former = files_of_results(path)
    connection = Connection(
        database_path(path), former, repairs=True, before_migration=lessons.migrate
    )
    return ResultStore("results", connection)


def open_timed_only(path: Path, *, writes: bool = True) -> ResultStore:
    """Like `open_timed`, but it leaves the files of earlier releases to a job with a model."""
    return ResultStore("results", Connection(database_path(path), [], repairs=writes))


def read_lessons(path: Path, count: int | None) -> tuple[list[Result], int]:
    """The newest ones, the newest last, and the number of all. It blocks, and raises StateError."""
    with closing(open_lessons(path, writes=False)) as store:
        return [lesson for part in store.read_parts(count) for lesson in part], store.count()


def check_store(path: Path) -> list[str]:
    """Repairs the file if it is damaged. Returns warnings, or raises StateError."""
    with closing(Connection(path, [], repairs=True)) as connection, connection.reading():
        return connection.take_warnings()
