"""Each device's error over time, and what has happened meanwhile. All times are Unix times.

Devices send only their present figures, so the program that watches them keeps this history.
"""

import math
from collections import deque
from typing import Final, Literal, NamedTuple

import msgpack
from attrs import astuple, define, field

from gossipfl.fleet.view import ReleaseStep
from gossipfl.fleet.vitals import Vitals
from gossipfl.learning.quality import ROWS_MIN

POINTS_MAX: Final = 60
MARKS_MAX: Final = 200
STEPS_MAX: Final = 60
KEPT_S: Final = 30 * 86_400.0
# The search at a viewer's start ends when no further device has answered for this long.
SEARCH_S: Final = 3.0
# A clock that goes back by less than this only replaces the newest point.
JUMP_S: Final = 1.0

# The share of wrong answers, the root mean squared error, or the loss of an app.
Measure = Literal["share", "error", "loss"]
Happening = Literal["joined", "silent", "back", "revoked", "definition", "release"]


class Point(NamedTuple):
    """A point without errors interrupts its curve.  outcome: of the gain, "few" (rows), or ""."""

    time_s: float
    together: float | None = None
    alone: float | None = None
    outcome: str = ""


class Mark(NamedTuple):
    """subject: the name of a device, the number of a definition, or the step of a release."""

    time_s: float
    kind: Happening
    subject: str


@define
class Curve:
    measure: Measure
    unit: str = ""
    points: list[Point] = field(factory=list)

    def add(self, point: Point) -> None:
        """A full curve loses a point where they are densest, and keeps both ends."""
        since_s = point.time_s - KEPT_S
        points = [each for each in self.points if since_s < each.time_s < point.time_s]
        points.append(point)

        def worth(place: int) -> tuple[bool, float]:
            near = points[place - 1 : place + 2]
            is_at_gap = any(each.together is None for each in near)
            return is_at_gap, near[-1].time_s - near[0].time_s

        if len(points) > POINTS_MAX:
            del points[min(range(1, len(points) - 1), key=worth)]
        self.points = points

    def interrupt(self) -> None:
        if self.points and self.points[-1].together is not None:
            self.add(Point(self.points[-1].time_s + 0.001))


@define
class Timeline:
    """settled_s: devices and definitions that are found before this time are not new.

    has_target: whether the first task learns from labels.
    hidden_by: the protections that keep errors on the devices, or "".
    tested_on: the rows on which a demo measures the errors itself.  conclusion: its result.
    has_ended: whether the nodes of a swarm have stopped.
    """

    settled_s: float = math.inf
    has_target: bool = False
    hidden_by: str = ""
    tested_on: str = ""
    conclusion: str = ""
    has_ended: bool = False
    curves: dict[str, Curve] = field(factory=dict)
    marks: deque[Mark] = field(factory=lambda: deque(maxlen=MARKS_MAX))
    releases: deque[ReleaseStep] = field(factory=lambda: deque(maxlen=STEPS_MAX))

    def note(self, name: str, vitals: Vitals, now_s: float) -> None:
        """Add the errors that a device reports."""
        gain = vitals.gain
        few = "few" if (vitals.validation_rows or ROWS_MIN) < ROWS_MIN else ""
        if gain is not None and gain.helped is not None:  # anomaly detection has no errors
            self.curves.pop(name, None)
        elif gain is not None and gain.together is not None:
            point = Point(
                now_s, gain.together, gain.alone, "few" if gain.has_few_rows else gain.outcome
            )
            self._add(name, point, "share" if gain.is_share else "error", gain.unit)
        elif vitals.accuracy is not None:
            self._add(name, Point(now_s, 1 - vitals.accuracy, outcome=few), "share")
        elif vitals.error is not None:
            self._add(name, Point(now_s, vitals.error, outcome=few), "error")
        elif vitals.loss is not None and self.has_target:
            self._add(name, Point(now_s, vitals.loss, outcome=few), "loss")
        elif name in self.curves:
            self.curves[name].interrupt()

    def _add(self, name: str, point: Point, measure: Measure, unit: str = "") -> None:
        curve = self.curves.setdefault(name, Curve(measure))
        has_other_unit = len({unit, curve.unit} - {""}) > 1
        if curve.measure != measure or has_other_unit:
            curve = self.curves[name] = Curve(measure)
        curve.unit = unit or curve.unit
        if curve.points and curve.points[-1].time_s > point.time_s + JUMP_S:
            self._move_before(point.time_s)
        curve.add(point)

    def _move_before(self, now_s: float) -> None:
        """The clock was set back, so the whole history moves with it."""
        newest_s = max(curve.points[-1].time_s for curve in self.curves.values() if curve.points)
        jump_s = newest_s - now_s + JUMP_S
        self.settled_s -= jump_s
        for curve in self.curves.values():
            curve.points = [point._replace(time_s=point.time_s - jump_s) for point in curve.points]
        moved = [mark._replace(time_s=mark.time_s - jump_s) for mark in self.marks]
        self.marks = deque(moved, MARKS_MAX)

    def note_found(self, now_s: float) -> None:
        """A device has answered for the first time since the viewer's start."""
        if now_s <= self.settled_s:
            self.settled_s = now_s + SEARCH_S

    def mark(self, time_s: float, kind: Happening, subject: str) -> None:
        if kind == "silent" and subject in self.curves:
            self.curves[subject].interrupt()
        if kind in ("silent", "back", "revoked") or time_s > self.settled_s:
            self.marks.append(Mark(time_s, kind, subject))

    def encode(self) -> bytes:
        """What to keep until the next start."""
        curves = [(name, c.measure, c.unit, c.points) for name, c in self.curves.items()]
        packed: bytes = msgpack.packb((curves, list(self.marks), [*map(astuple, self.releases)]))
        return packed

    def restore(self, stored: bytes) -> None:
        """Continue after a gap with what `encode` returned. Damaged content is ignored."""
        try:
            curves, marks, *more = msgpack.unpackb(stored)
            for name, measure, unit, points in curves:
                curve = Curve(measure, unit, [Point(*each) for each in points])
                curve.interrupt()
                self.curves[name] = curve
            self.marks.extend(Mark(*each) for each in marks)
            self.releases.extend(ReleaseStep(*each) for each in (more[0] if more else ()))
        except ValueError, TypeError, msgpack.UnpackException:
            return
