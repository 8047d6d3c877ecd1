"""Identifies rows: by their time, or without one by their readings. No label changes either."""

from collections.abc import Mapping

import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.repeated_rows import are_repetitions
from gossipfl.cluster.privacy.spending import Traces
from gossipfl.cluster.privacy.used_rows import hash_cells
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, are_lessons, file_number, files_of, moments_of_rows
from gossipfl.data.known_rows import Keys, mixed
from gossipfl.data.preprocessing.blanks import are_blank
from gossipfl.data.sampling.origin import unique_keys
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
