"""The limits of a store, and the statements that change it within the caller's transaction."""

import sqlite3
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import closing
from typing import Any, Final, NamedTuple

from gossipfl.common.listing import first_names
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.results.matching import Key, Result
from gossipfl.fleet.words import moment
from gossipfl.sources.lessons.results.encoding import (
    COLUMNS,
    Codec,
    decode_label,
    decode_text,
    encode_text,
    pack,
)

HAS_KEY: Final = "id = ? AND until_s = ? AND since_s = ?"
# A store holds at least this many results, unless they have more readings than this in all.
# Bytes would be no limit for private clusters, where a row's contents must not change a count.
RESULTS_KEPT: Final = 100_000
READINGS_KEPT: Final = 5_000_000
# It drops some when it has more by this share. Each time, it has to look at all.
SLACK: Final = 0.01
# The newest results of each class stay. Together they get half of the store, in this many parts or
# more. The other half follows the present, so that common classes keep their proportions.
CLASS_PARTS_MIN: Final = 10
NAMED_MAX: Final = 8


def encode_key(key: Key) -> tuple[bytes, float, float]:
    """The arguments of HAS_KEY."""
    since_s, until_s, name = key
    return encode_text(name), until_s, since_s


def count_changes(db: sqlite3.Connection) -> int:
    return int(db.execute("SELECT coalesce(max(number), 0) FROM results").fetchone()[0])


def read_tally(db: sqlite3.Connection) -> Tally:
    """It looks at all results."""
    query = "SELECT count(label), total(readings), count(*), max(given_s) FROM results"
    count, readings, rows, given_s = db.execute(query).fetchone()
    return Tally(count, int(readings), rows - count, count_changes(db), given_s or 0.0)


def put_result(db: sqlite3.Connection, codec: Codec, result: Result, tally: Tally) -> Tally:
    """It replaces the one with its key. A result without values withdraws that."""
    key = encode_key(result.key)
    number = tally.changes + 1
    query = f"SELECT arrival, readings, body IS NOT NULL, body IS NULL FROM results WHERE {HAS_KEY}"
    former = db.execute(query, key).fetchone()
    arrival, former_readings, was_kept, was_withdrawn = former or (number, 0, False, False)
    label = pack(result.values[0]) if result.values else None
    content = codec.encode(result, db) if result.values else (*key, None, None)
    db.execute(
        "REPLACE INTO results VALUES(?, ?, 0, ?, ?, ?, NULL, ?, ?, ?, ?, ?)",
        (number, arrival, result.given_s, label, result.size, *content),
    )
    return Tally(
        kept=tally.kept - was_kept + bool(result.values),
        readings=tally.readings - former_readings + result.size,
        withdrawn=tally.withdrawn - was_withdrawn + (not result.values),
        changes=number,
        given_s=max(tally.given_s, result.given_s),
    )


def has_key(db: sqlite3.Connection, key: Key) -> bool:
    """Whether there is a result or a withdrawal with this key."""
    query = f"SELECT 1 FROM results WHERE {HAS_KEY}"
    return db.execute(query, encode_key(key)).fetchone() is not None


def put_entries(db: sqlite3.Connection, codec: Codec, entries: Iterable[Result]) -> None:
    """Stores any mix of results, withdrawals and requests."""
    tally = read_tally(db)
    requests = []
    for entry in entries:
        if entry.readings and not entry.values:
            requests.append(entry)
        else:
            tally = put_result(db, codec, entry, tally)
    put_requests(db, codec, requests)


def put_requests(db: sqlite3.Connection, codec: Codec, requests: Iterable[Result]) -> None:
    rows = [codec.encode(request, db) for request in requests]
    db.executemany(f"REPLACE INTO requests({COLUMNS}) VALUES(?, ?, ?, ?, ?)", rows)


def forget_requests(db: sqlite3.Connection, size: int) -> None:
    """The oldest, beyond the results that a store holds of this size. Each id keeps its newest."""
    db.execute(
        "DELETE FROM requests WHERE number <= "
        "(SELECT number FROM requests ORDER BY number DESC LIMIT 1 OFFSET ?) "
        "AND number NOT IN (SELECT max(number) FROM requests GROUP BY id)",
        (min(RESULTS_KEPT, READINGS_KEPT // max(size, 1)),),
    )


def forget_withdrawals(db: sqlite3.Connection, tally: Tally) -> Tally:
    """The oldest, if there are more of them than the store can have results."""
    if tally.withdrawn < (1 + SLACK) * RESULTS_KEPT:
        return tally
    oldest = "SELECT number FROM results WHERE label IS NULL ORDER BY number LIMIT ?"
    excess = tally.withdrawn - RESULTS_KEPT
    db.execute(f"DELETE FROM results WHERE number IN ({oldest})", (excess,))
    return tally._replace(withdrawn=RESULTS_KEPT)


def drop_results(
    db: sqlite3.Connection, tally: Tally, *, keeps_rare: bool
) -> tuple[list[Key], Dropped]:
    """Bring the store back to its limit, and note what has gone."""
    label = "label" if keeps_rare else "x''"
    present = "FROM results WHERE label IS NOT NULL"
    labels = dict(db.execute(f"SELECT {label}, count(*) {present} GROUP BY 1"))
    with closing(db.execute(f"SELECT number, {label}, readings {present} ORDER BY number")) as rows:
        numbers = choose_dropped(map(Candidate._make, rows), labels, tally)
    keys = []
    counts = Counter[bytes]()
    newest_s = 0.0
    for number in numbers:
        query = f"SELECT since_s, until_s, id, {label}, given_s FROM results WHERE number = ?"
        since_s, until_s, name, own_label, given_s = db.execute(query, (number,)).fetchone()
        db.execute("DELETE FROM results WHERE number = ?", (number,))
        keys.append((since_s, until_s, decode_text(name)))
        counts[own_label] += 1
        newest_s = max(newest_s, given_s)
    rows_of_classes = [(own_label, count, newest_s) for own_label, count in counts.items()]
    db.executemany(
        "INSERT INTO dropped VALUES(?, ?, ?) ON CONFLICT(label) DO UPDATE "
        "SET count = count + excluded.count, until_s = max(until_s, excluded.until_s)",
        rows_of_classes,
    )
    return keys, _add_up(rows_of_classes)


def read_dropped(db: sqlite3.Connection) -> Dropped:
    """All that the store has ever dropped."""
    return _add_up(db.execute("SELECT label, count, until_s FROM dropped").fetchall())


def _add_up(rows: list[tuple[Any, ...]]) -> Dropped:
    classes = Counter[str]()
    for label, count, _ in rows:
        if label:
            cell = decode_label(label)
            classes[label_text(cell) if isinstance(cell, float) else str(cell)] += count
    total = sum(count for _, count, _ in rows)
    return Dropped(total, max((until_s for _, _, until_s in rows), default=0.0), dict(classes))


class Tally(NamedTuple):
    """What a store has.  changes: the number of its latest change.  given_s: the latest."""

    kept: int = 0
    readings: int = 0
    withdrawn: int = 0
    changes: int = 0
    given_s: float = 0.0

    @property
    def overflows(self) -> bool:
        has_too_many = self.kept >= (1 + SLACK) * RESULTS_KEPT
        return has_too_many or self.readings >= (1 + SLACK) * READINGS_KEPT


class Candidate(NamedTuple):
    """A stored result.  label: its encoded class, or b"" if classes do not matter."""

    number: int
    label: bytes
    readings: int


class Dropped(NamedTuple):
    """until_s: Unix time at which the newest of them was given.

    classes: the number of each. Empty if they were chosen by age alone.
    """

    total: int
    until_s: float
    classes: Mapping[str, int]

    def describe(self, kind: str, kept: int) -> str:
        """kind: "lessons" or "results"."""
        which = "the oldest"
        if self.classes:
            names = [f"{name} ({count:,})" for name, count in Counter(self.classes).most_common()]
            which = f"the oldest of {first_names(names, NAMED_MAX)}, but none of rare classes"
        return (
            f"the store is full, so it has dropped {self.total:,} {kind} that were given until "
            f"{moment(self.until_s, 0)}: {which}. It keeps {kept:,}"
        )


def choose_dropped(
    entries: Iterable[Candidate], labels: Mapping[bytes, int], tally: Tally
) -> list[int]:
    """The numbers of those that go.  entries: the oldest first.  labels: the number of each."""
    count = tally.kept
    readings = tally.readings
    reserve = min(count, RESULTS_KEPT) // 2 // max(len(labels), CLASS_PARTS_MIN)
    left = Counter(labels)
    chosen = []
    for entry in entries:
        if count <= RESULTS_KEPT and readings <= READINGS_KEPT:
            break
        if left[entry.label] > reserve:
            left[entry.label] -= 1
            count -= 1
            readings -= entry.readings
            chosen.append(entry.number)
    return chosen
