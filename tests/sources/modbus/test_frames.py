"""Answers whose length differs from what their first bytes state."""

import struct

import pytest

from gossipfl.common.addresses import parse_source_address
from gossipfl.sources.modbus.frames import answer_in, take_frames
from gossipfl.sources.modbus.registers import Span, Table
from gossipfl.sources.modbus.settings import Settings

REGISTERS = Span(1, Table.holding, 0, 2)
COILS = Span(1, Table.coil, 0, 9)


def line_of(framing):
    return Settings(parse_source_address(f"modbus://127.0.0.1?framing={framing}")).line


@pytest.mark.parametrize(
    ("span", "content", "answer"),
    [
        (REGISTERS, "01 03 04 0007 0008", [7, 8]),
        (REGISTERS, "01 03 04 0007 0008 ff", [7, 8]),
        (REGISTERS, "01 03 04 0007 00", None),
        (REGISTERS, "01 03 02 0007 0008", None),
        (REGISTERS, "01 03", None),
        (REGISTERS, "01 83 02", 2),
        (REGISTERS, "01 83 02 ff", 2),
        (REGISTERS, "01 83", None),
        (REGISTERS, "01 84 02", None),
        (COILS, "01 01 02 05 01", [1, 0, 1, 0, 0, 0, 0, 0, 1]),
        (COILS, "01 01 02 05 01 ff", [1, 0, 1, 0, 0, 0, 0, 0, 1]),
        (COILS, "01 01 02 05", None),
    ],
)
def test_padding_is_ignored_and_a_short_answer_is_no_reading(span, content, answer):
    content = bytes.fromhex(content)
    buffer = bytearray(struct.pack(">HHH", 1, 0, len(content)) + content)
    (frame,) = take_frames(buffer, span, line_of("tcp"))
    assert answer_in(frame, span) == answer


def test_an_ascii_frame_without_a_function_code_is_skipped():
    buffer = bytearray(b":01FF\r\n:0183027A\r\n")
    (frame,) = take_frames(buffer, REGISTERS, line_of("ascii"))
    assert answer_in(frame, REGISTERS) == 2
