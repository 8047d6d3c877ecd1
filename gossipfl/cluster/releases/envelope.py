"""The file format of releases, with which the operator brings them to any node."""

from typing import Final

import msgpack

from gossipfl.cluster.releases.release import CONTENT_MAX
from gossipfl.errors import Untrusted
from gossipfl.protocol.wire.releases import RELEASE_MAX

MARK: Final = b"gossipfl release 1\n"
FILE_MAX: Final = len(MARK) + RELEASE_MAX + CONTENT_MAX + 16


def encode_file(signed: bytes, content: bytes) -> bytes:
    """The file with a signed release and its complete model."""
    return MARK + bytes(msgpack.packb((signed, content)))


def decode_file(file: bytes) -> tuple[bytes, bytes]:
    """The signed release and the model in a file. Nothing is verified yet.

    Raises Untrusted if the format is wrong.
    """
    try:
        if file.startswith(MARK) and len(file) <= FILE_MAX:
            signed, content = msgpack.unpackb(file[len(MARK) :])
            if isinstance(signed, bytes) and isinstance(content, bytes):
                return signed, content
    except ValueError, TypeError:
        pass
    raise Untrusted("this is not a release file; use the file that `gossipfl release` has written")
