"""Builds requests, and finds their answers in received bytes. pymodbus does the encoding.

Its clients are not used: they take an answer of another length or table for the right one, and
hide why a connection failed.
"""

import logging
from collections.abc import Iterator
from typing import Final

from attrs import frozen
from pymodbus.framer.base import FramerAscii, FramerRTU, FramerSocket
from pymodbus.pdu import data_message

from gossipfl.sources.modbus.registers import Span, Table
from gossipfl.sources.modbus.settings import Line

FRAME_MAX: Final = 260
_EXCEPTION: Final = 0x80
_READS: Final[
    dict[Table, type[data_message.PDUreadCoils | data_message.PDUreadHoldingRegisters]]
] = {
    Table.coil: data_message.PDUreadCoils,
    Table.discrete: data_message.PDUreadDiscreteInputs,
    Table.holding: data_message.PDUreadHoldingRegisters,
    Table.input: data_message.PDUreadInputRegisters,
}
# Unit id, function code, and the byte count or the code of an exception.
_HEAD_BYTES: Final = 3
_RTU: Final = FramerRTU(is_request=False, get_mcb=None)
_ASCII: Final = FramerAscii(is_request=False, get_mcb=None)
_TCP: Final = FramerSocket(is_request=False, get_mcb=None)

logging.getLogger("pymodbus").addHandler(logging.NullHandler())


@frozen
class Frame:
    """number: the transaction number. 0 if the frame has none.

    content: the unit id, the function code and the data, which is the form that pymodbus decodes.
    """

    unit_id: int
    number: int
    content: bytes


def request_for(span: Span, number: int, line: Line) -> bytes:
    request = _READS[span.table](
        is_request=True,
        dev_id=span.unit_id,
        transaction_id=number,
        address=span.start,
        count=span.count,
    )
    return (_ASCII if line.ascii else _RTU if line.rtu else _TCP).buildFrame(request)


def take_frames(buffer: bytearray, span: Span, line: Line) -> Iterator[Frame]:
    """The complete frames in the buffer, without an adapter's echo. It keeps the buffer short."""
    if not line.rtu:
        return take_delimited(buffer, _TCP)
    received = buffer.replace(request_for(span, 0, line), b"", 1)
    del buffer[: -2 * FRAME_MAX]
    return take_delimited(received, _ASCII) if line.ascii else _find_rtu(bytes(received), span)


def take_delimited(buffer: bytearray, framer: FramerSocket | FramerAscii) -> Iterator[Frame]:
    while True:
        # `handleFrame` would refuse padded answers, and hide the number of one that does not fit.
        used, unit_id, number, content = framer.intern_decode(bytes(buffer))
        if not used:
            if len(buffer) > FRAME_MAX:
                buffer.clear()
            return
        del buffer[:used]
        if len(content) > 1:
            yield Frame(unit_id, number, content)


def _find_rtu(received: bytes, span: Span) -> Iterator[Frame]:
    """The answer, wherever it is between noise and frames of other units."""
    for at in range(len(received) - 4):
        unit_id, function, size = received[at : at + 3]
        if unit_id == span.unit_id and function & ~_EXCEPTION == span.table:
            length = 5 if function & _EXCEPTION else 5 + size
            frame = received[at : at + length]
            if len(frame) == length and _RTU.check_CRC(frame[:-2], int.from_bytes(frame[-2:])):
                yield Frame(unit_id, 0, frame[:-2])


def answer_in(frame: Frame, span: Span) -> list[int] | int | None:
    """The registers or bits, or the code of an exception. None if it does not fit the request."""
    # Devices that are no gateways ignore the unit id, and some answer with 0 or 255.
    if frame.unit_id != span.unit_id and not {frame.unit_id, span.unit_id} & {0, 255}:
        return None
    if len(frame.content) < _HEAD_BYTES or frame.content[1] & ~_EXCEPTION != span.table:
        return None
    if frame.content[1] & _EXCEPTION:
        return frame.content[2]
    size = (span.count + 7) // 8 if span.table.has_bits else 2 * span.count
    if frame.content[2] != size:
        return None
    answer = _READS[span.table](is_request=False, dev_id=frame.unit_id)
    # pymodbus returns a text if data is missing, but also if padding follows the data.
    if answer.from_bytes(frame.content[: _HEAD_BYTES + size]):
        return None
    values = answer.bits[: span.count] if span.table.has_bits else answer.registers
    return [int(each) for each in values]
