"""What the importable gossipfl makes of the models, recordings and nodes that 0.5.0 stored."""

import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import msgpack

import gossipfl
from tests.compatibility.nodes import HERE, LOCAL, Running, ask, call, running
from tests.compatibility.third_release import UTC, last_printed
from tests.equipment.archives import extract

# Where the nodes ran. Their `format` files name the data by its path.
FORMER_HOME = "/home/user"
# Each is run with --json.
COMMANDS = (
    "predict data/tank.csv --model tank.model",
    "predict data/motor.csv --state bench",
    "predict south/recording --state west --task power",
)
RECORDINGS = (
    "cellar/recording",
    "dairy/recording/room1",
    "gate/recording",
    "hall/recording",
    "pond/recording",
    "south/recording",
)
PLUGIN_TASKS = ("decades", "compass", "capped", "grades")
PHOTOS = ("photos/good.png", "photos/scratched.png")
GOOD = "parts/good/3.png"
GROUP = ("north", "south", "west")
IN_GROUP = ("--data", "-", "--alarm", "power > 400", "--require", "secure-aggregation")
SOUND = "stdin://?front_end=bands&pcm=s16le&rate=4000"
CALIBRATED = ("--false-events", "0.3", "--role", "load=cause")
# Name -> the options with which it ran.
NODES = {
    "pump": ("--data", "data/pump.csv", *CALIBRATED, "--alarm", "unusual"),
    "cellar": ("--data", "-", "--row-s", "1", "--alarm", "air > 8"),
    "bed": ("--data", "stdin://", "--machine", "bed1,bed2", "--require", "privacy"),
    "hall": ("--data", SOUND, "--row-s", "1", "--alarm", "bands@v1.level > -30"),
    "study": ("--data", "data/room.csv"),
    "bench": ("--data", "data/motor.csv"),
    "stall": ("--numpy-client", "shop:Client"),
    "pond": ("--data", "pond://keeper@north:7/deep?every=0.2", "--row-s", "1"),
    **dict.fromkeys(GROUP, IN_GROUP),
}


@contextmanager
def opened(place: Path) -> Iterator[Path]:
    """Yields a copy of the state. Child processes can import its `packages`."""
    extract((HERE / "fifth.tar.xz").read_bytes(), place)
    folder = place.resolve() / "fifth"
    for path in folder.rglob("format*"):
        data, *rest = msgpack.unpackb(path.read_bytes())
        path.write_bytes(msgpack.packb([data.replace(FORMER_HOME, str(folder)), *rest]))
    packages = str(folder / "packages")
    paths = os.pathsep.join(filter(None, (packages, os.environ.get("PYTHONPATH"))))
    with mock.patch.dict(os.environ, PYTHONPATH=paths):
        yield folder


@contextmanager
def resumed(folder: Path, name: str, *options: str) -> Iterator[Running]:
    """Runs a node that continues from its state directory."""
    where = ("--state", name, "--listen", "127.0.0.1:0")
    with running(folder, "node", *where, *NODES[name], *LOCAL, *UTC, *options) as node:
        yield node


def first_event(node: Running, name: str) -> dict[str, Any]:
    """Waits for the first event of this name."""
    return node.until(lambda: next((x for x in node.events() if x["event"] == name), None))


def status_when(node: Running, state: Path, condition: Callable[[Any], object]) -> dict[str, Any]:
    """Waits for a status that meets the condition."""

    def fitting() -> dict[str, Any] | None:
        status = ask(state)
        return status if status and condition(status) else None

    return node.until(fitting)


def kept_by(node: Running, state: Path) -> dict[str, Any]:
    """Returns what a node has taken from its state: rounds, tasks, alarms and privacy terms."""
    first_event(node, "node.ready")
    status = status_when(node, state, lambda status: status["tasks"])
    privacy = status["privacy"] or {}
    return {
        "rounds": first_event(node, "node.starting")["resumed_rounds"],
        "tasks": sorted([task["name"], task["manifest"]] for task in status["tasks"]),
        "alarms": sorted([alarm["rule"], round(alarm["since_s"])] for alarm in status["alarms"]),
        "privacy": [privacy.get(key) for key in ("planned_steps", "promised_epsilon", "machines")],
    }


def cells(recording: Path) -> dict[str, str]:
    """Returns a digest of each column. Numbers count with six digits, whatever their type."""
    columns = dict(gossipfl.read(recording).columns)
    columns["time"] = columns["time"].astype("datetime64[s]")
    digests = {}
    for name, values in columns.items():
        texts = [f"{cell:.6g}" if type(cell) is float else str(cell) for cell in values.tolist()]
        digests[name] = hashlib.sha256(",".join(texts).encode()).hexdigest()[:16]
    return digests


def arrays(folder: Path) -> dict[str, Any]:
    """Returns the type and the values of each array of the app."""
    loaded = gossipfl.load_arrays(state=folder / "stall")
    return {name: [str(array.dtype), array.tolist()] for name, array in loaded.items()}


def pictures(folder: Path) -> dict[str, Any]:
    """Returns what the models behind the pretrained network say about two photos."""
    classifier = gossipfl.load(folder / "parts.model")
    node = gossipfl.load(state=folder / "belt")
    detector = gossipfl.load(folder / "good.model")
    photos = [folder / photo for photo in PHOTOS]
    return {
        "classifier": [str(classifier.predict(photo)[0]) for photo in photos],
        "node": [str(node.predict(photo)[0]) for photo in photos],
        "detector": [bool(detector.judge(x).unusual[0]) for x in (folder / GOOD, photos[1])],
    }


def plugin_prediction(folder: Path, task: str) -> Any:
    """Predicts in another process, so that the package of plug-ins stays out of this one."""
    command = ("predict", "data/pond.csv", "--model", f"{task}.model", "--json")
    output = subprocess.check_output([sys.executable, "-m", "gossipfl", *command], cwd=folder)
    return json.JSONDecoder().raw_decode(output.decode())[0]


def labels(folder: Path) -> Any:
    return json.loads(call(folder, "label", "--list", "--state", "gate", "--json"))


def fifth_release() -> dict[str, Any]:
    """Maps each command, recording, model and single node to what the tests compare."""
    with TemporaryDirectory(prefix="gossipfl-") as place, opened(Path(place)) as folder:
        frozen: dict[str, Any] = {command: last_printed(folder, command) for command in COMMANDS}
        frozen |= {recording: cells(folder / recording) for recording in RECORDINGS}
        frozen |= {task: plugin_prediction(folder, task) for task in PLUGIN_TASKS}
        frozen["arrays"] = arrays(folder)
        frozen["pictures"] = pictures(folder)
        frozen["labels"] = labels(folder)
        for name in NODES:
            with resumed(folder, name) as node:
                frozen[name] = kept_by(node, folder / name)
        return frozen
