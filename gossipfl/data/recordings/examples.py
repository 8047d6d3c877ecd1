"""Makes the examples of a schema from recordings, for training and for predictions."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.listing import escaped, first_names
from gossipfl.common.progress import PROGRESS
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.arrays import CUT, is_from_windows
from gossipfl.data.preprocessing.examples import EXAMPLES_BYTES_MAX
from gossipfl.data.preprocessing.inputs import PLACES, Inputs
from gossipfl.data.preprocessing.labels import NO_CLASS, label_key
from gossipfl.data.preprocessing.stretches import without_rate
from gossipfl.data.recordings.clips import Clip, Collection, clips_of, find_recordings
from gossipfl.data.recordings.levels import Levels
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.recordings.selection import noun_of, select
from gossipfl.data.recordings.sensors import several_sensors
from gossipfl.data.recordings.windows import timed_windows, window_shape
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, number_column
from gossipfl.errors import DataError, NoKnownClass

NAMES_SHOWN: Final = 5
SILENT: Final = "silent"
REMEDIES: Final = {SILENT: "; check the sensor and its input", "clipped": "; lower the gain"}


@attrs.frozen(eq=False)
class Windows:
    """Windows of recordings, in the order of files and time.

    features: f32[n, inputs].  clips: i64[n], the number of each window's recording.
    starts: i64[n], its first row, at the model's rate.  starts_s: the same in seconds, or NaN.
    is_flat: whether all its samples are equal, as in the padding of a clip.
    """

    features: Float32Array
    clips: IndexArray
    starts: IndexArray
    starts_s: Float64Array
    is_flat: Mask

    def take(self, rows: Mask) -> Windows:
        return Windows(*(each[rows] for each in attrs.astuple(self, recurse=False)))


class Reading:
    """Reads the windows of recordings. One that cannot be read is left out, and noted."""

    def __init__(self, clips: Sequence[Clip], schema: Schema, given: FileFormat) -> None:
        self.clips = clips
        self._schema = schema
        self._given = given
        # A remark -> the numbers of the recordings to which it applies.
        self.remarks = defaultdict[str, list[int]](list)
        self.broken = set[int]()

    def __iter__(self) -> Iterator[Windows]:
        """Parts of one recording at a time. Raises DataError if none can be read."""
        errors = list[DataError]()
        remedies = dict[str, str]()
        for number, clip in enumerate(self.clips):
            try:
                yield from self._windows(number)
            except DataError as error:
                if not errors:
                    errors.append(error)
                why, _, remedy = str(error).replace(f"{clip.path}", "").strip(":, ").partition("; ")
                explanation = f"{why}; {remedy}" if remedy else why
                why = remedies.setdefault(why, f"left out ({explanation})")
                self.remarks[why].append(number)
                self.broken.add(number)
        PROGRESS.get()(len(self.clips), len(self.clips))
        if len(self.broken) == len(self.clips):
            raise errors[0]

    def all(self, bytes_max: float = np.inf) -> Windows:
        """The windows. Above `bytes_max`, long recordings give every second, fourth ... one."""
        parts = list[Windows]()
        size = 0
        every = 1
        step = self._schema.windowing.stride
        for part in self:
            parts.append(part.take(part.starts // step % every == 0))
            size += parts[-1].features.nbytes
            if size > bytes_max:
                every *= 2
                parts = [each.take(each.starts // step % every == 0) for each in parts]
                size = sum(each.features.nbytes for each in parts)
            if every > 2**20:
                noun = noun_of(self.clips[0].path)
                most = bytes_max / 2**20
                raise DataError(f"the {noun} take above {most:.0f} MiB; use fewer")
        if every > 1:
            self.remarks[f"to save memory, only one of {every} windows is used"] = []
        fields = (
            attrs.astuple(x, recurse=False) for x in parts if not self.broken & {*x.clips[:1]}
        )
        return Windows(*map(np.concatenate, zip(*fields, strict=True)))

    def notes(self, most: int = NAMES_SHOWN) -> list[str]:
        """Each remark once, with the names of its recordings."""
        found = list[str]()
        parts = Counter(clip.path for clip in self.clips)
        for remark, numbers in self.remarks.items():
            clips = [self.clips[number] for number in numbers]
            # A remark on all parts of a file names the file.
            whole = {
                x for x, n in Counter(clip.path for clip in clips).items() if 1 < n == parts[x]
            }
            own = (x.name.rpartition("#")[0] if x.path in whole else x.name for x in clips)
            names = first_names([*dict.fromkeys(own)], most)
            text = f"{remark}: {names}" if names else remark
            text += REMEDIES.get(remark, "")
            found.append(Doubt(escaped(text)) if numbers else text)
        return found

    def _windows(self, number: int) -> Iterator[Windows]:
        schema = self._schema
        tell = PROGRESS.get()
        inputs = medium_of(schema).read_whole(self.clips[number].path)
        if inputs is not None:
            tell(number, len(self.clips))
            zero = np.zeros(1, "i8")
            yield Windows(inputs[None], zero + number, zero, zero * np.nan, zero > 0)
            return
        recording = self.clips[number].open(self._given, schema)
        levels = Levels(is_audio=recording.is_audio)
        own_hz = recording.rate_hz
        rate_hz = schema.rate_hz or own_hz
        rows = recording.rows * (rate_hz / own_hz if own_hz else 1)
        for starts, windows in timed_windows(recording, schema, levels.add):
            tell(number + min(0.99, int(starts[0]) / max(1, rows)), len(self.clips))
            channels = window_shape(schema)[1]
            is_flat = (windows[:, channels:] == windows[:, :-channels]).all(1)
            clips = np.full(len(starts), number)
            starts_s = starts / (rate_hz or np.nan)
            yield Windows(schema.features_of(windows), clips, starts, starts_s, is_flat)
        remarks = [*recording.notes, levels.fault]
        if 0 < own_hz < 0.9 * rate_hz:
            remarks.append(
                f"at {own_hz:,g} Hz, and so without the frequencies from {own_hz / 2:,g} to "
                f"{rate_hz / 2:,g} Hz that the model uses"
            )
        if own_hz and not schema.rate_hz:
            remarks.append(without_rate(own_hz))
        if rows < window_shape(schema)[0] / 8:
            remarks.append("much shorter than a window")
        if is_from_windows(schema) and rows > schema.shape[0]:
            remarks.append(CUT.format(schema.shape[0]))
        if is_from_windows(schema) and own_hz and not schema.rate_hz:
            remarks.append(f"at {own_hz:,g} Hz, which has to be the unknown rate of training")
        for remark in filter(None, remarks):
            self.remarks[remark].append(number)


def read_recordings(path: Path, schema: Schema, given: FileFormat) -> Dataset:
    """Examples for training or evaluation; see `read_clips`."""
    windows = read_clips(find_recordings(path, given, schema), schema)
    return medium_of(schema).grouped(windows)


def read_clips(collection: Collection, schema: Schema, *, needs_target: bool = True) -> Dataset:
    """The windows with their targets. Silence is left out, unless a class has nothing else.

    needs_target: refuse recordings that all lack a label. Otherwise the dataset is not labelled.
    Raises DataError.
    """
    clips = collection.clips
    source = str(collection.path)
    targets, is_known = targets_of(clips, schema)
    others = [clip for clip, known in zip(clips, is_known, strict=True) if not known]
    unknown = Counter(clip.labels[0] for clip in others if clip.labels)
    notes = [*collection.hints]
    if not (is_known.any() or needs_target or (unknown and schema.classes)):
        targets = np.empty((len(clips), 0), np.float32)
        unknown = Counter()
    elif not is_known.any():
        raise _without_labels(collection, schema, unknown)
    else:
        if names := [clip.name for clip in others if not clip.labels]:
            notes.append(f"left out (no label): {first_names(names, NAMES_SHOWN)}")
        why = NO_CLASS if schema.classes else "is no number"
        most = unknown.most_common(3)
        noun = collection.noun
        notes += (f"{x!r} {why}; {n:,} {noun} left out" for x, n in most)
        clips = [clips[i] for i in np.flatnonzero(is_known).tolist()]
        targets = targets[is_known]
    reading = Reading(clips, schema, collection.given)
    windows = reading.all(EXAMPLES_BYTES_MAX / 2)
    windows = windows.take(_has_sound(windows, reading, targets))
    mixed = several_sensors(collection.fields, schema.target) * schema.captures
    groups = np.array([clip.group for clip in clips])
    return Dataset(
        features=windows.features,
        targets=targets[windows.clips],
        columns=schema.names,
        source=source,
        reach=schema.windowing.reach,
        notes=(*(Doubt(escaped(note)) for note in notes), *reading.notes(), *map(Doubt, mixed)),
        unknown=unknown,
        recordings=windows.clips,
        groups=groups[windows.clips] if collection.group else None,
    )


def _has_sound(windows: Windows, reading: Reading, targets: Targets) -> Mask:
    """Which windows are learnt. A dead microphone would teach that silence has its class.

    Quiet pauses stay. They teach the model to be unsure about a pause.
    """
    silent = reading.remarks.get(SILENT, [])
    kept = ~(windows.is_flat | np.isin(windows.clips, silent))
    classes = targets[windows.clips] if targets.ndim == 1 else np.zeros(len(kept))
    kept |= ~np.isin(classes, classes[kept])
    if gone := np.setdiff1d(silent, windows.clips[kept]).tolist():
        reading.remarks["left out (silent; check the sensor and its input)"] = gone
        reading.remarks[SILENT] = np.setdiff1d(silent, gone).tolist()
        if not reading.remarks[SILENT]:
            del reading.remarks[SILENT]
    return kept


def targets_of(clips: Sequence[Clip], schema: Schema) -> tuple[Targets, Mask]:
    """The class i64[n] or the values f32[n, k] of each recording, and whether it has such."""
    if schema.classes:
        places = {label_key(name): place for place, name in enumerate(schema.classes)}
        keys = [label_key(clip.labels[0]) if clip.labels else None for clip in clips]
        classes = np.array([places.get(key, -1) if key else -1 for key in keys], np.int64)
        return classes, classes >= 0
    values = np.full((len(clips), schema.values), np.nan, np.float32)
    for row, clip in zip(values, clips, strict=True):
        if len(clip.labels) == len(row):
            row[:] = [*map(number_of, clip.labels)]
    return values, np.asarray(np.isfinite(values).all(1))


def number_of(label: str) -> float:
    """The value of a label, or NaN."""
    try:
        number = float(label.replace(",", "."))
    except ValueError:
        return np.nan
    return number if abs(number) < 1e30 else np.nan


def _without_labels(collection: Collection, schema: Schema, unknown: Counter[str]) -> DataError:
    path = collection.path
    classes = first_names(schema.classes, 8)
    noun = collection.noun
    if not classes:
        return DataError(
            f"{path}: no {noun[:-1]} has a number for {schema.target[0]!r}; add labels.csv with "
            "that column and one of file names"
        )
    if not unknown:
        return DataError(f"{path}: no class; put {noun} into folders with its name ({classes})")
    first = next(iter(unknown))[:40]
    return NoKnownClass(
        f"{path}: {first!r} is no class of this model ({classes}); rename it, or say --labels "
        f'"{first}={schema.classes[0]}"'
    )


def reading_all(path: Path, schema: Schema, given: FileFormat) -> Reading:
    """For predictions, which need no labels."""
    selected = select(path, given, schema, with_tests=True)
    selected = attrs.evolve(selected, spans=[()] * len(selected.files))
    reading = Reading([clip for clip, _ in clips_of(selected)], schema, selected.given)
    reading.remarks |= {hint: [] for hint in selected.unused}
    mixed = several_sensors(selected.fields, schema.target) * schema.captures
    reading.remarks |= {hint: [] for hint in mixed}
    return reading


def read_recording_inputs(path: Path, schema: Schema, given: FileFormat) -> Inputs:
    """All windows, for predictions. The table has the columns PLACES for each.

    Its lines are the last rows of the windows, within their recordings. Raises DataError.
    """
    reading = reading_all(path, schema, given)
    windows = reading.all()
    names = tuple(clip.name for clip in reading.clips)
    files = Column(name=PLACES[0], kind="words", values=windows.clips.astype(np.int32), words=names)
    if medium_of(schema).is_pictures:
        lines = windows.clips
    else:
        lines = windows.starts + window_shape(schema)[0] - 1
    table = Table(
        source=str(path),
        columns=(files, number_column(PLACES[1], windows.starts_s)),
        lines=lines,
    )
    return Inputs(table, np.arange(len(table)), windows.features, tuple(reading.notes()))
