"""Simulated pauses: a paused machine neither sends nor receives, and loses no frame."""

from typing import Final

import trio

from gossipfl.transports.base import Handler, Link, Transport


class Gate:
    """Closed while its machine is paused."""

    def __init__(self) -> None:
        self._opened: trio.Event | None = None

    def close(self) -> None:
        self._opened = self._opened or trio.Event()

    def open(self) -> None:
        if self._opened is not None:
            self._opened.set()
            self._opened = None

    @property
    def is_open(self) -> bool:
        return self._opened is None

    async def passed(self) -> None:
        """Wait until the gate is open."""
        while self._opened is not None:
            await self._opened.wait()


class PausingTransport(Transport):
    """Wraps another transport and delays all its frames while the gate is closed."""

    def __init__(self, transport: Transport, gate: Gate) -> None:
        self._transport: Final = transport
        self._gate: Final = gate

    async def dial(self, address: str) -> Link:
        await self._gate.passed()
        return _PausingLink(await self._transport.dial(address), self._gate)

    async def serve(
        self, on_link: Handler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        async def on_inner_link(link: Link) -> None:
            await on_link(_PausingLink(link, self._gate))

        await self._transport.serve(on_inner_link, task_status=task_status)


class _PausingLink(Link):
    def __init__(self, link: Link, gate: Gate) -> None:
        self.peer = link.peer
        self.traffic = link.traffic
        self._link = link
        self._gate = gate
        self._received: bytes | None = None
        self._held: list[bytes] = []

    def put(self, frame: bytes) -> bool:
        self._held.append(frame)
        return self._gate.is_open and self._send_held()

    def _send_held(self) -> bool:
        held, self._held = self._held, []
        return all([self._link.put(frame) for frame in held])

    async def drain(self) -> None:
        await self._gate.passed()
        self._send_held()
        await self._link.drain()

    async def receive(self) -> bytes:
        if self._received is None:  # stored, so that a cancelled call loses no frame
            self._received = await self._link.receive()
        await self._gate.passed()
        frame, self._received = self._received, None
        return frame

    async def aclose(self) -> None:
        await self._link.aclose()
