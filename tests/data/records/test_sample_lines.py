"""The lines of a fast signal say why they are damaged."""

import pytest

from gossipfl.data.records.lines.framing import LINE_BYTES_MAX
from gossipfl.data.records.lines.samples import NO_TEXT, SampleLines


@pytest.mark.parametrize(("byte", "fault"), [(b"\xff", NO_TEXT), (b"7", "are longer than 8 kB")])
def test_only_text_counts_as_an_overlong_line(byte, fault):
    """A port with a wrong baud rate sends noise without line ends."""
    lines = SampleLines(LINE_BYTES_MAX)
    assert [*lines.feed(byte * 9000 + b"\n")] == [(fault, None)]
