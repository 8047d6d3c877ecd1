"""Results of simulations and swarms as plots: scores over bytes and over rounds."""

import json
import math
import statistics
import textwrap
from collections.abc import Callable, Hashable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import frozen

from gossipfl.lab.studies.extras import load_extra
from gossipfl.lab.studies.run_history import Histories, History, Quantity, Values
from gossipfl.lab.studies.study import Case, Study

WIDTH_IN = 11.0
HEIGHT_IN = 3.2
DOTS_PER_INCH: Final = 200
# Letters that fit across the figure, beside a chart, and in the place of a line in the legend.
LEGEND_LETTERS: Final = 120
TITLE_LETTERS: Final = 36
HANDLE_LETTERS: Final = 11
NAMED_NODES_MAX: Final = 6
# The places on a level line at which its markers can stand.
LEVEL_POINTS: Final = 50
# Texts stay texts. Many publishers refuse the Type 3 fonts that a PDF would have otherwise.
SAVING: Final = {"svg.hashsalt": "gossipfl", "svg.fonttype": "none", "pdf.fonttype": 42}
# Where each format says how the results can be repeated, and fields that would differ each time.
ORIGIN: Final = {".svg": "Description", ".png": "Description", ".pdf": "Subject"}
UNDATED: Final = {".svg": {"Date": None}, ".pdf": {"CreationDate": None}}
BAND_MIN: Final = 3
# Student's t for a 95 % confidence interval, by degrees of freedom from 1 on. Then 1.96 + 2.5 / n.
T_95: Final = (12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26)
# Paul Tol's bright scheme, which readers with colour blindness can tell apart.
COLOURS: Final = ("#4477aa", "#ee6677", "#228833", "#aa3377", "#ccbb44", "#66ccee", "#777777")
DASHES: Final = ("-", "--", ":", "-.")
SHAPES: Final = "os^DvPX*<>"
MARKERS_A_CURVE: Final = 5


@frozen
class Axis:
    """The horizontal axis of a column of charts."""

    title: str
    of: Callable[[History], Values]
    logarithmic: bool = False


ACROSS: Final = (
    Axis("kB sent by a node", lambda run: [x / 1000 for x in run.sent_bytes], logarithmic=True),
    Axis("rounds", lambda run: run.rounds),
)


def require() -> None:
    """Raises ConfigError unless plots can be drawn."""
    load_extra("matplotlib", "plot")


def write(study: Study, path: Path) -> None:
    """Write the plot in the format of the path's suffix. Equal results give equal files.

    Raises OSError.
    """
    save(draw(study), study.origin, path)


def save(figure: Any, origin: Mapping[str, Any], path: Path) -> None:
    """See `write`.  origin: how the results can be repeated."""
    with load_extra("matplotlib", "plot").rc_context(SAVING):
        kind = path.suffix.lower()
        metadata = {ORIGIN[kind]: json.dumps(origin), **UNDATED.get(kind, {})}
        figure.savefig(path, dpi=DOTS_PER_INCH, metadata=metadata)


def draw(study: Study) -> Any:
    """A matplotlib figure with a line for each setting.

    With several random seeds, the line is their mean, and a band its 95 % confidence interval. Two
    seeds are thin lines, because their interval would be several times as wide as the plot.
    """
    return draw_histories(study.histories, {case.setting: _family(case) for case in study.cases})


def _family(case: Case) -> tuple[str, str]:
    """Of several varied options, the last one is the variant. The algorithm never is."""
    if case.name or len(case.changes) < 2:
        return case.setting, ""
    *_, last = (key for key in case.changes if key != "baseline")
    changes = {key: f"{key} {value}" for key, value in case.used.items()}
    variant = changes.pop(last, "")
    return ", ".join(changes.values()), variant


def draw_histories(
    settings: Histories, families: Mapping[str, tuple[str, str]] | None = None
) -> Any:
    """See `draw`. Each quantity with a title gets a row of charts.

    families: of the settings, see `choose_looks`. By default, each is a family of its own.
    """
    quantities = [each for runs in settings.values() for each in runs[0].quantities]
    titles = list(dict.fromkeys(each.title for each in quantities if each.title))
    names = [*settings, *(name for each in quantities for name in _named_nodes(each))]
    looks = choose_looks({name: (name, "") for name in names} | dict(families or {}))
    size = (WIDTH_IN, HEIGHT_IN * len(titles))
    figure = load_extra("matplotlib.figure", "plot").Figure(figsize=size, layout="constrained")
    grid = figure.subplots(len(titles), len(ACROSS), squeeze=False, sharex="col")
    for row, title in zip(grid, titles, strict=True):
        for axes, across in zip(row, ACROSS, strict=True):
            _fill(axes, settings, looks, across, title)
    for axes, across in zip(grid[-1], ACROSS, strict=True):
        axes.set_xlabel(across.title)
        _place_ticks(axes)
    if any(settings):
        rows = (zip(*row[-1].get_legend_handles_labels(), strict=True) for row in grid)
        _add_legend(figure, {label: line for row in rows for line, label in row})
    return figure


def _add_legend(figure: Any, lines: Mapping[str, Any]) -> None:
    """The figure grows by its legend, so that the charts keep their size."""
    labels = [textwrap.fill(label, LEGEND_LETTERS) for label in lines]
    longest = max(len(line) for label in labels for line in label.splitlines())
    columns = max(1, LEGEND_LETTERS // (longest + HANDLE_LETTERS))
    legend = figure.legend(
        lines.values(),
        labels,
        loc="outside lower center",
        ncols=columns,
        handlelength=4,
        frameon=False,
    )
    for text in legend.get_texts():
        text.set_parse_math(False)
    height_in = legend.get_window_extent().height / figure.dpi
    figure.set_figheight(figure.get_figheight() + height_in)


def _place_ticks(axes: Any) -> None:
    """Few and plain numbers. Within a decade or two, matplotlib's own labels overlap."""
    ticker = load_extra("matplotlib.ticker", "plot")
    low, high = axes.get_xlim()
    decades = math.log10(high / low) if axes.get_xscale() == "log" else 0
    if decades < 0.8:
        ticks = ticker.MaxNLocator(6, steps=(1, 2, 5, 10))
    elif decades < 2:
        ticks = ticker.LogLocator(subs=(1, 2, 5))
    else:
        ticks = ticker.LogLocator(subs=(1, 3) if decades < 3 else (1,), numticks=7)
    axes.xaxis.set_major_locator(ticks)
    axes.xaxis.set_major_formatter(ticker.StrMethodFormatter("{x:g}"))
    axes.xaxis.set_minor_formatter(ticker.NullFormatter())


def _fill(
    axes: Any, settings: Histories, looks: Mapping[str, Look], across: Axis, title: str
) -> None:
    if across.logarithmic and any(across.of(runs[0])[-1] for runs in settings.values()):
        axes.set_xscale("log", nonpositive="mask")
    for setting, runs in settings.items():
        found = [each for run in runs for each in run.quantities if each.title == title]
        places = [across.of(run) for run in runs]
        if found and across.logarithmic and not any(map(any, places)):
            _draw_level(axes, _mean([each.values for each in found])[-1], looks[setting])
        elif found:
            _draw_setting(axes, places, found, looks, setting)
    # The title can be an app's text, in which $ does not begin a formula.
    axes.set_ylabel(textwrap.fill(title, TITLE_LETTERS), parse_math=False)
    axes.grid(visible=True, linewidth=0.4)


def _draw_level(axes: Any, score: float, look: Look) -> None:
    """A run that sends nothing has no place on the axis of bytes, so its final score is a level."""
    line = axes.axhline(score, **look.marked(LEVEL_POINTS))
    line.set_data(np.linspace(0, 1, LEVEL_POINTS), [score])


def _named_nodes(quantity: Quantity) -> Sequence[str]:
    """The nodes that get a line of their own in the legend."""
    return quantity.names if len(quantity.names) <= NAMED_NODES_MAX else ()


def _draw_setting(
    axes: Any,
    places: Sequence[Values],
    runs: Sequence[Quantity],
    looks: Mapping[str, Look],
    setting: str,
) -> None:
    """places, runs: the horizontal and the vertical values of each random seed."""
    look = looks[setting]
    values = [run.values for run in runs]
    means = _mean(places), _mean(values)
    for across, run in zip(places, runs, strict=True):
        if names := _named_nodes(run):
            for name, line in zip(names, run.nodes, strict=True):
                axes.plot(across, line, **looks[name].marked(len(line)), linewidth=0.7, label=name)
            continue
        for line in [run.values] if len(runs) == BAND_MIN - 1 else run.nodes:
            axes.plot(across, line, **look.line(), linewidth=0.6, alpha=0.3)
    if len(runs) >= BAND_MIN:
        widths = np.array([*map(_uncertainty, zip(*values, strict=True))])
        least = 0 if np.min(values) >= 0 else -math.inf
        band = np.clip([means[1] - widths, means[1] + widths], least, runs[0].most)
        axes.fill_between(means[0], *band, color=look.colour, alpha=0.12, linewidth=0)
    axes.plot(*means, **look.marked(len(means[0])), linewidth=1.8, label=setting)


def _mean(runs: Sequence[Values]) -> list[float]:
    """The mean over random seeds, for each evaluation."""
    return list(map(statistics.mean, zip(*runs, strict=True)))


def _uncertainty(values: Sequence[float]) -> float:
    """Half the width of the 95 % confidence interval of a mean."""
    degrees = len(values) - 1
    t = T_95[degrees - 1] if degrees <= len(T_95) else 1.96 + 2.5 / degrees
    return t * statistics.stdev(values) / math.sqrt(len(values))


@frozen(kw_only=True)
class Look:
    """number: of the curve in its figure. It selects a marker, so curves differ in grey too."""

    number: int
    colour: str
    dashes: str

    def line(self) -> dict[str, Any]:
        """The keywords for `plot` of matplotlib, without markers."""
        return {"color": self.colour, "linestyle": self.dashes}

    def marked(self, points: int) -> dict[str, Any]:
        """The same with markers. Curves that overlap have them at different points."""
        step = 1 if points < MARKERS_A_CURVE else max(2, points // MARKERS_A_CURVE)
        return self.line() | _marker(self.number) | {"markevery": (self.number % step, step)}


def choose_looks(families: Mapping[str, tuple[Hashable, Hashable]]) -> dict[str, Look]:
    """A look for each curve, by its name.

    families: the family of each curve, such as its algorithm, and its variant, such as its
        topology. The curves of a family share a colour, and those of a variant share their dashes.
    """
    colours = [*dict.fromkeys(family for family, _ in families.values())]
    dashes = [*dict.fromkeys(variant for _, variant in families.values() if variant)]
    looks = {}
    for number, (name, (family, variant)) in enumerate(families.items()):
        dash = dashes.index(variant) if variant else 0
        looks[name] = Look(
            number=number,
            colour=COLOURS[colours.index(family) % len(COLOURS)],
            dashes=DASHES[(dash if dashes else number) % len(DASHES)],
        )
    return looks


def _marker(number: int) -> dict[str, Any]:
    """Filled shapes come first, then hollow ones, and then numbers."""
    lap, place = divmod(number, len(SHAPES))
    if lap == 0:
        return {"marker": SHAPES[place], "markersize": 6}
    if lap == 1:
        return {"marker": SHAPES[place], "markersize": 6, "markerfacecolor": "white"}
    return {"marker": f"${number + 1}$", "markersize": 11, "markeredgewidth": 0}
