"""The route `/timeline`: whether the cluster helps, and each device's error over time."""

import json
import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

from gossipfl.fleet.fleet import Fleet
from gossipfl.fleet.timeline import Point, Timeline
from gossipfl.fleet.view import DeviceView, FleetView, by_device
from gossipfl.monitoring.page.messages import CHANGING, JSON, Request, Response, Routes


def timeline_routes(fleet: Fleet, timeline: Timeline) -> Routes:
    """A table for `FleetRoutes`."""

    async def show(_: Request) -> Response:
        body = json.dumps(describe_timeline(fleet.view(), timeline), separators=(",", ":"))
        return Response(body.encode(), JSON, headers=CHANGING)

    return {("GET", "/timeline"): show}


def describe_timeline(view: FleetView, timeline: Timeline) -> dict[str, Any]:
    """One chart has one measure, so it has the curves with the most frequent one."""
    learners = [each for each in by_device(view.devices) if not {"seed", "viewer"} & {*each.roles}]
    shown = set() if timeline.hidden_by else {each.name for each in learners}
    curves = {name: curve for name, curve in timeline.curves.items() if name in shown}
    measure = _most_frequent([curve.measure for curve in curves.values()])
    unit = _most_frequent([c.unit for c in curves.values() if c.unit and c.measure == measure])
    factor = 100 if measure == "share" else 1
    return {
        "verdict": judge_cluster(learners, timeline),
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


def judge_cluster(learners: Sequence[DeviceView], timeline: Timeline) -> str:
    """One sentence. It counts the devices' own verdicts, because these allow for chance."""
    if timeline.hidden_by:
        return f"With {timeline.hidden_by}, only each device knows whether the cluster helps it."
    if timeline.tested_on:
        return timeline.conclusion or "Whether the cluster helps is tested when this run ends."
    gains = [each.gain for each in learners if each.gain and each.is_current]
    counts = Counter(gain.verdict for gain in gains)
    total = len(learners)
    helped = counts["gain"]
    worse = counts["worse"]
    equal = counts["no gain"]
    unknown = total - helped - worse - equal
    not_known = "not known" if timeline.has_ended else "not known yet"
    # A device's own rows cannot show the worth of a class that they lack.
    taught = sum(gain.classes_from_others_count > 0 for gain in gains)
    if taught and not helped and not worse:
        at_least = "at least " if len(gains) < total else ""
        news = f"The cluster has taught new classes to {at_least}{_share(taught, total)}"
        if unknown:
            return f"{news}. Whether it lowers the error is {not_known} for {unknown}."
        return f"{news}, but has not clearly lowered any device's error."
    if unknown == total and timeline.has_ended:
        return "This run has not shown whether the cluster helps."
    if unknown == total:
        return "It is not known yet whether the cluster helps."
    if helped and helped >= worse:
        sentence = f"The cluster helps {_share(helped, total)}"
        if worse:
            sentence += f", but {worse} would do better alone"
    elif worse:
        sentence = f"Learning alone would be better for {_share(worse, total)}"
        if helped:
            sentence += f", but the cluster helps {helped}"
    else:
        sentence = f"The cluster makes no clear difference to {_share(equal, total)}"
    return f"{sentence}; for {unknown} it is {not_known}." if unknown else f"{sentence}."


def _share(count: int, total: int) -> str:
    if count < total:
        return f"{count} of {total} devices"
    return {1: "its only device", 2: "both devices"}.get(total, f"all {total} devices")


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
