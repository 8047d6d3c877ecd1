"""What demonstrations with a page share: a PLC, recordings, and a viewer of their nodes."""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import ClassVar, Final
from urllib.parse import quote

import trio

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.fleet.fleet import Steering
from gossipfl.fleet.view import DeviceView, FleetView
from gossipfl.lab.swarm.plc import Plc
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.server import ADDRESS, PageServer
from gossipfl.operator.viewer.opening import ViewerDevice, admit_itself, run_viewer
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.sources.live.day import Line
from gossipfl.sources.live.recording import Recording
from gossipfl.topologies.complete import Complete

# Seconds in which a demonstration must have come to its end.
PATIENCE_S: Final = 240.0
# Receives each change of the fleet, and what has just happened or an empty text.
Show = Callable[[FleetView, str], None]
# Receives the name of a machine, and the address at which its node reads it.
ShowSource = Callable[[str, str], None]


class Demonstration(ABC):
    """Simulated equipment, the nodes that read it, and a viewer with its page.

    is_recognised: whether the devices have recognised the fault. None before the end.
    exercise: what the user can try while the page stays.
    """

    exercise: ClassVar[str] = ""

    def __init__(self, swarm: Swarm, show: Show, show_source: ShowSource, *alarms: str) -> None:
        """swarm: with all its members.  alarms: rules of the viewer."""
        swarm.link_by_topology(Complete())
        warm_kernels(manifest=swarm.manifest)  # once, for all nodes
        self._swarm = swarm
        self._alarms = alarms
        self._show = show
        self._show_source = show_source
        self.is_recognised: bool | None = None

    @abstractmethod
    async def _equip(self, nursery: trio.Nursery) -> None:
        """Start what the nodes read. They start afterwards."""

    @abstractmethod
    async def _tell(self, viewer: Viewer) -> str:
        """Play the story. Returns its conclusion in one sentence, once the nodes have shown it."""

    async def run(self, stay_s: float) -> None:
        """Until some seconds after the fault was recognised, or until Ctrl-C."""
        state = self._swarm.directory / "viewer"
        admit_itself(state, self._swarm.operator)
        peers = tuple(self._swarm.addresses())
        config = NodeConfig(state=state, peer=peers, mdns=False, alarm=self._alarms)
        async with trio.open_nursery() as nursery:
            await self._equip(nursery)
            async with self._swarm.running():
                await run_viewer(ViewerDevice(config), None, partial(self._watch, stay_s))
            nursery.cancel_scope.cancel()

    async def _watch(self, stay_s: float, viewer: Viewer, _: Steering | None) -> None:
        async with trio.open_nursery() as nursery:
            try:
                page = await _serve_at(ADDRESS, nursery, viewer)
            except ConfigError:  # the usual port is taken
                page = await _serve_at("127.0.0.1:0", nursery, viewer)
            self._show(viewer.view(), f"Watch the machines at {page}")
            nursery.start_soon(self._follow, viewer)
            with trio.move_on_after(PATIENCE_S) as waiting:
                sentence = await self._tell(viewer)
            self.is_recognised = not waiting.cancelled_caught
            if self.is_recognised:
                if stay_s:
                    stays = f"The page stays for {stay_s / 60:.0f} minutes, or until Ctrl-C."
                    self._show(viewer.view(), f"{stays} {self.exercise}".strip())
                self._show(viewer.view(), sentence)
                await trio.sleep(stay_s)
            nursery.cancel_scope.cancel()

    async def _follow(self, viewer: Viewer) -> None:
        while True:
            await viewer.changed()
            self._show(viewer.view(), "")


class PlcDemonstration(Demonstration):
    """The nodes read a simulated PLC."""

    @abstractmethod
    async def _measure(self, plc: Plc) -> None:
        """Keep the registers up to date, until cancelled."""

    @abstractmethod
    def _connect(self, address: str) -> None:
        """Give the nodes their options.  address: of the PLC."""

    async def _equip(self, nursery: trio.Nursery) -> None:
        plc = Plc()
        self._connect(await nursery.start(plc.serve))
        nursery.start_soon(self._measure, plc)


def write_registers(
    path: Path, kind: str, units: Mapping[str, str], scales: Sequence[float]
) -> str:
    """Write the file that explains the registers. Returns the option of an address for it."""
    lines = (f"{name},{at},{kind},{scales[at]},{units[name]}\n" for at, name in enumerate(units))
    path.write_text("name,address,type,scale,unit\n" + "".join(lines), "utf-8")
    return f"registers={quote(str(path.absolute()))}"


def record_rows(state: Path, headings: Sequence[str], lines: list[Line], *machine: str) -> Path:
    """Put rows into a node's recording, as if it had run until now. Returns its folder."""
    recording = Recording(state, math.inf, *machine)
    try:
        recording.add(headings, lines, is_history=True)
        recording.save()
    finally:
        recording.release()
    return recording.card


async def wait_for(viewer: Viewer, holds: Callable[[dict[str, DeviceView]], object]) -> None:
    """Returns when the condition holds for the views of the machines, by their names."""
    while not holds({each.name: each for each in viewer.view().devices}):
        await viewer.changed()


async def _serve_at(address: str, nursery: trio.Nursery, viewer: Viewer) -> str:
    server = PageServer(address)
    routes = FleetRoutes(
        viewer, server.token, labelling=viewer.links.labelling, timeline=viewer.timeline
    ).routes()
    found: str = await nursery.start(server.serve, routes)
    return found
