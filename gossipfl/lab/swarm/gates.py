"""The demonstration `cameras`: a gate is named on one device, and recognised on another.

The drawn days pass in time-lapse. The nodes read their pictures from folders, as those of a camera.
"""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final
from urllib.parse import quote

import attrs
import numpy as np
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.cells.machines import front_end_column
from gossipfl.data.datasets.cameras import OPEN, Camera, draw_gate
from gossipfl.data.pictures.decoding import Picture, load_pillow
from gossipfl.fleet.view import DeviceView
from gossipfl.lab.swarm.swarm import Swarm
from gossipfl.lab.swarm.watched import Demonstration, Show, ShowSource, record_rows, wait_for
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.day import Day, Line
from gossipfl.tasks.draft_options import split
from gossipfl.tasks.teaching.baseline import HISTORY_ROWS_MIN

TEACHER = "gate1"
PUPIL = "gate2"
DEVICES: Final = {"pi1": TEACHER, "pi2": PUPIL}
# Seconds between two pictures, and between two rows.
PICTURE_S = 0.5
ROW_S = 1.0
# While time passes, this number of drawn hours takes STEP_S seconds.
STEP_H = 0.25
STEP_S = 0.25
# Hours since the first drawn midnight.
MORNING = 10.0
AFTERNOON = 15.0
MIDNIGHT = 24.0
# After the story, the pupil's gate is open at these hours of each second day.
LATER: Final = (12, 24)
HISTORY_ROWS: Final = HISTORY_ROWS_MIN + 40
# Seconds for which the teacher's gate is closed, and then open.
CLOSED_S = 5.0
OPEN_S = 12.0
PACE: Final = ("--row-s", str(ROW_S), "--folder-interval-s", "1", "--interval-s", "5")
BY_DAY: Final = f"pi2 has recognised it at {PUPIL} by day. The gate closes, and night falls."
BY_NIGHT: Final = (
    f"After one label on pi1, pi2 has recognised the open {PUPIL} by day and by night, and no "
    "picture has left a device."
)


class Gate:
    """A drawn gate, and its camera, which saves each picture in a folder."""

    def __init__(self, site: int, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._views = draw_gate(site, is_open=False), draw_gate(site, is_open=True)
        self._camera = Camera(site)
        self._folder = folder
        self.address = f"camera://{quote(str(folder.absolute()))}?every={PICTURE_S:g}"
        self.is_open = False

    def picture(self, hour: float) -> Picture:
        return self._camera.take(self._views[self.is_open], hour)

    def save(self, hour: float) -> None:
        unfinished = self._folder / ".next.jpg"
        load_pillow().fromarray(self.picture(hour)).save(unfinished, quality=90)
        unfinished.replace(self._folder / "newest.jpg")

    def history(self, end_s: float) -> Iterator[Line]:
        """The rows that a node would have recorded until this Unix time, which is in MORNING."""
        scene = Scene(parse_source_address(self.address))
        for ago in range(HISTORY_ROWS, 0, -1):
            readings = scene.read(self.picture(MORNING - ago * STEP_H)).items()
            cells = {front_end_column("scene", Scene.version, x.name): f"{y}" for x, y in readings}
            yield end_s - ago * ROW_S, cells


class GatesDemonstration(Demonstration):
    """A pale gate on asphalt teaches a dark one on gravel. Each has a node with a page."""

    exercise = "The own page of pi2 shows the pictures."

    def __init__(self, directory: Path, seed: int, show: Show, show_source: ShowSource) -> None:
        """directory: empty.  seed: of the models. Raises ConfigError without the extra pictures."""
        readings = directory / "readings"
        self._gates = {x: Gate(site, readings / x) for site, x in enumerate(DEVICES.values(), 1)}
        self._hour = MORNING
        self._is_told = False
        history = {name: [*gate.history(time.time() // 1)] for name, gate in self._gates.items()}
        headings = [*history[TEACHER][0][1]]
        like = Day()
        like.merge(headings, history[TEACHER], replaces=False)
        (readings / "like.csv").write_bytes(like.encode())
        tasks = split({"anomalies": True, "seed": seed})
        (manifest,) = make_manifests("gates", tasks, readings / "like.csv", lambda _: None)
        swarm = Swarm(directory, attrs.evolve(manifest, show_predictions=True), [])
        pages = swarm.network.addresses(len(DEVICES))
        for (device, name), page in zip(DEVICES.items(), pages, strict=True):
            source = f"{self._gates[name].address}&machine={name}"
            swarm.members.append(swarm.admit(device, ["--page", page, "--data", source, *PACE]))
            record_rows(swarm.members[-1].home, headings, history[name], name)
        super().__init__(swarm, show, show_source)

    async def _equip(self, nursery: trio.Nursery) -> None:
        nursery.start_soon(self._film)

    async def _film(self) -> None:
        while True:
            if self._is_told:
                self._hour += STEP_H
                self._gates[PUPIL].is_open = LATER[0] <= self._hour % 48 < LATER[1]
            for gate in self._gates.values():
                gate.save(self._hour)
            await trio.sleep(STEP_S)

    async def _tell(self, viewer: Viewer) -> str:
        await wait_for(viewer, lambda gates: all(x in gates and gates[x].page for x in self._gates))
        pages = " and ".join(sorted(each.page for each in viewer.view().devices))
        self._show(viewer.view(), f"The devices show what their cameras see at {pages}")
        await self._teach(viewer)
        await self._open_pupil(viewer, AFTERNOON, "in the afternoon")
        self._show(viewer.view(), BY_DAY)
        self._gates[PUPIL].is_open = False
        await self._open_pupil(viewer, MIDNIGHT, "at midnight, in infrared")
        self._is_told = True
        return BY_NIGHT

    async def _teach(self, viewer: Viewer) -> None:
        await trio.sleep(CLOSED_S)
        gate = self._gates[TEACHER]
        since_s = time.time()
        gate.is_open = True
        self._show(viewer.view(), f"{TEACHER} opens in the morning.")
        await trio.sleep(OPEN_S)
        until_s = time.time()
        gate.is_open = False
        await trio.sleep(CLOSED_S)
        await viewer.links.labelling.label(TEACHER, OPEN, since_s, until_s)
        self._show(viewer.view(), f"The owner names what {TEACHER} had: {OPEN}.")

    async def _open_pupil(self, viewer: Viewer, hour: float, when: str) -> None:
        """Returns when the closed gate has had no word at this hour, and the open one has it."""
        for each in np.arange(self._hour, hour, STEP_H).tolist():
            self._hour = each + STEP_H
            await trio.sleep(STEP_S)
        await wait_for(viewer, lambda gates: gates[PUPIL].fault is None)
        self._gates[PUPIL].is_open = True
        self._show(viewer.view(), f"{PUPIL} opens {when}.")
        await wait_for(viewer, _only_pupil_is_open)


def _only_pupil_is_open(gates: dict[str, DeviceView]) -> bool:
    """A busy teacher can still show its gate as open, long after it has closed."""
    fault = gates[PUPIL].fault
    return fault is not None and fault.is_sure and gates[TEACHER].fault is None
