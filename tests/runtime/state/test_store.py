"""A store gives back all that was written, and only to its own cluster."""

import os
import sqlite3
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.reading import check_store
from gossipfl.runtime.state.saved import Kept, Save
from gossipfl.runtime.state.store import Store
from tests.node.stored import (
    MANIFEST_ID,
    comparable,
    expected,
    histories,
    links_at,
    model_at,
    row_at,
)
from tests.runtime.state.files import loaded, write_all


def test_a_new_store_is_empty(path):
    store, saved, aside = open_store(path, MANIFEST_ID)
    assert (saved.model, saved.links, saved.rows, aside) == (None, {}, [], None)
    store.close()


def test_a_store_can_sync_every_commit(path):
    """SQLite is asked for its mode (2: FULL), because a test cannot cut the power."""
    store = Store(path, MANIFEST_ID)
    assert store._db.execute("PRAGMA synchronous").fetchone() == (1,)
    store.outlast_power_cuts()
    store.write([Kept("counter", 1, can_wait=True)])
    assert store._db.execute("PRAGMA synchronous").fetchone() == (2,)
    store.close()


def test_a_store_on_the_disk_syncs_only_what_has_to_last(path):
    store, modes = Store(path, MANIFEST_ID), []
    for item in (row_at(1), Kept("alarms", 1), model_at(1), Save(), Kept("x", 1, can_wait=True)):
        store.write([item])
        modes += store._db.execute("PRAGMA synchronous").fetchone()
    store.close()
    assert modes == [1, 2, 1, 2, 1]


def test_a_store_in_memory_syncs_each_save(path):
    store, *_ = open_store(path, MANIFEST_ID)
    assert store._db.execute("PRAGMA disk.synchronous").fetchone() == (2,)
    store.close()


@pytest.mark.parametrize("kind", ["nfs4", "cifs"])
def test_a_store_on_another_computer_uses_no_shared_memory(path, monkeypatch, kind):
    """Also one that was moved there with a write-ahead log."""
    store, *_ = open_store(path, MANIFEST_ID)
    store.write([model_at(3)])
    store.close()
    number = path.stat().st_dev
    line = f"32 2 {os.major(number)}:{os.minor(number)} / /state rw shared:1 - {kind} nas:/x rw\n"
    (path.parent / "mountinfo").write_text(f"26 32 0:0 / /proc rw - proc proc rw\n{line}")
    monkeypatch.setattr(system, "_MOUNTS", path.parent / "mountinfo")
    for _ in range(2):
        store, saved, aside = open_store(path, MANIFEST_ID)
        assert (saved.model is not None, aside) == (True, None)
        store.write([row_at(4)])
        assert not path.with_name("state.db-shm").exists()
        check_store(path)
        store.close()


@pytest.mark.long
@settings(max_examples=60)
@given(histories())
def test_all_items_are_loaded_with_the_same_bits(items):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "state.db"
        write_all(path, items)
        assert loaded(path) == comparable(expected(items))


@settings(max_examples=30)
@given(histories(), st.randoms(use_true_random=False))
def test_batches_equal_single_items_and_can_be_repeated(items, randomly):
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        store = Store(Path(folder) / "state.db", MANIFEST_ID)
        stack.callback(store.close)  # Hypothesis can end an example at any random choice
        rest = list(items)
        while rest:
            count = randomly.randint(1, len(rest))
            for _ in range(randomly.randint(1, 2)):  # as after a late failure
                store.write(rest[:count])
            rest = rest[count:]
        assert comparable(store.load()) == comparable(expected(items))


def test_rows_are_deleted_when_model_and_links_contain_them(path):
    store = Store(path, MANIFEST_ID)
    store.write([row_at(i) for i in range(1, 7)])

    def positions() -> list[int]:
        return [row.position for row in store.load().rows]

    store.write([model_at(4)])
    assert positions() == [1, 2, 3, 4, 5, 6]
    store.write([links_at(2)])
    assert positions() == [3, 4, 5, 6]
    store.write([links_at(6, count=0)])  # an empty checkpoint also counts
    assert positions() == [5, 6]
    store.write([model_at(6)])
    assert positions() == []
    store.close()


def test_the_store_of_another_cluster_is_rejected_and_not_changed(path):
    write_all(path, [model_at(1)])
    with pytest.raises(StateError, match="another cluster or definition; give this cluster"):
        open_store(path, b"o" * 16)
    assert loaded(path) == comparable(expected([model_at(1)]))


def test_the_store_of_another_version_is_rejected_and_not_changed(path):
    write_all(path, [model_at(1)])
    db = sqlite3.connect(path)
    db.execute("PRAGMA user_version=99")
    db.close()
    with pytest.raises(StateError, match="another version of gossipfl"):
        open_store(path, MANIFEST_ID)
    assert path.exists()


def test_a_directory_instead_of_the_file_is_reported(path):
    path.mkdir()
    with pytest.raises(StateError, match=r"cannot use .*unable to open"):
        open_store(path, MANIFEST_ID)


def test_a_store_can_be_checked_while_a_node_runs(path):
    store = Store(path, MANIFEST_ID)
    store.write([model_at(1)])
    check_store(path)
    store.write([row_at(2)])
    assert [row.position for row in store.load().rows] == [2]
    store.close()
