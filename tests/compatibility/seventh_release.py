"""What the importable gossipfl makes of the backups, archives and answers that 0.7.0 stored."""

import re
from collections import defaultdict
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgpack

from tests.compatibility.nodes import HERE, Running, running
from tests.compatibility.sixth_release import kept_by, measured, renew_stamp
from tests.compatibility.third_release import last_printed
from tests.equipment.archives import extract
from tests.equipment.mosquitto import free_port

FORMER_HOME = "/home/user"
# Each device has a home folder, and its state directory there.
STATE = ".gossipfl/node"
ANSWERING = ("pump2", "mill2")
# Each is run with --json.
COMMANDS = (
    "predict files/pump.csv --model files/pump2.model",
    "predict files/pump.csv --model files/pump2.model --shared",
    "predict files/mill.csv --model files/mill2.model",
)


def unpack(place: Path) -> Path:
    folder = place.resolve() / "7"  # short enough for the path of a socket
    return unpack_homes("seventh.tar.xz", folder)


def unpack_homes(archive: str, folder: Path) -> Path:
    """Returns a copy of the state, as if it had been made here, on free ports."""
    extract((HERE / archive).read_bytes(), folder)
    addresses: dict[bytes, bytes] = defaultdict(lambda: b"127.0.0.1:%d" % free_port())
    for pattern in ("saved.toml", "inviter", "inviting", "own-cluster", "nodes/*", "contacts"):
        for path in folder.rglob(pattern):
            content = path.read_bytes().replace(FORMER_HOME.encode(), bytes(folder))
            path.write_bytes(re.sub(rb"127\.0\.0\.1:\d+", lambda old: addresses[old[0]], content))
    for path in folder.rglob("format"):
        data, *rest = msgpack.unpackb(path.read_bytes())
        path.write_bytes(msgpack.packb([data.replace(FORMER_HOME, str(folder)), *rest]))
    for path in folder.rglob("members.json"):
        renew_stamp(path.parent)
    return folder


def resumed_by(node: Running, home: Path) -> dict[str, Any]:
    """Returns the identity of a node, its progress, and its number of answered rows."""
    status = measured(node, home / STATE)
    return kept_by(node, home / STATE) | {
        "definition": status["definition"]["number"],
        "basis": status["gain"]["basis"],
        "answers": status["gain"]["rows"],
    }


def seventh_release() -> dict[str, Any]:
    """Maps each command and node to what the tests compare."""
    with TemporaryDirectory(prefix="gossipfl-") as place:
        folder = unpack(Path(place))
        frozen: dict[str, Any] = {command: last_printed(folder, command) for command in COMMANDS}
        for name in ANSWERING:
            with running(folder / name, "node") as node:
                frozen[name] = resumed_by(node, folder / name)
        return frozen
