"""Finds new rows in the files of a folder while a node runs.

The readers of tables are imported for the first table, so seeds and apps do without them.
"""

import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final

import numpy as np
from attrs import Factory, define, evolve

from gossipfl.common.paths import natural_order
from gossipfl.data.cleaning.log_clock import LogClock, clock_of_log
from gossipfl.data.cleaning.timeline import has_rising_dates
from gossipfl.data.cursors.files import Stamp, is_still, rotated_logs, scan
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.preprocessing.features import with_own_texts
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.readers.endings import is_npz, is_text
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.npz_source import read_npz, with_order_note
from gossipfl.data.sampling.days import NEEDS_TIMES
from gossipfl.data.sampling.origin import Arrival, arrival_of
from gossipfl.data.schema import Schema
from gossipfl.data.store.report import FileReport
from gossipfl.errors import DataError, TooFewRows
from gossipfl.fleet.states import State
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result
    from gossipfl.data.store.examples import GrowingFile

# Appended rows are read once they add this share of bytes to all that was read, or after this
# number of scans. A few rows would hardly change the model, but cost a new epoch.
GROWN_SHARE: Final = 0.05
GROWING_SCANS: Final = 60
# A text file that changed before each of this number of scans is a log. It is read although it is
# never complete.
LOG_SCANS: Final = 6
# Number of files whose newest rows stay in memory, as the context of windows.
LOADED_MAX: Final = 64
# If more than LOADED_MAX files are new, all but this number of the last ones are read in groups.
UNGROUPED: Final = 8
REFUSED_MAX: Final = 100
# Files that check the order of names. Checking all would nearly double the time to read a folder.
SAMPLED_MAX: Final = 32
GAP: Final = (
    "{path} was replaced, emptied or deleted, so its last rows can be missing. Keep a rotated log "
    "in its folder, as in {path.name}.1 or {path.name}.1.gz"
)


@define
class _File:
    """What is known of one file name.

    seen: as of the last scan; None if the file has disappeared.
    taken: as of when it was read or rejected; None before.
    scans: successive scans that found unread changes.
    closed: not read again, unless it is deleted first.
    has_labels: any of its rows has had a target.
    failing: its latest rows were rejected.
    whole: the report on a file that is not followed.
    group: the name of the first file of its group, or "".
    """

    seen: Stamp | None = None
    taken: Stamp | None = None
    scans: int = 0
    was_read: bool = False
    has_labels: bool = False
    closed: bool = False
    failing: bool = False
    followed: "GrowingFile | None" = None
    whole: FileReport = Factory(FileReport)
    group: str = ""

    @property
    def report(self) -> FileReport:
        """On the rows read so far."""
        return self.whole if self.followed is None else self.followed.report

    @property
    def newest_s(self) -> float | None:
        """Unix time of the newest row, if rows have dates."""
        newest_s = self.report.newest_s
        known = self.followed
        if newest_s is None or self.seen is None:
            return None
        # Rows that were appended since are not read at once.
        has_grown = known is not None and self.seen.size > known.cursor.mark.size
        return max(newest_s, self.seen.changed_ns / 1e9) if has_grown else newest_s

    def is_due(self, path: Path, now: Stamp, enough_bytes: float) -> bool:
        """Whether to read the file now.

        enough_bytes: appended bytes that are read without further delay.
        """
        is_complete = now == self.seen or is_still(now.changed_ns, time.time())
        self.seen = now
        if self.followed is not None and self.followed.has_late_rows():
            return True
        if self.closed or now == self.taken:
            self.scans = 0
            return False
        self.scans += 1
        known = None if self.followed is None else self.followed.cursor.mark
        if known is None or now.inode != known.inode or now.size < known.size:
            return is_complete or (is_text(path) and self.scans >= LOG_SCANS)
        if is_complete and (now.size == known.size or not known.is_at(path)):
            return True  # it was rewritten in place
        return now.size - known.size >= enough_bytes or self.scans >= GROWING_SCANS


class Folder:
    """Finds new data in a folder, or in one file of it. All methods block.

    Of text files that have grown, only the new rows are read. Other files are read again as a whole
    if their rows have times, so that old rows are recognised. So are groups of old files. The rows
    of a group are kept under the name of its first file.

    renamed: (old name, new name) of files that the last scan found under new names.
    format: the settings, with what the files so far have shown.
    runs: how long each column has had its newest number.
    warnings: sentences about lost rows. Their reader empties this list.
    verdicts: the same for the arguments of `note_verdict`.
    """

    # Whether each appended row is read with the next scan.
    is_eager = False
    # False for fast signals, whose windows `WindowSource` keeps in memory.
    has_rows_in_files: ClassVar[bool] = True

    def __init__(
        self, path: Path, schema: Schema, given: FileFormat = PLAIN, only: str | None = None
    ) -> None:
        """only: name of the single file to read."""
        self.path = path
        self.renamed: list[tuple[str, str]] = []
        self.warnings: list[str] = []
        self.verdicts: list[tuple[str, str, bool]] = []
        self._has_warned = False
        self._only = only
        self.format = given
        self.runs = Runs(schema)
        task = task_of(schema)
        self.schema = schema
        self.has_days = False  # with privacy per day, which needs dates
        self._is_supervised = task.is_supervised
        # The machine's log, questions and lessons all move them.
        self.means = RunningMeans(schema, threading.Lock()) if schema.history_s else None
        self._builder = task.builder.keeping_blanks().following(self.means)
        self._files: dict[str, _File] = {}
        self._read_bytes = 0  # of text files only
        self._loaded: dict[GrowingFile, None] = {}  # in the order of reading
        self._missed = 0
        self._reads_parts = not (self._builder.needs_whole_log or schema.grid)
        self._groups: dict[str, list[str]] = {}

    @property
    def unknown(self) -> Counter[str]:
        """Number of rows in all present files with each label that is no class of the cluster."""
        return sum((file.report.unknown for file in self._files.values() if file.seen), Counter())

    @property
    def refused(self) -> list[str]:
        """Names of present files whose latest rows were rejected, at most REFUSED_MAX."""
        found = (name for name, file in self._files.items() if file.failing and file.seen)
        return sorted(found)[:REFUSED_MAX]

    @property
    def oldest_s(self) -> float | None:
        """Unix time of the first row in all present files, or None if rows have no dates."""
        times = (file.report.oldest_s for file in self._files.values() if file.seen is not None)
        return min((each for each in times if each is not None), default=None)

    @property
    def newest_s(self) -> float | None:
        """Unix time of the newest row in all present files, or None if rows have no dates."""
        times = [file.newest_s for file in self._files.values()]
        return max((each for each in times if each is not None), default=None)

    @property
    def log_names(self) -> list[str]:
        """Those of the present files from which rows were read."""
        return [name for name, file in [*self._files.items()] if file.seen and file.was_read]

    @property
    def clock(self) -> LogClock:
        """That of the newest log which shows its step."""
        clocks = filter(None, [file.report.clock for file in [*self._files.values()]])
        return max(clocks, key=lambda clock: (clock.step_s > 0, clock.last_s), default=LogClock())

    @property
    def late_lines(self) -> list["Result"]:
        """See `FileReport`."""
        files = [*self._files.values()]
        return [line for file in files if file.seen for line in file.report.late_lines]

    def note_verdict(self, name: str, text: str, *, is_refused: bool) -> None:
        """Note what was taken from a file of results, or why it is refused."""
        if name in self._files:
            self._files[name].failing = is_refused
        self.verdicts.append((name, text, is_refused))

    @property
    def known(self) -> KnownFormat:
        """What the files so far have shown about their format, as far as it matters."""
        return self.format.known_for(self.schema)

    def simultaneous(self) -> list[str]:
        """Names of files that mostly cover the time of another one, as those of machines do."""
        names = sorted(self._files)
        reports = (self._files[name].report for name in names)
        return [names[at] for at in overlapping([(x.oldest_s, x.newest_s) for x in reports])]

    def problems(self) -> tuple[State, ...]:
        """What is wrong with a fast signal."""
        return ()

    def note_failure(self) -> None:
        """The next scan reports a missing file, without waiting for its logger."""
        self._missed = GROWING_SCANS

    @property
    def is_waiting(self) -> bool:
        """Whether scans are being counted, for unread changes or for a missing file."""
        return self._missed > 0 or any(file.scans for file in self._files.values())

    def is_pending(self, name: str) -> bool:
        """Whether a file is present, but was still being written at each scan."""
        file = self._files.get(name)
        return file is not None and file.taken is None

    def fresh(self) -> list[str]:
        """Names of files with new content, by their dates or else by name: 8.csv before 10.csv.

        A new file is read when it is complete, and an invalid one again when it has changed.
        Raises DataError if the folder does not exist, or if a single file is missing for long.
        """
        now = self._scan()
        self._find_renamed(now)
        gone = sorted(self._files.keys() - now.keys())
        due = [name for name in gone if self._has_rest(name)]
        enough = 1 if self.is_eager else GROWN_SHARE * self._read_bytes
        for name in gone:
            self._forget(name)
        self._groups = {x: names for x, names in self._groups.items() if now.keys() & names}
        for name in sorted(now, key=natural_order):
            file = self._files.setdefault(name, _File())
            if file.is_due(self.path / name, now[name], enough):
                due.append(name)
        edited = [name for name in due if self._files[name].group]
        due = [name for name in due if not self._files[name].group]
        new = [self.path / name for name in due if self._files[name].followed is None]
        if len(new) > 1:
            from gossipfl.data.readers.common_format import in_time_order, with_common_format

            selection = self._builder.selection(self.format)
            self.format = with_common_format(new, selection, self.format)
            latest = max(now, key=lambda name: now[name].changed_ns)
            # Even steps could hit the same month of each day in names such as 31-01-2026.
            drawn = np.random.default_rng(0).permutation(due)[:SAMPLED_MAX]
            sample = {self.path / name for name in (latest, due[-1], *drawn)}
            paths = in_time_order(
                [self.path / name for name in due], sample, selection, self.format
            )
            due = [path.name for path in paths]
        if len(new) > LOADED_MAX:
            self._plan_groups(due[:-UNGROUPED])
        return [*edited, *due]

    def _plan_groups(self, names: Sequence[str]) -> None:
        """Not under privacy, where no row may decide how the others are read."""
        from gossipfl.data.readers.text.together import group_files

        if self.schema.independent or self.schema.is_signal or not self._reads_parts:
            return
        rotated = rotated_logs(self.path)
        new = (x for x in names if not (self._files[x].was_read or x in rotated))
        for group in group_files(self.path / name for name in new):
            if len(group) > 1:
                self._groups[group[0].name] = [path.name for path in group]

    def share_read(self, name: str) -> float:
        """Below 1 while `read` has further parts of a long log."""
        file = self._files.get(name, _File())
        if file.followed is None or not file.followed.has_more or file.seen is None:
            return 1.0
        return min(1.0, file.followed.cursor.mark.size / max(1, file.seen.size))

    def later_parts(self, name: str) -> Iterator[tuple[Arrival, float, float]]:
        """Those after a `read`, each with `share_read` before and after it. Raises DataError."""
        start = 0.0
        while start < (end := self.share_read(name)) < 1:
            start = end
            if (arrival := self.read(name)) is not None:
                yield arrival, start, self.share_read(name)

    def group_of(self, name: str) -> list[str]:
        """The files that are read with this one. The first names their rows."""
        return self._groups.get(self._files.get(name, _File()).group, [name])

    def _has_rest(self, name: str) -> bool:
        """Whether a file that has just left the folder has unread rows elsewhere.

        The rest of a single file is read when its name returns.
        """
        seen = self._files[name].seen
        followed = self._files[name].followed
        if self._only is not None or seen is None or followed not in self._loaded:
            return False
        assert followed is not None
        if followed.has_rest():
            return True
        if seen != self._files[name].taken and seen.size > followed.cursor.mark.size:
            self._warn_of_gap(name)
        return False

    def _warn_of_gap(self, name: str) -> None:
        """Once, because the next rotation will be the same."""
        if not self._has_warned:
            self.warnings.append(GAP.format(path=self.path / name))
        self._has_warned = True

    def _find_renamed(self, now: dict[str, Stamp]) -> None:
        self.renamed = []
        for name in sorted(now.keys() - self._files.keys()):
            path = self.path / name
            inode = now[name].inode
            for former, file in self._files.items():
                followed = file.followed
                if followed is None or followed.cursor.mark.inode != inode:
                    continue
                is_elsewhere = former not in now or now[former].inode != inode
                if is_elsewhere and followed.cursor.mark.is_at(path):
                    followed.path = path
                    self._files[name] = self._files.pop(former)
                    self.renamed.append((former, name))
                break

    def read(self, name: str) -> Arrival | None:
        """New examples of a file that `fresh` has named; None without new rows.

        Raises DataError if the file is invalid. A growing file raises it once, until its rows are
        valid again.
        """
        file = self._files.setdefault(name, _File())
        if file.group:  # it can just have been read with another file
            return None if file.taken == file.seen else self._read_group_again(file.group)
        file.taken = file.seen
        file.scans = 0
        try:
            if name in self._groups and (together := self._read_new_group(name)) is not None:
                return together
            read_file = self._read_text if is_text(Path(name)) else self._read_whole
            arrival = read_file(name, file)
            if self.has_days and arrival is not None and not arrival.has_dates:
                raise DataError(NEEDS_TIMES.format(source=self.path / name))
        except DataError as error:
            if self._take_results(name):
                file.failing = False
                return None
            is_known = file.was_read or isinstance(error, TooFewRows)
            if is_known and file.failing:
                return None
            file.failing = True
            raise
        file.was_read = True
        file.failing = False
        if arrival is not None:
            file.whole.unknown = arrival.dataset.unknown
        return arrival

    def _take_results(self, name: str) -> bool:
        """Whether a file that is no log has late results instead."""
        return False

    def may_repeat_times(self, name: str) -> bool:
        """Whether rows of this file could have the same time when it was first read."""
        followed = self._files.get(name, _File()).followed
        return followed is None or followed.may_repeat_times

    def read_rotated(self, path: Path) -> Arrival | None:
        """All examples of a file that is not followed. Raises DataError."""
        folder = Folder(path.parent, self.schema, self.format, only=path.name)
        folder._reads_parts = False
        return folder.read(path.name)

    def _read_text(self, name: str, file: _File) -> Arrival | None:
        from gossipfl.data.readers.text.appended import complete_size
        from gossipfl.data.store.examples import GrowingFile

        path = self.path / name
        followed = file.followed
        if followed is None:
            followed = GrowingFile(
                path, self._builder, self.format, self.runs, reports_edits=self._is_supervised
            )
            before = 0
            with file_errors(path):
                size = (status := path.stat()).st_size
                if not is_still(status.st_mtime_ns, time.time()):
                    size = complete_size(path, size) or size
            arrival: Arrival | None = followed.read(size, in_parts=self._reads_parts)
        else:
            before = followed.cursor.mark.size
            followed.format = self.format
            is_gone = self._only is None and not path.exists()
            arrival = followed.read_rest() if is_gone else followed.read_on()
            if followed.has_gap:
                self._warn_of_gap(name)
        self._read_bytes += max(0, followed.cursor.mark.size - before)
        file.followed = followed
        self.format = followed.format
        if followed.has_more:
            file.taken = None
        self._keep_loaded(followed)
        return arrival

    def _keep_loaded(self, followed: "GrowingFile") -> None:
        self._loaded.pop(followed, None)
        self._loaded[followed] = None
        if len(self._loaded) > LOADED_MAX:
            oldest = next(iter(self._loaded))
            del self._loaded[oldest]
            oldest.unload()
            file = self._files.get(oldest.path.name)
            if file is not None and file.seen is None:
                del self._files[oldest.path.name]

    def _read_new_group(self, group: str) -> Arrival | None:
        """None dissolves the group, whose files are then read one by one."""
        names = self._groups[group]
        try:
            arrival = self._read_together(names, must_rise=True)
        except DataError:
            del self._groups[group]
            return None
        for file in map(self._files.__getitem__, names):
            file.taken = file.seen
            file.scans = 0
            file.group = group
            file.was_read = True
        return arrival

    def _read_group_again(self, group: str) -> Arrival | None:
        """After one of its files has changed. An invalid file is refused alone."""
        valid = []
        for name, file in [*self._files.items()]:
            if file.group != group or file.seen is None:
                continue
            if file.taken != file.seen:
                file.taken = file.seen
                file.scans = 0
                file.failing = False
                try:
                    path = self.path / name
                    self._builder.read_examples(
                        path, self.format, needs_target=False, is_followed=True
                    )
                except DataError as error:
                    self.note_verdict(name, str(error), is_refused=True)
            if not file.failing:
                valid.append(name)
        if not valid:
            return None
        arrival = self._read_together(sorted(valid, key=self._groups[group].index))
        return evolve(arrival, rewrite="edited") if self._is_supervised else arrival

    def _read_together(self, names: Sequence[str], *, must_rise: bool = False) -> Arrival:
        from gossipfl.data.sources import load_files, merged

        selection = self._builder.selection(self.format)
        with file_errors(self.path):
            table = load_files(self.path, [self.path / x for x in names], selection, self.format)
        table, _ = merged(table, selection, None)
        if must_rise and not has_rising_dates(table):
            raise DataError(f"{self.path}: the files do not continue each other")
        timeline = self._builder.arranged(table, self.format, to_learn=True)
        examples = self._builder.examples(timeline, self.format, needs_target=False)
        # The oldest files are deleted first.
        return self._take_whole(examples, self._files[names[-1]].whole)

    def _take_whole(self, examples: Examples, report: FileReport) -> Arrival:
        """Note what the rows of a file that is not followed have shown."""
        timeline = examples.timeline
        table = timeline.table
        self.format = with_own_texts(self.format.after(table.known), table, self.schema)
        report.newest_s = timeline.newest_s(self.format.zone)
        report.oldest_s = timeline.oldest_s(self.format.zone)
        report.clock = clock_of_log(table)
        report.unknown = examples.dataset.unknown
        self.runs.read(timeline, self.format)
        return arrival_of(examples, self.schema.windowing)

    def _read_whole(self, name: str, file: _File) -> Arrival:
        """Raises DataError if the file has changed and has no times to recognise old rows."""
        path = self.path / name
        if is_npz(path):
            if not file.was_read:
                rows = read_npz(path, schema=self.schema, needs_target=False, given=self.format)
                return Arrival(with_order_note(rows, self.schema))
        else:
            examples = self._builder.read_examples(
                path,
                given=self.format,
                needs_target=file.has_labels,
                to_learn=True,
                is_followed=True,
            )
            arrival = self._take_whole(examples, file.whole)
            if file.has_labels and self._is_supervised and self.schema.grid is None:
                return evolve(arrival, rewrite="replaced" if arrival.is_timed else "edited")
            if not file.has_labels or arrival.is_timed:
                file.has_labels = arrival.dataset.is_labelled
                return arrival
        file.closed = True
        raise DataError(f"{path}: has changed since it was read; put new rows into a new file")

    def _forget(self, name: str) -> None:
        """A log can return under its name, and then begins again."""
        file = self._files[name]
        if file.followed in self._loaded:
            self._files[name] = _File(was_read=True, followed=file.followed)
        else:
            del self._files[name]

    def _scan(self) -> dict[str, Stamp]:
        if self._only is not None:
            return self._scan_file(self._only)
        try:
            return scan(self.path)
        except OSError as error:
            raise DataError(f"cannot read the folder {self.path}: {error.strerror}") from None

    def _scan_file(self, name: str) -> dict[str, Stamp]:
        path = self.path / name
        try:
            found = {name: Stamp.of(path.stat())}
        except OSError as error:
            self._missed += 1
            if self._missed >= GROWING_SCANS:  # loggers need some time to begin a new file
                raise DataError(f"cannot read {path}: {error.strerror}") from None
            return {}
        self._missed = 0
        return found


def overlapping(spans: Sequence[tuple[float | None, float | None]]) -> list[int]:
    """The places of spans of time that share more than half with the next or the previous one."""
    known = sorted((a, b, place) for place, (a, b) in enumerate(spans) if a and b)
    found = set()
    for (first_s, last_s, place), (start_s, end_s, other) in pairwise(known):
        if 2 * (min(last_s, end_s) - start_s) > min(last_s - first_s, end_s - start_s):
            found |= {place, other}
    return sorted(found)
