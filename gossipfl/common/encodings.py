"""Finds the encoding of a text: UTF-8, UTF-16, UTF-32, or the cp1252 of Excel on Windows."""

import codecs
import math
import re
from itertools import filterfalse, islice
from typing import Final

# It has a character for nearly every byte, so it also serves for lines with noise.
WINDOWS: Final = "cp1252"
# A line of cp1252 is hardly ever valid UTF-8. So each valid one outweighs this many damaged ones,
# among this number of the first lines outside of ASCII.
DAMAGED_MAX: Final = 20
SAMPLE_LINES: Final = 1000
_WIDE: Final = ["utf_16_le", "utf_16_be"]
# The mark of UTF-32 begins with that of UTF-16.
_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
# ASCII in UTF-16. The library alone also takes a log for UTF-16 if a power cut left zeros in it.
_WIDE_LETTERS: Final = re.compile(rb"(?:[\t-~]\0){4}")
START_BYTES: Final = 4096


def encoding_of(content: bytes) -> str:
    """The encoding of a text that begins with these bytes."""
    return unicode_form(content) or narrow_encoding(content) or "utf-8"


def unicode_form(content: bytes) -> str | None:
    """The encoding of a text with a byte-order mark, or of UTF-16 without one."""
    start = content[: min(START_BYTES, len(content) // 2 * 2)]
    marked = marked_encoding(content)
    if marked is None and _WIDE_LETTERS.search(start):
        return _byte_order(start)
    return marked


def narrow_encoding(content: bytes) -> str | None:
    """Choose between UTF-8 and cp1252, or return None for ASCII.

    charset-normalizer cannot do this, because it takes UTF-8 with one damaged byte for cp1252.
    """
    if content.isascii():
        return None
    lines = [*islice(filterfalse(bytes.isascii, content.splitlines()), SAMPLE_LINES)]
    damaged = sum("\ufffd" in line.decode("utf-8", "replace") for line in lines)
    return "utf-8" if damaged <= DAMAGED_MAX * (len(lines) - damaged) else WINDOWS


def _byte_order(start: bytes) -> str | None:
    from charset_normalizer import from_bytes  # few logs need it

    # Units and separators look like noise to the library, so no share of them is too high.
    best = from_bytes(start, cp_isolation=_WIDE, threshold=math.inf).best()
    return codecs.lookup(best.encoding).name if best else None


def marked_encoding(start: bytes) -> str | None:
    """The encoding of a byte-order mark, or None without one."""
    return next((name for mark, name in _MARKS if start.startswith(mark)), None)


def as_utf8(content: bytes) -> bytes:
    """A small file without its byte-order mark. Windows PowerShell's `>` writes UTF-16.

    The encoding is never guessed here, because these files hold passwords and keys.
    """
    encoding = marked_encoding(content)
    if encoding is None or encoding == "utf-8-sig":
        return content.removeprefix(codecs.BOM_UTF8)
    return content.decode(encoding, "replace").encode()
