"""Recognises fast signals in new tables and arrays, whose single rows say little."""

from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.common.vocabulary.ids import names_recording
from gossipfl.common.vocabulary.quantities import names_signal
from gossipfl.common.vocabulary.times import SERIES_STEPS
from gossipfl.data.cells.positions import width_in
from gossipfl.data.cleaning.identifiers import has_identifiers
from gossipfl.data.cleaning.pace import find_counts, pace_of, rate_of
from gossipfl.data.cleaning.timeline import join_clock
from gossipfl.data.preprocessing.stretches import in_stretches
from gossipfl.data.resampling.inference import is_numbered
from gossipfl.data.signals.choice import spread_over, usual_window
from gossipfl.data.signals.extractor import CHANNELS_MAX, ROWS_USUAL
from gossipfl.data.table import Column, Table
from gossipfl.data.windows import Windowing, changes

# A proposed window leaves this many examples if it can. With less than the second number, the rows
# stay as they are.
WINDOWS_USUAL: Final = 64
WINDOWS_MIN: Final = 16
CLASSES_USUAL: Final = 100
# A table of short series has at least this many, and they have this many rows.
SERIES_MIN: Final = 20
SERIES_ROWS: Final = range(8, 1025)
# Rows of the pieces in which oscillation is measured.
PIECE: Final = 512


@attrs.frozen(kw_only=True)
class Signal:
    """A table that is probably a fast signal.

    rate_hz: or 0.  origin: of that rate.
    groups: columns that name recordings, people or machines. The first has the fewest.
    clock: a column of times that was read as numbers, or "".
    run: usual number of successive rows with one target.
    is_sure: whether windows are better than rows without doubt.
    series: whether each value of the last group is one example, with about `run` rows.
    """

    rate_hz: float
    origin: str
    groups: tuple[str, ...]
    clock: str
    rows: int
    run: int
    is_sure: bool
    series: bool = False

    def windowing(self, given: Windowing) -> Windowing:
        """The windows. What the user has chosen stays."""
        if given.length == 1:
            # A signal of unknown rate can be slow, and then needs no long windows.
            windows = WINDOWS_USUAL * (1 if self.rate_hz else 4)
            length = usual_window(self.rate_hz, min(self.run, self.rows / windows))
            length = self.run if self.series else length
            stride = given.stride if given.stride > 1 else length
            given = attrs.evolve(given, length=length, stride=stride)
        is_whole = given.label == "last" and self.run >= given.length and not given.horizon
        return attrs.evolve(given, label="whole") if is_whole else given

    def describe(self, length: int) -> str:
        """What a user has to know about windows of this length."""
        if self.series:
            return f"a short series for each {self.groups[-1]}, learnt in windows of {length} rows"
        if not self.rate_hz:
            return f"a fast signal of unknown rate, learnt in windows of {length:,} rows"
        return (
            f"a fast signal of {self.rate_hz:,g} Hz: learnt in windows of {length:,} rows, "
            f"or {length / self.rate_hz:.2g} s"
        )


def find_signal(
    table: Table, targets: Sequence[str], inputs: Sequence[str] = (), rate_hz: float | None = None
) -> Signal | None:
    """The signal, or None for other tables.

    inputs: columns that the user wants as inputs.  rate_hz: if the user has named it.
    """
    signal = _find_long(table, targets, inputs, rate_hz)
    if signal and signal.is_sure and signal.run >= ROWS_USUAL:
        return signal
    return _find_series(table, targets, inputs, rate_hz) or signal


def _find_series(
    table: Table, targets: Sequence[str], inputs: Sequence[str], rate_hz: float | None
) -> Signal | None:
    """Short series below each other, as tsfresh has them: each has an id, a class, and times that
    begin anew.
    """
    label = table.find(targets[0]) if len(targets) == 1 else None
    ids = [c for c in table.columns if names_recording(c.name) and c is not label]
    if label is None or not ids or not (label.kind == "words" or is_numbered(label)):
        return None
    clock = join_clock(table)[1]
    times = clock or next(filter(None, map(table.find, SERIES_STEPS)), None)
    if times is None or (pace_of(clock).is_slow and not rate_hz):
        return None
    starts = np.flatnonzero(np.diff(times.values, prepend=np.inf) < 0)
    own = [c.name for c in ids if np.array_equal(changes(c.values), starts[1:])]
    if len(starts) < SERIES_MIN or not own or own[0] in inputs or np.ptp(times.values[starts]):
        return None
    lengths = np.diff(starts, append=len(table))
    run = int(np.quantile(lengths, 0.05, method="lower"))
    if run not in SERIES_ROWS or not np.isin(changes(label.values), starts).all():
        return None
    others = _groups([c for c in ids if c.name not in (own[0], *inputs)])
    return Signal(
        rate_hz=rate_hz or 0.0,
        origin="from --rate",
        groups=(*others, own[0]),
        clock="" if clock else times.name,
        rows=len(table),
        run=run,
        is_sure=True,
        series=True,
    )


def _find_long(
    table: Table, targets: Sequence[str], inputs: Sequence[str], rate_hz: float | None
) -> Signal | None:
    if not rate_hz and (len(table) < 2 * ROWS_USUAL or len(table.columns) > 2 * CHANNELS_MAX):
        return None
    clock = join_clock(table)[1]
    if not rate_hz and pace_of(clock and clock.take(slice(100_000))).is_slow:
        return None
    counts = None if clock else find_counts(table)
    others = [c for c in table.columns if c.name not in targets and c is not counts]
    groups = _groups([each for each in others if each.name not in inputs])
    timeline, _, pace = in_stretches(table, groups, targets)
    table, lengths = timeline.table, np.diff(timeline.starts, append=len(table))
    names = [c.name for c in others if c.kind == "numbers" and c.name not in groups]
    if not names or (pace.is_slow and not rate_hz):
        return None
    labels = next((table.column(name) for name in targets), None)
    is_known = (
        np.ones(len(lengths), np.bool_) if labels is None else ~labels.missing[timeline.starts]
    )
    starts = timeline.starts[is_known]
    lengths = lengths[is_known]
    run = _usual_length(lengths)
    if (
        labels is not None
        and run >= ROWS_USUAL
        and len(np.unique(labels.values[starts])) <= CLASSES_USUAL
    ):
        own = labels.values[starts]
        usual = (_usual_length(lengths[own == label]) for label in np.unique(own))
        shortest = max(ROWS_USUAL, min(run, *usual))  # each class needs windows
    else:
        shortest = run
    is_sure = bool(rate_hz or table.rate_hz) or pace.is_fast
    if not is_sure:
        columns = [*map(table.column, names)]
        signs = _count_signs(columns, labels, starts, lengths, run) if run >= ROWS_USUAL else 0
        if not signs:
            return None
        is_sure = signs > 1
    has_enough = run >= ROWS_USUAL and lengths.sum() >= WINDOWS_MIN * ROWS_USUAL
    own_hz, origin = (rate_hz, "from --rate") if rate_hz else rate_of(table, pace)
    return Signal(
        rate_hz=own_hz,
        origin=origin,
        groups=groups,
        clock=counts.name if counts else "",
        rows=int(lengths.sum()),
        run=shortest,
        is_sure=bool(rate_hz) or (is_sure and has_enough),
    )


def _groups(columns: Sequence[Column]) -> tuple[str, ...]:
    """The columns that name the source of many rows, those with the fewest names first."""
    counts = {}
    for column in columns:
        is_named = names_recording(column.name) or has_identifiers(column)
        if (is_named or width_in(column.name)) and column.kind != "times":
            names = np.unique(column.values[~column.missing])
            is_rare = len(changes(column.values)) * ROWS_USUAL < len(column)
            takes_turns = len(names) <= 64 and (names % 1 == 0).all()
            is_whole = len(names) > 1 and not column.missing.any() and (names % 1 == 0).all()
            if (is_rare or takes_turns) if is_named else (is_rare and is_whole):
                counts[column.name] = len(names) if len(names) > 1 else np.inf
    return tuple(sorted(counts, key=counts.__getitem__))


def _usual_length(lengths: IndexArray) -> int:
    """Three quarters of all rows are in stretches that are at least this long."""
    ordered = np.sort(lengths)
    return int(ordered[np.searchsorted(ordered.cumsum(), ordered.sum() / 4)]) if len(ordered) else 0


def _count_signs(
    columns: Sequence[Column],
    labels: Column | None,
    starts: IndexArray,
    lengths: IndexArray,
    run: int,
) -> int:
    """Evidence for a signal in long runs of one label: 0 for none, 1 for some, 2 or 3 for enough.

    One sign is not enough. A sorted table also has long runs, and hourly readings also oscillate.
    """
    rows = min(run, PIECE)
    firsts = Windowing(length=rows, stride=rows).firsts_within(starts, starts + lengths)
    firsts = firsts[spread_over(len(firsts), 64)]
    pieces = np.stack([each.values[firsts[:, None] + np.arange(rows)] for each in columns])
    pieces = np.nan_to_num(pieces.astype(np.float64))
    oscillates = bool((np.median(_lowest_correlation(pieces), 1) < -max(0.2, 4 / rows**0.5)).any())
    is_named = 2 * sum(names_signal(each.name) for each in columns) > len(columns)
    if not (oscillates or is_named) or labels is None:
        return oscillates + (oscillates and is_named)
    # The levels of the classes are alike, so single rows could hardly tell them apart.
    levels = pieces.mean(2)
    own = labels.values[firsts]
    means = np.stack([levels[:, own == label].mean(1) for label in np.unique(own)])
    overlap = bool((np.ptp(means, axis=0) <= 0.5 * pieces.std(2).mean(1)).all())
    return oscillates + (is_named and (oscillates or overlap)) + overlap


def _lowest_correlation(pieces: Float64Array) -> Float64Array:
    """f64[...]: of signals f64[..., rows] with themselves, up to a quarter of the rows later."""
    rows = pieces.shape[-1]
    spectra = np.fft.rfft(pieces - pieces.mean(-1, keepdims=True), 2 * rows)
    products = np.fft.irfft(np.abs(spectra) ** 2)[..., : rows // 4]
    found: Float64Array = products.min(-1) / np.maximum(products[..., 0], 1e-300)
    return found
