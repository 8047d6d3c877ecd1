"""Reads the lines of a serial port, and says why none arrive."""

import os
import re
import struct
import time
from typing import ClassVar, Final
from urllib.parse import quote

import trio

from gossipfl.common.addresses import Address
from gossipfl.data.records.lines.framing import Sieve, decode, find_mark, is_overlong
from gossipfl.data.records.lines.pairs import named
from gossipfl.data.records.lines.reader import OPTIONS, LineReader
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.runtime.terminals import speed_of
from gossipfl.sources.live.driver import Details, Driver, Sensor, Sink
from gossipfl.sources.serial.port import (
    DAMAGED,
    PARITIES,
    Marks,
    Settings,
    find_port,
    is_same_port,
    opened,
    stable_name,
)

BAUD: Final = "9600"
READ_BYTES: Final = 4096
# A silence of this length ends a message of a device that sends no line ends.
PAUSE_S: Final = 0.5
# Such a device is recognised after this many pauses, because sketches also pause within a line.
PAUSES: Final = 3
# Seconds without any byte, and with bytes but without a reading, until a warning.
SILENT_S = 10.0
SENSELESS_S = 2.0
# Bytes that arrive this soon after opening can be the end of a line.
QUIET_S: Final = 0.45
SAMPLE_BYTES: Final = 512
# Noise has shorter lines of text by chance.
CHANCE_BYTES: Final = 12
_PROGRAM: Final = (
    "let a small program read it and print lines such as air:3.1, and pipe these into "
    "`gossipfl node --data -`. gossipfl never writes to a port; for Modbus, use modbus://"
)
UNPLUGGED: Final = "the device was unplugged; plug it in again"
_TYPES: Final = {
    **{"int8": "b", "uint8": "B", "int16": "h", "uint16": "H", "int32": "i", "uint32": "I"},
    **{"float32": "f", "float64": "d"},
}
_PART: Final = re.compile(
    rf" *(?:(?:0x)?([\da-fA-F]{{2}})|x(\d{{1,3}})|\{{([^{{}}:]+):({'|'.join(_TYPES)})(le)?\}}) *"
)


class SerialDriver(Driver):
    options: ClassVar = {
        "baud": f"Bits per second. Default: {BAUD}.",
        "bits": "Data bits, 7 or 8. Default: 8.",
        "parity": "none, even or odd. Default: none.",
        "dtr": "off releases the lines DTR and RTS, which hold some boards in reset.",
        "binary": "The layout of a binary frame: AA C0 {dust:uint16le} x5 AB.",
        **OPTIONS,
    }

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        if address.host or address.port or address.user or len(address.path) < 2:
            raise ConfigError(
                "write a port with three slashes, as in serial:///dev/ttyUSB0?baud=9600. "
                "For a port on the network, run: nc HOST PORT | gossipfl node --data -"
            )
        self._baud = address.option("baud") or BAUD
        self.settings = Settings(
            speed=speed_of(self._baud),
            bits=int(self._choice("bits", "8", "7")),
            parity=self._choice("parity", *PARITIES),
            dtr=self._choice("dtr", "on", "off") == "on",
            is_binary=address.option("binary") is not None,
        )
        self._reader = LineReader(address, lossy=True, clock=time.time)
        layout = address.option("binary")
        self._layout = None if layout is None else FrameLayout(layout)

    def _choice(self, name: str, *words: str) -> str:
        """The first word is the default. Manuals abbreviate parities as N, E and O."""
        given = (self.address.option(name) or words[0]).lower()
        found = [word for word in words if given in (word, word[0])]
        if len(found) != 1:
            raise ConfigError(f"{self.address.place}: {name} is one of {', '.join(words)}")
        return found[0]

    def details(self) -> Details | None:
        return self._reader.details()

    async def run(self, sink: Sink) -> None:
        path = find_port(self.address.path)
        with opened(path, self.settings) as port:
            sink.connected()
            if "*" not in self.address.path and (stable := stable_name(path)):
                sink.warn(f"this name can change after unplugging; use serial://{stable}")
            stream = Stream(self._reader, sink, self._baud, trio.current_time(), self._layout)
            while True:
                content = await _read(port, self._reader.pause_s or PAUSE_S)
                if not content and not is_same_port(path, port):
                    raise Unreachable(UNPLUGGED)
                stream.take(content, trio.current_time())


async def _read(port: int, pause_s: float) -> bytes:
    """b"" after a pause."""
    with trio.move_on_after(pause_s):
        await trio.lowlevel.wait_readable(port)
    try:
        content = os.read(port, READ_BYTES)
    except BlockingIOError:
        return b""
    except OSError:
        raise Unreachable(UNPLUGGED) from None
    if not content:
        raise Unreachable(UNPLUGGED)
    return content


class Stream:
    """The bytes since a port was opened."""

    def __init__(
        self,
        reader: LineReader,
        sink: Sink,
        baud: str,
        now_s: float,
        layout: FrameLayout | None = None,
    ) -> None:
        self._layout = layout
        self._rest = b""
        self._marks = Marks()
        self._sieve = Sieve()
        self._reader = reader
        self._sink = sink
        self._baud = baud
        self._framer = reader.framer()
        self._opened_s = now_s
        self._is_first = True
        self._was_quiet = False
        self._has_bytes = False
        self._pauses = 0
        self._is_paused = True
        # The latest bytes since the last reading, and when the first of them arrived.
        self._sample = b""
        self._sample_s = now_s
        self._has_read = self._is_shown = False
        self._line_s = now_s  # since when the unfinished line has been arriving
        self._texts = 2  # lines of text since the last noise
        self._warnings: set[str] = set()

    def take(self, content: bytes, now_s: float) -> None:
        """content: as the port gives it, or b"" after a pause."""
        before = self._readings
        if content:
            self._sample_s = self._sample_s if self._sample else now_s
            runs = self._marks.split(content)
            self._sample = (self._sample + DAMAGED.join(runs))[-SAMPLE_BYTES:]
            self._has_bytes = True
            lines = self._sieve.sift(self._feed(runs, now_s))
        else:
            # A line that begins after a silence is whole.
            self._was_quiet |= not self._has_bytes and now_s - self._opened_s >= QUIET_S
            lines = self._sieve.release() + self._pause()
        self._is_paused = not content
        for line in lines:
            self._read(line)
        if self._readings > before:
            self._sample = b""
            self._has_read = True
            while self._warnings:
                self._sink.withdraw(self._warnings.pop())
        self._diagnose(now_s)

    @property
    def _readings(self) -> int:
        return self._layout.frames if self._layout else self._reader.readings

    def _feed(self, runs: list[bytes], now_s: float) -> list[bytes]:
        if self._layout:
            # No frame spans a damaged byte.
            for run in (self._rest + runs[0], *runs[1:]):
                self._rest = self._layout.read(run, self._sink)
            return []
        is_new = not self._framer.rest
        lines = self._framer.feed(DAMAGED.join(runs))
        if lines or is_new:
            self._line_s = now_s
        elif now_s - self._line_s >= SENSELESS_S and not (self._has_read or self._reader.mark):
            mark, is_certain = find_mark(self._framer.rest)
            if is_certain:
                self._reader.mark = self._framer.mark = mark
                self._is_first = True
                return self._framer.feed(b"")
        return lines

    def _warn(self, sentence: str) -> None:
        """It is withdrawn at the next reading."""
        self._warnings.add(sentence)
        self._sink.warn(sentence)

    def _pause(self) -> list[bytes]:
        if self._reader.pause_s and self._framer.rest:
            return self._framer.flush()
        if self._is_paused or self._framer.has_seen_end:
            return []
        self._pauses += 1
        # Until then, the bytes can be the beginning of a line, so they stay.
        return self._framer.flush() if self._pauses >= PAUSES else []

    def _read(self, line: bytes) -> None:
        is_first = self._is_first
        self._is_first = False
        if is_overlong(line):
            self._reader.read(line, self._sink)
            return
        text = decode(line)
        if text == "":
            return
        is_amid_noise = self._texts < 2 and len(line) < CHANCE_BYTES
        self._texts = 0 if text is None and b"Checksum" not in line else self._texts + 1
        if is_first and not self._was_quiet:
            self._sink.leave_out(text or "noise", "the first line, which can be partial")
        elif not is_amid_noise:
            self._reader.read(line, self._sink)

    def _show_sample(self) -> None:
        """Bytes that give no line must not look like silence."""
        is_binary = self._layout or _share_of_text(self._sample) < 0.8
        if self._is_shown or (is_binary and len(self._sample) < 48 and not self._is_paused):
            return
        if is_binary:
            self._sink.leave_out(self._sample[:40].hex(" ").upper(), "the first bytes, in hex")
        elif self._framer.rest and not self._framer.has_seen_end:
            self._sink.leave_out(repr(self._sample[:60])[2:-1], "text before a line end is known")
        self._is_shown = True

    def _diagnose(self, now_s: float) -> None:
        if not self._has_bytes and now_s - self._opened_s >= SILENT_S:
            self._warn(
                f"nothing received for {SILENT_S:.0f} s; unless the device sends less often, "
                f"check the wires. If it answers only when asked, {_PROGRAM}"
            )
        if self._sample and not self._has_read and now_s - self._sample_s >= SENSELESS_S:
            self._show_sample()
        is_short = len(self._sample) < (16 if self._has_read or self._framer.has_seen_end else 8)
        if is_short or now_s - self._sample_s < SENSELESS_S:
            return
        # A board that restarts sends noise once, and then pauses.
        if self._has_read and (self._is_paused or len(self._sample) < SAMPLE_BYTES):
            return
        if self._layout:
            self._warn("bytes arrive, but no frame fits binary=; check its fixed bytes, and baud=")
        elif _share_of_text(self._sample) < 0.8:
            self._warn(_why_noise(self._sample, self._baud))
        elif self._framer.rest and now_s - self._line_s >= SENSELESS_S * (4 if self._pauses else 1):
            sign = find_mark(self._framer.rest)[0].decode()
            self._warn(
                "text arrives without line ends; add the sign that ends a message, as in "
                f"?end={quote(sign or ';', safe=';')}, or the pause that does, as in ?end=20ms"
            )
        elif now_s - self._sample_s >= SILENT_S and not self._has_read:
            self._warn(
                "text arrives, but no readings; `gossipfl data show` lists the lines, each with a "
                "?pattern= that reads it"
            )


def _share_of_text(sample: bytes) -> float:
    return sum(32 <= byte < 127 or byte in b"\t\r\n\x02\x03\x1b" for byte in sample) / len(sample)


def _why_noise(sample: bytes, baud: str) -> str:
    parities = {byte.bit_count() % 2 for byte in sample}
    if len(parities) == 1 and _share_of_text(bytes(byte & 0x7F for byte in sample)) > 0.95:
        parity = "odd" if parities == {1} else "even"
        return f"the device sends 7 bits with parity; add ?bits=7&parity={parity} to the address"
    other = "115200" if baud == BAUD else BAUD
    return (
        f"bytes arrive, but they are no text at {baud} baud. If the device sends text, set its "
        f"baud rate, such as ?baud={other}. If it sends binary frames, describe one as in "
        f"'?binary=AA C0 {{dust:uint16le}} x5 AB', or {_PROGRAM}"
    )


class FrameLayout:
    """Reads binary frames of a fixed layout, such as `AA C0 {dust:uint16le} x5 AB`.

    frames: number of those that have been read.
    """

    def __init__(self, text: str) -> None:
        """Raises ConfigError."""
        self._values: list[tuple[Sensor, str, int]] = []
        self._size = 0
        self.frames = 0
        source = b""
        for fixed, skipped, name, type, little in _PART.findall(text):
            size = int(skipped or 1)
            if name:
                field = named(name.strip(), "0", "")
                form = "><"[bool(little)] + _TYPES[type]
                self._values.append((Sensor(field.name, field.unit), form, self._size))
                size = struct.calcsize(form)
            source += re.escape(bytes.fromhex(fixed)) if fixed else b".{%d}" % size
            self._size += size
        names = {sensor.name for sensor, _, _ in self._values}
        if _PART.sub("", text) or source[:2] == b".{" or not 0 < len(names) == len(self._values):
            raise ConfigError(
                "write a frame as in binary=AA C0 {dust:uint16le} x5 AB. It begins with a fixed "
                f"byte, x5 skips 5 bytes, and each value has its own name and one of the types "
                f"{', '.join(_TYPES)}, with le if the low byte is first. Without a fixed first "
                "byte, let a small program print lines such as air:3.1, and pipe these into `-`"
            )
        self._expression = re.compile(source, re.DOTALL)

    def read(self, content: bytes, sink: Sink) -> bytes:
        """Returns the bytes that can be the beginning of the next frame."""
        end = 0
        for frame in self._expression.finditer(content):
            for sensor, form, at in self._values:
                value = struct.unpack_from(form, frame[0], at)[0]
                sink.put(sensor, float(f"{value:.7g}" if form[1] == "f" else value))
            end = frame.end()
            self.frames = self.frames + 1
        return content[end:][-self._size :]
