"""The driver of all cameras: it takes a picture now and then, and reports its scene as readings."""

import math
import time
import zlib
from collections.abc import Collection, Mapping
from pkgutil import resolve_name
from typing import ClassVar, Final, NoReturn

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.addresses import Address
from gossipfl.data.cells.machines import front_end_column
from gossipfl.data.pictures.decoding import Picture, decode, load_pillow
from gossipfl.errors import ConfigError, DataError, PeerError, Unreachable, first_error
from gossipfl.sources.cameras.frames import PIXELS_MAX, Frames, Newest
from gossipfl.sources.cameras.query import check_query
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.driver import (
    COMMON_OPTIONS,
    Driver,
    Sensor,
    Sink,
    Value,
    choice_of,
    number_of,
)
from gossipfl.sources.live.viewfinder import REGION_MIN, Viewfinder, crop, parse_region

FRONT_END: Final = "scene"
EVERY_S = 5.0
EVERY_MIN_S = 0.1
EVERY_MAX_S = 3600.0
# Pixels of the region's longer side that are decoded, and the most for the whole picture.
SIDE = 640
SIDE_MAX = 1920
# Seconds between attempts to open the network, each of which can download its weights.
NETWORK_RETRY_S: Final = 120.0
# Pictures in a row that cannot be decoded before that is a fault. Cameras on Wi-Fi lose some.
DAMAGED_MAX: Final = 3
DAMAGED: Final = "the camera's pictures cannot be decoded"
# The protocols by their scheme, as modules and classes of this folder.
FRAMES: Final = {
    **dict.fromkeys(("http", "https"), "web:WebFrames"),
    **dict.fromkeys(("rtsp", "rtsps"), "ffmpeg:RtspFrames"),
    **dict.fromkeys(("mqtt", "mqtts"), "topic:TopicFrames"),
    "camera": "folder:FolderFrames",
}
DEVICE: Final = "ffmpeg:DeviceFrames"
Readings = Mapping[Sensor, Value]
# The warning for each fault. Its first clause is the reason for which the readings are missing.
FAULTS: Final = {
    "dark": "the camera is dark; add light, or switch its night vision on",
    "covered": "the camera is covered or blinded; clean it, and check what is in front of it",
    "frozen": "the camera's picture is frozen; restart the camera, and any server that relays it",
}
# Cells along the longer side, and their least side in pixels. Their means have little noise.
CELLS = 32
CELL_MIN = 8
# The share at the top and at the bottom where cameras print their name and the time.
OVERLAY: Final = 0.2
# Grey levels by which a cell with detail differs from its neighbours: at least, and in any noise.
DETAIL_MIN = 1.0
DETAIL_SURE = 4.0
# The share of cells with detail below which a fault begins, and above which it ends.
BLANK = 0.015
CLEAR = 0.025
DARK_LEVEL: Final = 40
# Sensors have noise, so pictures that are equal for this long are one picture.
FROZEN_S = 120.0
FROZEN_FRAMES = 5


class CameraDriver(Driver):
    options: ClassVar = {
        "front_end": f"{FRONT_END}, which only the address of a broker has to name.",
        "every": f"Seconds between the pictures that are read. Default: {EVERY_S:g}.",
        "region": "The part to read: left,top,right,bottom as shares, as in 0.25,0,1,0.5.",
        "faults": f"Faults to look for, separated by commas, or none. Default: {','.join(FAULTS)}.",
    }
    silence_remedy = "check that the camera still sends pictures"

    def __init__(self, address: Address) -> None:
        kind = _frames_class(address)
        own = {**self.options, **COMMON_OPTIONS}
        self.options = {**self.options, **kind.options}  # type: ignore[misc]
        if kind.has_query:
            check_query(address, [*own, *kind.options])
        super().__init__(evolve(address, options=()) if kind.has_query else address)
        self.address = address
        choice_of(address, "front_end", [FRONT_END])
        self._every_s = number_of(address, "every", EVERY_S, EVERY_MIN_S, EVERY_MAX_S)
        options = tuple(each for each in address.options if each[0] not in own)
        self._frames = kind(evolve(address, options=options), self._every_s)
        self.secret_variable = self._frames.secret_variable
        self.required_program = self._frames.required_program
        self.viewfinder: Viewfinder = Viewfinder()
        try:
            self.viewfinder.region = parse_region(address.option("region") or "")
        except ValueError:
            raise ConfigError(
                f"{address.place}: region is left,top,right,bottom as shares from 0 to 1, at least "
                f"{REGION_MIN} wide and high, as in region=0.25,0,1,0.5"
            ) from None
        self._scene = Scene(address)
        self._faults = Faults(_wanted_faults(address))
        load_pillow()
        self._sensors: list[Sensor] = []
        # A damaged first picture is reported at once.
        self._warning = ""
        self._damaged = DAMAGED_MAX
        self._due_s = self._network_due_s = -math.inf

    async def run(self, sink: Sink) -> None:
        await self._open_network()
        secret = self.secret("token_file" if self.address.option("token_file") else "password_file")
        newest = Newest(sink.connected)
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._report, newest, sink)
                await self._frames.run(newest, secret)
        except* PeerError as errors:
            failure = first_error(errors)
        raise failure

    async def _open_network(self) -> None:
        """Learns the sensors too, which a camera that starts in the dark would not show."""
        if self._sensors:
            return
        await trio.sleep_until(self._network_due_s)
        plain = np.zeros((8, 8, 3), np.uint8)
        try:
            found = await trio.to_thread.run_sync(self._readings, plain, abandon_on_cancel=True)
        except ConfigError as error:
            self._network_due_s = trio.current_time() + NETWORK_RETRY_S
            raise Unreachable(str(error)) from None
        self._sensors = list(found)

    async def _report(self, newest: Newest, sink: Sink) -> NoReturn:
        while True:
            await trio.sleep_until(self._due_s)
            frame = await newest.take()
            now_s = trio.current_time()
            # The pace stays regular, and also holds for a camera that hangs up after each frame.
            is_late = now_s - self._due_s > self._every_s / 2
            self._due_s = (now_s if is_late else self._due_s) + self._every_s
            # The last frame is still reported if the stream ends meanwhile.
            with trio.CancelScope(shield=True):
                await self._pass_on(frame, now_s, sink)

    async def _pass_on(self, frame: bytes, now_s: float, sink: Sink) -> None:
        try:
            readings, warning = await trio.to_thread.run_sync(self._look, frame, now_s)
            self._damaged = 0
        except DataError as error:
            self._damaged += 1
            if self._damaged < DAMAGED_MAX:
                return
            is_told = self._warning.startswith(DAMAGED)
            readings = {}
            warning = self._warning if is_told else f"{DAMAGED}; {error}"
        if warning != self._warning:
            if self._warning:
                (sink.withdraw if warning else sink.heal)(self._warning)
            if warning:
                sink.warn(warning)
            self._warning = warning
        for sensor in self._sensors:
            if warning:
                sink.miss(sensor, warning.partition(";")[0])
            else:
                sink.put(sensor, readings[sensor])

    def _look(self, frame: bytes, now_s: float) -> tuple[Readings, str]:
        """The readings, or else the warning of a fault. It blocks. Raises DataError."""
        region = self.viewfinder.region
        left, top, right, bottom = region or (0, 0, 1, 1)
        side = min(SIDE_MAX, round(SIDE / max(right - left, bottom - top)))
        picture = decode(frame, side, PIXELS_MAX)
        part = crop(picture, region)
        if fault := self._faults.find(picture, part, now_s):
            return {}, FAULTS[fault]
        self.viewfinder.show(picture, time.time())
        return self._readings(part), ""

    def _readings(self, picture: Picture) -> Readings:
        return {
            evolve(sensor, name=front_end_column(FRONT_END, Scene.version, sensor.name)): value
            for sensor, value in self._scene.read(picture).items()
        }


def _frames_class(address: Address) -> type[Frames]:
    if address.scheme not in FRAMES:
        schemes = ", ".join(f"{each}://" for each in FRAMES)
        raise ConfigError(f"{address.place}: the front end {FRONT_END} reads {schemes}")
    is_device = address.scheme == "camera" and address.path.startswith(("/dev/video", "/dev/v4l/"))
    name = DEVICE if is_device and not address.host else FRAMES[address.scheme]
    kind: type[Frames] = resolve_name(f"{__package__}.{name}")
    return kind


def _wanted_faults(address: Address) -> list[str]:
    text = address.option("faults")
    names = [*FAULTS] if text is None else [] if text == "none" else text.split(",")
    if not {*names} <= FAULTS.keys():
        raise ConfigError(f"{address.place}: faults is none, or some of {','.join(FAULTS)}")
    return names


class Faults:
    """Finds the pictures that say something about the camera, and nothing about the scene.

    wanted: the names of the faults to look for.
    """

    def __init__(self, wanted: Collection[str] = tuple(FAULTS)) -> None:
        self._wanted = wanted
        self._is_blank = False
        self._checksum = -1
        self._since_s = 0.0
        self._repeats = 0

    def find(self, picture: Picture, region: Picture, now_s: float) -> str | None:
        """The name of the camera's fault, if it has one.  region: the part that is read."""
        margin = round(OVERLAY * len(picture))
        middle = picture[margin : len(picture) - margin]
        # A plain door is no covered lens, and a lit dial in the dark is no dark camera.
        parts = (middle,) if region.shape == picture.shape else (middle, region)
        checksum = zlib.crc32(b"".join(each.tobytes() for each in parts))
        if checksum != self._checksum:
            self._checksum = checksum
            self._since_s = now_s
            self._repeats = 0
        self._repeats += 1
        self._is_blank = max(map(detail, parts)) < (CLEAR if self._is_blank else BLANK)
        found = ["dark" if middle.mean() < DARK_LEVEL else "covered"] * self._is_blank
        if self._repeats >= FROZEN_FRAMES and now_s - self._since_s >= FROZEN_S:
            found.append("frozen")
        return next((each for each in found if each in self._wanted), None)


def detail(picture: Picture) -> float:
    """The share of its cells that show more than noise and smooth shading."""
    side = max(CELL_MIN, max(picture.shape[:2]) // CELLS)
    side = max(1, min(side, min(picture.shape[:2]) // 4))
    rows, columns = picture.shape[0] // side, picture.shape[1] // side
    if min(rows, columns) < 3:
        return 0.0
    cut = picture[: rows * side, : columns * side].reshape(rows, side, columns, side * 3)
    cells = cut.mean(axis=(1, 3), dtype=np.float32)
    around = (cells[:-2, 1:-1] + cells[2:, 1:-1] + cells[1:-1, :-2] + cells[1:-1, 2:]) / 4
    steps = np.abs(cells[1:-1, 1:-1] - around)
    # Six times the median is four standard deviations of normal noise.
    return float(np.mean(steps > np.clip(6 * np.median(steps), DETAIL_MIN, DETAIL_SURE)))
