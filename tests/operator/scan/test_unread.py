"""A scan reads all of what it is given, or names what it has not read."""

import bz2
import gzip
import io
import lzma
import random
import tarfile
import zipfile
from compression import zstd
from pathlib import Path

import pytest

from gossipfl.operator.scan.files import DEPTH_MAX, Finding, Unreadable, scan
from gossipfl.protocol.security.marks import new_secret

KEY = new_secret("device key")
TEXT = b"all is well\n" * 100
COMPRESSORS = gzip.compress, bz2.compress, lzma.compress, zstd.compress


def tar(*contents: bytes) -> bytes:
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w") as archive:
        for number, content in enumerate(contents):
            member = tarfile.TarInfo(str(number))
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return file.getvalue()


def zipped(content: bytes, method: int = zipfile.ZIP_DEFLATED, comment: bytes = b"") -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", method) as archive:
        archive.writestr("a", content)
        archive.comment = comment
    return file.getvalue()


def nested(content: bytes, depth: int) -> bytes:
    return nested(zipped(content), depth - 1) if depth else content


def damaged(content: bytes) -> bytes:
    return content[:32] + b"\xff" * 8 + content[40:]


def encrypted(content: bytes) -> bytes:
    flags = content.index(b"PK\1\2") + 8
    return content[:flags] + b"\1" + content[flags + 1 :]


def kinds(path: Path, content: bytes | None = None, exclude=()) -> list[type]:
    if content is not None:
        path.write_bytes(content)
    return [type(each) for each in scan([path], exclude)]


READ = {
    "tar that ends with a zip": lambda x: tar(x, zipped(TEXT)),
    "tar.zst": lambda x: zstd.compress(tar(x, TEXT)),
    "zip in tar.gz": lambda x: gzip.compress(tar(zipped(x + TEXT), TEXT)),
    "tar.xz in zip": lambda x: zipped(lzma.compress(tar(x))),
    "compressed twice": lambda x: gzip.compress(bz2.compress(x)),
    "two streams": lambda x: lzma.compress(bytes(512)) + lzma.compress(x),
    "before a zip": lambda x: x + zipped(TEXT),
    "two zips": lambda x: zipped(x + TEXT) + zipped(TEXT),
    "comment of a zip": lambda x: zipped(TEXT, comment=x),
    "after a tar": lambda x: tar(TEXT) + x,
    "deep": lambda x: nested(x, DEPTH_MAX),
}
UNREAD = {
    "two tars": tar(TEXT) + tar(zipped(TEXT)),
    "after a zip": zipped(TEXT) + gzip.compress(TEXT),
    **{f"after {x.__module__}": x(TEXT) + KEY for x in COMPRESSORS},
    **{f"cut {x.__module__}": x(TEXT)[:-5] for x in COMPRESSORS},
    "cut tar": tar(TEXT)[:600],
    "cut zip": zipped(TEXT)[:-30],
    "damaged Zstandard in a zip": damaged(zipped(TEXT, zipfile.ZIP_ZSTANDARD)),
    "encrypted member": encrypted(zipped(TEXT)),
    "too deep": nested(TEXT, DEPTH_MAX + 2),
    "7z": b"7z\xbc\xaf\x27\x1c" + bytes(99),
    "LZ4 in a tar": tar(b"\x04\x22\x4d\x18" + bytes(99)),
    "SquashFS in a disk image": bytes(4096) + b"hsqs\7\0\0\0" + bytes(999),
    "gzip in a disk image": bytes(4096) + gzip.compress(TEXT),
    "program with a zip in a tar": tar(b"#!/bin/sh\n" + zipped(TEXT)),
}


@pytest.mark.parametrize("pack", READ.values(), ids=READ)
def test_all_parts_of_an_archive_are_read(tmp_path, pack):
    assert kinds(tmp_path / "file", pack(KEY)) == [Finding]
    assert kinds(tmp_path / "file", pack(TEXT)) == []


@pytest.mark.parametrize("content", UNREAD.values(), ids=UNREAD)
def test_what_cannot_be_unpacked_is_named(tmp_path, content):
    assert kinds(tmp_path / "file", content) == [Unreadable]


def test_a_damaged_member_does_not_hide_later_ones(tmp_path):
    content = tar(gzip.compress(TEXT)[:-9], KEY)
    assert kinds(tmp_path / "file", content) == [Unreadable, Finding]


def test_compressed_settings_are_settings(tmp_path):
    assert kinds(tmp_path / "wifi.yaml.gz", gzip.compress(b"psk: hunter22")) == [Finding]


def test_only_the_history_of_a_repository_is_left_unread(tmp_path):
    objects = [f".git/objects/{digit * 2}/{digit * 38}" for digit in "ab"]
    for name in (".git/key", *objects, "__pycache__/key"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(KEY)
    assert kinds(tmp_path) == [Finding, Unreadable, Finding]
    assert kinds(tmp_path, exclude=[".git"]) == [Finding]


def test_only_links_that_leave_the_folder_are_named(tmp_path):
    (tmp_path / "key").write_bytes(KEY)
    image = tmp_path / "image"
    (image / "usr").mkdir(parents=True)
    for name, target in {"near": "usr", "of_image": "/usr", "dead": "../none"}.items():
        (image / name).symlink_to(target)
    assert kinds(image) == []
    (image / "out").symlink_to("../key")
    assert kinds(image) == [Unreadable]


@pytest.mark.parametrize("offset", [1, 100, 511, 70_001])
def test_a_key_is_found_at_any_offset(tmp_path, offset):
    noise = random.Random(offset).randbytes
    assert kinds(tmp_path / "file", noise(offset) + KEY + noise(999)) == [Finding]
    assert kinds(tmp_path / "file", noise(offset + 999)) == []


def test_a_key_is_found_in_an_archive_that_follows_another_stream(tmp_path):
    content = gzip.compress(b"hello\n") + gzip.compress(tar(TEXT, KEY))
    assert kinds(tmp_path / "file", content) == [Finding]


@pytest.mark.parametrize("pack", [*COMPRESSORS, zipped])
@pytest.mark.parametrize("offset", [64, 2**16 - 40])
def test_packed_data_is_named_at_any_offset(tmp_path, monkeypatch, pack, offset):
    monkeypatch.setattr("gossipfl.operator.scan.files.PIECE_BYTES", 2**16)
    content = bytes(offset) + pack(TEXT) + bytes(70_000)
    assert kinds(tmp_path / "file", content) == [Unreadable]


@pytest.mark.parametrize(
    "signature", [b"\x1f\x8b\x08", b"BZh91AY&SY", b"\xfd7zXZ\0", b"\x28\xb5\x2f\xfd", b"PK\1\2"]
)
def test_a_signature_alone_is_no_packed_data(tmp_path, signature):
    for rest in (TEXT, bytes(999), random.Random(0).randbytes(999)):
        assert kinds(tmp_path / "program", bytes(7) + signature + rest) == []
