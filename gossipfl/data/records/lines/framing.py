"""Splits bytes into lines, and tells text from noise."""

import re
from typing import Final

LINE_BYTES_MAX: Final = 8192
# Scales and meters enclose a message in STX and ETX, or end it with a form feed.
_ENDS: Final = re.compile(rb"([\r\n\x02\x03\x0c])")
# A few signs behind ETX are a checksum.
_CHECKSUM: Final = re.compile(rb"(?<=\x03)[^\r\n\x02]{1,4}(?=[\r\n\x02])")
# Signs that can end a frame, and the number of like frames that show which one does.
_SIGNS: Final = b";#!>)]}*|~$@\0"
_LIKE_FRAMES: Final = 4
_COLOURS: Final = re.compile(rb"\x1b\[[0-?]*[ -/]*[@-~]")
_CONTROLS: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
# The signs of units in Latin-1, and the degree sign of code page 437.
_OLD_SIGNS: Final = {0xDC00 + byte: chr(byte) for byte in b"\xb0\xb2\xb3\xb5\xba"} | {0xDCF8: "°"}
_PLAIN_SIGNS: Final = str.maketrans("\xa0−º\uff1a\uff0c", " -°:,")
_UNUSUAL_SIGNS: Final = re.compile(f"[{''.join(map(chr, _PLAIN_SIGNS))}]")
# Stands for the lines of a corrupt frame.
CORRUPT: Final = b"a frame with a wrong checksum"
VICTRON: Final = (b"Checksum\t", b"PID\t0x")
LINES_MAX: Final = 400
_TELEGRAM: Final = re.compile(rb"\0*/[A-Za-z]{3}\d")
# A stream is binary after this many lines with control bytes.
BINARY_LINES: Final = 8
# It is text again after this many bytes of text in succession.
TEXT_BYTES: Final = 32
_CONTROL: Final = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f]")


class Frames:
    """Holds back the lines of a frame until its checksum is verified: VE.Direct and DSMR."""

    def __init__(self) -> None:
        self._held: list[bytes] = []
        self._telegram = b""
        self._is_victron = self._has_crc = False

    def take(self, line: bytes, end: bytes) -> list[bytes]:
        """The lines that can be read now.  end: the byte that has ended this one."""
        self._is_victron |= line.startswith(VICTRON)
        if len(self._held) > LINES_MAX:  # No frame is that long, so this is another device.
            self._held, self._telegram, self._is_victron, self._has_crc = [], b"", False, False
            return [CORRUPT]
        if self._is_victron:
            return self._of_victron(line, end)
        if _TELEGRAM.match(line):
            torn = self.abandon()
            self._telegram = line.lstrip(b"\0") + end
            self._held = [line]
            return torn
        if not self._telegram and not self._has_crc:
            return [line]
        if not line.startswith(b"!"):
            self._held.append(line)
            self._telegram += line.lstrip(b"\0") + end
            return []
        held, self._held, telegram, self._telegram = self._held, [], self._telegram, b""
        self._has_crc |= len(line) > 1  # Before DSMR 4, a telegram ends with ! alone.
        # A program in between can have changed the ends of lines.
        crc = _crc16(re.sub(rb"\r?\n", b"\r\n", telegram) + b"!")
        is_right = line[1:].upper().strip().zfill(4) == b"%04X" % crc
        return held if is_right or not self._has_crc else [CORRUPT]

    def abandon(self) -> list[bytes]:
        """Drops a frame that has no end."""
        held = self._held
        self._held = []
        return [CORRUPT] if any(held) else []

    def _of_victron(self, line: bytes, end: bytes) -> list[bytes]:
        if not line.startswith(VICTRON[0]):
            if line and not line.startswith(b":"):  # Messages in hex are not part of a block.
                self._held.append(line)
            return []
        held = self._held
        self._held = []
        # The checksum is any byte, so it can be the one that has ended the line.
        block = b"\r\n".join([b"", *held, (line + end)[: len(VICTRON[0]) + 1]])
        return [CORRUPT] if held and sum(block) % 256 else [VICTRON[0], *held]


def _crc16(content: bytes) -> int:
    crc = 0
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0xA001 if crc & 1 else 0)
    return crc


class Framer:
    """A line that is too long is cut, and ends in a byte that makes it noise."""

    def __init__(self, *, verifies: bool = True, mark: bytes = b"") -> None:
        """verifies: whether a frame with a checksum gives its lines only if that is right.

        mark: ends a line too, and stays part of it if it is printable.
        """
        self.rest = self._end = b""
        self.mark = mark
        self._frames = Frames()
        self._take = self._frames.take if verifies else lambda line, _: [line]
        self.has_seen_end = False

    def feed(self, content: bytes) -> list[bytes]:
        """The lines that these bytes complete, including empty ones."""
        content = self._end + self.rest + content
        if b"\x03" in content:
            content = _CHECKSUM.sub(b"", content)
        if self.mark:
            kept = self.mark if self.mark.decode().isprintable() else b""
            content = content.replace(self.mark, kept + b"\n")
        *parts, rest = _ENDS.split(content)
        lines = list(zip(parts[::2], parts[1::2], strict=True))[len(self._end) :]
        self.rest = _bounded(rest)
        self._end = b"\x03" if content.endswith(b"\x03" + rest) else b""
        self.has_seen_end |= bool(lines)
        return [each for line, end in lines for each in self._take(_bounded(line), end)]

    def flush(self) -> list[bytes]:
        """Ends the line that has no end yet."""
        rest = self.rest
        self.rest = b""
        return self._take(rest, b"") + self._frames.abandon()


def find_mark(content: bytes) -> tuple[bytes, bool]:
    """The sign that probably ends the frames in these bytes or b"", and whether that is certain."""
    signs = [bytes([each]) for each in _SIGNS if content.count(each) > _LIKE_FRAMES]
    for sign in signs:
        frames = content.split(sign)[1:-1]
        form, *others = {re.sub(rb" *[-+]?[\d.]+", b"0", each) for each in frames}
        # In "1;2;3;1;2;3;", the values can be of one sensor or of three.
        if not others and b"0" in form and form.strip() != b"0":
            return sign, True
    return next(iter(signs), b""), False


def _bounded(line: bytes) -> bytes:
    return line if len(line) <= LINE_BYTES_MAX else line[:LINE_BYTES_MAX] + b"\xff"


def is_overlong(line: bytes) -> bool:
    """Whether a `Framer` has cut this line of text."""
    if len(line) <= LINE_BYTES_MAX:
        return False
    return bool(decode(line.decode(errors="ignore").encode()))


def decode(line: bytes) -> str | None:
    """The text without colours, or None for noise."""
    plain = _COLOURS.sub(b"", line).strip(b"\0")
    text = plain.decode("utf-8-sig", "surrogateescape")
    if text.isprintable() and not _UNUSUAL_SIGNS.search(text):  # `translate` is slow
        return text.strip(" ")
    text = text.translate(_OLD_SIGNS)
    if _CONTROLS.search(text) or re.search("[\udc80-\udcff]", text):
        return None
    return text.translate(_PLAIN_SIGNS).strip(" ")


class Sieve:
    """Keeps the short texts that binary data has by chance from becoming readings."""

    def __init__(self) -> None:
        self._count = 0
        self._held: list[bytes] = []

    @property
    def is_binary(self) -> bool:
        return self._count >= BINARY_LINES

    def sift(self, lines: list[bytes]) -> list[bytes]:
        """The lines to read. Amid binary data, text waits until enough of it has followed."""
        marks = [*map(_is_binary, lines)]
        if sum(marks) >= max(BINARY_LINES, sum(map(bool, lines)) / 2):
            self._count = BINARY_LINES  # A stream can also begin with such a text.
        passed: list[bytes] = []
        for line, is_binary in zip(lines, marks, strict=True):
            if is_binary or (self.is_binary and decode(line) is None):
                self._count = self._count + 1
                self._held = []
                passed.append(line)
            elif not self.is_binary:
                self._count *= not line
                passed.append(line)
            elif line:
                self._held.append(line)
                if sum(map(len, self._held)) >= TEXT_BYTES:
                    passed += self.release()
        return passed

    def release(self) -> list[bytes]:
        """The text that waits. A pause shows that binary data has ended, as after a restart."""
        held, self._held, self._count = self._held, [], 0
        return held


def _is_binary(line: bytes) -> bool:
    return bool(_CONTROL.search(line.strip(b"\0"))) and not line.startswith(VICTRON)
