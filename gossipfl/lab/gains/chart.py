"""Draws the three cases of a comparison with their ranges, as an SVG slide of 16:9."""

import math
import textwrap
from collections.abc import Iterator
from typing import Final

from attrs import frozen

from gossipfl.common.listing import escaped, join_names
from gossipfl.lab.gains.answers import (
    ask,
    conclude,
    describe_range,
    name_devices,
    name_rivals,
    write_change,
    write_conclusion,
)
from gossipfl.lab.gains.findings import Case, Findings
from gossipfl.lab.gains.table import capitalised
from gossipfl.lab.plots.svg import document, element, text, title

# Sizes are pixels.
WIDTH: Final = 960
HEIGHT: Final = 540
MARGIN: Final = 40
AXIS_LEFT: Final = 450
AXIS_RIGHT: Final = 900
CASES_TOP: Final = 112
CASE: Final = 104
CASES_BOTTOM: Final = CASES_TOP + 3 * CASE
LINE: Final = 22
# Characters that fit.
QUESTION_LENGTH: Final = 40
ANSWER_LENGTH: Final = 48
REMARK_LENGTH: Final = 130
# The axis has at most this many steps of one of these sizes, which are shares.
TICKS_MAX: Final = 7
STEPS: Final = (0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.25, 0.5, 1.0, 2.0)
MUTED: Final = "#555555"
FAINT: Final = "#dddddd"
SMALL: Final[dict[str, str | float]] = {"font_size": 13, "fill": MUTED}
# The white outline keeps a label readable on a line of the grid.
LABEL: Final = {
    "text_anchor": "middle",
    "stroke": "white",
    "stroke_width": "5",
    "paint_order": "stroke",
}
BAR: Final[dict[str, str | float]] = {
    "stroke_width": 14,
    "opacity": "0.35",
}
# Paul Tol's colours, which also differ for colour-blind readers.
COLOURS: Final = {"gain": "#228833", "worse": "#cc3311"}


@frozen
class _Axis:
    """Changes of the error, from `first` to `last` times `step`."""

    first: int
    last: int
    step: float

    @classmethod
    def of(cls, findings: Findings) -> _Axis:
        """It covers the fleet's changes, and has room on both sides of 0."""
        tested = [case.evidence for case in findings.cases if case.tested]
        changes = [x.change for each in tested for x in (each.errors, *each.by_date)]
        for step in STEPS:
            first = min(-1, math.floor(min(changes) / step))
            last = max(1, math.ceil(max(changes) / step))
            if last - first <= TICKS_MAX:
                break
        return cls(first, last, step)

    def x(self, change: float) -> float:
        share = (change / self.step - self.first) / (self.last - self.first)
        return AXIS_LEFT + share * (AXIS_RIGHT - AXIS_LEFT)


def draw_chart(findings: Findings) -> str:
    """The content of an SVG file."""
    axis = _Axis.of(findings)
    heading = f"What a cluster would do for {len(findings.devices)} devices"
    marks = [
        title(write_conclusion(findings)),
        text(MARGIN, 52, heading, font_size=26, font_weight="bold"),
        text(MARGIN, 80, textwrap.shorten(capitalised(findings.measure), 100), fill=MUTED),
        *_grid(axis, is_share=findings.history.is_share),
    ]
    for place, case in enumerate(findings.cases):
        top = CASES_TOP + place * CASE
        marks.extend(_words(findings, case, top))
        if case.tested:
            marks.extend(_range(case, axis, top + CASE / 2))
    for place, remark in enumerate(_remarks(findings)):
        line = textwrap.shorten(remark, REMARK_LENGTH, placeholder=" …")
        marks.append(text(MARGIN, CASES_BOTTOM + 58 + 16 * place, line, **SMALL))
    return document(WIDTH, HEIGHT, *marks, font_size=16, role="img")


def _remarks(findings: Findings) -> Iterator[str]:
    """At most four lines."""
    if revealing := [*findings.revealing, *findings.summands]:
        names = escaped(join_names(revealing))
        yield f"Warning: these errors say little, because the target follows from {names}."
    if devices := name_devices(findings.history):
        yield f"With the devices' history, {devices}."
    yield from name_rivals(findings)


def _grid(axis: _Axis, *, is_share: bool) -> Iterator[str]:
    for tick in range(axis.first, axis.last + 1):
        x = axis.x(tick * axis.step)
        colour = FAINT if tick else MUTED
        yield element("line", x1=x, y1=CASES_TOP, x2=x, y2=CASES_BOTTOM, stroke=colour)
        label = f"{100 * tick * axis.step:+g}{'' if is_share else ' %'}" if tick else "0"
        yield text(x, CASES_BOTTOM + 18, label, text_anchor="middle", **SMALL)
    name = f"change of the error{' in points' if is_share else ''}: its mean, and its range by date"
    yield text((AXIS_LEFT + AXIS_RIGHT) / 2, CASES_BOTTOM + 38, name, text_anchor="middle", **SMALL)
    yield text(axis.x(0) - 8, CASES_TOP - 6, "← better", text_anchor="end", **SMALL)
    yield text(axis.x(0) + 8, CASES_TOP - 6, "worse →", **SMALL)


def _words(findings: Findings, case: Case, top: float) -> Iterator[str]:
    yield element("line", x1=MARGIN, y1=top, x2=AXIS_RIGHT, y2=top, stroke=FAINT)
    y = top + 8
    for line in textwrap.wrap(ask(findings, case), QUESTION_LENGTH):
        y += LINE
        yield text(MARGIN, y, line, font_weight="bold")
    answer = conclude(case) if case.tested else f"Not tested, because {case.untested}"
    for line in textwrap.wrap(answer.replace("`", ""), ANSWER_LENGTH):
        y += LINE
        yield text(MARGIN, y, line, font_size=15, fill=_colour(case))


def _range(case: Case, axis: _Axis, y: float) -> Iterator[str]:
    evidence = case.evidence
    colour = _colour(case)
    mean = axis.x(evidence.errors.change)
    label = write_change(evidence.errors.change, is_share=case.is_share)
    label += " points" if case.is_share else " %"
    if evidence.by_date:
        ends = [axis.x(each.change) for each in evidence.by_date]
        yield element("line", x1=min(ends), y1=y, x2=max(ends), y2=y, stroke=colour, **BAR)
        span = describe_range(evidence)
        yield text(mean, y + 28, span, **LABEL, **SMALL)
    yield element("circle", cx=mean, cy=y, r=8, fill=colour)
    yield text(mean, y - 16, label, font_weight="bold", fill=colour, **LABEL)


def _colour(case: Case) -> str:
    return COLOURS.get(case.evidence.verdict, MUTED) if case.tested else MUTED
