"""Reads files, folders and archives in pieces, and reports the secrets in them."""

import bz2
import gzip
import io
import lzma
import os
import re
import stat
import tarfile
import tempfile
import zipfile
from collections.abc import Callable, Iterator, Sequence
from compression import zstd
from contextlib import nullcontext
from fnmatch import fnmatch
from itertools import groupby
from pathlib import Path
from typing import IO, Any, Final

from attrs import frozen

from gossipfl.data.readers.npz_archive import DAMAGE
from gossipfl.errors import DataError
from gossipfl.operator.scan import patterns
from gossipfl.operator.scan.patterns import LENGTH_MAX, Secret, find_secrets, looks_random, secret
from gossipfl.protocol.security.marks import SECRET_BYTES
from gossipfl.runtime.state.settings_file import SECRETS

PIECE_BYTES: Final = 4 * 1024 * 1024
# Unpacked bytes of one archive. More is an error, because a small archive can contain petabytes.
UNPACKED_MAX: Final = 16 * 1024**3
DEPTH_MAX: Final = 8
# Bytes before a ZIP archive, as in a program that unpacks itself. They are searched in memory.
PREFIX_MAX: Final = 256 * 1024**2
# Findings in one file. More of them do not help.
FINDINGS_MAX: Final = 100
# Keys of gossipfl 0.1.0, older tokens and saved options have no mark, so their names decide.
_KEY_NAMES: Final = {f"{kind}.key": f"{kind} key" for kind in ("device", "authority", "cluster")}
_SECRET_NAMES: Final = {"metrics-token": "metrics token", SECRETS: "secret options"}
_SETTINGS: Final = frozenset({
    ".cfg", ".conf", ".env", ".ini", ".json", ".nmconnection", ".properties", ".toml", ".yaml",
    ".yml",
})  # fmt: skip
_GIT_OBJECTS: Final = re.compile(r".*objects(?=.pack.pack-|.[\da-f]{2}.[\da-f]{38})")
# By the first bytes of a compressed file.
_PACKED: Final[dict[bytes, Callable[..., Any]]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ\0": lzma.open,
    b"\x28\xb5\x2f\xfd": zstd.open,
}
_TAR: Final = b"ustar"
_TAR_OFFSET: Final = 257
_CONTROL: Final = bytes({*range(32)} - {*b"\t\n\f\r\x1b"})


@frozen
class Finding:
    """A secret in a file.

    file: the path; for members of archives with their name, as in `image.tar!etc/device.key`.
    place: the line of a text, else the offset in bytes.
    """

    file: str
    place: str
    what: str
    remedy: str


@frozen
class Unreadable:
    """A file that was not scanned completely."""

    file: str
    reason: str


def scan(paths: Sequence[Path], exclude: Sequence[str] = ()) -> Iterator[Finding | Unreadable]:
    """What is found in these files and folders, and all in them that was not read.

    exclude: patterns of paths to leave out, such as `tests/*`, relative to the folder.
    Raises DataError if a path does not exist.
    """
    for path in paths:
        # All objects of a Git repository give the same entry.
        yield from (each for each, _ in groupby(_scan_path(path, path, exclude, _Budget())))


def _scan_path(
    path: Path, top: Path, exclude: Sequence[str], budget: _Budget
) -> Iterator[Finding | Unreadable]:
    try:
        mode = path.stat(follow_symlinks=path == top).st_mode
        if stat.S_ISDIR(mode):
            for inner in sorted(path.iterdir()):
                if not any(fnmatch(str(inner.relative_to(top)), each) for each in exclude):
                    yield from _scan_path(inner, top, exclude, budget)
        elif stat.S_ISLNK(mode) and _leads_outside(path, top):
            yield Unreadable(str(path), "it is a link out of the folder; scan its target too")
        elif stat.S_ISREG(mode) or path == top:  # in a folder, pipes and devices store nothing
            budget.bytes_left = UNPACKED_MAX
            with _File(io.FileIO(path)) as file:
                yield from _scan_file(str(path), file, budget, 0)
    except OSError as error:
        if path == top and isinstance(error, FileNotFoundError):
            raise DataError(f"{path} does not exist") from None
        yield Unreadable(str(path), error.strerror or str(error))


def _leads_outside(link: Path, top: Path) -> bool:
    """In a mounted image, an absolute link means the image's own file."""
    is_in_image = os.path.lexists(f"{top}{link.readlink()}")
    return link.exists() and not is_in_image and not link.resolve().is_relative_to(top.resolve())


class _File(io.BufferedReader):
    """Notes its end, because bz2 and lzma ignore other data that follows theirs."""

    has_ended = False

    def read(self, size: int | None = -1) -> bytes:
        content = super().read(size)
        self.has_ended = not content
        return content


def _scan_file(
    name: str, file: _File, budget: _Budget, depth: int
) -> Iterator[Finding | Unreadable]:
    try:
        for inner, member in _members(name, file):
            content = io.BufferedReader(member)
            is_nested = member is not file and patterns.PACKED.match(content.peek())
            if history := _GIT_OBJECTS.match(inner):
                yield Unreadable(history[0], "it is Git's history; if you ship none, exclude .git")
            elif is_nested and depth < DEPTH_MAX:
                # Readers of archives seek, which is very slow in compressed data.
                with tempfile.TemporaryFile() as copy, _File(copy.raw) as copied:
                    while piece := content.read(PIECE_BYTES):
                        budget.take(copy.write(piece))
                    copy.seek(0)
                    yield from _scan_file(inner, copied, budget, depth + 1)
            else:
                yield from _scan_content(inner, content, budget)
            content.detach()
    except (*DAMAGE, OSError, tarfile.TarError) as error:
        yield Unreadable(name, getattr(error, "strerror", None) or str(error))


def _members(name: str, file: _File) -> Iterator[tuple[str, Any]]:
    """The names and contents of all parts of an archive, or else of the unpacked file itself."""
    head = file.read(_TAR_OFFSET + len(_TAR))
    unpack = next((each for magic, each in _PACKED.items() if head.startswith(magic)), None)
    # `is_zipfile` looks only at the end, which can be the last member of a tar archive.
    if not (unpack or head.endswith(_TAR)) and zipfile.is_zipfile(file):
        yield from _zip_members(name, file)
        return
    file.seek(0)
    with (unpack or nullcontext)(file) as unpacked:
        is_archive = unpacked.read(_TAR_OFFSET + len(_TAR)).endswith(_TAR)
        unpacked.seek(0)
        if is_archive:
            with tarfile.open(fileobj=unpacked, mode="r:") as archive:
                for member in (each for each in archive if not (each.islnk() or each.issym())):
                    if (content := archive.extractfile(member)) is not None:
                        yield f"{name}!{member.name}", content
            unpacked.seek(archive.offset)  # tarfile stops at the first block that is no header
        yield f"{name}!(end)" if is_archive else name, unpacked
    if unpack and not file.has_ended:
        raise ValueError("it was not read to its end; other data may follow the compressed data")


def _zip_members(name: str, file: _File) -> Iterator[tuple[str, Any]]:
    with zipfile.ZipFile(file) as zipped:
        for entry in zipped.infolist():
            with zipped.open(entry) as part:
                yield f"{name}!{entry.filename}", part
    before = min((each.header_offset for each in zipped.infolist()), default=zipped.start_dir)
    file.seek(0)
    yield name, io.BytesIO(file.read(min(before, PREFIX_MAX)) + zipped.comment)
    file.seek(-len(zipped.comment) - patterns.ZIP_END_BYTES, os.SEEK_END)
    if before > PREFIX_MAX or not file.read().startswith(patterns.ZIP_END):
        raise ValueError("it has other data beside the ZIP archive")


class _Budget:
    """Limits the bytes that are read from one file, and the tests for keys in one given path."""

    def __init__(self) -> None:
        self.bytes_left = UNPACKED_MAX
        self.places_left = patterns.KEY_PLACES_MAX

    def take(self, count: int) -> None:
        self.bytes_left -= count
        if self.bytes_left < 0:
            raise ValueError(f"only the first {UNPACKED_MAX >> 30} GiB were scanned")


def _scan_content(name: str, file: IO[bytes], budget: _Budget) -> Iterator[Finding | Unreadable]:
    """Reads pieces that overlap, so that a secret on their border is found once."""
    base = name.rpartition("!")[2].rpartition("/")[2].lower()
    base = re.sub(r"\.(gz|bz2|xz|zst)$", "", base)
    is_settings = base.startswith(".env") or os.path.splitext(base)[1] in _SETTINGS
    kept = b""
    start = 0
    lines = 0
    is_text = True
    found = 0
    packed = None
    while True:
        new = file.read(PIECE_BYTES)
        budget.take(len(new))
        piece = kept + new
        is_text = is_text and len(new.translate(None, _CONTROL)) == len(new)
        is_last = len(new) < PIECE_BYTES
        # Secrets in the overlap are reported in the piece that has more of their surroundings.
        begin = LENGTH_MAX if start else 0
        end = len(piece) if is_last else len(piece) - LENGTH_MAX
        places = patterns.key_places(piece)[: budget.places_left] if budget.places_left else []
        budget.places_left -= len(places)
        secrets = list(find_secrets(piece, places, is_settings=is_settings))
        if not start and is_last and not secrets:
            secrets = _by_name(base, piece)
        for each in sorted(secrets, key=lambda each: each.offset):
            if begin <= each.offset < end:
                line = lines + piece.count(b"\n", 0, each.offset) + 1
                place = f"line {line}" if is_text else f"offset {start + each.offset:#x}"
                yield Finding(name, place, each.what, each.remedy)
                found += 1
        offsets = patterns.find_packed(piece, is_last=is_last)
        if packed is None and (packed := next(offsets, None)) is not None:
            place = f"offset {start + packed:#x}"
            yield Unreadable(name, f"it is packed or encrypted at {place}; unpack or mount it")
        if is_last or found >= FINDINGS_MAX:
            return
        keep = 2 * LENGTH_MAX
        lines += piece.count(b"\n", 0, len(piece) - keep)
        start = start + len(piece) - keep
        kept = piece[-keep:]


def _by_name(name: str, content: bytes) -> list[Secret]:
    if name in _KEY_NAMES and len(content) == SECRET_BYTES and looks_random(content):
        return [secret(0, _KEY_NAMES[name])]
    return [secret(0, _SECRET_NAMES[name])] if name in _SECRET_NAMES and content else []
