"""Finds the rows that a full recording keeps: those that have a result, a label or a rare class."""

import glob
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgpack
import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.machine_names import own_name
from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.log_clock import LogClock
from gossipfl.data.readers.endings import SUFFIXES
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.data.results.matching import PAUSE_STEPS, step_of
from gossipfl.data.sampling.quota import QUOTA_MAX
from gossipfl.errors import DataError
from gossipfl.sources.live.day import Day, split_heading

# Begins the name of each task's note with its `Needs`.
NEEDS: Final = "needs-"
# A target is a sensor, and has no results, if more rows of a file than both of these have values.
RESULTS_SHARE: Final = 0.1
RESULTS_FEW: Final = 10
# A larger file is an earlier log.
RESULTS_BYTES_MAX: Final = 16_000_000
_KEY: Final = "[0-9a-f]" * 8

Stretch = tuple[float, float]


class Needs(NamedTuple):
    """What one task needs. It is stored, because rows can expire before the task runs.

    targets: the recorded names.  reach_s: seconds by which the rows of one example can be apart.
    keeps_rare: whether classes may decide what is kept.
    """

    targets: Sequence[str]
    reach_s: float = 0.0
    has_classes: bool = False
    keeps_rare: bool = False

    @property
    def note_name(self) -> str:
        return f"{NEEDS}{zlib.crc32(msgpack.packb(self.targets)):08x}"

    def encode(self) -> bytes:
        return bytes(msgpack.packb(self))


class NeededRows:
    """Reads the notes and the stores of one machine. Its methods block, and raise StateError."""

    def __init__(
        self, config: NodeConfig, card: Path, machine: str, targets: Sequence[str]
    ) -> None:
        """config, machine: its settings, and its key.  card: the folder of its recording.

        targets: the recorded names of all that are expected, also before there is a model.
        """
        self._card = card
        self._format = config.format
        self._needs = [*filter(None, map(_read_needs, card.glob(f".{NEEDS}{_KEY}")))]
        noted = {target for needs in self._needs for target in needs.targets}
        self._needs += [Needs([target]) for target in targets if target not in noted]
        results = own_name(f"results-{_KEY}", glob.escape(machine)) + ".db"
        self._stores = [*config.state.glob(results), *config.state.glob(f"early-{results}")]

    def find(
        self, name: str, day: Day, labels: Sequence[Stretch], *, is_thinned: bool
    ) -> tuple[set[float], int]:
        """The times of the rows that stay of one file, and the number of results that they have.

        is_thinned: whether the file has lost its other rows before.
        """
        times = np.array(sorted(day.rows))
        if not times.size:
            return set(), 0
        step_s = step_of(times)
        stretches = self._find_given(labels, times)
        most = len(times) if is_thinned else max(RESULTS_SHARE * len(times), RESULTS_FEW)
        for needs in self._needs:
            for target in needs.targets:
                cells = _cells_of(day, target)
                is_needed = _are_results(cells, most, has_classes=needs.has_classes)
                if needs.keeps_rare:
                    is_needed |= np.isin(cells, self._find_rare(name, target, cells))
                stretches += [(time_s, time_s) for time_s in times[is_needed].tolist()]
        reach_s = max((needs.reach_s for needs in self._needs), default=0.0)
        is_kept = np.zeros(len(times), np.bool_)
        count = 0
        for stretch in {*stretches}:
            # The neighbours of a row still show the step, by which its result finds it.
            is_kept[_rows_of(times, stretch, PAUSE_STEPS * step_s + reach_s)] = True
            count += times[_rows_of(times, stretch, step_s / 2)].size > 0
        return {*times[is_kept].tolist()}, count

    def _find_given(self, labels: Sequence[Stretch], times: Float64Array) -> list[Stretch]:
        """The results and labels near these times that are not in the recording's cells."""
        step_s = step_of(times)
        first_s = times[0] - step_s
        last_s = times[-1] + step_s
        given = [*labels, *self._read_files(LogClock(times[-1], 0.0, step_s))]
        for path in self._stores:
            from gossipfl.sources.lessons.results.store import (
                open_timed_only,
            )  # most nodes have none

            with closing(open_timed_only(path.with_suffix(""), writes=False)) as store:
                given += [(x.since_s, x.until_s) for x in store.find_timed(first_s, last_s)]
        return [(since, until) for since, until in given if since <= last_s and first_s <= until]

    def _read_files(self, clock: LogClock) -> Iterator[Stretch]:
        """The times in the files of results that the owner has put into the recording."""
        from gossipfl.data.results.reader import ResultFile  # most nodes have none

        for path in self._card.glob("[!.~]*"):
            is_table = path.name.lower().endswith(SUFFIXES) and not is_recorded(path.name)
            for needs in self._needs if is_table else ():
                with suppress(DataError, OSError):  # training reports it
                    if path.stat().st_size > RESULTS_BYTES_MAX:
                        continue
                    file = ResultFile(path, needs.targets, self._format)
                    if file.names:
                        reading = file.read(clock, self._format.machine_names, None)
                        yield from ((line.since_s, line.until_s) for line in reading.results)

    def _find_rare(self, name: str, target: str, cells: Sequence[str]) -> list[str]:
        """The classes among these cells of which the other files have few rows."""
        rare = {*cells} - {""}
        counts = Counter[str]()
        for path in sorted(self._card.glob("day-*.csv"), reverse=True):
            if rare and path.name != name:
                with suppress(OSError, ValueError):  # the owner has edited it
                    counts.update(_cells_of(Day.decode(path.read_bytes()), target))
                rare = {label for label in rare if counts[label] < QUOTA_MAX}
        return [*rare]


def _read_needs(path: Path) -> Needs | None:
    """None if the note is damaged."""
    with suppress(OSError, ValueError, TypeError):
        targets, reach_s, has_classes, keeps_rare = msgpack.unpackb(path.read_bytes())
        names = [*map(str, targets)]
        return Needs(names, float(reach_s), has_classes, keeps_rare)
    return None


def _cells_of(day: Day, name: str) -> list[str]:
    """In the order of their times. They are empty if the file lacks the column."""
    names = [split_heading(heading)[0] for heading in day.headings]
    if name not in names:
        return [""] * len(day.rows)
    place = names.index(name)
    return [day.rows[time_s][place] for time_s in sorted(day.rows)]


def _are_results(cells: Sequence[str], most: float, *, has_classes: bool) -> Mask:
    """The rows in which a target has got a value, unless they are more than `most`."""
    texts = np.array(cells)
    is_result = texts != ""
    # Later rows can repeat a number. But the rows in which a class changes are not typical of it.
    if not has_classes:
        is_result[1:] &= texts[1:] != texts[:-1]
    return np.asarray(is_result & (is_result.sum() <= most))


def _rows_of(times: Float64Array, stretch: Stretch, reach_s: float) -> slice:
    since_s, until_s = stretch
    first = np.searchsorted(times, since_s - reach_s)
    return slice(first, np.searchsorted(times, until_s + reach_s, "right"))
