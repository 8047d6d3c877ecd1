"""The queue in front of the database.

It writes rows in order, many per commit. What may have to wait runs outside of the event loop.
"""

from typing import Any, Final, cast

import trio
from attrs import evolve

from gossipfl.errors import StateError
from gossipfl.protocol.gossip.link import Record
from gossipfl.runtime.environment import RunBlocking, has_threads
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.saved import Item, Kept, Row, Save
from gossipfl.runtime.state.store import Store

# Items that are kept while the disk refuses writes. Models above the advised size have long rows,
# so fewer are kept.
BACKLOG_MAX: Final = 10_000
BACKLOG_BYTES_MAX: Final = 32_000_000
RETRY_S: Final = 5.0
# After this number of failures in succession, retries become rarer, because each one is logged.
RETRIES_SOON: Final = 12
RETRY_LATE_S: Final = 60.0


class Journal:
    """The queue in front of the store.

    While the disk refuses writes, the node continues in memory, reports it and tries again, because
    a full disk must not stop the cluster.
    """

    def __init__(
        self,
        store: Store,
        position: int,
        run_blocking: RunBlocking,
        observer: Observer,
        row_bytes: int = 0,
    ) -> None:
        """position: of the newest stored row. row_bytes: usual length of a row."""
        self.position = position
        self._rows_max = BACKLOG_BYTES_MAX // max(row_bytes, 1)
        self._store = store
        self._durable = position
        self._run_blocking = run_blocking
        self._observer = observer
        self._queue: list[Item] = []
        self._refused = 0
        self._writing = False
        self._work = trio.Event()
        self._progress = trio.lowlevel.ParkingLot()

    def append(self, peer: bytes, record: Record) -> int:
        """Queues one record and returns its position.

        It is written when a task waits for it, or together with the next `put`.
        """
        self.position += 1
        self._queue.append(Row(self.position, peer, record))
        return self.position

    def put(self, item: Item) -> None:
        """Queues a row or a checkpoint, and starts writing."""
        self._queue.append(item)
        self._work.set()

    def prefixed(self, prefix: str) -> Journal:
        """The same queue, in which `put` begins the name of each `Kept` with this text."""
        return cast("Journal", _Prefixed(self, prefix))

    def put_in_order(self, item: Item) -> int:
        """Queues an item and returns a position for `wait_written`, as for a record."""
        self.position += 1
        self.put(item)
        return self.position

    async def save(self) -> bool:
        """Returns True once the queued items would survive a power cut, False if that fails."""
        return await self.wait_written(self.put_in_order(Save()))

    async def wait_written(self, position: int) -> bool:
        """Returns True once this position is stored, or False if the disk refuses it.

        The first waiting task writes for all, because waking another task would cost more than a
        row.
        """
        while self._durable < position and not self._refused:
            await self._write_queued()
        return self._durable >= position

    @property
    def is_refused(self) -> bool:
        """Whether the disk refuses what is to be stored."""
        return self._refused > 0

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Writes until cancelled, and then writes the remaining items."""
        task_status.started()
        try:
            while True:
                await self._work.wait()
                self._work = trio.Event()
                if self._refused:
                    await trio.sleep(RETRY_S if self._refused < RETRIES_SOON else RETRY_LATE_S)
                await self._write_all()
        finally:
            with trio.move_on_after(RETRY_S, shield=True):
                await self._write_all()

    async def _write_all(self) -> None:
        while self._writing:  # its batch does not contain the newest items
            await self._progress.park()
        await self._write_queued()

    async def _write_queued(self) -> None:
        """Writes all queued items, or waits for the task that is writing."""
        if self._writing:
            await self._progress.park()
            return
        batch = self._queue
        self._queue = []
        # Rows that are queued during the write get higher positions.
        position = self.position
        if not batch:
            return
        self._writing = True
        try:
            if not (has_threads(self._run_blocking) and self._store.write_at_once(batch)):
                await self._run_blocking(self._store.write, batch)
        except StateError as error:
            self._observer.emit("state.write_failed", error=str(error), waiting=len(batch))
            backlog_max = min(BACKLOG_MAX, self._rows_max)
            self._queue = _newest(batch + self._queue)[-backlog_max:]
            self._refused += 1
            self._work.set()
        else:
            self._durable = position
            if self._refused:
                self._observer.emit("state.stored")
            self._refused = 0
        finally:
            self._writing = False
            self._progress.unpark_all()


class _Prefixed:
    def __init__(self, journal: Journal, prefix: str) -> None:
        self._journal = journal
        self._prefix = prefix

    def put(self, item: Item) -> None:
        if isinstance(item, Kept):
            item = evolve(item, name=self._prefix + item.name)
        self._journal.put(item)

    def prefixed(self, prefix: str) -> Journal:
        return self._journal.prefixed(self._prefix + prefix)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._journal, name)


def _newest(items: list[Item]) -> list[Item]:
    """All rows, but only the newest of the items that replace each other.

    A disk can refuse writes for days, while the whole model is queued every few seconds.
    """
    kept: list[Item] = []
    seen = set()
    for item in reversed(items):
        kind = type(item), item.name if isinstance(item, Kept) else None
        if isinstance(item, Row) or kind not in seen:
            kept.append(item)
        seen.add(kind)
    return kept[::-1]
