"""Recognises secrets in a piece of a file."""

import bz2
import lzma
import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from compression import zstd
from contextlib import suppress
from itertools import pairwise
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.common.vocabulary.privacy import IN_FILES
from gossipfl.errors import ConfigError
from gossipfl.operator.scan.nvs import PAGE_BYTES, find_in_page
from gossipfl.protocol.devices.keys import read_code
from gossipfl.protocol.security.marks import SECRET_BYTES, kind_of

# Files begin at multiples of this in file systems and tar archives.
BLOCK_BYTES: Final = 512
# Longest secret that a pattern needs to see as a whole.
LENGTH_MAX: Final = PAGE_BYTES
# Places within blocks that are tested for a key, in one given path. Each test takes a hash, and
# one in 2^30 gives a false alarm, so that a disk image cannot be tested at every byte.
KEY_PLACES_MAX: Final = 2**20
# Bytes of a key that equal an earlier one.
_REPEATS_MAX: Final = 9


@frozen
class Secret:
    """A secret at an offset. It never contains the secret itself."""

    offset: int
    what: str
    remedy: str


_REPLACE: Final = "remove it, and replace it if others had access"
_REMEDIES: Final = {
    "device key": "delete the state directory from what you ship; each device creates its own key",
    "authority key": "keep it with the operator only; if others had access, create a new cluster",
    "cluster key": "keep it with the operator only; if others had access, create a new cluster",
    "join file": "delete it; the device needs it only once",
    "invitation": "remove it; if it is open, run `gossipfl cluster invite --withdraw NUMBER`",
    "metrics token": "remove it; if others had access, delete ~/.gossipfl/metrics-token",
    "transfer file": "delete it once the other gateway has imported it",
    "enrolment code": "remove it; if others had access, run `gossipfl gateway enrol` again",
    "keys of a microcontroller": "delete this state; if others had access, run `gossipfl gateway "
    "rotate`",
}


def secret(offset: int, what: str) -> Secret:
    """With the remedy for this kind."""
    return Secret(offset, what, _REMEDIES.get(what, _REPLACE))


# Each pattern begins with fixed bytes, because `re` then searches 10 times faster. So what comes
# before them is in a lookbehind.
_SEALED: Final = re.compile(rb"GFL(JOIN|MOVE)1([\s\S]{32})")
_CODE: Final = re.compile(
    rb"-(?<=[a-z2-7]{5}-)(?<![\w-][a-z2-7]{5}-)(?:[a-z2-7]{5}-){4}[aeimquy4](?![\w-])"
)
_GROUP: Final = 5
# `Keyring.encode`: id, epoch and key in msgpack.
_KEYRING: Final = re.compile(rb"\xc4\x04(?<=[\x95\x96]\xc4\x04)[\s\S]{4}[\0-\x7f]\xc4\x20")
_FLASH: Final = re.compile(rb"GF[LM]1")
# Type of the record with the key, and the bytes up to its end.
_IDENTITY: Final = 1
_IDENTITY_BYTES: Final = 128
# Programs with a TLS library contain the first line without a key.
_PEM: Final = re.compile(
    rb"-----BEGIN (?:[A-Z]{1,20} ){0,3}PRIVATE KEY-----[\s\\nr\"']{1,12}[A-Za-z0-9+/=]{40}"
)
_TOKENS: Final = {
    # These digits hold the whole secret, whatever follows them.
    "invitation": re.compile(rb"gfli1-[a-z2-7]{52}"),
    "metrics token": re.compile(rb"gflm1-[\w-]{43}"),
    "secret options": re.compile(rb'GOSSIPFL_SECRET_ARGUMENTS="[\w%/-]'),  # of a service
    "access key of AWS": re.compile(rb"AKIA(?<![A-Z0-9]AKIA)[A-Z2-7]{16}(?![A-Z0-9])"),
    "token of GitHub": re.compile(rb"gh[opsu]_[A-Za-z0-9]{36}|github_pat_\w{60}"),
    "token of GitLab": re.compile(rb"glpat-[\w-]{20}"),
    "key of Google": re.compile(rb"AIza[\w-]{35}(?![\w-])"),
    "token of Slack": re.compile(rb"xox[abpr]-\d{8,}-[\w-]{10}"),
    # Home Assistant's long-lived tokens have this form.
    "JSON web token": re.compile(rb"eyJ[\w-]{10,400}\.eyJ[\w-]{10,2000}\.[\w-]{20}"),
}
# All repetitions have a limit, so that no file takes quadratic time.
_SETTING: Final = re.compile(
    rb"""(?:^|[{,])[ \t"'-]{0,40}"""
    rb"""(?P<name>[\w.-]{0,40}(?:%b))["']?"""
    rb"""[ \t]{0,20}[:=][ \t]{0,20}"""
    rb"""(?P<value>"[^"\r\n]{6,400}"|'[^'\r\n]{6,400}'|[^\s"'#,;]{6,400})""" % IN_FILES,
    re.IGNORECASE | re.MULTILINE,
)
# References to a secret elsewhere, examples, and versions of packages such as `auth-token`.
_HARMLESS: Final = re.compile(
    rb"""["']?(?:[!$<{%/~]|.*(?:example|change.?me|your|xxx|\*\*\*|\.\.\.)"""
    rb"""|(?:true|false|null|none)\b|[\^>=]{0,2}\d+\.\d+\.\d+)""",
    re.IGNORECASE,
)
# How formats begin that hide their content from a search of the bytes.
PACKED: Final = re.compile(
    rb"\x1f\x8b\x08[\0-\x1f]|BZh\d1AY|\xfd7zXZ\0|\x1f\x9d\x90|\x89LZO"  # gzip, bzip2, xz, .Z, lzop
    rb"|\x28\xb5\x2f\xfd|P\*M\x18|\x04\x22M\x18|\x02!L\x18"  # Zstandard, LZ4
    rb"|LZIP\x01|\]\0\0..\xff{8}|7z\xbc\xaf|Rar!\x1a|MSCF\0"  # lzip, LZMA, 7z, RAR, CAB
    rb"|PK\x03\x04|.{257}ustar[\0 ]|07070[12][\dA-Fa-f]{104}"  # ZIP, tar, cpio
    rb"|!<arch>\ndebian|\xed\xab\xee\xdb|PACK\0\0\0[\x02\x03]|# v\d git bundle"  # deb, RPM, Git
    rb"|hsqs..\0\0|\x45\x3d\xcd\x28|\xe2\xe1\xf5\xe0"  # SquashFS, cramfs, EROFS
    rb"|UBI#\x01|\x31\x18\x10\x06|\x85\x19(?:\x03\x20|\x01\xe0)"  # UBI, UBIFS, JFFS2
    rb"|\x27\x05\x19\x56|\x3a\xff\x26\xed|QFI\xfb|KDMV.\0"  # U-Boot, Android, QEMU, VMware
    # Spelt so that this file does not look encrypted to its own scan.
    rb"|LUKS\xba\xbe|Salted_{2}|age[-]encryption|-{5}BEGIN PGP MESSAGE",
    re.DOTALL,
)
ZIP_END: Final = b"PK\5\6"
ZIP_END_BYTES: Final = 22
# An entry in the directory of a ZIP archive, with the lengths of its name, extras and comment.
_ZIP_ENTRY: Final = re.compile(rb"PK\x01\x02.{24}(.{6}).{12}", re.DOTALL)
_DECOMPRESSORS: Final[dict[bytes, Any]] = {
    rb"\x1f\x8b\x08": lambda: zlib.decompressobj(wbits=31),
    rb"BZh\d1AY": bz2.BZ2Decompressor,
    rb"\xfd7zXZ\0": lzma.LZMADecompressor,
    rb"\x28\xb5\x2f\xfd": zstd.ZstdDecompressor,
}
# A trial needs a whole block of bzip2. Data with more signatures in a piece counts as packed.
_TRIAL_BYTES: Final = 2**20
_TRIALS_MAX: Final = 256


def find_packed(piece: bytes, *, is_last: bool) -> Iterator[int]:
    """Offsets of packed or encrypted data.

    A signature suffices where a file can begin. Elsewhere, programs and random data have them too.
    """
    yield from (at for at in range(0, len(piece), BLOCK_BYTES) if PACKED.match(piece, at))
    for found in _ZIP_ENTRY.finditer(piece):
        following = found.end() + sum(struct.unpack("<3H", found[1]))
        if piece.startswith((b"PK\1\2", b"PK\6\6", ZIP_END), following):
            yield found.start()
    for signature, decompressor in _DECOMPRESSORS.items():
        for count, found in enumerate(re.finditer(signature, piece)):
            trial = piece[found.start() : found.start() + _TRIAL_BYTES]
            is_cut = not is_last and len(trial) < _TRIAL_BYTES
            with suppress(zlib.error, OSError, lzma.LZMAError, zstd.ZstdError):
                if count >= _TRIALS_MAX or decompressor().decompress(trial, PAGE_BYTES) or is_cut:
                    yield found.start()


def key_places(piece: bytes) -> list[int]:
    """The offsets within blocks at which 32 bytes look random. Misses one key in a million."""
    if len(piece) < SECRET_BYTES or piece.isascii():
        return []
    content = np.frombuffer(piece, np.uint8)
    count = len(content) - SECRET_BYTES + 1
    is_repeated = np.zeros(len(content), np.bool_)
    repeats = np.zeros(count, np.uint8)
    for place in range(1, SECRET_BYTES):
        is_repeated[place:] |= content[place:] == content[:-place]
        repeats += is_repeated[place : place + count].view(np.uint8)
    places = np.flatnonzero(repeats <= _REPEATS_MAX)[:KEY_PLACES_MAX]
    return list(places[places % BLOCK_BYTES > 0].tolist())


def find_secrets(
    piece: bytes, places: Sequence[int] = (), *, is_settings: bool = False
) -> Iterator[Secret]:
    """The secrets in a piece of a file that begins at a multiple of PAGE_BYTES.

    places: where to test for a key, besides the beginnings of blocks.
    is_settings: whether to look at names such as `password` too.
    """
    yield from _find_own(piece, places)
    for found in _PEM.finditer(piece):
        yield secret(found.start(), "private key")
    for what, pattern in _TOKENS.items():
        for found in pattern.finditer(piece):
            yield secret(found.start(), what)
    if is_settings:
        for found in _SETTING.finditer(piece):
            if not _HARMLESS.match(found["value"]):
                name = found["name"].decode("ascii", "replace")
                yield secret(found.start("name"), f"value of {name}")


def _find_own(piece: bytes, places: Sequence[int]) -> Iterator[Secret]:
    """Secrets of gossipfl and of its microcontrollers."""
    for found in _SEALED.finditer(piece):
        if looks_random(found[2]):
            what = "join file" if found[1] == b"JOIN" else "transfer file"
            yield secret(found.start(), what)
    for found in _CODE.finditer(piece):
        start = found.start() - _GROUP
        if _is_code(piece[start : found.end()]):
            yield secret(start, "enrolment code")
    for found in _KEYRING.finditer(piece):
        yield secret(found.start() - 1, "keys of a microcontroller")
    for found in _FLASH.finditer(piece):
        if _has_identity(piece[found.start() : found.start() + _IDENTITY_BYTES]):
            yield secret(found.start(), "keys of a microcontroller")
    for start in (*range(0, len(piece) - SECRET_BYTES + 1, BLOCK_BYTES), *places):
        kind = kind_of(piece[start : start + SECRET_BYTES])
        if kind is not None:
            yield secret(start, kind)
    for start in range(0, len(piece) - PAGE_BYTES + 1, PAGE_BYTES):
        for offset, name in find_in_page(piece[start : start + PAGE_BYTES]):
            yield secret(start + offset, f"{name} in the storage of an ESP32")


def looks_random(content: bytes) -> bool:
    """Whether 32 bytes can be a key or ciphertext. Wrong for one key in a million."""
    return len(set(content)) >= 20 and 4 <= sum(byte > 127 for byte in content) <= 28


def _is_code(text: bytes) -> bool:
    try:
        code = read_code(text.decode())
    except ConfigError:
        return False
    # Examples in documents and tests consist of equal or of counted bytes.
    return len({after - before for before, after in pairwise(code)}) > 1


def _has_identity(state: bytes) -> bool:
    """Whether a device's stored state begins with its key.

    The C library pads records to words of flash memory, and has shorter heads than the MicroPython
    library.
    """
    for start in (8, 16, 32):
        for layout in ("<I", "<BI"):
            size = struct.calcsize(layout)
            head = state[start : start + size]
            if len(head) < size or head[0] != _IDENTITY:
                continue
            length = int.from_bytes(head[1:], "little")
            end = start + size + length
            if zlib.crc32(state[start:end]).to_bytes(4, "little") == state[end : end + 4]:
                return True
    return False
