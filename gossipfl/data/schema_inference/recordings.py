"""Derives the schema of a new model from recordings."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.listing import count_of, escaped, first_names
from gossipfl.common.options import flag_of
from gossipfl.data.cells.positions import name_at, position_names, width_in
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.channels import CONSTANT, describe_channels
from gossipfl.data.cleaning.pace import describe_rate
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import one_spelling, spelling_of
from gossipfl.data.readers.endings import is_audio
from gossipfl.data.recordings.captures import channel_names
from gossipfl.data.recordings.clips import LABEL, Clip, Collection, find_recordings
from gossipfl.data.recordings.examples import number_of, targets_of
from gossipfl.data.recordings.index import ONE_HOT
from gossipfl.data.recordings.parts import likely_labels
from gossipfl.data.recordings.recording import Recording
from gossipfl.data.recordings.sensors import several_sensors
from gossipfl.data.recordings.units import usual_spelling
from gossipfl.data.recordings.windows import timed_windows
from gossipfl.data.schema import COLUMNS_MAX, Schema, infer_classes
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.signals.choice import spread_over, usual_window
from gossipfl.data.signals.extractor import ROWS_MIN
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError

# Recordings from which rate, channels and window follow, and from which the sample is cut.
SURVEYED: Final = 128
SAMPLE_NUMBERS: Final = 2**22
# Shorter clips have one event each, such as a word, and become one window.
EVENT_S: Final = 2.0
# From this length of all recordings on, a window has at least one second.
SECONDS_MIN: Final = 500
# Whole numbers with more different values are no classes.
CLASSES_USUAL: Final = 50
SEVERAL: Final = "give --target for each, and say --loss-function binary"


@attrs.frozen(eq=False)
class FolderProposal:
    """The schema for recordings or pictures.

    notes: how they are understood.  hints: remarks on what is probably not meant.
    """

    schema: Schema
    collection: Collection
    notes: tuple[str, ...]
    hints: tuple[str, ...]

    @property
    def remarks(self) -> tuple[str, ...]:
        """See `Proposal`."""
        return self.notes

    @property
    def doubts(self) -> tuple[str]:
        """Advice for a model that is no better than a guess."""
        found = self.collection
        other = ", or a column of the files" * self.schema.captures
        text = (
            f"the model has not learnt the labels from {found.shown(found.target)}; if they are "
            f"not the ones you mean, {found.choice}{other}"
        )
        return (escaped(text),)


@attrs.frozen(eq=False)
class RecordingsProposal(FolderProposal):
    """sample: some raw windows of the schema."""

    sample: Dataset


def propose_recordings(
    path: Path,
    target: Sequence[str],
    windowing: Windowing,
    choices: Choices,
    given: FileFormat,
    *,
    needs_target: bool = True,
) -> RecordingsProposal:
    """The schema without a feature extractor. Raises ConfigError and DataError.

    target: the fields with the labels (see clips.py), or () for the usual ones.
    windowing: the user's. With one row, the window follows from the recordings.
    needs_target: otherwise labels are ignored, and the schema has one value without a meaning.
    """
    found = find_recordings(path, given, target=target)
    aim = aim_of(found, choices, is_chosen=bool(target)) if needs_target else {"target": "none"}
    clips = [clip for clip in found.clips if clip.labels or not needs_target]
    given = found.given
    opened = _survey(clips, given)
    columns, left_out = _columns(opened, choices)
    mixed = _mixed(opened, found)
    opened = _alike(opened)
    recordings = [*opened.values()]
    rate_hz = _rate(opened, given)
    if windowing.length == 1:
        most = COLUMNS_MAX // len(columns)
        is_cut = bool(clips[0].part.column)
        length = _window(recordings, len(clips), rate_hz, most, are_events=not is_cut)
        stride = windowing.stride if windowing.stride > 1 else length
        windowing = Windowing(length=length, stride=stride)
    schema = Schema(
        columns=columns,
        windowing=attrs.evolve(windowing, label="last"),
        rate_hz=rate_hz,
        captures=not is_audio(recordings[0].path),
        **aim,
    )
    sample = _sample(path, [*opened], schema, given, is_labelled=needs_target)
    hints = (
        *mixed,
        *_by_names(found, schema),
        *_hints(clips, schema),
        *_other_labels(found, schema, choices),
    )
    origin = max(recordings, key=lambda each: each.rate_hz == rate_hz).origin
    shown = [x for x in recordings[0].columns if x not in left_out]
    details = (
        describe_channels(columns if recordings[0].names else shown, left_out),
        describe_rate(rate_hz, origin),
    )
    notes = (_describe(found, schema), *details * schema.captures)
    return RecordingsProposal(schema, found, notes, hints, sample)


def _describe(found: Collection, schema: Schema) -> str:
    rows = schema.windowing.length
    count = len(found.clips)
    files = len({clip.path for clip in found.clips})
    text = count_of(count, "recording")
    if files < count:
        text += f" in {count_of(files, 'file')}"
    text += f", in windows of {rows:,} rows"
    if schema.rate_hz:
        text += f" ({rows / schema.rate_hz:.2g} s at {schema.rate_hz:,g} Hz)"
    if schema.width > 1:
        text += f" of {schema.width} channels"
    return text + describe_aim(found, schema, found.shown(found.target), has_groups=True)


def describe_aim(found: Collection, schema: Schema, source: str, *, has_groups: bool) -> str:
    """Clauses on the labels and the groups, each after a semicolon.  source: of the labels."""
    text = ""
    if schema.target != ("none",):
        aim = f"{len(schema.classes)} classes" if schema.classes else "values"
        text += f"; {aim} from {source}"
    if has_groups and found.group:
        groups = len({clip.group for clip in found.clips})
        text += f"; {groups:,} groups from {found.shown(found.group)}"
    return text


def aim_of(found: Collection, choices: Choices, *, is_chosen: bool) -> dict[str, Any]:
    """The fields of the schema that concern its target."""
    labels = Counter(label for clip in found.clips for label in clip.labels)
    if not found.target and found.columns:
        flags = [x for x in found.columns if found.example.get(x) in ("0", "1")]
        several = f". For several labels at once, {SEVERAL}" if len(flags) > 1 else ""
        raise DataError(f"{found.path}: name the label; {found.choice}{several}")
    if len(found.target) > 1 and choices.predict == "class":
        one = f"say --target {ONE_HOT}" if ONE_HOT in found.columns else "name only one"
        raise ConfigError(
            f"--predict class takes one --target: {one}. For several labels at once, leave it out, "
            f"{SEVERAL}"
        )
    if len(labels) < 2:
        choice = f". Also, {found.choice}" if len(found.clips) > 1 else ""
        raise DataError(
            f"{found.path}: {'one class' if labels else 'no classes'}; put the {found.noun} of "
            f"each class into a folder, or learn what is normal with --anomalies{choice}"
        )
    is_folder = found.target[0].startswith("folder")
    target = (LABEL,) if len(found.target) == 1 and is_folder and not is_chosen else found.target
    numbers = np.array([*map(number_of, labels)])
    are_many = len(labels) > min(CLASSES_USUAL, labels.total() / 2) and not is_folder
    are_values = np.isfinite(numbers).mean() > 0.9 and (are_many or np.nansum(numbers % 1) > 0)
    if choices.predict == "value" or len(target) > 1 or (are_values and not choices.predict):
        if np.isnan(numbers).all():
            raise DataError(f"{found.path}: {target[0]!r} has no numbers; {found.choice}")
        return {"target": target, "values": len(target)}
    places = np.repeat(np.arange(len(labels)), [*labels.values()])
    classes = infer_classes(one_spelling([*labels], places), str(found.path))
    return {"target": target, "classes": classes}


def _survey(clips: Sequence[Clip], given: FileFormat) -> dict[Clip, Recording]:
    """The headers of some recordings of each class. Raises DataError if none can be read."""
    classes = defaultdict[tuple[str, ...], list[Clip]](list)
    for clip in clips:
        classes[clip.labels].append(clip)
    most = -(-SURVEYED // len(classes))
    chosen = [own[place] for own in classes.values() for place in spread_over(len(own), most)]
    found = {}
    errors = []
    for place in spread_over(len(chosen), 2 * SURVEYED):
        try:
            recording = chosen[place].open(given)
            if not recording.rows:
                raise DataError(f"{recording.path}: has no samples")
            # The rows of captures would stay in memory.
            found[chosen[place]] = attrs.evolve(recording, blocks=lambda: iter(()))
        except DataError as error:
            errors.append(error)
    if not found:
        raise errors[0]
    usual = Counter(each.columns for each in found.values()).most_common(1)[0][0]
    return {clip: _in_usual_units(each, usual) for clip, each in found.items()}


def _in_usual_units(recording: Recording, usual: Sequence[str]) -> Recording:
    """A capture whose units can be converted has the same columns as the others."""
    own = {name: usual_spelling(name, usual) for name in recording.columns}
    doubts = {own.get(name, name): why for name, why in recording.doubts.items()}
    return attrs.evolve(recording, columns=(*own.values(),), doubts=doubts)


def _columns(
    opened: dict[Clip, Recording], choices: Choices
) -> tuple[tuple[str, ...], dict[str, str]]:
    """The channels of most recordings, as far as each class has them, and why others are left out.

    Among mono and stereo, all become mono.
    """
    present = defaultdict[tuple[str, ...], set[str]](set)
    for clip, recording in opened.items():
        present[clip.labels] |= {*recording.columns}
    recordings = [*_alike(opened).values()]
    usual = Counter(each.columns for each in recordings).most_common(1)[0][0]
    if not usual:
        counts = Counter(each.channels for each in recordings)
        names = channel_names(1 if counts.keys() == {1, 2} else counts.most_common(1)[0][0])
        if any(find_name(name, names) for name in choices.without):
            raise ConfigError("--without needs named columns; save the files without that channel")
        return names, {}
    first = next(each for each in recordings if each.columns == usual)
    kept, without = (
        {_spelt(name, option, first) for name in names}
        for option, names in (("column", choices.columns), ("without", choices.without))
    )
    left_out = {name: why for name, why in first.doubts.items() if name not in usual}
    reasons = dict[str, str]()
    for name in usual:
        doubts = Counter(each.doubts.get(name, "") for each in recordings if name in each.columns)
        why = max(doubts, key=lambda each: doubts[each] * (each != CONSTANT))
        if not all(name in own for own in present.values()):
            why = "not in all classes"
        reasons[name] = "--without" if name in without else why * (name not in kept)
    names = tuple(name for name in usual if not reasons[name])
    names = names or tuple(name for name in usual if name not in without) or usual
    left_out |= {name: reasons[name] for name in usual if name not in names}
    is_plain = not first.names and names == usual
    return channel_names(len(names)) if is_plain else names, left_out


def _spelt(name: str, option: str, recording: Recording) -> str:
    """The column that an option names, also by its number. Raises ConfigError."""
    known = [*dict.fromkeys((*recording.columns, *recording.doubts))]
    positions = position_names(max(map(width_in, known)))
    if not (found := find_name(name, known) or name_at(name, positions)):
        shown = "a column by its number" if positions else f"one of {first_names(known, 12)}"
        raise ConfigError(f"{flag_of(option)}: the recordings have no {name!r}; name {shown}")
    if option == "column" and found not in recording.columns:
        raise ConfigError(f"--use-column: {found!r} is {recording.doubts[found]}; leave it out")
    return found


def _alike(opened: dict[Clip, Recording]) -> dict[Clip, Recording]:
    """The recordings that share a column with most others. The rest are of other sensors."""
    usual = Counter(each.columns for each in opened.values()).most_common(1)[0][0]
    return {x: own for x, own in opened.items() if not usual or {*usual} & {*own.columns}}


def _mixed(opened: dict[Clip, Recording], found: Collection) -> list[str]:
    """A hint if captures have different columns."""
    examples = {each.columns: clip.name for clip, each in reversed(opened.items())}
    counts = Counter(each.columns for each in opened.values())
    kinds = [f"{examples[x]} has {first_names(x, 4)}" for x, _ in counts.most_common(2)]
    remedy = found.choice.replace("--target can name", "--where NAME=VALUE selects some by")
    if len(kinds) < 2:
        return []
    return [f"the recordings differ in their columns: {', but '.join(kinds)}; {remedy}"]


def _rate(opened: dict[Clip, Recording], given: FileFormat) -> float:
    """The lowest rate that is usual in a class. A model could tell classes by their bandwidth."""
    rates = defaultdict[tuple[str, ...], list[float]](list)
    for clip, recording in opened.items():
        if recording.rate_hz:
            rates[clip.labels if len(opened) >= 3 * len(rates) else ()].append(recording.rate_hz)
    lowest = (float(np.quantile(each, 0.25, method="lower")) for each in rates.values())
    return given.rate or min(lowest, default=0.0)


def _window(
    recordings: Sequence[Recording], count: int, rate_hz: float, rows_max: int, *, are_events: bool
) -> int:
    """The length of clips with one event. For longer recordings, at least the usual window.

    count: of all recordings.  are_events: whether each can be one event from its start to its end.
    """
    rows = [x.rows * (rate_hz / x.rate_hz if x.rate_hz and rate_hz else 1) for x in recordings]
    long = float(np.quantile(rows, 0.9, method="lower"))
    usual = usual_window(rate_hz)
    if are_events and len(rows) >= 10 and long <= max(2 * usual, EVENT_S * rate_hz):
        return max(ROWS_MIN, min(round(long), rows_max))
    median = float(np.median(rows))
    # A label is more often true of a whole second than of a moment.
    is_plenty = rate_hz <= median and count * median >= SECONDS_MIN * rate_hz
    return min(max(usual_window(rate_hz, median), round(rate_hz) * is_plenty), rows_max)


def _sample(
    path: Path, clips: Sequence[Clip], schema: Schema, given: FileFormat, *, is_labelled: bool
) -> Dataset:
    """Raw windows from the start of each recording."""
    wanted = max(32, min(512, SAMPLE_NUMBERS // schema.readings))
    clips = [clips[place] for place in spread_over(len(clips), wanted)]
    targets, is_known = targets_of(clips, schema)
    parts = []
    numbers = list[int]()
    for number in np.flatnonzero(is_known | (not is_labelled)).tolist():
        with suppress(DataError):  # noted when all are read
            recording = clips[number].open(given, schema)
            windows = next(timed_windows(recording, schema))[1]
            parts.append(windows[spread_over(len(windows), wanted // len(clips))])
            numbers += [number] * len(parts[-1])
    if not parts:
        next(timed_windows(clips[0].open(given, schema), schema))
    return Dataset(
        features=np.concatenate(parts),
        targets=targets[numbers] if is_labelled else np.empty((len(numbers), 0), np.float32),
        columns=("",) * schema.readings,
        source=str(path),
    )


def _other_labels(found: Collection, schema: Schema, choices: Choices) -> list[str]:
    """Hints at columns that look like labels."""
    if len(found.target) > 1 and ONE_HOT in found.columns:
        return [f"each --target gets a value of its own; for one class, say --target {ONE_HOT}"]
    if not schema.captures or found.clips[0].part.column:
        return []
    names = likely_labels([*dict.fromkeys(clip.path for clip in found.clips)], found.given)
    names = [name.split()[1] if width_in(name) else name for name in names]
    if len(found.columns) == 1 and schema.target == (LABEL,) != found.target:
        names = [*{*found.columns} - {*found.group}, *names]
    return [
        f'the column {name!r} looks like a label; if it is one, say --target "{name}"'
        for name in names
        if not find_name(name, choices.without)
    ][:2]


def _by_names(found: Collection, schema: Schema) -> Iterator[str]:
    """Hints at files of several sensors, and at classes that are the takes of fewer ones."""
    if schema.captures:
        yield from several_sensors(found.fields, found.target)
    stem = "".join(found.target).replace("folder", "stem")
    stems = {re.sub(r"[_ -]*\d+$", "", name) for name in schema.classes}
    if stem.startswith("stem") and stem in found.example and 1 < len(stems) < len(schema.classes):
        yield f"if the numbers in the classes only count takes, say --target {stem}"


def _hints(clips: Sequence[Clip], schema: Schema) -> tuple[str, ...]:
    labels = Counter(clip.labels[0] for clip in clips if clip.labels and schema.classes)
    counts = Counter[str]()
    for label, count in labels.items():
        counts[spelling_of(label, schema.classes)] += count
    single = [repr(label) for label, count in counts.items() if count == 1]
    if not single:
        return ()
    return (
        f"only one recording of {', '.join(single[:5])}: validation uses its end, so new "
        "recordings will be recognised less often; record each class several times",
    )
