"""The statements that change a store. Each runs within a transaction of its caller."""

import sqlite3
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from typing import Any, Final

from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.results.matching import Key, Result
from gossipfl.sources.lessons.results import dropping
from gossipfl.sources.lessons.results.dropping import Dropped, Entry, Tally, choose_dropped
from gossipfl.sources.lessons.results.encoding import (
    COLUMNS,
    Codec,
    decode_label,
    decode_text,
    encode_text,
    pack,
)

HAS_KEY: Final = "id = ? AND until_s = ? AND since_s = ?"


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
    query = f"SELECT arrival, readings, body IS NULL FROM results WHERE {HAS_KEY}"
    found = db.execute(query, key).fetchone()
    arrival = number = tally.changes + 1
    if found is not None:
        arrival, readings, is_withdrawn = found
        tally = _with_row(tally, -1, readings, is_withdrawn=is_withdrawn)
    readings = sum(map(len, result.readings))
    label = pack(result.values[0]) if result.values else None
    content = codec.encode(result, db) if result.values else (*key, None, None)
    db.execute(
        "REPLACE INTO results VALUES(?, ?, 0, ?, ?, ?, NULL, ?, ?, ?, ?, ?)",
        (number, arrival, result.given_s, label, readings, *content),
    )
    tally = _with_row(tally, 1, readings, is_withdrawn=not result.values)
    return tally._replace(changes=number, given_s=max(tally.given_s, result.given_s))


def _with_row(tally: Tally, sign: int, readings: int, *, is_withdrawn: bool) -> Tally:
    if is_withdrawn:
        return tally._replace(withdrawn=tally.withdrawn + sign)
    return tally._replace(kept=tally.kept + sign, readings=tally.readings + sign * readings)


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


def forget_withdrawals(db: sqlite3.Connection, tally: Tally) -> Tally:
    """The oldest, if there are more of them than the store can have results."""
    if tally.withdrawn < (1 + dropping.SLACK) * dropping.RESULTS_KEPT:
        return tally
    oldest = "SELECT number FROM results WHERE label IS NULL ORDER BY number LIMIT ?"
    excess = tally.withdrawn - dropping.RESULTS_KEPT
    db.execute(f"DELETE FROM results WHERE number IN ({oldest})", (excess,))
    return tally._replace(withdrawn=dropping.RESULTS_KEPT)


def drop_results(
    db: sqlite3.Connection, tally: Tally, *, keeps_rare: bool
) -> tuple[list[Key], Dropped]:
    """Bring the store back to its limit, and note what has gone."""
    label = "label" if keeps_rare else "x''"
    present = "FROM results WHERE label IS NOT NULL"
    labels = dict(db.execute(f"SELECT {label}, count(*) {present} GROUP BY 1"))
    with closing(db.execute(f"SELECT number, {label}, readings {present} ORDER BY number")) as rows:
        numbers = choose_dropped(map(Entry._make, rows), labels, tally)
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
