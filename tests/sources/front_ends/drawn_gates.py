"""The readings of drawn cameras at a gate, and the words that they recognise."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.cells.machines import front_end_column
from gossipfl.data.datasets.cameras import Camera, draw_gate
from gossipfl.data.streaming.curves import Curves
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.tasks.teaching.baseline import Baseline
from gossipfl.tasks.teaching.recogniser import Lesson, Recogniser, Showing
from gossipfl.tasks.teaching.signature import TeachesNothing, make_signature

HOUR_S: Final = 3600
# A start and an end, in hours since the first midnight.
Hours = tuple[float, float]
# Lower sites were looked at while the settings were chosen.
FIRST_SITE: Final = 10
# A word is right until this number of rows after its change, because windows look back.
AFTER_ROWS: Final = 18


def record(site: int, hours: Hours, step_s: int, changes: Sequence[Hours]) -> Curves:
    scene = Scene(parse_source_address("mqtt://127.0.0.1/camera"))
    camera = Camera(site)
    views = (draw_gate(site, is_open=False), draw_gate(site, is_open=True))
    times = np.arange(*np.multiply(hours, HOUR_S), step_s)
    rows = [
        scene.read(camera.take(views[any(a <= hour < b for a, b in changes)], hour))
        for hour in (times / HOUR_S).tolist()
    ]
    values = np.array([[*each.values()] for each in rows], np.float32)
    names = tuple(front_end_column("scene", Scene.version, each.name) for each in rows[0])
    return Curves(names=names, times=times.astype(np.float64), values=values)


def words(teacher: Curves, pupil: Curves, label: Hours, history_h: float) -> list[Showing]:
    """What the pupil shows after the teacher got a label.  history_h: the end of their history."""
    own, other = (Baseline(each.between(0, history_h * HOUR_S)) for each in (teacher, pupil))
    since_s = label[0] * HOUR_S
    until_s = label[1] * HOUR_S
    try:
        signature = make_signature(teacher.between(0, 2 * until_s - since_s), own, since_s, until_s)
    except TeachesNothing:
        return []
    return Recogniser(other, [Lesson("changed", "teacher", signature)]).shown(pupil)


def is_during(showing: Showing, change: Hours, step_s: int) -> bool:
    return change[0] * HOUR_S <= showing.shown_s < change[1] * HOUR_S + AFTER_ROWS * step_s
