"""Decodes the lines of a fast sensor: one row each, as for Arduino's plotter or Edge Impulse, or
one window each, as for NanoEdge AI Studio.
"""

import math
import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Final, cast

import numpy as np

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.common.vocabulary.times import names_line_counter
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import is_from_windows
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.recordings.units import Change, stream_changes
from gossipfl.data.recordings.windows import SAMPLE_MAX, window_shape
from gossipfl.data.records.lines.framing import LINE_BYTES_MAX
from gossipfl.data.records.lines.samples import CUT, SampleLines
from gossipfl.data.schema import Schema
from gossipfl.sources.windows.pcm import Block, Gap

# A step of a counter is a gap from this multiple of its usual one on.
GAP_STEPS: Final = 1.75
# Bytes for each value of a line with a window. It has at least WIDE more values than a row.
VALUE_BYTES = 24
WIDE = 16
_NUMBERS: Final = re.compile(rb"\xff?[-+.\deE,;\s]+|[\[{][ -~]*")
_DAMAGED: Final = Gap("damaged lines")
# Its numbers and its label.
Row = tuple[list[float], str]
# Where a line has the channels, the label and a counter.
Places = tuple[list[int], int | None, int | None]


class LineDecoder:
    """unread: why the last line with numbers is no row, with the remedy. "" after a row.

    is_wide: that line is meant as a window.
    """

    def __init__(
        self,
        schema: Schema,
        given: FileFormat,
        names: Sequence[str],
        rate_hz: float,
        is_lossy: bool = False,
    ) -> None:
        """names: of the values of a line, in their order.  is_lossy: see `SampleLines`."""
        (self._length, self._channels) = window_shape(schema)
        self._rate_hz = rate_hz
        self._stated_hz = rate_hz
        self._model_hz = schema.rate_hz
        self.is_wide = False
        bytes_max = max(LINE_BYTES_MAX, VALUE_BYTES * self._length * self._channels)
        self._lines = SampleLines(bytes_max, is_lossy=is_lossy)
        self._classes = {*map(label_key, ("", *schema.classes, *dict(given.labels)))}
        self._word = self._offered_word = ""  # as `_form` and `_offered`, if it is no class
        self._wanted = given.own(() if is_from_windows(schema) else schema.row_columns, schema)
        self._target = given.own(schema.target, schema)[0]
        self._names = tuple(names)
        self._is_named = bool(names)
        self._known: tuple[tuple[str, ...], Places | None] = (), None
        self.unread = ""
        self._given = given
        self._model_names = schema.row_columns if self._wanted else ()
        self._changes: tuple[tuple[str, ...] | None, list[Change]] = None, []
        # The names of the channels in the last row, and in the last line that could be one.
        self._form: tuple[str, ...] | None = None
        self._offered: tuple[str, ...] = ()
        self._count = math.nan
        self._step = 0.0
        self._steps = 0

    @property
    def has_rows(self) -> bool:
        return self._form is not None

    @property
    def is_in_line(self) -> bool:
        """Whether the start of a line of numbers has arrived, and no former one was wrong."""
        return not self.unread and bool(_NUMBERS.fullmatch(self._lines.rest))

    def feed(self, content: bytes) -> Iterator[Block | Gap]:
        # Successive rows with one rate are a block.
        runs = groupby(self._read_lines(content), lambda x: (type(x) is tuple, self._rate_hz))
        for (are_rows, rate_hz), run in runs:
            if are_rows:
                rows, labels = zip(*run, strict=True)
                yield Block(np.array(rows, np.float32), rate_hz, labels if any(labels) else ())
            else:
                yield from cast(Iterator[Block | Gap], run)

    def _read_lines(self, content: bytes) -> Iterator[Row | Block | Gap]:
        for text, values in self._lines.feed(content or b"\n"):
            if values is None:
                self.unread = text
                yield _DAMAGED
                continue
            self._rate_hz = self._stated_hz or values.rate_hz or self._rate_hz
            names = values.names
            if values.short != names and values.short:
                names = _wanted_names(names, values.short, (*self._wanted, self._target))
            for cells in values.rows:
                yield from self._read(text, names, cells)
        if self._lines.rest == CUT:  # its end may never come
            self.unread = self._lines.fault

    def _read(
        self, line: str, names: tuple[str, ...], cells: list[str]
    ) -> Sequence[Row | Block | Gap]:
        """Nothing for a message."""
        is_bare = not (names or self._names) and len(cells) > self._channels + 1
        if is_bare and (window := self._window(cells)):
            self.unread = ""
            self.is_wide = False
            return Gap(), window, Gap(is_end=True)
        self.is_wide = is_bare and sum(map(is_plain, cells)) >= self._channels + WIDE
        if self.is_wide:
            self.unread = (
                f"have {len(cells):,} values, but a row has {self._channels}, and a window of "
                f"{self._length:,} rows has {self._length * self._channels:,}"
            )
            return [_DAMAGED] if self.has_rows else []
        if not names and not any(map(is_plain, cells)):
            header = tuple(each.strip() for each in cells)
            if not self._is_named and header and self._is_header(header):
                self._names = header
                return []
            self.unread = self.unread or f"have no numbers, such as {line[:60]!r}"
            return [_DAMAGED] if any(map(str.isdigit, line)) else []
        is_renamed = self._is_named and len(self._names) == len(names)
        own = self._names if is_renamed else names or self._names
        places = self._find(own, cells)
        try:
            if places is None:
                raise ValueError
            row = [float(cells[place]) for place in places[0]]
            if not all(abs(each) < SAMPLE_MAX for each in row):
                raise ValueError
            form = names and tuple(names[place] for place in places[0])
            is_changed = self._form not in (None, form)
            before = self._offered
            self._offered = form
            if is_changed and form != before and self._is_other(form):
                raise ValueError  # a message between the rows, such as "battery:3.7 temp:21"
        except ValueError:
            wanted = ", ".join(self._wanted[:8]) or f"{self._channels} numbers"
            self.unread = f"do not have {wanted}, such as {line[:60]!r}"
            return [] if self._wanted and self._is_other(names) else [_DAMAGED]
        _, label, counter = places
        text = "" if label is None else cells[label].strip()
        word = "" if names or self._names or label_key(text) in self._classes else text
        former = self._offered_word
        self._offered_word = word
        if word and word not in (former, self._word):
            return []  # a message such as "battery 3.7", or the first line of an unknown class
        is_changed |= self.has_rows and word != self._word
        self.unread = ""
        self._form = form
        self._word = word
        is_lost = counter is not None and self._skips(cells[counter])
        gap = "lines with other names" if is_changed else "lost lines" * is_lost
        row = self._converted(row, own and tuple(own[at] for at in places[0]))
        return [Gap(gap), (row, text)] if gap else [(row, text)]

    def _converted(self, row: list[float], names: tuple[str, ...]) -> list[float]:
        """In the units of the model.  names: of the values, if they have any. Raises DataError."""
        if names != self._changes[0] and len(self._model_names) == len(row):
            own = names or [*map(without_unit, self._wanted)]
            self._changes = names, stream_changes(own, self._model_names, self._given)
        changes = self._changes[1]
        return [x * a + b for x, (a, b) in zip(row, changes, strict=True)] if changes else row

    def _window(self, cells: list[str]) -> Block | None:
        """The rows of a line with a whole window, such as x0 y0 z0 x1 y1 z1 ..., and its label."""
        count = self._length * self._channels
        labels = list[str]()
        if len(cells) == count + 1 and not (is_plain(cells[0]) and is_plain(cells[-1])):
            cells = [*cells]
            labels = [cells.pop(-1 if is_plain(cells[0]) else 0).strip()] * self._length
        if len(cells) != count or not all(map(is_plain, cells)):
            return None
        rows = np.array([*map(float, cells)]).reshape(self._length, self._channels)
        if not (np.abs(rows) < SAMPLE_MAX).all():
            return None
        self._form = ()
        return Block(
            rows.astype(np.float32), self._rate_hz or self._model_hz, labels, is_whole=True
        )

    def _is_other(self, names: tuple[str, ...]) -> bool:
        """Whether a line has names, and none of the model's."""
        return bool(names) and not any(map(Names(names).find, self._wanted))

    def _is_header(self, names: tuple[str, ...]) -> bool:
        """A greeting such as "IMU is ready" has as many words as a header."""
        if self._wanted:
            return all(map(Names(names).find, self._wanted))
        places = self._places(names)
        return places is not None and places[1:] != (None, None)

    def _find(self, names: tuple[str, ...], cells: list[str]) -> Places | None:
        if names:
            if names != self._known[0]:
                self._known = names, self._places(names)
            places = self._known[1]
            count = len(names)
            if places is not None and len(cells) == count - 1 == places[1]:
                return places[0], None, places[2]  # without its label
            return places if len(cells) == count else None
        every = list(range(len(cells)))
        if len(cells) == self._channels + 1:
            for label in (len(cells) - 1, 0):
                if not is_plain(cells[label]):
                    return [each for each in every if each != label], label, None
        return (every, None, None) if len(cells) == self._channels else None

    def _places(self, names: tuple[str, ...]) -> Places | None:
        find = Names(names).find
        channels = [names.index(own) for name in self._wanted if (own := find(name))]
        others = {name: at for at, name in enumerate(names) if at not in channels and name != "-"}
        label = others.pop(find(self._target) or find("label") or "", None)
        counters = [at for name, at in others.items() if names_line_counter(name)]
        if not channels:  # with other names than the model's, the order counts
            channels = [at for at in others.values() if at not in counters]
        if len(channels) != self._channels:
            return None
        return channels, label, next(iter(counters), None)

    def _skips(self, text: str) -> bool:
        """Whether a counter of any unit has risen by more than one line, or has begun anew."""
        before = self._count
        self._count = float(text) if is_plain(text) else math.nan
        step = self._count - before
        if not math.isfinite(step):
            return False
        # Whole milliseconds rise by 2 now and then if lines are 1.1 ms apart.
        rounded = math.ceil(self._step - 0.03) if step.is_integer() else 0
        limit = max(GAP_STEPS * self._step, rounded, step.is_integer())
        is_gap = step < 0 or (self._steps >= 8 and step > limit)
        if step >= 0:
            self._steps = min(self._steps + 1, 64)
            self._step += (
                (min(step, 2 * limit or 1) if is_gap else step) - self._step
            ) / self._steps
        return is_gap


@lru_cache(64)
def _wanted_names(
    names: tuple[str, ...], short: tuple[str, ...], wanted: tuple[str, ...]
) -> tuple[str, ...]:
    """The full or the short names of a line, whichever has more of a model's."""
    return max(names, short, key=lambda each: sum(map(bool, map(Names(each).find, wanted))))
