"""A real pymodbus server, on loopback or behind a pseudo-terminal."""

import asyncio
import os
import tty
from collections.abc import Iterator
from contextlib import contextmanager

from pymodbus import FramerType, ModbusControlBlock
from pymodbus.constants import ExcCodes
from pymodbus.exceptions import NoSuchIdException
from pymodbus.server import ModbusTcpServer
from pymodbus.simulator import SimData, SimDevice

from tests.equipment.asyncio_thread import Call, asyncio_thread

# (unit id, function code) -> address -> register or bit. It can be changed at any time.
Memory = dict[tuple[int, int], dict[int, int]]


class ModbusServer:
    """requests: (unit id, function code, address, count) of each request."""

    def __init__(self, call: Call, memory: Memory, rtu: bool) -> None:
        self.memory, self.port, self.address = memory, 0, ""
        self.requests: list[tuple[int, int, int, int]] = []
        self._call, self._rtu = call, rtu

    def start(self) -> None:
        """After `stop`, on the same port."""
        self._call(self._start())

    def stop(self) -> None:
        self._call(self._server.shutdown())

    async def _start(self) -> None:
        self._server = ModbusTcpServer(
            SimDevice(0, SimData(0)),
            framer=FramerType.RTU if self._rtu else FramerType.SOCKET,
            address=("127.0.0.1", self.port),
            ignore_missing_devices=self._rtu,
        )
        self._server.context = self
        await self._server.serve_forever(background=True)
        self.port = self._server.transport.sockets[0].getsockname()[1]
        self.address = f"modbus://127.0.0.1:{self.port}"

    def getMCB(self, unit_id: int) -> ModbusControlBlock:
        return ModbusControlBlock()

    async def async_setValues(self, unit_id: int, function: int, start: int, values: list[int]):
        self.requests.append((unit_id, function, start, len(values)))
        return ExcCodes.ILLEGAL_FUNCTION

    async def async_getValues(self, unit_id: int, function: int, start: int, count: int = 1):
        self.requests.append((unit_id, function, start, count))
        if not any(unit_id == each for each, _ in self.memory):
            raise NoSuchIdException(str(unit_id))
        if (unit_id, function) not in self.memory:
            return ExcCodes.ILLEGAL_FUNCTION
        found = [self.memory[unit_id, function].get(at) for at in range(start, start + count)]
        if None in found:
            return ExcCodes.ILLEGAL_ADDRESS
        return [bool(each) for each in found] if function <= 2 else found


@contextmanager
def modbus_server(memory: Memory, *, rtu: bool = False) -> Iterator[ModbusServer]:
    """rtu: speaks RTU frames over TCP, like a transparent gateway."""
    with asyncio_thread() as call:
        server = ModbusServer(call, memory, rtu)
        server.start()
        try:
            yield server
        finally:
            server.stop()


@contextmanager
def modbus_line(memory: Memory) -> Iterator[ModbusServer]:
    """The same server, whose `address` is that of a pseudo-terminal."""
    ours, theirs = os.openpty()
    tty.setraw(theirs)
    with modbus_server(memory, rtu=True) as server, asyncio_thread() as call:

        async def join() -> asyncio.Transport:
            class ToLine(asyncio.Protocol):
                def data_received(self, data: bytes) -> None:
                    os.write(ours, data)

            loop = asyncio.get_running_loop()
            transport, _ = await loop.create_connection(ToLine, "127.0.0.1", server.port)
            loop.add_reader(ours, lambda: transport.write(os.read(ours, 4096)))
            return transport

        async def part() -> None:
            asyncio.get_running_loop().remove_reader(ours)
            transport.close()

        transport = call(join())
        server.address = f"modbus://{os.ttyname(theirs)}"
        try:
            yield server
        finally:
            call(part())
            os.close(ours)
            os.close(theirs)
