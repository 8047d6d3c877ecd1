"""A node has its database in memory. A killed process loses nothing of it."""

import itertools
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
from pathlib import Path

import pytest

from gossipfl.errors import StateError
from gossipfl.runtime.state import memory_folder, working
from gossipfl.runtime.state.memory_folder import LINK
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.reading import read_kept, read_model
from gossipfl.runtime.state.recovery import RUNNING
from gossipfl.runtime.state.saved import Item, Kept, Save, Saved
from gossipfl.runtime.state.store import Store
from tests.node.stored import MANIFEST_ID, comparable, expected, links_at, model_at, row_at
from tests.runtime.state.files import copy_files, loaded

SAVED: list[Item] = [row_at(1), model_at(1), links_at(1)]


def opened(path: Path) -> Store:
    store, _, _ = open_store(path, MANIFEST_ID)
    return store


def after_power_cut(path: Path) -> Saved:
    """What the next start finds if the memory is lost now."""
    copy = copy_files(path, path.with_name("after-power-cut"))
    store, saved, aside = open_store(copy, MANIFEST_ID)
    store.close()
    shutil.rmtree(copy.parent)
    assert aside is None
    return saved


def test_the_disk_gets_a_model_only_when_it_is_to_be_saved(path):
    store = opened(path)
    before = [each.stat().st_size for each in path.parent.glob("state.db*")]
    for number in range(1, 50):
        store.write([row_at(number), model_at(number, 400)])
    assert [each.stat().st_size for each in path.parent.glob("state.db*")] == before
    assert after_power_cut(path).model is None
    store.write([Save()])
    assert comparable(after_power_cut(path).model) == comparable(model_at(49, 400))
    store.write([model_at(50, 400)])
    assert comparable(read_model(path, MANIFEST_ID)) == comparable(model_at(50, 400))
    store.close()
    assert comparable(after_power_cut(path).model) == comparable(model_at(50, 400))


def test_the_disk_gets_at_once_what_neighbours_cannot_give_back(path):
    store = opened(path)
    store.write([Kept("counter", 1, can_wait=True)])
    assert "counter" not in after_power_cut(path).kept
    assert read_kept(path, MANIFEST_ID, "counter") == 1
    store.write([Kept("key", 2)])
    kept = after_power_cut(path).kept
    assert (kept["key"], kept["counter"]) == (2, 1)
    store.close()


def test_a_start_after_a_power_cut_knows_that_something_was_lost(path):
    store = opened(path)
    assert RUNNING in after_power_cut(path).kept
    store.close()
    assert RUNNING not in after_power_cut(path).kept


def test_only_short_rows_in_memory_are_written_at_once(path):
    store = opened(path)
    for slow in (row_at(2), model_at(1), Kept("key", 2), Save()):
        assert not store.write_at_once([row_at(1), slow])
    assert not store.load().rows
    assert store.write_at_once([row_at(1)])
    assert len(store.load().rows) == 1
    store.close()


def test_a_write_at_once_does_not_wait_for_a_reader(path, monkeypatch):
    monkeypatch.setattr(working, "BUSY_MS", 3_600_000)
    store = opened(path)
    assert store.write_at_once([row_at(1)])
    store.write([row_at(2)])
    reader = sqlite3.connect(memory_folder.find_folder(path.parent) / path.name)
    reader.execute("BEGIN")
    reader.execute("SELECT * FROM journal").fetchall()
    assert not store.write_at_once([row_at(3)])
    reader.close()
    assert len(store.load().rows) == 2
    store.write([row_at(3)])
    assert len(store.load().rows) == 3
    store.close()


RUN_FOREVER = """
import itertools, sys
from pathlib import Path
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Save
from tests.node.stored import MANIFEST_ID, links_at, model_at, row_at
store, _, _ = open_store(Path(sys.argv[1]), MANIFEST_ID)
for i in itertools.count(1):
    store.write([row_at(i)])
    if i % 7 == 0:
        store.write([model_at(i)])
    if i % 11 == 0:
        store.write([links_at(i)])
    if i % 5 == 0:
        store.write([Save()])
    print(i, flush=True)
"""


@pytest.mark.long
@pytest.mark.parametrize("lines", [1, 5, 30, 155, 333])
def test_a_killed_process_loses_nothing(path, lines):
    command, root = [sys.executable, "-c", RUN_FOREVER, str(path)], Path(__file__).parents[3]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=root) as process:
        assert process.stdout is not None
        output = list(itertools.islice(process.stdout, lines))
        process.send_signal(signal.SIGKILL)
        output += process.stdout.readlines()
    last = int([line for line in output if line.endswith("\n")][-1])
    store, saved, aside = open_store(path, MANIFEST_ID)
    store.close()
    assert aside is None
    assert last <= saved.position <= last + 1
    found = {row.position for row in saved.rows}
    # What was written just before the end was not printed any more.
    contained = min(saved.position // 7 * 7, saved.position // 11 * 11)
    assert found >= set(range(contained + 1, saved.position + 1))
    assert not (path.parent / LINK).exists()


def test_a_database_that_changed_since_the_crash_is_not_overwritten(path):
    """For example by an earlier release, which does not know the copy in memory."""
    store = opened(path)
    store.write([*SAVED, Save()])
    store.write([model_at(2)])
    other = Store(path, MANIFEST_ID)
    other.write([model_at(9)])
    other.close()
    after, saved, _ = open_store(path, MANIFEST_ID)
    after.close()
    store.close()
    assert comparable(saved.model) == comparable(model_at(9))


def test_a_copy_of_the_directory_does_not_take_over_the_memory(path, tmp_path):
    store = opened(path)
    store.write([*SAVED, Save()])
    store.write([model_at(2)])
    copy = tmp_path / "copy"
    shutil.copytree(path.parent, copy, symlinks=True, ignore=lambda *_: {"copy"})
    assert comparable(read_model(copy / "state.db", MANIFEST_ID)) == comparable(model_at(1))
    opened(copy / "state.db").close()
    store.write([model_at(3)])
    store.close()
    assert comparable(read_model(path, MANIFEST_ID)) == comparable(model_at(3))


def test_a_node_continues_when_a_logout_deletes_its_files_in_memory(path):
    store = opened(path)
    store.write(SAVED)
    shutil.rmtree((path.parent / LINK).resolve())
    store.write([row_at(2)])
    assert (path.parent / LINK).exists()
    assert comparable(after_power_cut(path).rows) == comparable([])
    store.close()
    assert loaded(path) == comparable(expected([*SAVED, row_at(2)]))


def test_a_save_right_after_a_logout_reaches_the_disk(path):
    store = opened(path)
    store.write(SAVED)
    shutil.rmtree((path.parent / LINK).resolve())
    store.write([Save()])
    assert comparable(after_power_cut(path).model) == comparable(model_at(1))
    store.close()


def test_a_node_continues_on_the_disk_when_the_memory_is_full(path, monkeypatch):
    store = opened(path)
    monkeypatch.setattr(working, "ROOM_MIN", 1e18)
    (pages,) = store._db.execute("PRAGMA main.page_count").fetchone()
    store._db.execute(f"PRAGMA main.max_page_count={pages + 8}")
    store.write(SAVED)
    more: list[Item] = [row_at(2), model_at(2, 40_000)]
    store.write(more)
    assert not (path.parent / LINK).exists()
    store.write([row_at(3)])
    assert comparable(after_power_cut(path)) == comparable(expected([*SAVED, *more, row_at(3)]))
    store.close()


def test_without_memory_everything_is_written_to_the_disk(path, monkeypatch, tmp_path):
    monkeypatch.setattr(memory_folder, "MEMORY", tmp_path / "missing")
    store = opened(path)
    store.write(SAVED)
    assert comparable(after_power_cut(path)) == comparable(expected(SAVED))
    store.close()


def test_the_next_start_saves_what_a_full_disk_refused(path):
    store = opened(path)
    (pages,) = store._db.execute("PRAGMA disk.page_count").fetchone()
    store._db.execute(f"PRAGMA disk.max_page_count={pages + 1}")
    items: list[Item] = [row_at(1), model_at(1, 40_000), links_at(1)]
    with pytest.raises(StateError, match=r"cannot write .*state\.db: .*full; free some space"):
        store.write([*items, Save()])
    store.close()
    assert loaded(path) == comparable(expected(items))


@pytest.mark.skipif(os.geteuid() != 0, reason="gives a folder to another user")
def test_a_folder_of_another_user_is_ignored(path):
    """After a restart of the device, anybody could make a folder with the old name."""
    store = opened(path)
    store.write([model_at(1)])
    folder = (path.parent / LINK).resolve()
    os.chown(folder, 12345, 12345)
    assert memory_folder.find_folder(path.parent) is None
    assert read_model(path, MANIFEST_ID) is None
    os.chown(folder, os.geteuid(), os.getegid())
    store.close()


@pytest.mark.skipif(os.geteuid() != 0, reason="gives a folder to another user")
def test_the_memory_is_found_if_the_state_directory_belongs_to_another_user(path):
    """As with root in a container, and a folder of the host's user."""
    os.chown(path.parent, 12345, 12345)
    store = opened(path)
    store.write([model_at(1)])
    folder = (path.parent / LINK).resolve()
    assert comparable(read_model(path, MANIFEST_ID)) == comparable(model_at(1))
    store.close()
    assert not folder.exists()


def test_folders_of_running_nodes_are_never_taken_for_abandoned_ones(tmp_path, monkeypatch):
    """Another node can start at any moment, and then looks for abandoned folders."""

    def slowly(function):
        def call(*arguments, **named):
            memory_folder._remove_abandoned.__wrapped__()
            found = function(*arguments, **named)
            memory_folder._remove_abandoned.__wrapped__()
            return found

        return call

    for name in ("symlink_to", "write_bytes", "rename"):
        monkeypatch.setattr(Path, name, slowly(getattr(Path, name)))
    folder = memory_folder.make_folder(tmp_path, 1)
    assert memory_folder.find_folder(tmp_path).resolve() == folder
    memory_folder.remove_folder(tmp_path)
    assert not folder.exists()


@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("place", ["here", "other container", "release 0.5"])
def test_a_folder_is_removed_only_if_no_node_can_need_it(
    tmp_path, monkeypatch, place, is_old, is_running
):
    """The link to the folder is not visible, as in another container."""
    monkeypatch.setattr(memory_folder, "MEMORY", tmp_path)
    folder = memory_folder.make_folder(tmp_path, 1)
    (tmp_path / LINK).unlink()
    if place == "other container":
        monkeypatch.setattr(memory_folder, "_mount_of", lambda _: b"another volume")
    elif place == "release 0.5":
        (folder / "owner").unlink()
        (folder / "home").write_bytes(os.fsencode(tmp_path))
    if is_old:
        for each in (folder, *folder.iterdir()):
            os.utime(each, (0, 0))
    if not is_running:
        memory_folder._release(folder)
    memory_folder._remove_abandoned.__wrapped__()
    is_abandoned = not is_running and (is_old or place == "here")
    assert folder.exists() != is_abandoned


@pytest.mark.parametrize("is_copy", [False, True])
def test_another_container_gets_the_folder_only_with_the_same_volume(
    tmp_path, monkeypatch, is_copy
):
    monkeypatch.setattr(memory_folder, "MEMORY", tmp_path)
    home = tmp_path / "state"
    home.mkdir()
    folder = memory_folder.make_folder(home, 1)
    if is_copy:
        shutil.copytree(home.rename(tmp_path / "original"), home, symlinks=True)
    monkeypatch.setattr(memory_folder, "_mount_of", lambda _: b"another mount")
    assert (memory_folder.find_folder(home) is None) == is_copy
    memory_folder.remove_folder(home)
    assert folder.exists() == is_copy
