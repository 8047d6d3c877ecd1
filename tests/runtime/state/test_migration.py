"""A migration happens once, and loses nothing in a crash or on a full disk."""

import itertools
import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from gossipfl.errors import StateError
from gossipfl.runtime.state import store as store_module
from gossipfl.runtime.state.migrations import FORMAT, OLDEST_FORMAT, steps
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.reading import UnknownFormat, check_store, migrate, read_kept
from gossipfl.runtime.state.saved import Item, Kept
from gossipfl.runtime.state.working import WorkingStore
from tests.node.stored import MANIFEST_ID, comparable, expected, links_at, model_at, row_at
from tests.runtime.state.files import copy_files, write_all
from tests.runtime.state.test_store_full_disk import refusing_disk

ITEMS: list[Item] = [row_at(1), model_at(1), links_at(1), row_at(2)]
# They grow by several pages, because each state gets further fields.
STATES = tuple(("pi", f"air > {limit}", {"row_s": 0}) for limit in range(500))
MESSAGES = ((1.0, b"hot"),)
FORMER = Kept("alarms", (STATES, MESSAGES))
FIELDS = {"is_primed": True, "own_s": 0, "spans": (), "row_s": 0}
PRESENT = {
    "alarms": tuple((device, rule, FIELDS) for device, rule, _ in STATES),
    "alarm messages": ((-1, MESSAGES),),
}


def set_format(path: Path, number: int) -> None:
    with closing(sqlite3.connect(path)) as db:
        db.execute(f"PRAGMA user_version={number}")


def format_of(path: Path) -> int:
    with closing(sqlite3.connect(path)) as db:
        return db.execute("PRAGMA user_version").fetchone()[0]


@pytest.fixture
def old(path):
    write_all(path, [*ITEMS, FORMER])
    set_format(path, OLDEST_FORMAT)
    return path


def assert_whole(saved) -> None:
    assert {name: saved.kept[name] for name in PRESENT} == PRESENT
    saved.kept.clear()
    assert comparable(saved) == comparable(expected(ITEMS))


def assert_opens_whole(path: Path) -> None:
    store, saved, aside = open_store(path, MANIFEST_ID)
    store.close()
    assert (aside, format_of(path)) == (None, FORMAT)
    assert_whole(saved)


def test_the_steps_run_once(old, monkeypatch):
    assert_opens_whole(old)
    monkeypatch.setattr(steps, "find_changes", None)
    assert_opens_whole(old)


def test_a_reader_gets_the_present_format_and_changes_no_file(old):
    before = {file: file.read_bytes() for file in old.parent.iterdir()}
    assert read_kept(old, MANIFEST_ID, "alarms") == PRESENT["alarms"]
    with refusing_disk():
        assert read_kept(old, MANIFEST_ID, "alarms") == PRESENT["alarms"]
    assert {file: file.read_bytes() for file in old.parent.iterdir()} == before


def test_a_crash_before_any_statement_loses_nothing(old, tmp_path):
    crashed = []

    def crash(_statement: str) -> None:
        crashed.append(copy_files(old, tmp_path / f"crash-{len(crashed)}"))

    with closing(sqlite3.connect(old)) as db:
        db.execute("PRAGMA cache_size=1")  # so that unfinished changes reach the log
        db.set_trace_callback(crash)
        migrate(db, old)
    assert len(crashed) >= 7
    for copy in crashed:
        assert_opens_whole(copy)


def test_a_power_cut_at_any_place_of_the_log_loses_nothing(old, tmp_path):
    with closing(sqlite3.connect(old)) as db:
        migrate(db, old)
        crashed = copy_files(old, tmp_path / "crashed")
    log = crashed.with_name("state.db-wal").read_bytes()
    numbers = set()
    for length in (*range(0, len(log), 4000), len(log)):
        copy = copy_files(crashed, tmp_path / f"cut-{length}")
        copy.with_name("state.db-wal").write_bytes(log[:length])
        numbers.add(format_of(copy))
        assert_opens_whole(copy)
    assert numbers == {OLDEST_FORMAT, FORMAT}


def test_a_disk_that_fills_at_any_point_loses_nothing(old, tmp_path, monkeypatch):
    connect = store_module._connect
    for spare in itertools.count():
        path = copy_files(old, tmp_path / f"spare-{spare}")

        def connect_to_small_disk(path, page_bytes, spare=spare):
            db = connect(path, page_bytes)
            (pages,) = db.execute("PRAGMA page_count").fetchone()
            db.execute(f"PRAGMA max_page_count={pages + spare}")
            return db

        with monkeypatch.context() as patch:
            patch.setattr(store_module, "_connect", connect_to_small_disk)
            store, saved, _ = open_store(path, MANIFEST_ID, is_large=True)
            assert_whole(saved)
            if not store.refused:
                store.close()
                break
            with pytest.raises(StateError, match="full"):
                store.write([Kept("counter", 1)])
            assert format_of(path) == OLDEST_FORMAT
        store.write([Kept("counter", 1)])
        store.close()
        assert format_of(path) == FORMAT
        assert read_kept(path, MANIFEST_ID, "counter") == 1
        assert_opens_whole(path)
    assert spare > 1


def test_a_write_after_a_full_disk_is_not_migrated_again(old):
    with refusing_disk():
        store, saved, _ = open_store(old, MANIFEST_ID)
    assert_whole(saved)
    store.write([Kept("alarm messages", None)])
    store.close()
    assert read_kept(old, MANIFEST_ID, "alarm messages") is None
    assert read_kept(old, MANIFEST_ID, "alarms") == PRESENT["alarms"]


@pytest.mark.skipif(not os.path.isdir("/dev/shm"), reason="needs a file system in memory")
@pytest.mark.parametrize("on_disk", [OLDEST_FORMAT, FORMAT])
def test_what_an_older_node_has_in_memory_is_migrated_too(path, on_disk):
    """A command reads it while that node runs, and the next node after it was killed."""
    write_all(path, ITEMS)
    running = WorkingStore(path, MANIFEST_ID)
    running.write([Kept(FORMER.name, FORMER.value, can_wait=True)])
    set_format(running._path, OLDEST_FORMAT)
    set_format(path, on_disk)
    assert read_kept(path, MANIFEST_ID, "alarms") == PRESENT["alarms"]
    assert format_of(running._path) == OLDEST_FORMAT
    running._db.close()
    assert_opens_whole(path)


def test_a_later_format_is_refused_by_all_readers_and_stays(old):
    set_format(old, FORMAT + 1)
    before = old.read_bytes()
    for read in (
        lambda: open_store(old, MANIFEST_ID),
        lambda: read_kept(old, MANIFEST_ID, "alarms"),
        lambda: check_store(old),
    ):
        with pytest.raises(UnknownFormat, match="install the newer version"):
            read()
        with refusing_disk(), pytest.raises(UnknownFormat):
            read()
    assert old.read_bytes() == before
