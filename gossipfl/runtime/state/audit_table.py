"""Stores the chain of `gossipfl audit` in the node's database."""

import contextlib
import sqlite3
from pathlib import Path
from typing import TYPE_CHECKING, Final

import attrs

from gossipfl.fleet.audit.chain import (
    ENTRIES_MAX,
    FOLDED,
    ChainEntry,
    History,
    decode,
    encode,
    extend,
    fold,
)
from gossipfl.fleet.audit.trail import NO_HASH, Trail, hash_all, hash_of
from gossipfl.runtime.state.reading import Damaged, open_newest
from gossipfl.runtime.state.saved import Parts

if TYPE_CHECKING:
    from gossipfl.fleet.audit.verification import Stored

TABLE: Final = "CREATE TABLE IF NOT EXISTS audit(number INTEGER PRIMARY KEY, body BLOB NOT NULL);\n"
HISTORY: Final = "audit-history"


def note_rounds(
    db: sqlite3.Connection, trail: Trail, model: Parts, *, is_known: bool = False
) -> None:
    """Adds rounds to the chain. Call it in the transaction that stores the model, and before it.

    model: the encoded model that is about to be stored.
    is_known: whether this process has stored the former model, so that it need not be read.
    """
    number, last = _last_entry(db)
    history = _history(db) if last is None or last.number == 1 else None
    former = last.model if is_known and last is not None else _stored_model(db)
    entry = extend(last, history, trail, former)
    if last is None and number >= entry.number:  # an unreadable entry stays, so that it is found
        entry = attrs.evolve(entry, number=number + 1)
    if entry.number > number:
        entry = _fold_oldest(db, entry)
    entry = attrs.evolve(entry, model=hash_of(*model))
    row = (entry.number, encode(entry))
    db.execute("INSERT OR REPLACE INTO audit VALUES(?,?)", row)


def note_model_end(db: sqlite3.Connection) -> None:
    """Adds an entry that ends without a model. Call it in the transaction that deletes it."""
    _, last = _last_entry(db)
    found = _stored_model(db)
    if last is not None and found != NO_HASH:
        entry = attrs.evolve(
            last, number=last.number + 1, before=last.hash, run=b"", found=found, model=NO_HASH
        )
        db.execute("INSERT OR REPLACE INTO audit VALUES(?,?)", (entry.number, encode(entry)))


def _last_entry(db: sqlite3.Connection) -> tuple[int, ChainEntry | None]:
    """Its number, and its content unless that is damaged."""
    found = db.execute("SELECT number, body FROM audit ORDER BY number DESC LIMIT 1").fetchone()
    if found is None:
        return 0, None
    with contextlib.suppress(ValueError):
        return found[0], decode(ChainEntry, found[1])
    return found[0], None


def _history(db: sqlite3.Connection) -> History | None:
    found = _history_bytes(db)
    with contextlib.suppress(ValueError):
        return None if found is None else decode(History, found)
    return None


def _history_bytes(db: sqlite3.Connection) -> bytes | None:
    found = db.execute("SELECT value FROM meta WHERE key=?", (HISTORY,)).fetchone()
    return None if found is None else bytes(found[0])


def _fold_oldest(db: sqlite3.Connection, entry: ChainEntry) -> ChainEntry:
    """A new entry, with the hash of the history if there were too many entries."""
    (count,) = db.execute("SELECT count(*) FROM audit").fetchone()
    if count < ENTRIES_MAX:
        return entry
    rows = db.execute("SELECT body FROM audit ORDER BY number LIMIT ?", (FOLDED,)).fetchall()
    try:
        oldest = [decode(ChainEntry, body) for (body,) in rows]
    except ValueError:  # entries that were changed stay, so that they are found
        return entry
    history = fold(_history(db), oldest)
    db.execute("INSERT OR REPLACE INTO meta VALUES(?,?)", (HISTORY, encode(history)))
    db.execute("DELETE FROM audit WHERE number <= ?", (oldest[-1].number,))
    return attrs.evolve(entry, history=history.digest)


def _stored_model(db: sqlite3.Connection) -> bytes:
    if db.execute("SELECT 1 FROM model").fetchone() is None:
        return NO_HASH
    with db.blobopen("model", "body", 1, readonly=True) as body:
        return hash_all(iter(lambda: body.read(1 << 20), b""))


def read_chain(path: Path) -> "Stored":
    """The chain in a database. Changes nothing, also while a node runs. Raises StateError."""
    from gossipfl.fleet.audit.verification import Stored  # nodes verify nothing

    with open_newest(path) as db:
        try:
            db.execute("BEGIN")  # all from the same moment
            entries = []
            if db.execute("SELECT 1 FROM sqlite_master WHERE name='audit'").fetchone():
                entries = db.execute("SELECT number, body FROM audit ORDER BY number").fetchall()
            return Stored(entries=entries, history=_history_bytes(db), model=_stored_model(db))
        except sqlite3.DatabaseError as error:
            raise Damaged(f"{path}: {error}") from None
