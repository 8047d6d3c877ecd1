"""Chooses the picture that shows an event, and marks where it differs from the usual scene."""

from collections.abc import Sequence
from itertools import combinations
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.data.pictures.decoding import Picture, decode, squared
from gossipfl.sources.front_ends.scene import difference
from gossipfl.sources.live.viewfinder import SIDE_MAX, Region, Shot, crop

# Pictures that are compared: of the event, and of the latest USUAL_LATEST that show no event.
CANDIDATES_MAX = 6
USUAL_MAX = 5
USUAL_LATEST = 30
# Pixels a side at which they are compared, and of the cells from which marks are made.
SIDE = 96
CELL = 4
# A cell differs from this mean of `difference` on. Marks of fewer cells are noise.
DIFFERS = 0.3
CELLS_MIN = 3
MARKS_MAX: Final = 4


@frozen
class Evidence:
    """usual: the scene without the event.  marks: where both differ, the largest first."""

    shot: Shot
    usual: Shot | None = None
    marks: tuple[Region, ...] = ()


def choose_evidence(during: Sequence[Shot], usual: Sequence[Shot]) -> Evidence:
    """The picture that differs most.  during, usual: in the order of their times. It blocks."""
    region = during[-1].region
    during = _spread([each for each in during if each.region == region], CANDIDATES_MAX)
    usual = _spread([each for each in usual if each.region == region][-USUAL_LATEST:], USUAL_MAX)
    if not usual:
        return Evidence(during[-1])
    reference = _most_typical(usual)
    pixels = _pixels(reference)
    found = ((each, difference(_pixels(each), pixels)) for each in during)
    shot, marks = max(found, key=lambda each: each[1].sum())
    cells = marks.reshape(SIDE // CELL, CELL, -1, CELL).mean(axis=(1, 3)) >= DIFFERS
    return Evidence(shot, reference, tuple(_within(region, each) for each in _boxes(cells)))


def _spread(shots: Sequence[Shot], count: int) -> list[Shot]:
    places = np.linspace(0, len(shots) - 1, min(count, len(shots))).round().astype(int)
    return [shots[at] for at in places]


def _pixels(shot: Shot) -> Picture:
    return squared(crop(decode(shot.jpeg, SIDE_MAX), shot.region), SIDE)


def _most_typical(shots: Sequence[Shot]) -> Shot:
    """The one nearest to all others, which has no passer-by. Of equal ones, the latest."""
    pictures = [*map(_pixels, shots)]
    apart = np.zeros(len(shots))
    for one, other in combinations(range(len(shots)), 2):
        apart[[one, other]] += difference(pictures[one], pictures[other]).sum()
    return shots[len(shots) - 1 - int(apart[::-1].argmin())]


def _boxes(cells: NDArray[np.bool_]) -> list[Region]:
    """A box around each group of cells. Groups are more than one cell apart."""
    left = {(y, x) for y, x in np.argwhere(cells).tolist()}
    groups = []
    while left:
        group = [left.pop()]
        for y, x in group:
            near = left & {(y + down, x + right) for down in range(-2, 3) for right in range(-2, 3)}
            left -= near
            group += near
        groups.append(np.array(group)[:, ::-1])
    largest = sorted((each for each in groups if len(each) >= CELLS_MIN), key=len, reverse=True)
    corners = (np.r_[each.min(axis=0), each.max(axis=0) + 1] for each in largest[:MARKS_MAX])
    return [tuple((each / len(cells)).tolist()) for each in corners]


def _within(region: Region | None, box: Region) -> Region:
    """From shares of the region to shares of the whole picture."""
    x, y, right, bottom = region or (0, 0, 1, 1)
    width, height = right - x, bottom - y
    return x + box[0] * width, y + box[1] * height, x + box[2] * width, y + box[3] * height
