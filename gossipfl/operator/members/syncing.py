"""Keeps the operator's directory and a running node or viewer equal, in both directions."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.data.cursors.files import Stamp
from gossipfl.errors import GossipFLError
from gossipfl.node.opened_device import OpenedDevice
from gossipfl.operator import ledger
from gossipfl.operator.directory import DEFINITION, Operator
from gossipfl.operator.members.merging import Signed, merge, merge_release
from gossipfl.protocol.membership.records import Record
from gossipfl.runtime.file_watch import FileWatch
from gossipfl.runtime.service import Run, wait_for_any

KEY: Final = "authority.key"
MERGED: Final = (ledger.FILE, "revocations", DEFINITION)
# Seconds in which news collect. The options of a definition follow it within them.
COLLECT_S: Final = 0.5


class DirectorySync:
    """records: of the members that the program knows. They show unrecorded admissions."""

    def __init__(
        self, operator: Operator, device: OpenedDevice, records: Callable[[], Iterable[Record]]
    ) -> None:
        self._operator = operator
        self._device = device
        self._records = records
        self._merged: object = None
        self._refusal = ""
        self._lock = trio.Lock()
        self._looked = trio.Event()

    @property
    def has_key(self) -> bool:
        return (self._operator.path / KEY).exists()

    async def run(self, interval_s: float, *wakers: Run, has_events: bool = False) -> None:
        """Run until the key is gone.

        interval_s, wakers: see `FileWatch`.  has_events: see `Environment.watches_files`.
        """
        device = self._device
        paths = [self._operator.path / name for name in (KEY, *MERGED)] if has_events else []
        with FileWatch(paths, interval_s) as watch:
            while self.has_key:
                definitions = device.definitions
                changes = device.credentials.changed, definitions.changed, definitions.released
                await self.look()
                self._looked.set()
                self._looked = trio.Event()
                pause = partial(watch.wait, *wakers, is_busy=bool(self._refusal))
                await wait_for_any(pause, *(partial(_collect, each) for each in changes))

    def next_look(self) -> trio.Event:
        """It is set when the directory or the members may have changed."""
        return self._looked

    async def look(self) -> None:
        """Merge, if one side has changed. A failure is an event, and the next look tries again."""
        async with self._lock:
            try:
                await self._merge_changes()
            except GossipFLError as error:
                if str(error) != self._refusal and self.has_key:
                    self._device.observer.emit(
                        "operator.refused", file=ledger.FILE, reason=str(error)
                    )
                self._refusal = str(error)

    async def _merge_changes(self) -> None:
        device = self._device
        credentials = device.credentials
        archive = credentials.archive
        assert archive is not None
        await credentials.take_records(self._records(), device.observer)
        now_s = device.clock()
        items = tuple(archive.items.values())
        known = Signed(credentials.revocation_lists, device.definitions.newest, items)
        releases = [*device.definitions.releases.values()]
        state = known, releases, self._stamps(), now_s // DAY_S
        if state == self._merged or not self.has_key:
            return
        merged: Signed = await device.run_blocking(merge, self._operator, known, now_s)
        for signed in merged.revocations:
            await credentials.take_revocations(signed, device.observer)
        await credentials.take_items(merged.items, device.observer)
        if merged.definition is not None:
            await device.definitions.adopt(merged.definition.signed)
        for signed, is_adopted in releases:
            await device.run_blocking(
                partial(merge_release, self._operator, signed, is_adopted=is_adopted)
            )
        self._merged = state
        if archive.lost is not None:  # which is rare, and the import takes 2 MB
            from gossipfl.operator.definitions.task_list import keep_restrictions

            if await device.run_blocking(keep_restrictions, self._operator):
                await self._merge_changes()
        self._refusal = ""

    def _stamps(self) -> list[Stamp | None]:
        stamps: list[Stamp | None] = []
        for name in MERGED:
            try:
                stamps.append(Stamp.of((self._operator.path / name).stat()))
            except OSError:
                stamps.append(None)
        return stamps


async def _collect(change: trio.Event) -> None:
    await change.wait()
    await trio.sleep(COLLECT_S)
