"""Makes a row for each step of time from the latest readings, and writes rows as CSV."""

import csv
import datetime
import heapq
import io
import math
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import repeat
from typing import Final

from attrs import frozen

from gossipfl.data.cells.spreadsheets import as_text
from gossipfl.data.readers.recorded import TIME
from gossipfl.sources.live.driver import History
from gossipfl.sources.live.table import Scale
from gossipfl.sources.live.tracks import Track

# In longer steps, a level is its mean. In others it is the last reading.
LAST_READING_MAX_S: Final = 60.0
# Earlier times are those of a clock that has not been set: September 2020.
CLOCK_SET_S: Final = 1.6e9
# Readings and cells between two chances for other tasks to run.
WORK_MAX: Final = 20_000


@frozen
class Row:
    """time_s: Unix time at which its step ends.

    values: name -> number, share of a switch, or word. Missing values have no entry.
    units: name -> unit or "", for all columns that are known by now, in the order of their arrival.
    """

    time_s: float
    values: Mapping[str, float | str]
    units: Mapping[str, str]


class RowMaker:
    """The times of its rows ascend, whatever the clock does.

    due_s: the end of the unfinished row.
    began_s: since when that row is observed.
    last_s: the time of the latest row.
    """

    def __init__(self, tracks: Callable[[], Iterable[Track]], step_s: float, now_s: float) -> None:
        self._tracks = tracks
        self.step_s = step_s
        self.last_s = 0.0
        self.begin(now_s)

    def begin(self, now_s: float) -> None:
        """Continues at another time, without rows for the time between."""
        self.began_s = now_s
        # Times are rounded to milliseconds. Without the margin, a step could end where it begins.
        self.due_s = round((math.floor((now_s + 0.0006) / self.step_s) + 1) * self.step_s, 3)

    def until(self, now_s: float) -> Iterator[Row]:
        """The rows that have ended by now."""
        while self.due_s <= now_s:
            row = self.close(self.due_s)
            self.begin(self.due_s)
            if row is not None:
                yield row

    def close(self, now_s: float) -> Row | None:
        """The unfinished row as it is now. None before the first reading, or with a wrong clock."""
        mean_over_s = now_s - self.began_s if self.step_s > LAST_READING_MAX_S else None
        values = {}
        units = {}
        has_begun = False
        for track in self._tracks():
            cell = track.close(now_s, mean_over_s)
            if track.in_rows:
                units[track.name] = track.unit
                has_begun = has_begun or track.at_s is not None
                if cell is not None:
                    values[track.name] = cell
        if not has_begun or self.due_s <= max(self.last_s, CLOCK_SET_S):
            return None
        self.last_s = self.due_s
        return Row(self.due_s, values, units)


def heading(name: str, unit: str) -> str:
    """Such as "air [°C]"."""
    return f"{name} [{unit}]" if unit else name


def time_text(time_s: float) -> str:
    """ISO 8601 in UTC, with milliseconds only if the step needs them."""
    moment = datetime.datetime.fromtimestamp(round(time_s, 3), datetime.UTC)
    digits = "milliseconds" if moment.microsecond else "seconds"
    return moment.isoformat(timespec=digits).replace("+00:00", "Z")


def cell_text(value: float | str | None) -> str:
    if value is None or isinstance(value, str):
        return as_text(value or "")
    # Twelve digits hide the noise of scaling. Counters can have more, and are exact.
    return f"{value + 0.0:.0f}" if value % 1 == 0 and abs(value) < 1e16 else f"{value:.12g}"


def header_line(units: Mapping[str, str]) -> str:
    """units: name -> unit or "", in the order of the columns."""
    return csv_line([TIME, *(as_text(heading(*each)) for each in units.items())])


def csv_line(cells: Iterable[str]) -> str:
    line = io.StringIO()
    csv.writer(line, lineterminator="\n").writerow(cells)
    return line.getvalue()


def append_whole(file: io.FileIO, lines: bytes, *, syncs: bool = False) -> None:
    """A full disk leaves no half row. Raises OSError."""
    size = file.seek(0, os.SEEK_END)
    try:
        while lines:
            lines = lines[file.write(lines) :]
        if syncs:
            os.fsync(file.fileno())
    except OSError:
        file.truncate(size)
        raise


class Replay:
    """Makes rows from the readings that a device has stored, by the rules for live ones.

    Takes successive spans of one address, so that a row can reach across two of them.
    """

    def __init__(self, row_s: float, from_s: float, on_reading: Callable[[Track], None]) -> None:
        """on_reading: gets a twin of the live track, after each of its past readings."""
        self.row_s, self.until_s, self._on_reading = row_s, from_s, on_reading
        self._tracks: dict[str, Track] = {}
        self._maker = RowMaker(self._tracks.values, row_s, from_s)

    def rows(
        self, past: Sequence[tuple[Track, Scale, History]], until_s: float
    ) -> Iterator[list[Row]]:
        """The rows of the next span that have a value, in parts.  past: with the live tracks."""
        from_s = self.until_s
        self.until_s = until_s
        streams = [zip(history, repeat((self._twin(live), scale))) for live, scale, history in past]
        rows: list[Row] = []
        work = 0
        now_s = from_s
        merged = heapq.merge(*streams, key=lambda each: each[0][0])
        for (time_s, value), (track, scale) in (*merged, ((until_s, None), (None, None))):
            is_known = track is not None and track.at_s is not None and time_s < from_s
            now_s = min(max(now_s, time_s), until_s)
            for row in self._maker.until(now_s):
                rows += [row] if row.values else []
                work += len(row.units)
                if work >= WORK_MAX:
                    yield rows
                    rows = []
                    work = 0
            if track is not None and not is_known and time_s <= until_s:
                track.put(value, now_s, scale)
                self._on_reading(track)
            work += 1
        yield rows

    def _twin(self, live: Track) -> Track:
        twin = Track(live.name, live.origin, live.unit, live.kind, live.holds, live.in_rows)
        twin.own_codes = live.own_codes
        return self._tracks.setdefault(live.name, twin)
