"""The route `/timeline`: whether the cluster helps, and each device's error over time."""

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from attrs import evolve, frozen

from gossipfl.common.listing import join
from gossipfl.fleet.fleet import Fleet
from gossipfl.fleet.gain import CHANCE, count_others, summarise_gain
from gossipfl.fleet.timeline import Point, Timeline
from gossipfl.fleet.view import DeviceView, FleetView, by_device
from gossipfl.learning.quality import name_rows
from gossipfl.learning.verdicts import Gain, Outcome
from gossipfl.monitoring.page.messages import Request, Response, Routes, as_json

# By the names of their devices.
_Gains = dict[str, Gain]
UNMET: Final = "what happens in conditions that only others have met"


@frozen
class _FleetGain:
    """headline: sentences about the gains and the losses.  rest: about all else, or ""."""

    headline: tuple[str, ...]
    rest: str = ""


def judge_cluster(learners: Sequence[DeviceView], timeline: Timeline) -> _FleetGain:
    """The sentences at the top of the fleet's page: what the cluster has done for its devices.

    Good and bad news both stand in the headline. That of more devices comes first.
    """
    if hidden_by := timeline.hidden_by:
        return _say(f"With {hidden_by}, only each device knows whether the cluster helps it.")
    if timeline.tested_on:
        waiting = "Whether the cluster helps is tested when this run ends."
        return _say(timeline.conclusion or waiting)
    gains = {each.name: each.gain for each in learners if each.gain and each.is_current}
    total = len(learners)
    less = _with_outcome(gains, "less")
    more = _with_outcome(gains, "more")
    same = _with_outcome(gains, "same")
    # A device's own rows cannot show the worth of a class or a range that they lack.
    taught = {name: gain for name, gain in gains.items() if count_others(gain)}
    reasons = _explain_unknown(_with_outcome(gains, "unknown"), total)
    if not (less or more or same or taught):
        headline = "It is not known yet whether the cluster helps."
        if timeline.has_ended:
            headline = "This run has not shown whether the cluster helps."
        return _FleetGain((headline,), " ".join(reasons))

    leading = [_describe_less(less, total)] if less else []
    others = []
    if taught.keys() - less.keys():  # a new device often gains most, and no error shows it yet
        leading.insert(0, _describe_taught(taught, total))
    elif taught:
        others.append(_describe_taught(taught, total))
    if more:
        place = 0 if len(more) > len(less | taught) else len(leading)
        leading.insert(place, _describe_more(more, total))
    if same:
        others.append(f"{_have([*same], total)} about the same error as alone.")
    others += reasons
    if unmeasured := [each.name for each in learners if each.name not in gains]:
        not_known = "not known" if timeline.has_ended else "not known yet"
        others.append(f"For {_name(unmeasured, total)}, the effect on the error is {not_known}.")
    if not leading:
        leading.append(others.pop(0))
    return _FleetGain(tuple(leading), " ".join(others))


def _say(sentence: str) -> _FleetGain:
    return _FleetGain((sentence,))


def _with_outcome(gains: _Gains, outcome: Outcome) -> _Gains:
    return {name: gain for name, gain in gains.items() if gain.outcome == outcome}


def _explain_unknown(gains: _Gains, total: int) -> list[str]:
    """One sentence for each reason. The table has the measured errors."""
    sentences = []
    if uncertain := [name for name, gain in gains.items() if not gain.has_few_rows]:
        sentences.append(f"For {_name(uncertain, total)}, {CHANCE} in error.")
    if short := [name for name, gain in gains.items() if gain.has_few_rows]:
        sentences.append(f"{_have(short, total)} too few rows for a comparison.")
    return sentences


def _describe_less(gains: _Gains, total: int) -> str:
    helped = f"The cluster has helped {_name([*gains], total)}"
    if any(gain.together is None for gain in gains.values()):  # anomaly detection has no errors
        return f"{helped}."
    return f"{helped}: {_compare(gains)}."


def _describe_more(gains: _Gains, total: int) -> str:
    return f"{_have([*gains], total)} {_compare(gains)}."


def _describe_taught(gains: _Gains, total: int) -> str:
    """The table has the number of ranges of readings, which says little without their names."""
    start = f"{_have([*gains], total)} learnt"
    has_ranges = any(gain.ranges_from_others_count for gain in gains.values())
    with_classes = [gain for gain in gains.values() if gain.classes_from_others_count]
    if not with_classes:
        return f"{start} {UNMET}."
    if len(gains) > 1:
        return f"{start} classes{' or conditions' if has_ranges else ''} only from others."
    classes = count_others(evolve(with_classes[0], ranges_from_others_count=0))
    learnt = f"{start} {classes} only from others"
    return f"{learnt}, and {UNMET}." if has_ranges else f"{learnt}."


def _compare(gains: _Gains) -> str:
    """Such as "12 to 60 % less error than alone on 140 to 1,000 rows each, the most for attic"."""
    first, *others = gains.values()
    if not others:
        return f"{summarise_gain(first)} than alone on {name_rows(first.rows, first.basis)}"
    rows = _span([gain.rows for gain in gains.values()])
    comparison = f"{first.outcome} error than alone on {rows} rows each"
    # A summary has no number if the error alone is nearly zero.
    if not all("%" in summarise_gain(gain) for gain in gains.values()):
        return comparison
    shares = {name: round(100 * abs(gain.saving or 0)) for name, gain in gains.items()}
    comparison = f"{_span([*shares.values()])} % {comparison}"
    largest = max(shares.values())
    leaders = [name for name, share in shares.items() if share == largest]
    return f"{comparison}, the most for {leaders[0]}" if len(leaders) == 1 else comparison


def _span(numbers: Sequence[float]) -> str:
    low = f"{min(numbers):,.0f}"
    high = f"{max(numbers):,.0f}"
    return low if low == high else f"{low} to {high}"


def _have(names: Sequence[str], total: int) -> str:
    """The beginning of a sentence. Names of devices keep their case."""
    subject = _name(names, total)
    if len(names) == 1:
        return f"{subject} has"
    return f"{subject.capitalize() if len(names) == total else subject} have"


def _name(names: Sequence[str], total: int) -> str:
    """One or two devices by their names, and otherwise their number."""
    if len(names) == total > 1:
        return "both devices" if total == 2 else f"all {total} devices"
    return join(sorted(names)) if len(names) <= 2 else f"{len(names)} of {total} devices"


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


def _describe_points(points: Sequence[Point], factor: int) -> list[list[object]]:
    """The page writes the newest errors. Rounded twice, they could differ from the device's."""
    return [_brief(point, factor, 17 if point is points[-1] else 4) for point in points]


def _brief(point: Point, factor: int, digits: int) -> list[object]:
    errors = (
        float(f"{factor * error:.{digits}g}")
        if error is not None and math.isfinite(error)
        else None
        for error in (point.together, point.alone)
    )
    brief = [round(point.time_s, 1), *errors]
    return [*brief, point.outcome] if point.outcome else [*brief]
