"""Keeps a picture of each event and label of the machines with a camera, and of nothing else."""

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import trio
from attrs import frozen

from gossipfl.errors import ConfigError, StateError
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.own_fleet import ShownNode
from gossipfl.monitoring.pictures.evidence import Evidence, choose_evidence
from gossipfl.monitoring.pictures.store import PictureStore, Place, camera_id
from gossipfl.sources.live.viewfinder import Region, Shot, Viewfinder
from gossipfl.tasks.teaching.labels import NORMAL

if TYPE_CHECKING:
    from gossipfl.sources.live.framing import Framing

# Seconds between two looks for new events, and after the disk has refused a picture.
LOOK_S = 2.0
RETRY_S = 60.0
# Seconds for which a picture outlives its event or label. A withdrawal can be undone, and a
# starting node does not know its events yet.
GRACE_S: Final = 600.0
# Rows before an event whose pictures are not taken as usual, because it may have begun in them.
ONSET_ROWS: Final = 2
NEW_REGION: Final = (
    "The camera now reads {}. If the device reports that as unusual, call it normal. Words that "
    "were taught before may not fit the new view: name their next events again"
)


@frozen
class Stretch:
    """Unix times of an event or a label, from the beginning of its first row."""

    after_s: float
    until_s: float
    word: str = ""

    def has(self, time_s: float, before_s: float = 0.0) -> bool:
        return self.after_s - before_s < time_s <= self.until_s


@frozen
class Camera:
    machine: Machine
    name: str
    viewfinder: Viewfinder
    framing: "Framing"

    @property
    def id(self) -> str:
        return camera_id(self.machine.context.machine, self.name)

    @property
    def row_s(self) -> float:
        recorder = self.machine.context.job.recorder
        assert recorder is not None
        return recorder.row_s


class Album:
    """problem: why no pictures are kept, or ""."""

    def __init__(self, node: ShownNode) -> None:
        self._node = node
        self._run_blocking = node.context.run_blocking
        config = node.context.config
        self._store = PictureStore(config.state, config.pictures_mb * 1e6)
        self._is_on = config.pictures_mb > 0
        self.problem = "" if self._is_on else "Pictures of events are switched off."
        self._cameras = [
            Camera(machine, name, viewfinder, framing)
            for machine in node.machines.values()
            if (framing := machine.framing) is not None
            for name, viewfinder in framing.cameras.items()
        ]
        self._stretches: dict[str, Sequence[Stretch]] = {}  # by `Camera.id`
        self._needless_s: dict[Place, float] = {}  # since when
        # Also pictures that were deleted for room, which would otherwise be taken again and again.
        self._taken: set[Place] = set()
        self._drawing = trio.Lock()

    def cameras(self, machine: str) -> list[Camera]:
        """Those of the machine with this name on the page."""
        found = self._node.machines.titled(machine)
        return [each for each in self._cameras if each.machine is found]

    def kept(self, camera: Camera) -> list[int]:
        """Unix times of its pictures in milliseconds, ascending."""
        own = camera.id
        return sorted(each.time_ms for each in self._store.sizes if each.camera == own)

    async def read(self, camera: Camera, time_ms: int | None) -> Evidence | None:
        """A kept picture, or without a time the newest one."""
        if time_ms is None:
            return next(map(Evidence, camera.viewfinder.shots[-1:]), None)
        place = Place(time_ms, camera.id)
        if place not in self._store.sizes:
            return None
        found: Evidence | None = await self._run_blocking(self._store.read, place)
        return found

    async def frame(self, camera: Camera, region: Region | None) -> str:
        """Sets the region of interest. Returns a sentence. Raises ConfigError."""
        own = camera.viewfinder
        context = camera.machine.context
        async with self._drawing:
            before = own.region, own.changed_s
            if region == own.region:
                return "The region stays as it is"
            own.region, own.changed_s = region, context.environment.wall_clock()
            try:
                for each in self._cameras:  # machines can share the camera
                    await self._run_blocking(each.framing.save)
            except StateError as error:
                own.region, own.changed_s = before
                raise ConfigError(f"The region stays as it was: {error}") from None
        part = "the whole picture" if region is None else "a new region"
        context.observer.emit("camera.framed", camera=camera.name, part=part)
        return NEW_REGION.format(part)

    async def run(self) -> None:
        """Until cancelled."""
        while self._is_on:
            for camera in self._cameras:
                self._stretches[camera.id] = await self._find_stretches(camera)
            try:
                for camera in self._cameras:
                    await self._keep(camera)
            except StateError as error:
                self.problem = f"Pictures of events are not kept: {error}."
                await trio.sleep(RETRY_S)
            await self._forget()
            await trio.sleep(LOOK_S)

    async def _find_stretches(self, camera: Camera) -> list[Stretch]:
        machine = camera.machine
        teaching = self._node.teaching
        row_s = camera.row_s
        events = [*machine.episodes(), *teaching.recognised(machine.name)]
        times = [(each.since_s, each.until_s) for each in events]
        times += [x for y in (machine.alarms.limits if machine.alarms else ()) for x in y.alarms]
        return [
            *(Stretch(since_s - row_s, until_s or math.inf) for since_s, until_s in times),
            *(
                Stretch(x.since_s - row_s, x.until_s, x.word)
                for x in await teaching.labels(machine.name)
            ),
        ]

    async def _keep(self, camera: Camera) -> None:
        shots = camera.viewfinder.shots
        stretches = self._stretches[camera.id]
        oldest_s = shots[0].time_s if shots else math.inf
        for stretch in (each for each in stretches if each.until_s >= oldest_s):
            during = [each for each in shots if stretch.has(each.time_s)]
            own = camera.id
            known = (x for x in (*self._store.sizes, *self._taken) if x.camera == own)
            if not during or any(stretch.has(each.time_ms / 1000) for each in known):
                continue
            usual = _usual(shots, stretch, stretches, ONSET_ROWS * camera.row_s)
            evidence = await self._run_blocking(choose_evidence, during, usual)
            place = Place(_within_ms(evidence.shot.time_s, stretch), own)
            await self._run_blocking(self._store.add, place, evidence, self._is_labelled)
            self._taken.add(place)
            self.problem = ""

    async def _forget(self) -> None:
        now_s = trio.current_time()
        places = {*self._store.sizes, *self._taken}
        needless = (each for each in places if not self._around(each))
        self._needless_s = {each: self._needless_s.get(each, now_s) for each in needless}
        if due := {x for x, since_s in self._needless_s.items() if now_s - since_s >= GRACE_S}:
            self._taken -= due
            await self._run_blocking(self._store.remove, due)
        if self._store.is_overfull:  # the limit was lowered
            await self._run_blocking(self._store.trim, self._is_labelled)

    def _around(self, place: Place) -> list[Stretch]:
        return [x for x in self._stretches.get(place.camera, ()) if x.has(place.time_ms / 1000)]

    def _is_labelled(self, place: Place) -> bool:
        return any(each.word for each in self._around(place))


def _usual(
    shots: Sequence[Shot], own: Stretch, stretches: Sequence[Stretch], onset_s: float
) -> list[Shot]:
    """The pictures without any event or fault: those before this one, or else those after it."""
    unusual = [own, *(each for each in stretches if each.word != NORMAL)]
    found = [x for x in shots if not any(each.has(x.time_s, onset_s) for each in unusual)]
    return [each for each in found if each.time_s < own.after_s] or found


def _within_ms(time_s: float, stretch: Stretch) -> int:
    """Rounded so that it stays in the stretch."""
    time_ms = math.floor(1000 * time_s)
    return time_ms if stretch.has(time_ms / 1000) else time_ms + 1
