"""Training examples in memory."""

import hashlib
import re
from collections import Counter
from collections.abc import Sequence
from typing import Any, cast

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.listing import first_names
from gossipfl.data.recipe import CALENDAR
from gossipfl.errors import DataError

Targets = NDArray[np.int64] | NDArray[np.float32]
# Numbers in each of the `pieces`.
PIECE_CELLS = 65_536
# Length of the stretches of overlapping windows that are held back, in multiples of `reach`.
STRETCH = 5
RATIO_MAX = 1000.0  # largest ratio between the weights of two classes
_OF_ROWS = ("recordings", "groups", "spans", "stamps")
# The file of examples whose log was rotated. No later change concerns them.
ROTATED = -1.0
# Stands for the file of the lessons that calls have brought. No file has this name.
LESSONS = "/lessons"
# Numbers of examples begin here, so that none is taken for a time.
FIRST_NUMBER = -(2.0**50)


def _wide(targets: Targets) -> Targets:
    """Whole numbers in 64 bits. NumPy's default has 32 bits on 32-bit systems."""
    return targets.astype(np.int64) if targets.dtype == np.int32 else targets


@attrs.frozen(kw_only=True, eq=False)
class Dataset:
    """Examples with their targets.

    features: f32[n, f], C-contiguous, finite.
    targets: i64[n] class indices, or f32[n, k] values; f32[n, 0] if no row has a target.
    columns: names of the f features.
    source: origin of the rows, for messages.
    reach: rows at least this far apart share no data. Above 1 for overlapping windows.
    notes: remarks for the user about how the rows were read.
    unknown: number of rows that were left out, by their label, which is no class of the schema.
    blank: the input columns that the file has, but without any reading.
    stuck: the columns that repeat one number at the end of a whole file, and for how long.
    recordings: i64[n], the number of each window's recording, if there are such.
    groups: [n], the person or machine of each of these, if they are known.
    spans: f64[n, 2], the times of each example's first and last row, as in the file. Infinite if
        they are unknown. Only simulations and nodes of private clusters keep them.
    stamps: f64[n, 2], the file and the moment of each example. The moment is a Unix time.
        Examples without dates are numbered instead, in the order of arrival.
    history_width: number of the last features that come from history. 0 after a transform.
    Raises DataError if the parts do not fit together or there are no rows.
    """

    features: NDArray[np.float32]
    targets: Targets = attrs.field(converter=_wide)
    columns: tuple[str, ...]
    source: str
    reach: int = 1
    notes: tuple[str, ...] = ()
    unknown: Counter[str] = attrs.field(factory=Counter)
    blank: tuple[str, ...] = ()
    stuck: tuple[tuple[str, str], ...] = ()
    recordings: IndexArray | None = None
    groups: NDArray[Any] | None = None
    spans: Float64Array | None = None
    stamps: Float64Array | None = None
    history_width: int = 0

    def __attrs_post_init__(self) -> None:
        features = self.features
        targets = self.targets
        if features.dtype != np.float32 or features.ndim != 2 or not features.flags.c_contiguous:
            raise DataError(f"{self.source}: features must be contiguous float32 [rows, columns]")
        if targets.dtype != (np.int64 if targets.ndim == 1 else np.float32) or targets.ndim > 2:
            raise DataError(f"{self.source}: targets must be int64 [rows] or float32 [rows, k]")
        if len(features) != len(targets):
            raise DataError(f"{self.source}: {len(features)} rows but {len(targets)} targets")
        for name in _OF_ROWS:  # they say nothing about rows that replace theirs
            if getattr(self, name) is not None and len(getattr(self, name)) != len(features):
                object.__setattr__(self, name, None)
        if not len(features):
            raise DataError(f"{self.source}: no rows; give this node at least one example")
        if features.shape[1] != len(self.columns):
            raise DataError(
                f"{self.source}: {features.shape[1]} features but {len(self.columns)} column names"
            )

    def __len__(self) -> int:
        return len(self.features)

    @property
    def classification(self) -> bool:
        return self.targets.ndim == 1

    @property
    def is_labelled(self) -> bool:
        """Whether the rows have targets."""
        return self.targets.size > 0

    @property
    def present(self) -> Float32Array:
        """A view of the features without those from history, which depend on other rows."""
        return self.features[:, : self.features.shape[1] - self.history_width]

    def without_history(self) -> Dataset:
        """The same rows with only the `present` features."""
        if not self.history_width:
            return self
        return self.with_features(self.present.copy(), self.columns[: -self.history_width])

    @property
    def class_indices(self) -> IndexArray:
        """i64[n]: the targets. Only for a classification, which is not checked."""
        return cast(IndexArray, self.targets)

    def target_matrix(self, outputs: int) -> Float64Array:
        """f64[n, outputs]: the values, or a 1 for the class."""
        if self.classification:
            return np.asarray(self.targets[:, None] == np.arange(outputs), np.float64)
        return self.targets.astype(np.float64)

    def take(self, rows: IndexArray) -> Dataset:
        """A copy of the given rows."""
        parts = {name: getattr(self, name) for name in ("features", "targets", *_OF_ROWS)}
        return attrs.evolve(self, **{name: x[rows] for name, x in parts.items() if x is not None})

    def newest(self, count: int) -> Dataset:
        """A copy of the last rows."""
        return self.take(np.arange(max(0, len(self) - count), len(self)))

    def with_features(self, features: NDArray[np.float32], columns: tuple[str, ...]) -> Dataset:
        """The same rows after a transform of the features."""
        history_width = self.history_width if columns == self.columns else 0
        return attrs.evolve(self, features=features, columns=columns, history_width=history_width)


def joined_targets(parts: Sequence[Dataset]) -> Targets:
    """The targets of all rows of datasets of the same schema."""
    return cast(Targets, np.concatenate([part.targets for part in parts]))


def joined_rows(first: Dataset, second: Dataset) -> Dataset:
    """All rows of two datasets of the same schema."""
    stamps = None
    if first.stamps is not None and second.stamps is not None:
        stamps = np.concatenate([first.stamps, second.stamps])
    return attrs.evolve(
        first,
        features=np.concatenate([first.features, second.features]),
        targets=joined_targets([first, second]),
        stamps=stamps,
    )


def pieces(rows: int, width: int) -> list[slice]:
    """Divides rows of this many numbers, so that a temporary copy of each piece is small."""
    step = max(1, PIECE_CELLS // max(1, width))
    return [slice(first, first + step) for first in range(0, rows, step)]


def mixed_rows(
    parts: Sequence[Dataset], chosen: Sequence[IndexArray] = (), former: Dataset | None = None
) -> Dataset | None:
    """The rows of datasets of the same schema, alternating so that the newest of each come last.

    chosen: the rows to use of each. With it, the result is a copy even of a single dataset.
    former: an earlier result, whose features are overwritten if they have the room.
    """
    if len(parts) < 2 and not chosen:
        return next(iter(parts), None)
    chosen = chosen or [np.arange(len(each)) for each in parts]
    ages = np.concatenate([np.arange(-len(each), 0) for each in chosen])
    if not len(ages):
        return None
    places = np.argsort(np.argsort(ages, kind="stable"))
    features = room_for((len(ages), *parts[0].features.shape[1:]), former)
    first = parts[0].targets
    targets = cast(Targets, np.empty((len(ages), *first.shape[1:]), first.dtype))
    ends = np.cumsum([len(each) for each in chosen])
    for part, rows, own in zip(parts, chosen, np.split(places, ends[:-1]), strict=True):
        targets[own] = part.targets[rows]
        for piece in pieces(len(rows), features.shape[1]):
            features[own[piece]] = part.features[rows[piece]]
    order = np.argsort(places)
    spans = _mixed([part.spans for part in parts], chosen, order)
    stamps = _mixed([part.stamps for part in parts], chosen, order)
    return attrs.evolve(parts[0], features=features, targets=targets, spans=spans, stamps=stamps)


def room_for(shape: tuple[int, ...], former: Dataset | None) -> Float32Array:
    """An array to be filled. It overwrites the features of an earlier one, if they have room."""
    rows = shape[0]
    room = None if former is None else former.features.base
    if not isinstance(room, np.ndarray) or room.shape[1:] != shape[1:] or len(room) < rows:
        # The spare rows take no memory until they are written.
        room = np.empty((rows + rows // 4, *shape[1:]), np.float32)
    return room[:rows]


def _mixed(
    arrays: Sequence[Float64Array | None], chosen: Sequence[IndexArray], order: IndexArray
) -> Float64Array | None:
    """The chosen rows of all arrays in this order. None if one of them is missing."""
    taken = [array[rows] for array, rows in zip(arrays, chosen, strict=True) if array is not None]
    return np.concatenate(taken)[order] if len(taken) == len(arrays) else None


def check_trainable(
    dataset: Dataset,
    classes: Sequence[str] = (),
    *,
    is_live: bool = False,
    channels: Sequence[str] = (),
    optional: Sequence[str] = (),
) -> list[str]:
    """Warnings for data that can be used for training but is probably wrong.

    classes: their names, for messages.
    is_live: the node has received these readings, so it knows that a constant sensor is connected.
    channels: their names, if the features come from a feature extractor. Some of these never vary.
    optional: names of the inputs that are constant on a machine without their sensor.
    """
    has_recordings = dataset.recordings is not None
    found = [type(note)(f"{dataset.source}: {note}") for note in dataset.notes]  # a Doubt stays one
    if dataset.classification and len(np.unique(dataset.targets)) == 1:
        only = int(dataset.targets[0])
        name = repr(classes[only]) if classes else only
        found.append(
            f"{dataset.source}: every row has class {name}; fine if other nodes have the rest"
        )
    if len(dataset) < 10:
        noun = "windows" if has_recordings else "rows"
        found.append(
            f"{dataset.source}: only {len(dataset)} {noun}; too few to take part in standardisation"
        )
    still = np.flatnonzero(dataset.present.min(0) == dataset.present.max(0))
    # The rows of a window repeat each name.
    named = dict.fromkeys(re.sub(r"@(0|-\d+)$", "", dataset.columns[place]) for place in still)
    # The mark of missing readings is 0 in all rows of a healthy sensor.
    unset = np.flatnonzero(~dataset.features.any(0))
    marks = {re.sub(r"@(0|-\d+)$", "", dataset.columns[place]) for place in unset}
    unneeded = {*CALENDAR, *optional, *(name for name in marks if name.endswith(" missing"))}
    unneeded.add("same weekday")  # forecasts have none in a device's first week
    constant = [name for name in named if name not in unneeded]
    if channels:
        constant = [c for c in channels if f"{c} mean" in named and f"{c} deviation" in named]
    if len(dataset) > 1 and constant and not is_live and (channels or not has_recordings):
        names = first_names(constant, 3)
        found.append(f"{dataset.source}: constant here: {names}; is the sensor connected?")
    return found


def split_validation(
    dataset: Dataset, fraction: float, rng: np.random.Generator
) -> tuple[Dataset, Dataset | None]:
    """(training, validation) rows. Validation is None if there are too few rows.

    About `fraction` of the rows is held back, also of each class with enough rows. At least one
    row remains for training. Overlapping windows are held back in contiguous stretches, whatever
    their class. Windows that overlap a stretch only partly are in neither part.
    """
    kept, held = draw_validation(dataset, fraction, rng)
    if not held.size or not kept.size:
        return dataset, None
    return dataset.take(kept), dataset.take(held)


def draw_validation(
    dataset: Dataset, fraction: float, rng: np.random.Generator, groups: NDArray[Any] | None = None
) -> tuple[IndexArray, IndexArray]:
    """The row numbers of `split_validation`, ascending. Either part can be empty.

    groups: the person or device of each row. All rows of some are then held back, so that accuracy
        and probabilities are those for new ones.
    """
    if dataset.recordings is not None:
        groups = dataset.groups if groups is None else groups
        # One of two people would be half of all that can be learnt.
        levels = [] if groups is None or len(np.unique(groups)) < 3 else [groups]
        classes = dataset.targets if dataset.classification else np.zeros(len(dataset))
        levels.append(dataset.recordings)
        from gossipfl.data.signals.holdout import hold_whole  # tables do not need it

        return hold_whole(classes.astype(np.int64), levels, fraction, dataset.reach, rng)
    if groups is not None and len(groups) == len(dataset):
        names = rng.permutation(np.unique(groups))
        is_held = np.isin(groups, names[: round(fraction * len(names))])
        if is_held.any() and not is_held.all():
            return np.flatnonzero(~is_held), np.flatnonzero(is_held)
    draw = _draw_rows if dataset.reach == 1 else _draw_stretches
    held = draw(dataset, fraction, rng)
    return out_of_reach(held, dataset), held


def _draw_rows(dataset: Dataset, fraction: float, rng: np.random.Generator) -> IndexArray:
    groups = [np.arange(len(dataset))]
    if dataset.classification:
        groups = [np.flatnonzero(dataset.targets == c) for c in np.unique(dataset.targets)]
    held = []
    for group in groups:
        # Random rounding preserves the expected share also in small classes.
        count = int(len(group) * fraction + rng.random())
        held.append(rng.permutation(group)[:count])
    return np.sort(np.concatenate(held)[: max(1, len(dataset) - 1)])


def _draw_stretches(dataset: Dataset, fraction: float, rng: np.random.Generator) -> IndexArray:
    """One stretch at random in each of several equal parts of the rows.

    Long stretches leave few partly overlapping windows.
    """
    count = int(len(dataset) * fraction + rng.random())
    stretches = max(1, count // (STRETCH * dataset.reach))
    held = []
    for part in np.array_split(np.arange(len(dataset)), stretches):
        length = min(-(-count // stretches), len(part))
        start = int(rng.integers(len(part) - length + 1))
        held.append(part[start : start + length])
    return np.concatenate(held)


def out_of_reach(held: IndexArray, dataset: Dataset) -> IndexArray:
    """The rows that share no data with the rows held back."""
    rows = np.arange(len(dataset))
    if not held.size:
        return rows
    behind = np.searchsorted(held, rows)
    after = held[np.minimum(behind, held.size - 1)]
    before = held[np.maximum(behind - 1, 0)]
    distance = np.minimum(np.abs(after - rows), np.abs(rows - before))
    return np.flatnonzero(distance >= dataset.reach)


def balanced_weights(dataset: Dataset, classes: int) -> tuple[float, ...]:
    """Weights that give all classes equal influence: the inverse of their row counts.

    The largest class has weight 1. Raises DataError if a class has no rows.
    """
    counts = np.bincount(dataset.targets.astype(np.int64), minlength=classes)
    if not counts.all():
        raise DataError(
            f"{dataset.source}: no rows of class number {int(counts.argmin())}, so it cannot be "
            "balanced; write the weights as numbers"
        )
    weights = np.minimum(counts.max() / counts, RATIO_MAX)
    return tuple(float(weight) for weight in weights)


def file_number(name: str) -> float:
    """A number of 48 bits for the name of a file."""
    return float(int.from_bytes(hashlib.blake2b(name.encode(errors="replace")).digest()[:6]))


def files_of(rows: Dataset) -> Float64Array:
    """f64[n], a view."""
    assert rows.stamps is not None
    return rows.stamps[:, 0]


def moments_of_rows(rows: Dataset) -> Float64Array:
    """f64[n], a view."""
    assert rows.stamps is not None
    return rows.stamps[:, 1]


def are_lessons(rows: Dataset) -> Mask:
    """bool[n]: the rows that a program or a person has taught with their readings."""
    if rows.stamps is None:
        return np.zeros(len(rows), np.bool_)
    return np.asarray(files_of(rows) == file_number(LESSONS))


def is_time(moments: Float64Array) -> Mask:
    """Which moments are Unix times."""
    return moments > 0
