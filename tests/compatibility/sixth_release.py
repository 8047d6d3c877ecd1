"""What the importable gossipfl makes of the clusters and own models that 0.6.0 stored."""

import json
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import attrs
import msgpack

from gossipfl.protocol.invitations.text import read_invitation, write_invitation
from tests.compatibility.fifth_release import first_event, status_when
from tests.compatibility.nodes import HERE, Running, running
from tests.compatibility.third_release import last_printed
from tests.equipment.archives import extract
from tests.equipment.mosquitto import free_port

# Where and when the nodes ran, and the address of the first one.
FORMER_HOME = "/tmp/sixth"
FORMER_TIME_S = 1_782_115_200
FORMER_ADDRESS = "127.0.0.1:24301"
FIRST = ".gossipfl/node"
CLUSTER = ".gossipfl/clusters/press1"
# Each is run with --json.
COMMANDS = (
    "predict data/press2.test.csv --model press2.model",
    "predict data/left.test.csv --model left.model",
    "predict data/left.test.csv --model left.shared.model",
    "predict data/left.test.csv --state left --shared",
)


def unpack(place: Path) -> Path:
    """Returns a copy of the state, as if it had been made here two hours ago, on a free port."""
    extract((HERE / "sixth.tar.xz").read_bytes(), place)
    folder = place.resolve() / "sixth"
    _move(folder, f"127.0.0.1:{free_port()}")
    _shift_invitations(folder / CLUSTER, time.time() - 7200 - FORMER_TIME_S)
    renew_stamp(folder / CLUSTER)
    return folder


def _move(folder: Path, address: str) -> None:
    for pattern in ("saved.toml", "inviter", "inviting", "own-cluster", "nodes/*"):
        for path in folder.rglob(pattern):
            content = path.read_bytes().replace(FORMER_HOME.encode(), bytes(folder))
            path.write_bytes(content.replace(FORMER_ADDRESS.encode(), address.encode()))
    for path in folder.rglob("format"):
        data, *rest = msgpack.unpackb(path.read_bytes())
        path.write_bytes(msgpack.packb([data.replace(FORMER_HOME, str(folder)), *rest]))
    for path in folder.glob("invitations/*"):
        invitation = attrs.evolve(read_invitation(path.read_text()), addresses=(address,))
        path.write_text(write_invitation(invitation))


def _shift_invitations(cluster: Path, shift_s: float) -> None:
    path = cluster / "invitations.json"
    content = json.loads(path.read_text())
    for invitation in content["invitations"]:
        invitation["issued_s"] += shift_s
        invitation["expires_s"] += shift_s
    path.write_text(json.dumps(content))


def renew_stamp(cluster: Path) -> None:
    """Otherwise the copy counts as a restored backup, which closes all invitations."""
    path = cluster / "members.json"
    content = json.loads(path.read_text())
    content["stamp"][1] = (cluster / "stamp").stat().st_ctime_ns
    path.write_text(json.dumps(content))


def measured(node: Running, state: Path) -> dict[str, Any]:
    """Waits for a status with a gain."""
    return status_when(node, state, lambda status: status.get("gain"))


def kept_by(node: Running, state: Path) -> dict[str, Any]:
    """Returns who a node is, and how far it had come."""
    status = status_when(node, state, lambda status: status.get("tasks"))
    rounds = first_event(node, "node.starting")["resumed_rounds"]
    return {key: status[key] for key in ("name", "cluster", "manifest")} | {"rounds": rounds}


def dryer(name: str) -> tuple[str, ...]:
    """Returns the arguments that resume a node of the cluster with `--like`."""
    return "node", "--state", name, "--data", f"data/dryers/{name}.csv", "--no-mdns"


def sixth_release() -> dict[str, Any]:
    """Maps each command and node to what the tests compare."""
    with TemporaryDirectory(prefix="gossipfl-") as place:
        folder = unpack(Path(place))
        frozen: dict[str, Any] = {command: last_printed(folder, command) for command in COMMANDS}
        for state in (FIRST, "press2"):
            with running(folder, "node", "--state", state) as node:
                frozen[state] = kept_by(node, folder / state)
        for name in ("left", "right"):
            options = "--listen", "127.0.0.1:0", "--events", "json"
            with running(folder, *dryer(name), *options) as node:
                frozen[name] = kept_by(node, folder / name)
        return frozen
