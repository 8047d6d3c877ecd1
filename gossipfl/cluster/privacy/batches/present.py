"""Identifies rows: by their time, or without one by their readings. No label changes either."""

from collections.abc import Mapping

import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.lesson_marks import RUN
from gossipfl.cluster.privacy.spending import Traces
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.dataset import (
    Dataset,
    are_lessons,
    file_number,
    files_of,
    is_time,
    joined_rows,
    moments_of_rows,
)
from gossipfl.data.preprocessing.blanks import are_blank
from gossipfl.data.quality.copies import find_copies
from gossipfl.data.row_keys import (
    Keys,
    find_repeated_runs,
    first_equal,
    hash_cells,
    mixed,
    unique_keys,
)
from gossipfl.data.sampling.readings import RESULTS


@frozen(eq=False)
class Present:
    """The n training rows of all machines, one machine after the other.

    keys: u64[n]. Equal readings are numbered, so an appended row is new whatever it says.
    unnumbered: u64[n], without these numbers.  spans: see `Dataset`.
    places: u64[n], by which rows are counted. A row gets another one with a late result.
    is_blank, is_repetition: bool[n]. Nothing public may depend on them.
    held: the keys of the validation rows. An edit can make them training rows.
    twins, public_twins: see `Traces`. Stated times alone have found the public ones.
    """

    keys: Keys
    unnumbered: Keys
    spans: Float64Array
    places: Keys
    is_blank: Mask
    is_repetition: Mask
    held: Keys
    twins: Float64Array | None = None
    public_twins: Float64Array | None = None

    @classmethod
    def of(cls, machines: Mapping[str, Dataset], held: Mapping[str, Dataset]) -> Present:
        parts = [_identify(name, rows) for name, rows in machines.items()]
        keys, unnumbered, spans = (np.concatenate(arrays) for arrays in zip(*parts, strict=True))
        has_result = np.concatenate([*map(have_results, machines.values())])
        places = np.where(has_result, mixed(keys), keys)
        is_blank = np.concatenate([*map(are_blank, machines.values())])
        repeats = [are_repetitions(rows, held.get(name)) for name, rows in machines.items()]
        of_held = np.concatenate([keys[:0], *(_identify(name, x)[0] for name, x in held.items())])
        return cls(keys, unnumbered, spans, places, is_blank, np.concatenate(repeats), of_held)

    @property
    def is_dated(self) -> Mask:
        return np.asarray(np.isfinite(self.spans[:, 0]))


def have_results(rows: Dataset) -> Mask:
    if rows.stamps is None:
        return np.zeros(len(rows), np.bool_)
    return np.asarray(are_lessons(rows) | (files_of(rows) == file_number(RESULTS)))


def _identify(machine: str, rows: Dataset) -> tuple[Keys, Keys, Float64Array]:
    spans = Traces.of(rows).spans
    first, last = spans.T.copy().view(np.uint64)
    of_times = mixed(mixed(first) ^ last)
    of_readings = hash_cells(rows.features) ^ np.uint64(file_number(machine))
    order = np.arange(len(rows))
    if rows.stamps is not None:  # a sample has another order
        order = np.argsort(moments_of_rows(rows), kind="stable")
    numbered = np.empty_like(of_readings)
    numbered[order] = unique_keys(of_readings[order])
    is_dated = np.isfinite(spans[:, 0])
    return np.where(is_dated, of_times, numbered), np.where(is_dated, of_times, of_readings), spans


def find_repetitions(readings: Float32Array, targets: Float64Array, files: Float64Array) -> Mask:
    """bool[n]: the rows without dates that repeat others, as in exports that overlap.

    The rules are those of repeated_lessons.py, with a file in the place of a call: equal fine
    readings are one row, and coarse ones only in a run that repeats an earlier file.
    The rows are in the order of their arrival.  targets: f64[n, k].
    """
    keys = hash_cells(readings)
    changes = np.cumsum(keys != np.roll(keys, 1))
    # A machine that rests writes the same run into each file.
    is_varied = changes[RUN - 1 :] - changes[: 1 - RUN] >= RUN // 2
    is_from_earlier_file: Mask = files[first_equal(keys)] != files
    is_in_run = find_repeated_runs(keys, RUN, is_varied) & is_from_earlier_file
    # The target makes more rows fine, but a later export can have corrected it.
    is_copy = find_copies(readings, targets) | find_copies(readings, targets[:, :0])
    if np.count_nonzero(is_copy) < RUN:  # within one file, a few equal rows can be chance
        is_copy &= is_from_earlier_file
    return is_in_run | is_copy


def are_repetitions(train: Dataset, held: Dataset | None) -> Mask:
    """bool[n], for the training rows of a machine.  held: its validation rows."""
    if train.stamps is None or is_time(moments_of_rows(train)).all():
        return np.zeros(len(train), np.bool_)
    rows = train if held is None else joined_rows(train, held)
    moments = moments_of_rows(rows)
    order = np.argsort(moments)
    order = order[~(is_time(moments) | are_blank(rows))[order]]
    found = np.zeros(len(rows), np.bool_)
    if order.size:
        targets = rows.targets[order].reshape(len(order), -1).astype(np.float64)
        found[order] = find_repetitions(rows.features[order], targets, files_of(rows)[order])
    return found[: len(train)]
