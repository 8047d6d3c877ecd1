"""What a camera sees, for the page of its device. These pictures are only in memory."""

import io
import math
from typing import Final

from attrs import field, frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.data.pictures.decoding import Picture, load_pillow

Region = tuple[float, float, float, float]
"""Left, top, right and bottom, as shares of the picture's width and height."""

# The least share of each side that a region has.
REGION_MIN: Final = 0.05
SIDE_MAX = 640
QUALITY = 80
SHOTS_MAX = 96
BYTES_MAX = 4_000_000


@frozen
class Shot:
    """A whole picture.  time_s: Unix time.  region: the part that was read."""

    time_s: float
    jpeg: bytes = field(repr=False)
    region: Region | None = None


class Viewfinder:
    """The attribute `viewfinder` of a `Driver` that reads pictures.

    region: the part that the driver must read, or None for all. It can change at any time.
    changed_s: Unix time of the region's last change, or 0.
    shots: the latest pictures, and ever fewer earlier ones, in the order of their times.
    shots_max: their number. Without a page it is 0.
    """

    def __init__(self) -> None:
        self.region: Region | None = None
        self.changed_s, self.shots_max = 0.0, SHOTS_MAX
        self.shots: tuple[Shot, ...] = ()

    def show(self, picture: Picture, time_s: float) -> None:
        """Takes a whole picture and its Unix time. It blocks, and one thread may call it."""
        if not self.shots_max:
            return
        shot = Shot(time_s, encode(picture), self.region)
        # The clock can have been set back.
        shots = [*(each for each in self.shots if each.time_s < time_s), shot]
        while len(shots) > self.shots_max or sum(len(each.jpeg) for each in shots) > BYTES_MAX:
            del shots[_most_dispensable(shots)]
        self.shots = tuple(shots)


def crop(picture: Picture, region: Region | None) -> Picture:
    """A view of the region, with at least one pixel."""
    if region is None:
        return picture
    (height, width) = picture.shape[:2]
    (left, top, right, bottom) = region
    rows = slice(int(top * height), math.ceil(bottom * height))
    return picture[rows, int(left * width) : math.ceil(right * width)]


def parse_region(text: str) -> Region | None:
    """From "left,top,right,bottom". "" is the whole picture. Raises ValueError."""
    left, top, right, bottom = (round(float(x), 3) for x in (text or "0,0,1,1").split(","))
    for low, high in ((left, right), (top, bottom)):
        if not (low >= 0 and high <= 1 and round(high - low, 3) >= REGION_MIN):
            raise ValueError(text)
    return None if (left, top, right, bottom) == (0, 0, 1, 1) else (left, top, right, bottom)


def encode(picture: Picture) -> bytes:
    """As JPEG with at most `SIDE_MAX` pixels a side, and without the camera's metadata."""
    image = load_pillow().fromarray(picture)
    file = io.BytesIO()
    image.thumbnail((SIDE_MAX, SIDE_MAX))
    image.save(file, "JPEG", quality=QUALITY)
    return file.getvalue()


def _most_dispensable(shots: list[Shot]) -> int:
    """The shot that leaves the smallest gap for its age. So gaps grow in proportion to ages."""
    times = [each.time_s for each in shots]
    if times[-1] - times[1] > DAY_S or len(times) < 3:
        return 0
    inner = range(1, len(times) - 1)
    return min(inner, key=lambda at: (times[at + 1] - times[at - 1]) / (times[-1] - times[at]))
