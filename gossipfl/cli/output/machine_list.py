"""Draws what the models of a cluster say about their machines, for terminals."""

from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Final

from rich.console import Group
from rich.table import Column
from rich.text import Text

from gossipfl.cli.output.moments import describe_moment
from gossipfl.cli.output.terminal import UncutTable
from gossipfl.common.vocabulary.names import split_unit
from gossipfl.data.cells.words import clean_text
from gossipfl.fleet.colours import choose_colours, meaning_of
from gossipfl.fleet.view import DeviceView, FleetView
from gossipfl.fleet.words import describe_alarm, describe_silence, since
from gossipfl.monitoring.page.machines import past_day
from gossipfl.monitoring.page.sentence import Headline
from gossipfl.tasks.live.predictions import Prediction, reading
from gossipfl.tasks.live.registry import maker_of
from gossipfl.tasks.teaching.labels import NORMAL

# Those of machines.css for dark screens. Black letters are readable on them.
COLOURS: Final = (
    *("#777c82", "#5db28f", "#f3644e", "#f5c661", "#4174ce"),
    *("#c17fde", "#aaddf2", "#8e6346", "#40454a"),
)
# Steps of 15 minutes that share a character in a wide and in a narrow terminal.
WIDE = 2
NARROW = 4
WIDE_COLUMNS: Final = 100
NO_ROWS: Final = " "
_LEVELS: Final = "▁▂▃▄▅▆▇█"
# By class: whether it is unusual, its colour, and the letter that stands for it.
Marks = Mapping[str, tuple[bool, int, str]]


def draw_headline(headline: Headline) -> Group:
    """The top of the page: each concern with its advice below it, and an empty line."""
    lines = [Text(headline.well, "bold green"), Text(headline.wait, "bold")]
    for concern in headline.concerns:
        lines.append(Text(concern.text, "bold red" if concern.is_urgent else "bold yellow"))
        lines.append(Text(concern.advice and f"  {concern.advice}"))
    lines.append(Text(headline.rest))
    return Group(*filter(None, lines), "")


def draw_machines(view: FleetView, width: int) -> Group:
    """A line for each prediction with its last day.

    width: columns of the terminal.
    """
    marks = _choose_marks(view)
    steps = WIDE if width >= WIDE_COLUMNS else NARROW
    lengths = [len(each.day) for device in view.devices for each in device.predictions]
    # Hours without rows are spaces, at which a narrower column would wrap.
    days = Column(_name_days(view), min_width=max(lengths, default=0) // steps)
    table = UncutTable("device", "its model says", days)
    for device in view.devices:
        rows = [
            (Text(clean_text(f"alarm {describe_alarm(each, view.now_s)}"), "bold red"), Text())
            for each in device.alarms
        ]
        rows += [
            (Text(clean_text(f"silent: {describe_silence(each, view.now_s)}"), "bold red"), Text())
            for each in device.silences
        ]
        if device.is_current and (fault := device.fault):
            words = f"{'' if fault.is_sure else 'looks like '}{fault.word}"
            rows.append((Text(f"{words} since {since(fault.since_s, view.now_s)}", "bold"), Text()))
        if device.answer:
            rows.append((Text(f"answered: this was {device.answer}"), Text()))
        grey = {label: (is_odd, 0, letter) for label, (is_odd, _, letter) in marks.items()}
        own = grey if device.is_silent else marks
        rows += [
            (Text(_describe(device, each, view.now_s)), _draw(each.day, own, steps))
            for each in device.predictions
        ]
        for place, row in enumerate(rows):
            table.add_row(Text("" if place else device.name), *row)
    legend = [
        part
        for label, (_, colour, letter) in marks.items()
        for part in ((letter, f"#000000 on {COLOURS[colour]}"), f" {clean_text(label)}   ")
    ]
    return Group(table, *([Text.assemble(*legend)] if legend else []), "")


def _name_days(view: FleetView) -> str:
    drawn = [device for device in view.devices if any(each.day for each in device.predictions)]
    if any(past_day(device, view.now_s) for device in drawn):
        return "last 24 hours of its rows"
    return "last 24 hours" if drawn else ""


def _choose_marks(view: FleetView) -> Marks:
    """Letters tell classes apart without colours. The first free one of each class is used."""
    marks: dict[str, tuple[bool, int, str]] = {}
    for label, colour in choose_colours(view).items():
        taken = {letter for _, _, letter in marks.values()}
        free = (
            each for each in clean_text(label).casefold() if each.isalnum() and each not in taken
        )
        marks[label] = meaning_of(label) is None, colour, next(free, "?")
    return marks


def _describe(device: DeviceView, prediction: Prediction, now_s: float) -> str:
    """As `gossipfl status`. Several targets, and classes such as 1, need the name of the target."""
    words = maker_of(prediction).describe(prediction, describe_moment)
    is_calm = prediction.learnt is not None and prediction.label == NORMAL
    if is_calm and (device.alarms or device.fault):
        words = "no anomaly in the newest row"
    is_number = prediction.label is not None and not any(map(str.isalpha, prediction.label))
    if len(device.predictions) > 1 or is_number:
        target = split_unit(prediction.target)[0] if prediction.unit else prediction.target
        words = f"{target}: {words}"
    if day := past_day(device, now_s):
        words = f"{words}, row of {day}"
    return clean_text(f"last known: {words}" if device.is_silent else words)


def _draw(day: Sequence[str | float | None], marks: Marks, steps: int) -> Text:
    """The day as letters or as a curve.

    steps: that share a character. If their classes differ, an unusual one is shown, so that a short
        fault among many good steps is visible.
    """
    values = [each for each in day if isinstance(each, float | int)]
    low, high = (min(values), max(values)) if values else (0.0, 0.0)
    cells = [
        _mark(day[place : place + steps], marks, low, high) for place in range(0, len(day), steps)
    ]
    text = Text()
    for style, group in groupby(cells, lambda cell: cell[1]):
        text.append("".join(letter for letter, _ in group), style)
    return text.append(f"  means {reading(low)} to {reading(high)}") if values else text


def _mark(
    steps: Sequence[str | float | None], marks: Marks, low: float, high: float
) -> tuple[str, str]:
    """A character and its style."""
    labels = [marks[each] for each in steps if isinstance(each, str)]
    if labels:
        _, colour, letter = max(labels)
        return letter, f"#000000 on {COLOURS[colour]}"
    numbers = [each for each in steps if isinstance(each, float | int)]
    if not numbers:
        return NO_ROWS, ""
    level = (sum(numbers) / len(numbers) - low) / (high - low) if high > low else 0.5
    return _LEVELS[round(level * (len(_LEVELS) - 1))], ""
