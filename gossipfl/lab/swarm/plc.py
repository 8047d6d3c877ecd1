"""A simulated PLC, which answers Modbus TCP requests for its holding registers.

pymodbus does the encoding. Its own server would need a thread with asyncio.
"""

from contextlib import suppress
from typing import Final

import trio
from pymodbus.constants import ExcCodes
from pymodbus.framer.base import FramerSocket
from pymodbus.pdu import ModbusPdu, PDUexception
from pymodbus.pdu.data_message import PDUreadHoldingRegisters

from gossipfl.sources.modbus.frames import Frame, take_delimited
from gossipfl.sources.modbus.registers import Table

HOST: Final = "127.0.0.1"
_REQUEST_BYTES: Final = 6
_FRAMER: Final = FramerSocket(is_request=True, get_mcb=None)


class Plc:
    """units: the registers of each unit id, from address 0. They can change at any time."""

    def __init__(self) -> None:
        self.units: dict[int, list[int]] = {}

    async def serve(self, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        """Answer on a free port until cancelled. Reports its address as started."""
        listeners = await trio.open_tcp_listeners(0, host=HOST)
        task_status.started(f"modbus://{HOST}:{listeners[0].socket.getsockname()[1]}")
        await trio.serve_listeners(self._converse, listeners)

    async def _converse(self, stream: trio.SocketStream) -> None:
        buffer = bytearray()
        with suppress(trio.BrokenResourceError):
            async for received in stream:
                buffer += received
                for frame in take_delimited(buffer, _FRAMER):
                    answer = self._answer(frame)
                    answer.transaction_id = frame.number
                    await stream.send_all(_FRAMER.buildFrame(answer))

    def _answer(self, frame: Frame) -> ModbusPdu:
        unit_id = frame.unit_id
        function = frame.content[1]
        if unit_id not in self.units:
            return PDUexception(unit_id, function, ExcCodes.GATEWAY_NO_RESPONSE)
        if function != Table.holding:
            return PDUexception(unit_id, function, ExcCodes.ILLEGAL_FUNCTION)
        request = PDUreadHoldingRegisters(is_request=True, dev_id=unit_id)
        # `from_bytes` returns a text for an invalid count, and raises for another length.
        if len(frame.content) != _REQUEST_BYTES or request.from_bytes(frame.content):
            return PDUexception(unit_id, function, ExcCodes.ILLEGAL_VALUE)
        registers = self.units[unit_id][request.address : request.address + request.count]
        if len(registers) < request.count:
            return PDUexception(unit_id, function, ExcCodes.ILLEGAL_ADDRESS)
        return PDUreadHoldingRegisters(is_request=False, dev_id=unit_id, registers=registers)
