"""Makes dated windows from the rows of a stream, and says what is wrong with it."""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.common.listing import join_names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import is_from_windows
from gossipfl.data.recordings.levels import Levels
from gossipfl.data.recordings.windows import WindowCutter, window_shape
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.sources.standard_input import Start
from gossipfl.sources.windows.address import StreamAddress
from gossipfl.sources.windows.pcm import Block, Gap
from gossipfl.sources.windows.problems import (
    RATE_TOLERANCE,
    Problem,
    Problems,
    find_cut_off,
    measure_windows,
    rate_problem,
)
from gossipfl.sources.windows.receiver import LOSS_S, Received, Receiver

# Seconds and rows of the signal, at least, that are judged together as silent or clipped.
JUDGED_S = 2.0
JUDGED_ROWS = 200
# Gaps within LOSS_S from which they are a problem.
GAPS_MIN: Final = 3
# Numbers in the windows that are computed at a time.
BATCH_NUMBERS: Final = 2**19


@frozen(eq=False)
class Windows:
    """Successive windows that are not silent.

    features: f32[n, inputs].  levels: f32[n, channels], the standard deviation of each channel.
    times: f64[n], Unix time of each window's end.
    ends: i64[n], the number of its last row among those that were received, from 1.
    labels: of each, or "".
    """

    features: Float32Array
    levels: Float32Array
    times: Float64Array
    ends: IndexArray
    labels: tuple[str, ...] = ()


def check_streamable(schema: Schema) -> None:
    """Raises ConfigError if the model needs more of a row than its numbers."""
    try:
        channels = window_shape(schema)[1]
    except DataError:
        channels = 0
    is_plain = is_from_windows(schema) or len(schema.row_columns) in (0, channels)
    if not channels or schema.increases or not is_plain:
        raise ConfigError(
            "a stream brings only numbers, but this model also needs times, texts or totals; make "
            "one from the columns of the signal alone"
        )


def rows_at_once(schema: Schema, rate_hz: float, channels: int) -> int:
    """The rows to cut at a time. Overlap and a higher rate multiply their numbers."""
    ratio = max(1.0, schema.rate_hz / rate_hz) if rate_hz else 1.0
    return max(1, int(BATCH_NUMBERS / (schema.windowing.reach * ratio * channels)))


class Stream:
    """No window contains a gap.  place: its name in messages."""

    def __init__(
        self,
        address: StreamAddress,
        schema: Schema,
        given: FileFormat,
        problems: Problems,
        *,
        is_labelled: bool = False,
        on_levels: Callable[[Float64Array, Float32Array], None] = lambda times, levels: None,
    ) -> None:
        """Raises ConfigError.

        is_labelled: a window ends where the class of the rows changes.
        on_levels: gets times and levels as in `Windows`, also of silent windows.
        """
        check_streamable(schema)
        self._on_levels = on_levels
        self._is_serial = address.port is not None
        self.place, self.receiver = address.place, Receiver(address, schema, given, problems)
        self._schema = schema
        self._problems = problems
        self._is_labelled = is_labelled
        self._cutter: WindowCutter | None = None
        self._form: tuple[float, int, str] = 0.0, 0, ""  # rate, channels and class of its rows
        self._first = self._rows = 0  # rows before the cutter's first one, and so far
        self._measured_hz = 0.0
        self._has_waited = False
        self._levels = Levels()
        self._judged = 0
        self._gaps = deque[tuple[float, str]](maxlen=GAPS_MIN)

    def windows(self, start: Start | None = None) -> Iterator[Windows]:
        """Waits for each, until the input ends. Raises DataError if it cannot be used."""
        threading.Thread(target=self.receiver.run, args=(start,), daemon=True).start()
        try:
            yield from self.cut(self.receiver)
        finally:
            self.receiver.stop.set()
        if self.receiver.failure:
            raise DataError(self.receiver.failure)

    def cut(self, received: Iterable[Received]) -> Iterator[Windows]:
        """The windows of these rows. Raises DataError."""
        at_s = 0.0
        for each in received:
            item = each.item
            at_s = each.at_s
            if isinstance(item, Gap):
                yield from self._finish(at_s, may_pad=item.is_end)
            else:
                yield from self._take(item, at_s)
            self._note_gap(item.cause if isinstance(item, Gap) else "", at_s)
        yield from self._finish(at_s, may_pad=False)
        if self._judged >= JUDGED_ROWS and self._levels.fault:
            self._problems.set_levels(self._levels.fault, at_s)

    def _finish(self, at_s: float, *, may_pad: bool) -> Iterator[Windows]:
        """Only a whole recording is padded, or gets a window for its rest, as a file does."""
        cutter = self._cutter
        self._cutter = None
        if cutter is not None:
            raw = cutter.finish(pads=may_pad)
            for firsts, last in [(cutter.firsts(raw), raw), *(cutter.rest() if may_pad else ())]:
                yield from self._described(cutter, firsts, last, at_s, ())

    def _take(self, block: Block, at_s: float) -> Iterator[Windows]:
        rate_hz = self._rate_of(block, at_s)
        count = len(block.rows)
        self._judge(block, rate_hz, at_s)
        labels = block.labels if self._is_labelled else ()
        is_split = bool(labels and self._schema.classes)
        changes = [at for at in range(1, count * is_split) if labels[at] != labels[at - 1]]
        step = rows_at_once(self._schema, rate_hz, block.rows.shape[1])
        firsts = sorted({*changes, *range(0, count, step)})
        for first, end in zip(firsts, [*firsts[1:], count], strict=True):
            end_s = at_s - (count - end) / rate_hz if rate_hz else at_s
            form = rate_hz, block.rows.shape[1], labels[first] if is_split else ""
            if form != self._form:
                yield from self._finish(end_s, may_pad=False)
            if self._cutter is None:
                self._cutter = WindowCutter(self._schema, *form[:2])
                self._form = form
                self._first = self._rows
            self._rows += end - first
            raw = self._cutter.push(block.rows[first:end])
            yield from self._described(
                self._cutter, self._cutter.firsts(raw), raw, end_s, labels[first:end]
            )

    def _described(
        self,
        cutter: WindowCutter,
        firsts: IndexArray,
        raw: Float32Array,
        at_s: float,
        labels: Iterable[str],
    ) -> Iterator[Windows]:
        """at_s, labels: of the last rows that the cutter has got."""
        if not len(raw):
            return
        is_heard, levels = measure_windows(raw, cutter.channels)
        if not self.receiver.pace.is_replay:  # a file gets the same answers as without a pipe
            is_heard &= ~find_cut_off(raw, cutter.channels)
        rate_hz = self._form[0]
        ratio = rate_hz / cutter.rate_hz if rate_hz else 1.0
        ends = np.rint((firsts + cutter.length) * ratio).astype(np.int64)
        ends = np.minimum(self._first + ends, self._rows)
        later = self._rows - ends
        known = [*labels] or [self._form[2]]
        times = at_s - later / (rate_hz or self.receiver.pace.measured_hz or np.inf)
        self._on_levels(times, levels)
        if is_heard.any():
            yield Windows(
                self._schema.features_of(raw[is_heard]),
                levels[is_heard],
                times[is_heard],
                ends[is_heard],
                tuple(known[max(0, len(known) - 1 - each)] for each in later[is_heard]),
            )

    def _rate_of(self, block: Block, at_s: float) -> float:
        """The stated rate, else the measured one if it is not the model's. 0 if none is known."""
        pace = self.receiver.pace
        model_hz = self._schema.rate_hz
        stated_hz = block.rate_hz
        if model_hz and not stated_hz and not self._has_waited:
            self._has_waited = True
            self.receiver.wait_for_rate()
        measured_hz = 0.0 if pace.is_replay else pace.measured_hz
        if stated_hz or not model_hz:
            problem = rate_problem(stated_hz, model_hz, at_s)
            if stated_hz and measured_hz and not _is_near(measured_hz, stated_hz, 2):
                problem = Problem(
                    f"should have {stated_hz:,g} Hz, but about {_rounded(measured_hz):,g} rows a "
                    "second arrive",
                    "Check the stated rate, format and channels, and that the link is fast enough.",
                    at_s,
                    f"at {stated_hz:,g} Hz",
                )
            self._problems.set("rate", problem)
            return stated_hz
        if not measured_hz or _is_near(measured_hz, model_hz):
            self._measured_hz = 0.0
            self._problems.set("rate", None)
        elif not (self._measured_hz and _is_near(measured_hz, self._measured_hz)):
            self._measured_hz = _rounded(measured_hz)
            problem = Problem(
                f"has about {self._measured_hz:,g} Hz, and is resampled to the model's "
                f"{model_hz:,g} Hz",
                f"Send {model_hz:g} lines a second; a low baud rate slows a board down. If the "
                "rate is intended, state it with --rate.",
                at_s,
                f"at {model_hz:,g} Hz",
            )
            self._problems.set("rate", problem, replaces=True)
        return self._measured_hz or model_hz

    def _judge(self, block: Block, rate_hz: float, at_s: float) -> None:
        """Finds silence and clipping, before resampling hides them."""
        span = int(max(JUDGED_ROWS, JUDGED_S * rate_hz))
        if block.rows.shape[1] != self._form[1]:
            self._judged = 0
        for first in range(0, len(block.rows), span):
            if not self._judged:
                self._levels = Levels(is_audio=block.is_audio)
            self._levels.add(part := block.rows[first : first + span])
            self._judged += len(part)
            if self._judged >= span:
                self._problems.set_levels(self._levels.fault, at_s)
                self._judged = 0

    def _note_gap(self, cause: str, at_s: float) -> None:
        gaps = self._gaps
        if cause:
            gaps.append((at_s, cause))
        if gaps and at_s - gaps[-1][0] > LOSS_S:
            self._problems.set("torn", None)
        elif cause and len(gaps) == GAPS_MIN and at_s - gaps[0][0] <= LOSS_S:
            causes = join_names(sorted({each for _, each in gaps}))
            text = f"has {causes}, and the windows that they interrupt are left out"
            link = "the cable and the baud rate, and " * self._is_serial
            advice = f"Check {link}that the sender sends whole rows and does not wait."
            self._problems.set("torn", Problem(text, advice, at_s))


def _is_near(rate_hz: float, other_hz: float, tolerances: float = 1) -> bool:
    return abs(rate_hz / other_hz - 1) <= tolerances * RATE_TOLERANCE


def _rounded(rate_hz: float) -> float:
    return float(f"{rate_hz:.3g}")
