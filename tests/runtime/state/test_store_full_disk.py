"""A store on a full disk loses nothing."""

import contextlib
import os
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossipfl.errors import StateError
from gossipfl.runtime.state import reading
from gossipfl.runtime.state import store as store_module
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.reading import check_store, read_model
from gossipfl.runtime.state.saved import Item
from gossipfl.runtime.state.store import Store
from tests.node.stored import MANIFEST_ID, comparable, expected, links_at, model_at, row_at
from tests.runtime.state.files import copy_files, loaded, write_all


def limit_pages(store: Store, spare: int) -> None:
    """Simulates a disk that is full after `spare` more pages."""
    (pages,) = store._db.execute("PRAGMA page_count").fetchone()
    store._db.execute(f"PRAGMA max_page_count={pages + spare}")


def test_a_batch_is_stored_completely_or_not_at_all(path):
    store = Store(path, MANIFEST_ID)
    before: list[Item] = [row_at(1), model_at(1), links_at(1), row_at(2)]
    store.write(before)
    limit_pages(store, 2)
    batch: list[Item] = [row_at(3), row_at(4), model_at(4, 20_000), links_at(4)]
    for _ in range(3):
        with pytest.raises(StateError, match=r"cannot write .*state\.db.*full; free some space"):
            store.write(batch)
        assert comparable(store.load()) == comparable(expected(before))
    limit_pages(store, 10_000)
    store.write(batch)
    assert comparable(store.load()) == comparable(expected(before + batch))
    store.close()
    assert loaded(path) == comparable(expected(before + batch))


def test_a_failed_backup_is_reported_and_loses_nothing(path, monkeypatch):
    store = Store(path, MANIFEST_ID)
    items: list[Item] = [row_at(1), model_at(1), links_at(1)]

    def refuse(*_: object) -> None:
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", refuse)
        with pytest.raises(StateError, match="No space left"):
            store.write(items)
    store.write(items)
    assert comparable(store.load()) == comparable(expected(items))
    assert path.with_name("state.db.backup").exists()
    store.close()


@contextlib.contextmanager
def refusing_disk() -> Iterator[None]:
    """Simulates a disk on which SQLite cannot open files."""

    def refuse(path: Path, page_bytes: int = 0) -> None:
        raise StateError(f"cannot use {path}: disk I/O error")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(store_module, "_connect", refuse)
        patch.setattr(reading, "_connect_for_reading", refuse)
        for module in (store_module, reading):
            patch.setattr(module, "refusal", lambda path: "the disk is full")
        yield


def test_a_store_on_a_full_disk_is_read_and_written_later(path, tmp_path):
    """Content that only the write-ahead log has is also read."""
    items: list[Item] = [row_at(1), model_at(1), links_at(1), row_at(2)]
    running = Store(path, MANIFEST_ID)
    running.write(items)
    crashed = copy_files(path, tmp_path / "crashed")
    running.close()
    with refusing_disk():
        store, saved, _ = open_store(crashed, MANIFEST_ID)
        assert comparable(saved) == comparable(expected(items))
        assert store.refused == "the disk is full"
        with pytest.raises(StateError, match="the disk is full"):
            store.write([row_at(3)])
        check_store(crashed)
        assert comparable(read_model(crashed, MANIFEST_ID)) == comparable(model_at(1))
    store.write([row_at(3)])
    store.close()
    assert loaded(crashed) == comparable(expected([*items, row_at(3)]))


def test_a_start_runs_if_its_failed_attempt_has_freed_room_for_the_probe(path, monkeypatch):
    def refuse(*_: object) -> None:
        error = sqlite3.OperationalError("database or disk is full")
        error.sqlite_errorcode = sqlite3.SQLITE_FULL
        raise reading.translated(path, error)

    write_all(path, [model_at(1), links_at(1)])
    monkeypatch.setattr(store_module, "_connect", refuse)
    store, saved, _ = open_store(path, MANIFEST_ID)
    store.close()
    assert store.refused == "No space left on device: free some space"
    assert comparable(saved.model) == comparable(model_at(1))


def test_a_full_disk_without_a_file_gives_an_empty_store_or_the_backup(path):
    with refusing_disk():
        store, saved, _ = open_store(path, MANIFEST_ID)
        store.close()
        assert (saved.model, saved.links, saved.rows) == (None, {}, [])
    write_all(path, [model_at(1), links_at(1)])
    path.unlink()
    with refusing_disk():
        store, saved, _ = open_store(path, MANIFEST_ID)
        store.close()
    assert saved.model is not None


def test_a_damaged_file_that_cannot_be_renamed_is_reported(path, monkeypatch):
    path.write_bytes(b"junk" * 2000)

    def refuse(*_: object) -> None:
        raise OSError(30, "Read-only file system")

    monkeypatch.setattr(Path, "rename", refuse)
    with pytest.raises(StateError, match=r"cannot set .* aside: Read-only file system"):
        open_store(path, MANIFEST_ID)
