"""Draws the findings of a comparison as SVG: three bars and a result for each device."""

import textwrap
from collections.abc import Iterator
from typing import Final

from gossipfl.common.listing import escaped, shortened
from gossipfl.fleet.gain import summarise_gain, write_error
from gossipfl.lab.gains.findings import Finding, Findings
from gossipfl.lab.gains.table import caption
from gossipfl.lab.plots.sketch import BLUE, GREY
from gossipfl.lab.plots.svg import document, element, text, title

# Sizes are pixels.
WIDTH: Final = 760
MARGIN: Final = 20
BARS_LEFT: Final = 160
BARS_WIDTH: Final = 380
RESULTS_LEFT: Final = 615
BAR: Final = 13
DEVICE: Final = 3 * BAR + 14
LINE: Final = 21
# Characters that fit.
NAME_LENGTH: Final = 18
HEADING_LENGTH: Final = 78
MUTED: Final = "#555555"
# Paul Tol's colours, which also differ for colour-blind readers.
COLOURS: Final = {"alone": GREY, "together": BLUE, "pooled": "#ccbb44"}
OUTCOME_COLOURS: Final = {"less": "#228833", "more": "#cc3311"}


def draw_chart(findings: Findings) -> str:
    """The content of an SVG file. All bars have one scale, which begins at 0."""
    marks = [title(findings.conclusion)]
    top = MARGIN
    for line in textwrap.wrap(findings.conclusion, HEADING_LENGTH):
        top += LINE
        marks.append(text(MARGIN, top - 6, line, font_size=15, font_weight="bold"))
    marks.append(text(MARGIN, top + 14, f"{caption(findings)}. Shorter is better.", fill=MUTED))
    marks.extend(_legend(top + 32))
    top += 60
    longest = max(max(each.alone, each.together, each.pooled) for each in findings.devices)
    for finding in findings.devices:
        marks.extend(_device(finding, top, BARS_WIDTH / (longest or 1)))
        top += DEVICE
    for name, reason in findings.left_out.items():
        marks.append(_name(name, top + BAR))
        marks.append(text(BARS_LEFT, top + BAR, f"left out: {reason}", fill=MUTED))
        top += LINE
    return document(WIDTH, top + MARGIN, *marks, font_size=13, role="img")


def _legend(top: int) -> Iterator[str]:
    for place, (label, colour) in enumerate(COLOURS.items()):
        left = BARS_LEFT + 100 * place
        yield element("rect", x=left, y=top, width=BAR, height=BAR - 2, fill=colour)
        yield text(left + BAR + 6, top + BAR - 3, label)


def _device(finding: Finding, top: int, pixels_per_unit: float) -> Iterator[str]:
    middle = top + 2 * BAR - 3
    yield _name(finding.name, middle)
    errors = finding.alone, finding.together, finding.pooled
    for place, (error, colour) in enumerate(zip(errors, COLOURS.values(), strict=True)):
        y = top + place * BAR
        length = max(1.0, error * pixels_per_unit)
        label = write_error(error, finding.gain)
        yield element("rect", x=BARS_LEFT, y=y, width=length, height=BAR - 2, fill=colour)
        yield text(BARS_LEFT + length + 5, y + BAR - 3, label, font_size=11, fill=MUTED)
    colour = OUTCOME_COLOURS.get(finding.gain.outcome, MUTED)
    yield text(RESULTS_LEFT, middle, summarise_gain(finding.gain), fill=colour)


def _name(name: str, y: int) -> str:
    return text(BARS_LEFT - 10, y, shortened(escaped(name), NAME_LENGTH), text_anchor="end")
