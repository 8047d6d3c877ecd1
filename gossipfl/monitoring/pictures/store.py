"""The kept pictures of a device: one private file for each, within a number of bytes."""

import hashlib
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

import msgpack
from attrs import astuple

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError
from gossipfl.runtime.state.written import begin_inventory, shorten_inventory, written_files

if TYPE_CHECKING:
    from gossipfl.monitoring.pictures.evidence import Evidence

FOLDER: Final = "event-pictures"
FILES_MAX = 1000
FILE_BYTES_MAX = 2_000_000
# The second form is what a power cut leaves of `write_private`.
_NAME: Final = re.compile(r"([0-9a-f]{12})-(\d{1,15})\.picture")
_TORN: Final = re.compile(rf"\.{_NAME.pattern}\.[0-9a-f]{{8}}")


class Place(NamedTuple):
    """time_ms: Unix time of the picture.  camera: see `camera_id`."""

    time_ms: int
    camera: str


def camera_id(machine: str, camera: str) -> str:
    """Part of a file's name, whatever the names contain."""
    return hashlib.sha256(repr((machine, camera)).encode()).hexdigest()[:12]


class PictureStore:
    """Its methods block, and only one may write at a time.

    sizes: bytes of each file. It is replaced for each change, so the event loop can read it.
    """

    def __init__(self, state: Path, bytes_max: float) -> None:
        self._folder = state / FOLDER
        self._bytes_max = bytes_max
        self.sizes: dict[Place, int] = {}
        for path in written_files(self._folder):
            with suppress(OSError):
                if found := _NAME.fullmatch(path.name):
                    self.sizes[Place(int(found[2]), found[1])] = path.stat().st_size
                elif _TORN.fullmatch(path.name):
                    path.unlink()

    @property
    def is_overfull(self) -> bool:
        return sum(self.sizes.values()) > self._bytes_max or len(self.sizes) > FILES_MAX

    def add(self, place: Place, evidence: "Evidence", is_labelled: Callable[[Place], bool]) -> None:
        """Raises StateError."""
        content = msgpack.packb(astuple(evidence))
        if len(content) > self._bytes_max:
            raise StateError(f"a picture needs {len(content) / 1e6:.2g} MB: raise --pictures-mb")
        with suppress(OSError):  # the write reports it
            system.make_private_folder(self._folder, exist_ok=True)
        begin_inventory(self._folder)
        write_private(self._path(place), content)
        self.sizes = self.sizes | {place: len(content)}
        self.trim(is_labelled)

    def trim(self, is_labelled: Callable[[Place], bool] = bool) -> None:
        """Deletes the oldest pictures beyond the limit, and those of labels last."""
        while self.is_overfull:
            labelled = {*filter(is_labelled, self.sizes)}
            others = self.sizes.keys() - labelled
            # The newest picture stays, so that the present event can be named.
            self.remove([min(others - {max(self.sizes)} or labelled or others)])

    def remove(self, places: Iterable[Place]) -> None:
        for place in places:
            with suppress(OSError):  # the next start finds it again
                self._path(place).unlink()
            self.sizes = {key: size for key, size in self.sizes.items() if key != place}
        shorten_inventory(self._folder)

    def read(self, place: Place) -> "Evidence | None":
        """None if the file is missing or damaged."""
        # A node that only deletes its pictures needs none of their packages.
        from gossipfl.monitoring.pictures.evidence import Evidence
        from gossipfl.sources.live.viewfinder import Shot

        def box(given: Iterable[float]) -> tuple[float, float, float, float]:
            left, top, right, bottom = map(float, given)
            return left, top, right, bottom

        def shot(time_s: float, jpeg: bytes, region: Iterable[float] | None) -> Shot:
            return Shot(float(time_s), b"" + jpeg, box(region) if region else None)

        with suppress(StateError, ValueError, TypeError):
            own, usual, marks = msgpack.unpackb(read_bytes(self._path(place), FILE_BYTES_MAX))
            return Evidence(shot(*own), shot(*usual) if usual else None, tuple(map(box, marks)))
        return None

    def _path(self, place: Place) -> Path:
        return self._folder / f"{place.camera}-{place.time_ms}.picture"
