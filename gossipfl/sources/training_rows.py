"""The rows of a source that a node keeps for training and validation."""

import shlex
import time
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial, reduce
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

import numpy as np
from attrs import Factory, evolve, frozen

from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.listing import first_names, join_names
from gossipfl.common.machine_names import ONLY, PLACEHOLDER, are_periods, own_name
from gossipfl.common.systems.memory import return_freed, return_medium_blocks
from gossipfl.config import NodeConfig
from gossipfl.data.cursors.files import STILL_S, rotated_logs, size_of
from gossipfl.data.dataset import Dataset, check_trainable, joined_rows
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import KnownFormat, OtherStep, doubts
from gossipfl.data.preprocessing.labels import NO_CLASS
from gossipfl.data.readers.endings import SUFFIXES
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.sampling.block import shares_of_files
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.sampling.quota import QUOTA_MIN, count_classes
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.sampling.rewrites import COMPARED_ROWS
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, StateError, TooFewRows
from gossipfl.exports.local_zone import clock_zone
from gossipfl.fleet.states import UNKNOWN_ADVICE
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.format_file import FormatFile
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.maintenance import MaintenanceFile
from gossipfl.runtime.state.split import SplitFile
from gossipfl.sources.folder import Folder, overlapping
from gossipfl.sources.lessons.calls.places import (
    early_results_path,
    has_store,
    lessons_path,
    results_path,
)
from gossipfl.sources.lessons.stored_lessons import count_changes
from gossipfl.sources.machine_files import find_machine_column
from gossipfl.sources.source import Source
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
    from gossipfl.sources.lessons.results.joining import Joined
    from gossipfl.sources.lessons.results.results import FollowedResults, Results
    from gossipfl.sources.lessons.results.store import ResultStore

# Memory for the rows of a file that grows. The rows at the start can need more.
FILE_BYTES_MAX: Final = 128 * 2**20
# Classes to report, those with the most rows first.
UNKNOWN_MAX: Final = 20
LOCAL_SPLIT: Final = "local-split"
DOUBTS_MAX: Final = 1000
NAMED_MAX: Final = 8
# Old logs are deleted in the end. That is only a problem if fewer rows than both of these are left.
LEFT_ROWS: Final = 100
LEFT_SHARE: Final = 0.1
GONE: Final = (
    "{path}: most rows of earlier runs are gone, and only {left} can teach. Answers can be worse "
    "than their quality says. Keep a rotated log in its folder, with .1 or .1.gz after its name"
)
NEEDS_ROWS: Final = (
    "this cluster needs rows of the device at the start, and it has recorded too few. Put an "
    "earlier log into {folder}, or make one there with `gossipfl data record ADDRESS --output FILE`"
)
NEEDS_LESSONS: Final = "this cluster needs rows of the device at the start: teach it with `learn`"
NEEDS_RECORDINGS: Final = (
    "this cluster needs rows of the device at the start, and a stream brings them later. Give a "
    "folder of recordings"
)
SUCCESSIVE: Final = (
    "{names} are read as machines, although their rows follow each other in time. If they are one "
    "machine, put the files into a folder, and name that"
)
LEARNS_ANYWAY: Final = (
    "this device learns from the others. Once rows have a value in this column, it trains on them"
)


@frozen(eq=False)
class TrainingRows:
    """Rows read so far, the folder that may bring more, and the files that store what is known.

    folder: None when no rows can follow.  split, format: None when nothing is stored.
    privacy: records of the private steps; None unless the cluster promises privacy.
    unknown: number of rows that are left out, by their class, which the cluster does not know.
    doubts: guesses about files that were reported.
    maintenance: has the times whose rows teach nothing.
    failures: why one of several machines had no rows at the start.
    results_path, lessons_path: where late results are stored. None if the model takes none.
    is_local: whether the cluster's job has the same rows, and stores their results.
    """

    readings: Readings
    folder: Folder | None = None
    split: SplitFile | None = None
    format: FormatFile | None = None
    privacy: PrivacyRecords | None = None
    unknown: dict[str, int] = Factory(dict)
    doubts: set[str] = Factory(set)
    failures: list[DataError] = Factory(list)
    maintenance: MaintenanceFile | None = None
    results_path: Path | None = None
    lessons_path: Path | None = None
    is_local: bool = False
    _results: list["Results"] = Factory(list)  # at most one

    @property
    def has_results(self) -> bool:
        """Whether there are late results to follow."""
        source = self.folder
        if not isinstance(source, Source) or self.results_path is None:
            return False
        return bool(self._results or source.result_files or source.late_lines)

    def open_results(self) -> "Results":
        """The late results."""
        from gossipfl.sources.lessons.results.results import (
            FollowedResults,
            Results,
        )  # most nodes have none

        assert isinstance(self.folder, Source)
        assert self.results_path is not None
        assert self.lessons_path is not None
        if not self._results:
            paths = self.results_path, self.lessons_path
            kind = FollowedResults if self.is_local else Results
            self._results.append(kind(self.folder, *paths, is_private=self.privacy is not None))
        return self._results[0]

    def follow_results(self, *, is_edited: bool) -> "Joined | None":
        """See `FollowedResults.follow`. None while there are no results."""
        assert self.results_path is not None
        assert self.lessons_path is not None
        if not (self.has_results or has_store(self.results_path) or has_store(self.lessons_path)):
            return None
        return cast("FollowedResults", self.open_results()).follow(is_edited=is_edited)

    @property
    def stores(self) -> list["ResultStore"]:
        """Those of the late results, once they are open."""
        return [store for each in self._results for store in (each.lessons, each.timed)]

    def lesson_history(
        self, records: PrivacyRecords, neighbours: Collection[str]
    ) -> "LessonHistory":
        """records: those that all jobs share. `privacy` can be an older copy.

        neighbours: the device's other machines.
        """
        from gossipfl.cluster.privacy.repeated_lessons import LessonHistory

        store = self.lessons_path.name if self.lessons_path else ""
        marks = self.folder.taught.marks if isinstance(self.folder, Source) else {}
        readings = self.readings if store else None
        return LessonHistory.read(records, store, marks, neighbours, readings)

    def relabel(self, joined: "Joined", *, is_start: bool = False) -> Dataset | None:
        """`Readings.relabel` for each part, without the examples of maintenance windows.

        Returns the new rows, but not the lessons of a start.
        """
        windows = () if self.maintenance is None else self.maintenance.windows()
        zone = None if self.folder is None else self.folder.format.zone
        new = []
        for moments, arrival in joined.parts:
            left = None if arrival is None else arrival.without(windows, zone)
            if rows := self.readings.relabel(moments, left, zone=zone, is_start=is_start):
                new.append(rows)
        for arrival in joined.additions:
            if (left := arrival.without(windows, zone)) is None:
                continue
            rows = self.readings.add_lessons(left, zone=zone, is_start=is_start)
            if rows and not is_start:
                new.append(rows)
        return reduce(joined_rows, new) if new else None

    def add(
        self,
        arrived: Arrival,
        name: str,
        now_s: float | None = None,
        *,
        newest_share: float | None = None,
        is_rotated: bool = False,
    ) -> Dataset | None:
        """`Readings.add`, without the examples that have a row of a maintenance window.

        now_s: Unix time, if they have just been written. It counts for rows without dates.
        """
        windows = () if self.maintenance is None else self.maintenance.windows()
        if arrived.times is None and any(a <= (now_s or 0) < b for a, b in windows):
            return None
        zone = None if self.folder is None else self.folder.format.zone
        left = arrived.without(windows, zone)
        if left is None:
            return None
        return self.readings.add(
            left, name, zone=zone, newest_share=newest_share, is_rotated=is_rotated
        )

    def note_unknown(
        self, found: Counter[str], observer: Observer, awaited: Collection[str] = ()
    ) -> None:
        """Take new numbers for `unknown`, and report those that have about doubled.

        awaited: see `JobContext.awaited_classes`. They are not reported.
        """
        newest = dict(found.most_common(UNKNOWN_MAX))
        for label, rows in newest.items():
            has_doubled = rows.bit_length() > self.unknown.get(label, 0).bit_length()
            if has_doubled and label not in awaited:
                observer.emit("data.unknown_class", label=label, rows=rows, advice=UNKNOWN_ADVICE)
        self.unknown.clear()
        self.unknown.update(newest)

    def report_results(self, observer: Observer) -> None:
        """Say what was taken from each file of results, or why nothing was."""
        while self.folder is not None and self.folder.verdicts:
            name, text, is_refused = self.folder.verdicts.pop(0)
            if is_refused:
                observer.emit("data.refused", file=name, reason=text)
            else:
                observer.emit("data.results", file=name, summary=text)

    def note_doubts(self, rows: Dataset, observer: Observer) -> None:
        """Report guesses about the file of these rows, unless an earlier file had the same."""
        self._warn_once(rows.source, doubts(rows.notes), observer)

    def note_step(self, rows: Dataset, observer: Observer) -> None:
        """Report another step than the model's. A few appended rows would not show their step."""
        steps = [note for note in rows.notes if isinstance(note, OtherStep)]
        self._warn_once(rows.source, steps, observer)

    def note_left_out(self, rows: Dataset, observer: Observer) -> None:
        """For a later part of a long log. The kept rows have only the notes of the first part."""
        self._warn_once(rows.source, (x for x in rows.notes if "left out" in x), observer)

    def _warn_once(self, source: str, notes: Iterable[str], observer: Observer) -> None:
        for note in notes:
            if note not in self.doubts and len(self.doubts) < DOUBTS_MAX:
                self.doubts.add(note)
                observer.emit("data.warning", warning=f"{source}: {note}")

    def save(self) -> None:
        """Store which rows are held back for validation, and their format. Raises StateError."""
        if self.split is not None:
            self.split.save(self.readings.known)
        self.save_format()

    def save_format(self) -> None:
        """Store what the files have shown, with corrections of sensors. Raises StateError."""
        if self.format is not None and self.folder is not None:
            self.format.save(self.folder.known)


def read_machines(
    sources: Mapping[str, Source],
    config: NodeConfig,
    seed: bytes,
    observer: Observer,
    privacy: PrivacyRecords | None = None,
    *,
    may_wait: bool = False,
    may_fail: bool = False,
    has_former_split: bool = False,
    folder: Path | None = None,
    is_local: bool = False,
    is_early: bool = False,
) -> dict[str, TrainingRows]:
    """`read_rows` for each machine. They share the limits, and one that fails stops no other."""
    read = partial(
        read_rows, seed=seed, privacy=privacy, folder=folder, is_local=is_local, is_early=is_early
    )
    if ONLY in sources:
        only = read(
            sources[ONLY],
            config,
            observer=observer,
            may_wait=may_wait,
            may_fail=may_fail,
            has_former_split=has_former_split,
        )
        return {ONLY: only}
    rows_max = max(1, config.rows_max // len(sources))
    found = {}
    for name, source in sources.items():
        own = evolve(config.machines[name], rows_max=rows_max)
        found[name] = read(source, own, observer=observer.adding(machine=name), machine=name)
    if not may_fail and not any(each.readings.seen for each in found.values()):
        for error in (error for each in found.values() for error in each.failures):
            if not (may_wait and isinstance(error, TooFewRows)):
                raise error
    spans = [(each.oldest_s, each.newest_s) for each in sources.values() if not each.is_live]
    if len(spans) > 1 and all(a and b for a, b in spans) and not overlapping(spans):
        observer.emit("data.warning", warning=SUCCESSIVE.format(names=join_names([*sources])))
    return found


def read_rows(
    source: Source,
    config: NodeConfig,
    seed: bytes,
    observer: Observer,
    privacy: PrivacyRecords | None = None,
    *,
    may_wait: bool = False,
    may_fail: bool = False,
    has_former_split: bool = False,
    folder: Path | None = None,
    machine: str = ONLY,
    is_local: bool = False,
    is_early: bool = False,
) -> TrainingRows:
    """Read all present rows. Raises DataError or StateError.

    may_wait: too few rows are no error, because a logger can begin its file anew at each boot.
    may_fail: no rows are an error, because the device is going to ask its owner about them.
    has_former_split: see `Readings`.
    folder: where the split and the format are stored. Default: the state directory.
    is_local: see `TrainingRows`. Its split is another one, and it stores no format.
    is_early: whether the cluster has no definition yet. See `early_results_path`.
    """
    home = Home(config.state)
    schema = source.schema
    arrival = None
    room = source.rows_max(config.rows_max)
    folder = folder or home.path
    split_name = LOCAL_SPLIT if is_local else home.split.name
    split = SplitFile(folder / own_name(split_name, machine), config.validation)
    format_ = FormatFile(folder / own_name(home.format.name, machine), source.address)
    given = _given(config, schema, format_.load(), observer)
    source.follow_format(given)
    lessons = lessons_path(home.path, machine, schema.target, schema.windowing.horizon)
    failures: list[DataError] = []

    @contextmanager
    def waiting(*, may_wait: bool) -> Iterator[None]:
        try:
            yield
        except DataError as error:
            if may_fail:
                return
            if not machine and not (may_wait and isinstance(error, TooFewRows)):
                raise
            failures.append(error)
            warning = f"training waits for more rows: {error}"
            if machine:
                source.note_failure()
                remedy = str(error).replace('--columns "', f'--columns "{machine}:')
                warning = f"training goes on without {machine} for now: {remedy}"
            observer.emit("data.warning", warning=warning)

    if source.single is not None:
        source.fresh()
        with waiting(may_wait=may_wait and source.can_grow):
            arrival = source.read(source.single)
        room = _room(None if machine else arrival, schema, config)
    readings = Readings(
        config.validation,
        room,
        seed,
        split.load(),
        blind=privacy is not None,
        has_days=source.has_days,
        is_supervised=task_of(schema).is_supervised,
        has_former_split=has_former_split,
    )
    followed = source if source.can_grow else None
    found = TrainingRows(readings, followed, split, format_, privacy, failures=failures)
    if is_local:
        found = evolve(found, format=None, is_local=True)
    found = evolve(found, maintenance=MaintenanceFile(home.path, machine))
    if source.is_live:
        _read_all(found, source, observer)
        if not (readings.seen or may_wait or may_fail or count_changes(lessons)):
            lack = NEEDS_ROWS if source.has_rows_in_files else NEEDS_RECORDINGS
            lack = lack if source.has_log else NEEDS_LESSONS
            failures.append(TooFewRows(source.obstacle() or lack.format(folder=source.address)))
            if not machine:
                raise failures[0]
    elif source.single is None:
        with waiting(may_wait=may_wait):
            fill(found, observer)
        if names := source.simultaneous():
            observer.emit("data.warning", warning=_advise_machines(source.path, names))
    else:
        rotated = rotated_logs(source.path).get(source.single, ())
        earlier = _read_rotated(found, rotated, arrival, observer)
        with readings.adding_many():
            _add_log(found, source.single, earlier, arrival, config.validation, observer)
        if arrival is not None:
            found.note_doubts(arrival.dataset, observer)
    if source.takes_results:
        path = results_path(home.path, machine, schema)
        if is_early:
            path = early_results_path(home.path, machine, schema.target)
        found = evolve(found, results_path=path, lessons_path=lessons)
        if found.has_results or has_store(path) or has_store(lessons) or not source.has_log:
            with closing(found.open_results()) as results:  # the job may never run
                for joined in results.read():
                    found.relabel(joined, is_start=True)
            found.report_results(observer)
    try:
        found.save()
    except StateError as error:  # saved again with the next rows
        observer.emit("state.write_failed", error=str(error))
    observer.emit("data.opened", path=source.location, rows=readings.seen)
    if source.single and arrival is not None and source.may_repeat_times(source.single):
        _advise_column(source, observer)
    _report_first_rows(readings, source, observer)
    found.note_unknown(source.unknown, observer)
    return found


def _report_first_rows(readings: Readings, source: Source, observer: Observer) -> None:
    """Warn of rows without labels, of rows that are gone, and of what hinders training."""
    schema = source.schema
    reported = [event.get("warning") for event in observer.recent]
    rows = readings.train
    if rows is None and readings.seen:
        observer.emit("data.unlabelled", target=", ".join(schema.target), advice=LEARNS_ANYWAY)
    is_live = source.is_live or not source.has_rows_in_files
    if not is_live and readings.seen < LEFT_ROWS:
        left = readings.known.count_read()
        if 0 < left < min(LEFT_ROWS, LEFT_SHARE * len(readings.known)):
            observer.emit("data.warning", warning=GONE.format(path=source.location, left=left))
    if rows is None:
        return
    warnings = check_trainable(
        rows,
        schema.classes,
        is_live=is_live,
        channels=schema.extractor_channels,
        optional=(
            *schema.optional_names,
            *schema.text_names,
            *source.format.left_out_features(schema),
        ),
    )
    for warning in warnings:
        if NO_CLASS not in warning and warning not in reported:
            observer.emit("data.warning", warning=warning)


def _advise_column(source: Source, observer: Observer) -> None:
    column, names = find_machine_column(source.recording, source.schema, source.format)
    if names:
        flags = shlex.join(["--machine", ",".join(names), "--where", f"{column}={PLACEHOLDER}"])
        warning = (
            f"{source.recording} has a row of the same time for each {column}, and is read as one "
            f"machine. If {first_names(names, NAMED_MAX)} are machines, add {flags}"
        )
        observer.emit("data.warning", warning=warning)


def _advise_machines(folder: Path, names: list[str]) -> str:
    paths = [folder / name for name in names[:NAMED_MAX]]
    paths = [path.resolve() if path.is_symlink() else path for path in paths]
    flags = " ".join(f"--data {shlex.quote(str(path))}" for path in paths)
    if are_periods(paths):
        flags += " --machine NAME" * len(paths)
    return (
        f"{first_names(names, NAMED_MAX)} have rows of the same time, and are read as one machine. "
        f"If each is a machine, give {flags}{' and so on' * (len(names) > NAMED_MAX)}"
    )


def _given(
    config: NodeConfig, schema: Schema, known: KnownFormat, observer: Observer
) -> FileFormat:
    """The settings and what is known from earlier runs, with the time zone if it matters."""
    given = config.format.after(known)
    zone = clock_zone(schema, config.format)
    if zone and known.time_zone and zone != known.time_zone and config.time_zone is None:
        warning = (
            f"times are read in {known.time_zone}, as before, although the system now has {zone}; "
            "--time-zone sets another"
        )
        observer.emit("data.warning", warning=warning)
    return given.after(KnownFormat(time_zone=zone))


def _room(arrival: Arrival | None, schema: Schema, config: NodeConfig) -> int:
    """Maximum number of rows to keep of a single file."""
    row_bytes = 4 * (schema.inputs if arrival is None else len(arrival.dataset.columns))
    return min(config.rows_max, max(len(arrival or ()), FILE_BYTES_MAX // row_bytes))


def fill(rows: TrainingRows, observer: Observer) -> None:
    """Read all files of the folder. Raises DataError when none of them has rows."""
    assert rows.folder is not None
    _read_all(rows, rows.folder, observer)
    if not rows.readings.seen:
        time.sleep(STILL_S)  # a file that is being written may be complete then
        _read_all(rows, rows.folder, observer)
    if not rows.readings.seen:
        example = f"such as CLASS/1.{medium_of(rows.folder.schema).ending}"
        kinds = ", ".join(SUFFIXES) if rows.folder.has_rows_in_files else example
        raise TooFewRows(f"{rows.folder.path}: no file to start with; put one in ({kinds})")


def _read_all(rows: TrainingRows, folder: Folder, observer: Observer) -> None:
    names = folder.fresh()
    sizes = [size_of(folder.path / name) or 0 for name in names]
    shares = shares_of_files(sizes, rows.readings.validation)
    rotated = rotated_logs(folder.path) if folder.has_rows_in_files else {}
    with rows.readings.adding_many():
        for place, name in enumerate(names):
            try:
                arrival = folder.read(name)
            except DataError as error:
                observer.emit("data.refused", file=name, reason=str(error))
                arrival = None
            if arrival is not None:
                rows.note_doubts(arrival.dataset, observer)
                rows.note_step(arrival.dataset, observer)
            group = folder.group_of(name)
            share = shares[place]
            if len(group) > 1 and arrival is not None:
                places = [*map(names.index, group)]
                share = float(np.average(np.take(shares, places), weights=np.take(sizes, places)))
            earlier = _read_rotated(rows, rotated.pop(name, ()), arrival, observer)
            _add_log(rows, name, earlier, arrival, share, observer)
        for name in filter(folder.is_pending, rotated):
            earlier = _read_rotated(rows, rotated[name], None, observer)
            _add_log(rows, name, earlier, None, rows.readings.validation, observer)


def _read_rotated(
    rows: TrainingRows, paths: Sequence[Path], present: Arrival | None, observer: Observer
) -> list[Arrival]:
    """The examples of a log's newest rotated files, while there is room. The oldest come first.

    Older files count too if they have a class of which the newer ones have few rows.
    """
    found: list[Arrival] = []
    room = rows.readings.rows_max - rows.readings.seen - len(present or ())
    has_days = rows.readings.days is not None  # no day may displace another one
    later = present
    for path in paths:
        is_full = room <= 0 and not has_days
        rare = _find_rare(rows, [*found, *filter(None, [present])]) if is_full else []
        if (is_full and not rare) or rows.folder is None:
            break
        try:
            arrival = rows.folder.read_rotated(path)
        except TooFewRows:
            continue
        except DataError as error:
            observer.emit("data.refused", file=path.name, reason=str(error))
            break
        if arrival and not (later and _is_copy(arrival, later)):
            if not is_full or np.isin(arrival.dataset.targets, rare).any():
                found.append(arrival)
            room -= len(arrival)
            later = arrival
    return found[::-1]


def _find_rare(rows: TrainingRows, arrivals: Sequence[Arrival]) -> list[int]:
    """The classes of which these have few rows. None under privacy, where no class may decide."""
    if rows.folder is None or rows.privacy is not None:
        return []
    counts = Counter[int]()
    for arrival in arrivals:
        if arrival.dataset.classification:
            counts += count_classes(np.asarray(arrival.dataset.targets, np.int64))
    return [label for label in range(len(rows.folder.schema.classes)) if counts[label] < QUOTA_MIN]


def _is_copy(earlier: Arrival, later: Arrival) -> bool:
    """A backup can be named like a rotated log, and would bring back rows that were corrected."""
    if 2 * len(later) < len(earlier):
        return False
    before = earlier.unix_times(None)
    after = later.unix_times(None)
    if before is not None and after is not None:
        return bool(2 * np.isin(before, after).sum() > len(before))
    count = min(len(earlier), len(later), COMPARED_ROWS)
    pairs = zip(earlier.dataset.features[:count], later.dataset.features[:count], strict=True)
    return bool(2 * sum(old.tobytes() == new.tobytes() for old, new in pairs) > count)


def _add_log(
    rows: TrainingRows,
    name: str,
    earlier: list[Arrival],
    present: Arrival | None,
    share: float,
    observer: Observer,
) -> None:
    """All parts get the name of the log, by which rows without times keep their side.

    present: of a long log, only the first part. The others are read here.
    """
    done = 1.0 if rows.folder is None else rows.folder.share_read(name)
    parts = earlier if present is None else [*earlier, present]
    first_share, _ = shares_of_files([done, 1 - done], share)
    shares = shares_of_files([*map(len, parts)], first_share) if earlier else [first_share]
    for part, newest_share in zip(parts, shares, strict=False):
        rows.add(part, name, newest_share=newest_share, is_rotated=part is not present)
    if done < 1:
        return_medium_blocks()  # the rows that stay would lie between the freed parts
    try:
        for later, start, end in rows.folder.later_parts(name) if rows.folder else ():
            assert later.origin is not None
            rows.note_doubts(later.dataset, observer)
            rows.note_left_out(later.dataset, observer)
            # Under privacy, the place of a row alone decides its side, wherever a part begins.
            origin = evolve(later.origin, start=None) if rows.privacy is None else later.origin
            _, newest_share, _ = shares_of_files([start, end - start, 1 - end], share)
            rows.add(evolve(later, origin=origin), name, newest_share=newest_share)
    except DataError as error:
        observer.emit("data.refused", file=name, reason=str(error))
    if done < 1:
        return_freed()
