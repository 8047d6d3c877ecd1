"""Keeps the operator's directory and a running node or viewer equal, in both directions."""

from collections.abc import Callable, Iterable
from typing import Final

import trio

from gossipfl.data.cursors.files import Stamp
from gossipfl.errors import GossipFLError, StateError
from gossipfl.node.opened_device import OpenedDevice
from gossipfl.operator import ledger
from gossipfl.operator.directory import DAY_S, DEFINITION, Operator
from gossipfl.operator.merging import Signed, merge
from gossipfl.protocol.membership.records import Record, certificate_in
from gossipfl.runtime.service import wait_for_any

KEY: Final = "authority.key"
# Seconds in which news collect. The options of a definition follow it within them.
COLLECT_S: Final = 0.5


class DirectorySync:
    """records: of the members that the program knows. They show admissions of earlier releases."""

    def __init__(
        self, operator: Operator, device: OpenedDevice, records: Callable[[], Iterable[Record]]
    ) -> None:
        self._operator = operator
        self._device = device
        self._records = records
        self._merged: object = None
        self._refusal = ""
        self._lock = trio.Lock()

    @property
    def has_key(self) -> bool:
        return (self._operator.path / KEY).exists()

    async def run(self, interval_s: float) -> None:
        """Run until the key is gone.  interval_s: between two looks at the directory."""
        device = self._device
        while self.has_key:
            changes = device.credentials.changed, device.definitions.changed
            await self.look()
            with trio.move_on_after(interval_s):
                await wait_for_any(*(each.wait for each in changes))
                await trio.sleep(COLLECT_S)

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
        unknown = [each for each in self._records() if archive.find(each.certificate) is None]
        await credentials.take_items(map(certificate_in, unknown), device.observer)
        now_s = device.clock()
        items = tuple(archive.items.values())
        known = Signed(credentials.revocation_lists, device.definitions.newest, items)
        state = known, self._stamps(), now_s // DAY_S
        if state == self._merged or not self.has_key:
            return
        merged: Signed = await device.run_blocking(merge, self._operator, known, now_s)
        for signed in merged.revocations:
            try:
                await credentials.adopt(signed)
            except StateError as error:  # the list is in force, but lost with a restart
                device.observer.emit("state.write_failed", error=str(error))
        await credentials.take_items(merged.items, device.observer)
        if merged.definition is not None:
            await device.definitions.adopt(merged.definition.signed)
        self._merged = state
        self._refusal = ""

    def _stamps(self) -> list[Stamp | None]:
        stamps: list[Stamp | None] = []
        for name in (ledger.FILE, "revocations", DEFINITION):
            try:
                stamps.append(Stamp.of((self._operator.path / name).stat()))
            except OSError:
                stamps.append(None)
        return stamps
