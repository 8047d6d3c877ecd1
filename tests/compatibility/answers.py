"""Keys of what the importable gossipfl prints as JSON, and of what its running nodes answer."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from attrs import frozen

from tests.compatibility.nodes import HERE, LOCAL, Running, ask, call, running, unpack
from tests.equipment.archives import extract
from tests.equipment.mosquitto import free_port

CLASSES = ("--data", "data/kitchen.csv", "--target", "activity", "--hidden", "8")
VALUES = ("--data", "data/values.csv", "--target", "ax", "--linear", "--learning-rate", "0.01")
ANOMALIES = ("--data", "third/data/pump.csv", "--anomalies")
FORECASTS = ("--data", "third/data/home.csv", "--target", "power", "--ahead", "24")
WINDOWS = ("--model", "fourth/sound.model")
TASK = ("--state", "fourth/shed", "--task", "power")
SHORT = ("--rounds", "3")
# In this order, in a copy of the stored state; only what these name is opened or connected to.
COMMANDS = {
    "train": ("train", *CLASSES, *SHORT, "--test", "data/held.csv", "--json"),
    "train, values": ("train", *VALUES, *SHORT, "--output", "values.model", "--json"),
    "evaluate": ("evaluate", "data/held.csv", "--model", "plain.model", "--json"),
    "evaluate, values": ("evaluate", "data/values.csv", "--model", "values.model", "--json"),
    "predict": ("predict", "data/five.csv", "--model", "plain.model", "--top", "2", "--json"),
    "predict, values": ("predict", "data/values.csv", "--model", "values.model", "--json"),
    "data show": ("data", "show", "data/kitchen.csv", "--json"),
    "data show, target": ("data", "show", "data/values.csv", "--target", "ax", "--json"),
    "journal": ("journal", "--state", "second/kitchen", "--days", "10000", "--json"),
    "audit": ("audit", "--state", "second/kitchen", "--json"),
    "scan": ("scan", "joins", "--json"),
    "simulate": ("simulate", "3", *CLASSES, *SHORT, "--json", "-"),
    "doctor": ("doctor", "--state", "spare", "--no-mdns", "--listen", "127.0.0.1:0", "--json"),
    "train, anomalies": ("train", *ANOMALIES, *SHORT, "--json"),
    "train, forecasts": ("train", *FORECASTS, *SHORT, "--json"),
    "simulate, anomalies": ("simulate", "2", *ANOMALIES, *SHORT, "--json", "-"),
    "simulate, forecasts": ("simulate", "2", *FORECASTS, *SHORT, "--json", "-"),
    "evaluate, task": ("evaluate", "fourth/shed/recording", *TASK, "--json"),
    "predict, whole recordings": ("predict", "fourth/data/worn.wav", *WINDOWS, "--whole", "--json"),
    "simulate, groups": ("simulate", "3", *CLASSES, *SHORT, "--secure-aggregation", "--json", "-"),
    "compare": ("compare", "sixth/data/dryers", "--target", "energy", *SHORT, "--json"),
    "replay": ("replay", "third/data/pump.csv", "--history-days", "1", "--json"),
    "swarm": ("swarm", "2", *CLASSES, *SHORT, "--interval-s", "0.1", "--json", "-"),
}


@frozen
class Mesh:
    """Processes that go on from the stored state; `device` is firmware of the release."""

    folder: Path
    attic: Running
    kitchen: Running
    garage: Running
    gateway: Running
    device: Running | None

    def status(self, name: str) -> dict[str, Any] | None:
        """What a node answers; None while it does not."""
        return ask(self.folder / name)


@contextmanager
def mesh(folder: Path, *, with_device: bool) -> Iterator[Mesh]:
    """A seed, two devices that know its address, and a gateway, all on 127.0.0.1."""
    seed, wire = f"127.0.0.1:{free_port()}", free_port()
    node = ("--listen", "127.0.0.1:0", *LOCAL, "--peer", seed)
    with ExitStack() as stack:

        def start(*arguments: str, program: str | None = None) -> Running:
            return stack.enter_context(running(folder, *arguments, program=program))

        attic = start("seed", "--state", "attic", "--listen", seed, *LOCAL)
        kitchen = start("node", "--state", "kitchen", "--data", "data/kitchen.csv", *node)
        garage = start("node", "--state", "garage", "--data", "data/garage.csv", *node)
        udp = ("--udp", f"127.0.0.1:{wire}", "--listen", "127.0.0.1:0")
        gateway = start("gateway", "run", "--state", "gateway", *udp, *LOCAL)
        device = None
        if with_device:
            gateway.until(lambda: ask(folder / "gateway"))
            device = start("127.0.0.1", str(wire), "lamp.flash", program="./device")
        yield Mesh(folder, attic, kitchen, garage, gateway, device)


def keys(value: Any) -> Any:
    """The keys of maps, at every depth; a list has those of its first entry.

    Counts of events are not told apart: they depend on what happened.
    """
    if isinstance(value, dict):
        return {key: None if key == "events" else keys(each) for key, each in value.items()}
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return [keys(value[0])]
    return None


def printed(folder: Path, *arguments: str) -> Any:
    """The first JSON value that a command prints; doctor exits with status 1 for what it found."""
    return keys(json.JSONDecoder().raw_decode(call(folder, *arguments))[0])


def unpack_for_commands(folder: Path) -> Path:
    """All state that COMMANDS name."""
    extract((HERE / "sixth.tar.xz").read_bytes(), folder)
    return unpack(folder)


def answers() -> dict[str, Any]:
    """Name of a command or of a question to a node -> keys."""
    with TemporaryDirectory(prefix="gossipfl-") as place:
        folder = unpack_for_commands(Path(place))
        found = {name: printed(folder, *arguments) for name, arguments in COMMANDS.items()}
        with mesh(folder, with_device=False) as nodes:
            return found | asked(nodes)


def asked(nodes: Mesh) -> dict[str, Any]:
    """What nodes answer once they have neighbours."""

    def linked(name: str) -> dict[str, Any] | None:
        answer = nodes.status(name)
        return answer if answer and answer["neighbours"] and answer["exchanges"] else None

    def timed() -> dict[str, Any] | None:
        answer = linked("kitchen")
        return answer if answer and answer["exchange"]["samples"] else None

    def serving() -> dict[str, Any] | None:
        """A gateway answers before it has opened its devices."""
        answer = nodes.status("gateway")
        return answer if answer and answer["devices"] else None

    found = {
        "status of a node": nodes.kitchen.until(timed),
        "status of a seed": nodes.attic.until(lambda: linked("attic")),
        "status of a gateway": nodes.gateway.until(serving),
        "model": ask(nodes.folder / "kitchen", "model"),
        "latencies": ask(nodes.folder / "kitchen", "latencies"),
    }
    release = printed(nodes.folder, "release", "status", "--state", "kitchen", "--json")
    return {name: keys(answer) for name, answer in found.items()} | {"release status": release}
