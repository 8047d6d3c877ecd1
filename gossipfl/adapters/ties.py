"""Finds tied weights: one array of a model that the app exchanges under several names.

An app loads all copies into the same memory, so only the last one counts. If the others were
trained too, the app would discard their merges, their control variates would grow without bound,
and their changes would fill the messages. So they rest in the vector, and the app and the export
get the last copy in their place.

Apps hand over plain arrays, and equal values prove nothing, because cloned layers begin equal. So
arrays are tied if they go into a training with different values, and come out with the same.
"""

from collections import defaultdict
from collections.abc import Sequence
from hashlib import sha256
from typing import Final

import numpy as np

from gossipfl.cluster.arrays import Array, ArrayLayout

# By the position of a copy, the position of the array that counts.
Ties = dict[int, int]
NOISE: Final = 2.0**-5  # float16 resolves it, and a training still works


def made_distinct(layout: ArrayLayout, arrays: list[Array]) -> list[Array]:
    """The arrays for a trial training. Those that equal another one get some noise."""
    rng = np.random.default_rng(0)
    found = list(arrays)
    for group in _equal_groups(layout, arrays):
        for place in group:
            array = arrays[place]
            noise = NOISE * rng.random(array.shape) * np.maximum(np.abs(array), 1)
            found[place] = np.array(array + noise, array.dtype)
    return found


def find_ties(layout: ArrayLayout, returned: Sequence[object]) -> Ties:
    """The ties in the result of a training that began with `made_distinct` arrays."""
    if len(returned) != len(layout.specs):  # an app without rows can return anything
        return {}
    groups = _equal_groups(layout, returned)
    return {
        copy: last
        for *copies, last in groups
        if np.isfinite(array := np.asarray(returned[last])).all() and array.any()
        for copy in copies
    }


def confirmed(ties: Ties, returned: Sequence[object]) -> Ties:
    """The ties that another training has kept. The others were a coincidence."""
    return {
        copy: last
        for copy, last in ties.items()
        if np.array_equal(np.asarray(returned[copy]), np.asarray(returned[last]))
    }


def with_ties(arrays: Sequence[Array], ties: Ties) -> list[Array]:
    """The arrays, with the values that count in place of each copy."""
    return [arrays[ties[at]].copy() if at in ties else array for at, array in enumerate(arrays)]


def resting_ranges(layout: ArrayLayout, ties: Ties) -> list[slice]:
    """The places of the copies in the vector."""
    shared = (place for place, spec in enumerate(layout.specs) if spec.shared)
    pairs = zip(shared, layout.ranges, strict=True)
    return [slice(*span) for place, span in pairs if place in ties]


def are_possible(layout: ArrayLayout, ties: Ties) -> bool:
    """Whether each tie joins two shared arrays of the same shape."""
    shapes = {place: spec.shape for place, spec in enumerate(layout.specs) if spec.shared}
    return all(copy in shapes and shapes[copy] == shapes.get(last) for copy, last in ties.items())


def _equal_groups(layout: ArrayLayout, arrays: Sequence[object]) -> list[list[int]]:
    """The positions of shared arrays that have the same bits."""
    groups = defaultdict[object, list[int]](list)
    for place, (spec, array) in enumerate(zip(layout.specs, map(np.asarray, arrays), strict=True)):
        if spec.shared and array.shape == spec.shape and array.dtype.kind == "f":
            groups[array.shape, array.dtype, sha256(array.tobytes()).digest()].append(place)
    return [group for group in groups.values() if len(group) > 1]
