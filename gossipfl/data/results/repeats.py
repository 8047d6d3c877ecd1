"""Merges the repeated measurements of a sample, and finds the lines that contradict each other."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import compress
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.units import conversion
from gossipfl.data.results.matching import Cell, Result

# The scatter of a sample is the standard deviation of its values. Up to this share of the deviation
# of all values, it hardly matters which of them is right.
SMALL_SCATTER: Final = 0.25
# Fewer samples show no deviation. Their scatter can be this share of the value.
SAMPLES_MIN: Final = 8
RELATIVE_SCATTER: Final = 0.03
# This many repeated samples show the usual scatter. Chance hardly ever exceeds it by this factor.
REPEATED_MIN: Final = 5
BEYOND_USUAL: Final = 6.0
# The usual scatter of unrelated pairs, such as those of two machines, is 0.67 deviations.
USUAL_SCATTER_MAX: Final = 0.5
# The deviation of a normal distribution, in median absolute deviations.
_NORMAL: Final = 1.4826


class Merged(NamedTuple):
    """results: one for each time without a conflict.  conflicts: the keys for each other time.

    averaged: the number of results that are the mean of different values.
    """

    results: list[Result]
    conflicts: list[list[int]]
    averaged: int


def merge_repeats(lines: dict[int, Result], *, has_classes: bool) -> Merged:
    """Lines with the same time are one sample. Near values give their mean, and classes none."""
    by_time = defaultdict[float, list[int]](list)
    for key, line in lines.items():
        by_time[line.since_s].append(key)
    if len(by_time) == len(lines):
        return Merged([*lines.values()], [], 0)
    samples = [[lines[key] for key in keys] for keys in by_time.values()]
    targets = [
        [_cells_of(sample, place) for sample in samples]
        for place in range(len(samples[0][0].values))
    ]
    agrees = np.all([_find_agreeing(cells, has_classes=has_classes) for cells in targets], axis=0)
    results = []
    conflicts = []
    averaged = 0
    for number, keys in enumerate(by_time.values()):
        if not agrees[number]:
            conflicts.append(keys)
            continue
        own = [cells[number] for cells in targets]
        averaged += any(len(set(cells)) > 1 for cells in own)
        results.append(samples[number][0]._replace(values=tuple(map(_mean, own))))
    return Merged(results, conflicts, averaged)


def _cells_of(sample: Sequence[Result], place: int) -> list[Cell]:
    """The values of one target, in the unit of the first line. One in an unfit unit is a text."""
    units = [line.units[place] if line.units else "" for line in sample]
    cells: list[Cell] = []
    for line, unit in zip(sample, units, strict=True):
        cell = line.values[place]
        if isinstance(cell, float):
            change = conversion(unit, units[0])
            cell = f"{cell} {unit}" if change is None else cell * change[0] + change[1]
        if cell is not None:
            cells.append(cell)
    return cells


def _mean(cells: Sequence[Cell]) -> Cell:
    if len(set(cells)) > 1:
        return float(np.mean(np.array(cells, np.float64)))
    return cells[0] if cells else None


def _find_agreeing(samples: Sequence[list[Cell]], *, has_classes: bool) -> Mask:
    """bool[n]: whether the values of each sample are equal, or as near as measurements are."""
    agrees = np.array([len(set(cells)) <= 1 for cells in samples])
    if has_classes or agrees.all():
        return agrees
    has_numbers = [{*map(type, cells)} == {float} for cells in samples]
    numbers = [np.array(cells, np.float64) for cells in compress(samples, has_numbers)]
    if numbers:
        agrees[has_numbers] |= _find_near(numbers)
    return agrees


def _find_near(samples: Sequence[Float64Array]) -> Mask:
    values = np.concatenate(samples)
    deviation = _NORMAL * np.median(np.abs(values - np.median(values)))
    scatters = np.array([sample.std(ddof=1) if len(sample) > 1 else 0.0 for sample in samples])
    sizes = np.array([np.abs(sample).mean() for sample in samples])
    allowed = np.full(len(samples), SMALL_SCATTER * deviation)
    if len(samples) < SAMPLES_MIN or not deviation:
        allowed = np.maximum(allowed, RELATIVE_SCATTER * sizes)
    is_repeated = np.array([len(sample) > 1 for sample in samples]) & (sizes > 0)
    if is_repeated.sum() >= REPEATED_MIN:
        usual = np.median(scatters[is_repeated])
        relative = np.median(scatters[is_repeated] / sizes[is_repeated])
        # A steady process varies less than its measurements.
        if usual <= USUAL_SCATTER_MAX * deviation or relative <= RELATIVE_SCATTER:
            # The error of many methods grows with the value.
            allowed = np.maximum(allowed, BEYOND_USUAL * np.maximum(usual, relative * sizes))
    return np.asarray(scatters <= allowed)
