"""Recognises labels in tables without a header, and tables with a whole signal in each row."""

import re
from collections.abc import Sequence
from math import isqrt
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.cleaning.survey import Finding
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.inference import is_numbered
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.extractors import with_extractor
from gossipfl.data.signals.choice import CHANNELS_USUAL, spread_over
from gossipfl.data.signals.extractor import ROWS_MIN, ROWS_USUAL
from gossipfl.data.table import Table
from gossipfl.errors import DataError

# Correlations of neighbours from which a row can be a signal, and from which it plainly is one.
# Lists of features reach the first, because similar ones stand together.
ALIKE = 0.5
PLAINLY_ALIKE = 0.8
_NUMBER: Final = re.compile(r"\d+")


def find_label(table: Table) -> str:
    """The only column of repeated words, or else of numbered classes. Raises DataError."""
    varied = [c for c in table.columns if len(np.unique(c.values[:: 1 + len(c) // 10**5])) > 1]
    words = [c.name for c in varied if c.kind == "words" and 2 * len(c.words) <= len(c)]
    found = words or [c.name for c in varied if c.kind == "numbers" and is_numbered(c)]
    if len(found) != 1:
        raise DataError(
            f"{table.source}: no line names its {len(table.header)} columns; name the one to "
            "predict by its position, as in --target 2 or --target last"
        )
    return found[0]


def likeness(examples: Float32Array) -> float:
    """The correlation of neighbours in rows f32[n, numbers], or 0 if these can be no signals.

    Neighbours in pictures are alike as well. But in those, each line also resembles the next.
    """
    width = examples.shape[1]
    if width < ROWS_USUAL or not len(examples):
        return 0.0
    rows = np.nan_to_num(examples[spread_over(len(examples), 64)].astype(np.float64))
    has_bytes = rows.min() == 0 and rows.max() == 255
    rows -= rows.mean(1, keepdims=True)

    def alike(apart: int) -> float:
        products = (rows[:, apart:] * rows[:, :-apart]).sum(1)
        return float(np.median(products / np.maximum((rows * rows).sum(1), 1e-300)))

    sides = (
        side for colours in (1, 3) if colours * (side := isqrt(width // colours)) ** 2 == width
    )
    is_picture = has_bytes or any(alike(side) > max(0.3, alike(side // 2)) for side in sides)
    return 0.0 if is_picture else alike(1)


def with_whole_signals(
    findings: Sequence[Finding], targets: Sequence[str], choices: Choices
) -> tuple[Choices, str]:
    """The choices for a table with a signal in each row, and a note. Other tables get "".

    Its samples are the numbered columns. All are inputs, even those that are always 0.
    """
    left = [f for f in findings if f.name not in (*targets, *choices.without)]
    samples = [
        f
        for f in left
        if f.kind in ("number", "constant")
        and f.column.kind == "numbers"
        and _NUMBER.search(f.name)
    ]
    if choices.front_end == "none" or len(samples) < ROWS_USUAL:
        return choices, ""
    names = dict.fromkeys(each.name for each in samples)
    order = [each.name for each in findings]
    between = order[order.index(samples[0].name) : order.index(samples[-1].name)]
    note = f"each row is learnt as a signal of {len(names):,} samples"
    if inner := [name for name in between if name in targets]:
        note = Doubt(f"{note}, although {inner[0]} is in their midst; check --target")
    if choices.front_end not in ("full", "small"):
        some = spread_over(len(samples[0].column), 64)
        stems = {_NUMBER.sub("", name).casefold() for name in names}
        goals = [each.column for each in findings if each.name in targets]
        is_plain = (
            len(stems) == 1
            and "pix" not in stems.pop()
            and not (inner or choices.clock or choices.totals or choices.predict == "value")
            and all(each.name in names for each in left if each.is_input)
            and all(each.kind == "words" or is_numbered(each) for each in goals)
            and likeness(np.stack([f.column.take(some).numbers() for f in samples], 1).astype("f4"))
            > PLAINLY_ALIKE
        )
        if not is_plain:
            return choices, ""
        choices = attrs.evolve(
            choices, front_end="full" if choices.front_end == "auto" else "small"
        )
        note += "; --front-end none learns from its columns"
    return attrs.evolve(choices, columns=(*choices.columns, *names)), note


def windows_in_rows(
    table: Table, choices: Choices, rate_hz: float | None
) -> tuple[Schema, str] | None:
    """The schema and a note for a table without labels whose rows are x0 y0 z0 x1 y1 z1 ...

    None for other tables. Raises DataError if the user's window does not fit.
    """
    columns = [c for c in table.columns if c.kind == "numbers" and _NUMBER.search(c.name)]
    columns = [each for each in columns if each.name not in choices.without]
    width = len(columns)
    is_chosen = choices.front_end in ("full", "small")
    if width < ROWS_USUAL or len(table) < 2 or choices.front_end == "none":
        return None
    is_log = join_clock(table)[1] is not None or len(table.columns) > width + 2
    if is_log and not is_chosen:
        return None
    some = np.arange(min(len(table), 256))
    samples = np.nan_to_num(np.stack([each.take(some).numbers() for each in columns], 1))
    channels = _count_channels(samples)
    if not (is_chosen or (channels and _are_signals(samples, channels))):
        return None
    rows = choices.windowing.length if choices.windowing.length > 1 else width // (channels or 1)
    if width % rows:
        raise DataError(
            f"{table.source}: its rows of {width} numbers are no windows of {rows} rows; correct "
            "--window, or say --front-end none"
        )
    shape = rows, width // rows
    names = [each.name for each in columns]
    schema = Schema(columns=names, target="y", dimensions=shape, rate_hz=rate_hz or 0.0)
    note = (
        f"each line is learnt as a window of {rows} rows x {shape[1]} "
        f"channel{'s, which take turns' if shape[1] > 1 else ''}; --window ROWS corrects that, and "
        "--front-end none takes its columns as separate sensors"
    )
    return with_extractor(schema, "small", lambda: samples.astype(np.float32)), note


def _count_channels(samples: Float64Array) -> int:
    """The smallest period with which the columns repeat their mean and deviation, or 0."""
    count, width = samples.shape
    means = samples.mean(0)
    deviations = samples.std(0)
    limit = 0.1 + 1.5 / count**0.5  # chance alone gives 1 / sqrt(count)
    for channels in range(1, min(CHANNELS_USUAL, width // ROWS_MIN) + 1):
        if width % channels == 0:
            both = np.stack([means, deviations]).reshape(2, -1, channels)
            if (both.std(1) <= limit * both[1].mean(0)).all():
                return channels
    return 0


def _are_signals(samples: Float64Array, channels: int) -> bool:
    """Whether readings follow from those before them in their line more than from the line before.

    In the log of many similar sensors it is the other way round.
    """

    def alike(one: Float64Array, other: Float64Array) -> float:
        return float((one * other).mean() / max(1e-300, (one.std() * other.std())))

    varied = samples - samples.mean(0)
    windows = varied.reshape(len(samples), -1, channels)
    windows = windows - windows.mean(1, keepdims=True)
    within = max(abs(alike(windows[:, n:], windows[:, :-n])) for n in range(1, ROWS_MIN // 2))
    return within > max(0.3, alike(varied[1:], varied[:-1]))
