"""Ordinary files need no --encoding, also after a power cut has damaged them."""

import pytest

from gossipfl.common.encodings import encoding_of
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.text.encoding import scan_file
from gossipfl.errors import ConfigError

ROWS = "".join(f"{row},{row / 4}\n" for row in range(30))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "cp1252"])
@pytest.mark.parametrize("header", ["t,°C", "€,µg/m³", "Zeit,Außen", "t,a"])
def test_a_text_is_decoded_as_it_was_written(header, encoding):
    content = f"{header}\n{ROWS}".encode(encoding)
    assert content.decode(encoding_of(content)) == f"{header}\n{ROWS}"


@pytest.mark.parametrize("header", ["→;μ;€;°C", "a\t█", "温度,湿度"])
def test_valid_utf8_is_never_taken_for_another_encoding(header):
    assert encoding_of(f"{header}\n{ROWS}".encode()) == "utf-8"


@pytest.mark.parametrize(
    ("start", "encoding"), [(b"\xff\xfa boot\n", "utf-8"), (b"", "utf-8"), (b"", "cp1252")]
)
def test_one_line_does_not_decide_for_a_whole_file(start, encoding):
    """In cp1252, "ß²" happens to be valid UTF-8."""
    assert encoding_of(start + ("Maß²,state\n" + "1,Störung\n" * 50).encode(encoding)) == encoding


def test_a_misspelt_encoding_is_refused():
    with pytest.raises(ConfigError, match="not known here"):
        FileFormat(encoding="cp1525")


@pytest.mark.parametrize("zeros", [1, 2, 512, 3000])
def test_zeros_do_not_make_a_log_utf16(zeros):
    assert encoding_of(b"t,a\n" + bytes(zeros) + ROWS.encode()) == "utf-8"


@pytest.mark.parametrize(
    ("header", "encoding", "doubt"),
    [("t,°C", "utf-8", "some bytes are no UTF-8"), ("t,a", "cp1252", "--encoding")],
)
def test_noise_in_a_row_leaves_the_header_as_it_is(tmp_path, header, encoding, doubt):
    path = tmp_path / "log.csv"
    path.write_bytes(f"{header}\n{ROWS}".encode() + b"\xff\x81\xfe\n")
    file = scan_file(path)
    assert file.encoding == encoding
    assert doubt in file.doubt
