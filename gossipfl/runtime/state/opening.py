"""Opens the database of a node, also a damaged one or that of an earlier release."""

import time
from pathlib import Path

from attrs import evolve

from gossipfl.common.inventory import note_written
from gossipfl.errors import StateError
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.reading import Damaged
from gossipfl.runtime.state.saved import UNREADABLE, ModelCheckpoint, Saved, decode_model
from gossipfl.runtime.state.store import ModelStore, Store, backup_path
from gossipfl.runtime.state.working import WorkingStore


def open_store(
    path: Path, manifest_id: bytes, *, is_large: bool = False
) -> tuple[Store, Saved, str | None]:
    """Opens and loads a database.

    A damaged file is set aside, and a new one starts with the backup of the model.
    is_large: see `ModelStore`.

    Returns the store, its content, and the new path of a damaged file or None.
    """
    aside = None
    kind = ModelStore if is_large else Store
    try:
        store, saved = _open_and_load(kind, path, manifest_id)
    except Damaged:
        aside = _set_aside(path)
        store, saved = _open_and_load(kind, path, manifest_id)
    # Also without damage now, because an earlier run may have crashed after setting a file aside.
    if saved.model is None and not saved.rows:
        backup = _read_backup(path, manifest_id)
        saved = saved if backup is None else _restored(store, saved, backup)
    if not (store.refused or is_large):
        store = _in_memory(store, path, manifest_id)
    return store, saved, aside


def report_store(
    store: Store, aside: str | None, observer: Observer, *, is_again: bool = False
) -> None:
    """Reports the faults of `open_store`.  is_again: a disk that refuses data is known already."""
    if aside is not None:
        observer.emit(
            "state.damaged",
            aside=aside,
            advice="the node begins again, and gets the model from its neighbours",
        )
    if store.refused and not is_again:
        observer.emit(
            "state.refused",
            reason=store.refused,
            advice="the node works in memory, and writes when the disk accepts data",
        )


def _in_memory(store: Store, path: Path, manifest_id: bytes) -> Store:
    """A store that spares the disk, if there is enough memory."""
    try:
        working = WorkingStore(path, manifest_id)
    except StateError:
        return store
    store.close()
    return working


def _restored(store: Store, saved: Saved, backup: ModelCheckpoint) -> Saved:
    try:
        store.write([backup])
    except StateError:
        if not store.refused:
            store.close()
            raise
    return evolve(saved, model=backup)


def _open_and_load(kind: type[Store], path: Path, manifest_id: bytes) -> tuple[Store, Saved]:
    store = kind(path, manifest_id)
    try:
        store.recover()
        store.migrate()
        return store, store.load()
    except StateError:
        store.close()
        raise


def _set_aside(path: Path) -> str:
    aside = path.with_name(f"{path.name}.damaged-{int(time.time())}")
    note_written(aside)
    try:
        path.rename(aside)
        for suffix in ("-wal", "-shm"):
            path.with_name(path.name + suffix).unlink(missing_ok=True)
    except OSError as error:
        raise StateError(f"cannot set {path} aside: {error.strerror}; delete it") from None
    return str(aside)


def _read_backup(path: Path, manifest_id: bytes) -> ModelCheckpoint | None:
    try:
        return decode_model(0, backup_path(path).read_bytes(), manifest_id)
    except (OSError, *UNREADABLE):
        return None
