"""Finds the encoding of a text: UTF-8, UTF-16, UTF-32, or the cp1252 of Excel on Windows."""

import codecs
import math
import re
from typing import Final

# It has a character for nearly every byte, so it also serves for lines with noise.
WINDOWS: Final = "cp1252"
# Without a list, charset-normalizer takes "°C" for Japanese.
_NARROW: Final = ["utf_8", WINDOWS]
_WIDE: Final = ["utf_16_le", "utf_16_be"]
# The mark of UTF-32 begins with that of UTF-16.
_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
# Whole characters outside of ASCII within one line, and the text between them.
_ACCENTED: Final = re.compile(rb"(?:[\x80-\xff]+[^\n\x80-\xff]{0,80}){1,20}")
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
        return _best_encoding(start, _WIDE)
    return marked


def narrow_encoding(content: bytes) -> str | None:
    """Choose between UTF-8 and cp1252, or return None for ASCII.

    Only the first line outside of ASCII decides, so later damage does not change a column's name.
    """
    sample = None if content.isascii() else _ACCENTED.search(content)
    if sample is None:
        return None
    return _best_encoding(sample[0], _NARROW) or WINDOWS


def _best_encoding(sample: bytes, candidates: list[str]) -> str | None:
    from charset_normalizer import from_bytes  # most logs are ASCII, and do not need it

    # Units and separators look like noise to the library, so no share of them is too high.
    matches = from_bytes(
        sample, cp_isolation=candidates, threshold=math.inf, preemptive_behaviour=False
    )
    # Valid UTF-8 is no accident, but the library can rank cp1252 higher for signs such as "→".
    best = next((match for match in matches if match.encoding == "utf_8"), matches.best())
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
