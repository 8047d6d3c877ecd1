"""Randomness of the test itself, such as its data, and the disks and frames of its nodes."""

import numpy as np
import pytest

from gossipfl.runtime.state.working import WorkingStore
from gossipfl.transports.secure import SecureLink
from tests.simulation.cluster import SEED


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng([SEED, 77])


@pytest.fixture(autouse=True)
def quick_commits(monkeypatch) -> None:
    """A simulated node dies only between transactions, so SQLite needs no file to roll one back.

    The tests in `tests/runtime/state` kill real processes, and have that file.
    """
    copy_disk = WorkingStore._copy_disk

    def copy_and_configure(store: WorkingStore) -> None:
        copy_disk(store)
        store._db.execute("PRAGMA main.journal_mode=MEMORY")

    monkeypatch.setattr(WorkingStore, "_copy_disk", copy_and_configure)


@pytest.fixture
def sent(monkeypatch) -> list[bytes]:
    """All frames that any node sends, in order, before encryption."""
    found, put = [], SecureLink.put

    def noting(link, frame):
        found.append(frame)
        return put(link, frame)

    monkeypatch.setattr(SecureLink, "put", noting)
    return found
