"""Writes the events of a replay with their curves, as one page without scripts or other files."""

from collections.abc import Sequence
from html import escape
from itertools import pairwise
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.streaming.curves import Curves
from gossipfl.lab.plots.svg import element, title
from gossipfl.lab.replay.findings import MachineFindings, ReplayedEvent
from gossipfl.lab.replay.zones import Zone
from gossipfl.tasks.live.deviations import compared
from gossipfl.tasks.teaching.stretches import runs_of

# The units of a chart. The browser stretches it, so its texts are outside of it.
WIDTH: Final = 1000
HEIGHT: Final = 100
PADDING: Final = 5
BAND_MIN: Final = 4.0
# A curve keeps the lowest and the highest reading of this number of slices, so no spike is lost.
SLICES: Final = 250
# Rows before an event that show what is usual. Half as many follow it.
LEAD_ROWS: Final = 200
POLICY: Final = "default-src 'none'; style-src 'unsafe-inline'"
STYLE: Final = """
:root { color-scheme: light dark; font: 15px/1.45 system-ui, sans-serif }
body { max-width: 60rem; margin: 0 auto; padding: 1rem; overflow-wrap: anywhere }
h2 { margin: 2rem 0 0 } h3 { margin: 0; font-size: 1rem } p { margin: .2rem 0 }
article { border: 1px solid #8885; border-radius: 8px; padding: .8rem; margin: .8rem 0 }
article:target { border-color: #d9480f }
svg { display: block; width: 100%; height: 5rem; background: #8881 }
nav svg { height: 1.6rem } nav > div { margin-top: .9rem }
path { fill: none; stroke: #1c7ed6; stroke-width: 1.4; vector-effect: non-scaling-stroke;
  stroke-linecap: round; stroke-linejoin: round }
.expected { stroke: #2f9e44; stroke-dasharray: 4 5 }
.event { fill: #d9480f; opacity: .25 } nav .event { opacity: 1 } .judged { fill: #2f9e4440 }
.ends { display: flex; justify-content: space-between; gap: 1rem; margin-top: .3rem }
.ends, .note { font-size: .85rem; opacity: .8 }
"""
LEGEND: Final = (
    "A bar is green where rows were judged, and red at each event. Click an event to see its "
    "readings. There, the dashed line is the expected reading of the row that the heading names."
)


@frozen
class _Axis:
    """The Unix times at the left and the right edge of a chart."""

    since_s: float
    until_s: float

    def place(self, times: Float64Array) -> Float64Array:
        return WIDTH * (times - self.since_s) / max(self.until_s - self.since_s, 1.0)

    def band(self, since_s: float, until_s: float, style: str) -> str:
        left, right = self.place(np.array([since_s, until_s])).tolist()
        width = max(right - left, BAND_MIN)
        return element("rect", x=min(left, WIDTH - width), width=width, height=HEIGHT, class_=style)

    def labels(self, zone: Zone) -> str:
        return _ends(zone.write(self.since_s), zone.write(self.until_s))


def write_page(machines: Sequence[MachineFindings], setting: str) -> str:
    """setting: a sentence on how the logs were replayed."""
    bars = [_overview(machine, place) for place, machine in enumerate(machines)]
    parts = [
        '<!doctype html><html lang="en"><meta charset="utf-8">',
        element("meta", name="viewport", content="width=device-width, initial-scale=1"),
        element("meta", http_equiv="Content-Security-Policy", content=POLICY),
        title("gossipfl replay"),
        element("style", STYLE),
        element("h1", "What a node would have reported"),
        element("p", escape(setting)),
        element("p", LEGEND, class_="note"),
        element("nav", *bars),
    ]
    for place, machine in enumerate(machines):
        parts.append(element("h2", escape(machine.name), id=f"m{place}"))
        parts.append(element("p", machine.describe()))
        parts += (element("p", escape(note), class_="note") for note in machine.remarks())
        for number, event in enumerate(machine.events):
            parts.append(element("article", *_card(machine, event), id=f"m{place}e{number}"))
    return "\n".join([*parts, "</html>\n"])


def _overview(machine: MachineFindings, place: int) -> str:
    axis = _Axis(*machine.curves.times[[0, -1]].tolist())
    marks = [axis.band(*run, "judged") for run in runs_of(machine.judged)]
    for number, event in enumerate(machine.events):
        band = axis.band(event.since_s, machine.end_s(event), "event")
        tooltip = title(f"{event.describe_time(machine.zone)}: {event.describe()}")
        marks.append(element("a", tooltip, band, href=f"#m{place}e{number}"))
    link = element("a", escape(machine.name), href=f"#m{place}")
    heading = element("p", f"{link}: {machine.describe()}")
    return element(
        "div", heading, _chart(f"Events of {machine.name}", marks), axis.labels(machine.zone)
    )


def _card(machine: MachineFindings, event: ReplayedEvent) -> list[str]:
    end_s = machine.end_s(event)
    curves = _around(machine.curves, event.episode.since_s, end_s)
    axis = _Axis(*curves.times[[0, -1]].tolist())
    band = axis.band(event.since_s, end_s, "event")
    parts = [
        element("h3", escape(event.describe())),
        element(
            "p",
            f"{event.describe_time(machine.zone)}, up to {event.level:,.1f} times the threshold",
        ),
    ]
    for column in event.columns:
        name = column if column in curves.names else without_unit(column)
        has_expected = column == event.columns[0] and event.episode.way != "frozen"
        if name in curves.names:
            expected = event.episode.expected if has_expected else None
            parts.append(_column(curves, name, axis, band, expected))
    return [*parts, axis.labels(machine.zone)]


def _around(curves: Curves, since_s: float, until_s: float) -> Curves:
    """The rows of an event with those around it. A long pause beside it would fill the chart."""
    step_s = float(np.median(np.diff(curves.times)))
    lead_s = max(LEAD_ROWS * step_s, 2 * (until_s - since_s))
    return curves.between(since_s - lead_s, until_s + lead_s / 2)


def _column(curves: Curves, name: str, axis: _Axis, band: str, expected: float | None) -> str:
    place = curves.names.index(name)
    is_read = np.isfinite(curves.values[:, place])
    if not is_read.any():
        return _ends(name, "no readings")
    readings = curves.values[is_read, place].astype(np.float64)
    shown = readings if expected is None else np.append(readings, expected)
    low = float(np.nanmin(shown))
    high = float(np.nanmax(shown))
    heights = np.interp(shown, [low, high], [HEIGHT - PADDING, PADDING])
    marks = [band, element("path", d=_trace(curves.times[is_read], heights, axis))]
    if expected is not None:
        marks.append(element("path", d=f"M0 {heights[-1]:.0f}H{WIDTH}", class_="expected"))
    if curves.kinds[place] == "total":
        name += ", increase from row to row"
    limits = " to ".join(filter(None, compared(low, high)))
    return _ends(name, f"{limits} {curves.units[place]}") + _chart(f"Readings of {name}", marks)


def _trace(times: Float64Array, heights: Float64Array, axis: _Axis) -> str:
    """The path of a curve. It is interrupted where readings pause."""
    lefts = axis.place(times)
    starts = times.searchsorted([first_s for first_s, _ in runs_of(times)]).tolist()
    slices = np.flatnonzero(np.diff(lefts * SLICES // WIDTH)) + 1
    steps = []
    for start, end in pairwise(sorted({*starts, *slices.tolist(), len(times)})):
        part = heights[start:end]
        if start in starts:
            steps.append(f"M{lefts[start]:.0f} {part[0]:.0f}")
        for row in sorted({int(part.argmin()), int(part.argmax())}):
            steps.append(f"L{lefts[start + row]:.0f} {part[row]:.0f}")
    return "".join(steps)


def _chart(label: str, marks: Sequence[str]) -> str:
    box = f"0 0 {WIDTH} {HEIGHT}"
    return element("svg", *marks, viewBox=box, preserveAspectRatio="none", aria_label=label)


def _ends(left: str, right: str) -> str:
    return element("div", *(element("span", escape(text)) for text in (left, right)), class_="ends")
