"""The route `/timeline`: whether the cluster helps, and each device's error over time."""

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

from gossipfl.fleet.fleet import Fleet
from gossipfl.fleet.timeline import Point, Timeline
from gossipfl.fleet.view import FleetView, by_device
from gossipfl.monitoring.page.fleet_gain import judge_cluster
from gossipfl.monitoring.page.messages import Request, Response, Routes, as_json


def timeline_routes(fleet: Fleet, timeline: Timeline) -> Routes:
    """A table for `FleetRoutes`."""

    async def show(_: Request) -> Response:
        return as_json(describe_timeline(fleet.view(), timeline))

    return {("GET", "/timeline"): show}


def describe_timeline(view: FleetView, timeline: Timeline) -> dict[str, Any]:
    """One chart has one measure, so it has the curves with the most frequent one."""
    learners = [each for each in by_device(view.devices) if not {"seed", "viewer"} & {*each.roles}]
    shown = set() if timeline.hidden_by else {each.name for each in learners}
    curves = {name: curve for name, curve in timeline.curves.items() if name in shown}
    measure = _most_frequent([curve.measure for curve in curves.values()])
    unit = _most_frequent([c.unit for c in curves.values() if c.unit and c.measure == measure])
    factor = 100 if measure == "share" else 1
    gain = judge_cluster(learners, timeline)
    return {
        "verdict": gain.text,
        "headline": gain.headline,
        "rest": gain.rest,
        "has_target": timeline.has_target,
        "has_ended": timeline.has_ended,
        "is_hidden": bool(timeline.hidden_by),
        "tested_on": timeline.tested_on,
        "measure": measure,
        "unit": "%" if measure == "share" else unit,
        "curves": [
            {"name": name, "points": _describe_points(curve.points, factor)}
            for name, curve in curves.items()
            if curve.measure == measure and curve.unit in ("", unit)
        ],
        "marks": [mark._asdict() for mark in sorted(timeline.marks)],
    }


def _most_frequent(texts: Sequence[str]) -> str:
    return Counter(texts).most_common(1)[0][0] if texts else ""


def _describe_points(points: Sequence[Point], factor: int) -> list[list[float | None]]:
    """The page writes the newest errors. Rounded twice, they could differ from the device's."""
    return [_brief(point, factor, 17 if point is points[-1] else 4) for point in points]


def _brief(point: Point, factor: int, digits: int) -> list[float | None]:
    errors = (
        float(f"{factor * error:.{digits}g}")
        if error is not None and math.isfinite(error)
        else None
        for error in (point.together, point.alone)
    )
    return [round(point.time_s, 1), *errors]
