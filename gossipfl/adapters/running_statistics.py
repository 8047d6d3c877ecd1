"""Recognises running statistics of batch normalisation in arrays without names.

They must not be averaged: merges and the drift correction can make a variance negative, and then
every output is NaN. Many apps return plain lists, whose arrays are named by number.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from gossipfl.cluster.arrays import RUNNING, Array, ArrayLayout

MEAN, VARIANCE = RUNNING
# Parts of the names that Keras and Flax use, in arrays that an app names itself.
OTHER_NAMES: Final = ("moving_mean", "moving_variance", "batch_stats")


def name_statistics(named: Mapping[str, Any]) -> dict[str, Any]:
    """The same arrays. In a list, statistics are renamed from "2" to "2.running_mean".

    So the agreement itself says that they are not shared.
    """
    if list(named) != _numbers(len(named)):
        return dict(named)
    found = find_statistics([np.asarray(array) for array in named.values()])
    return {
        f"{name}.{found[place]}" if place in found else name: array
        for place, (name, array) in enumerate(named.items())
    }


def names_for_app(names: Sequence[str]) -> list[str]:
    """The names that the app knows. For a list, these are the plain numbers."""
    numbers = [name.partition(".")[0] for name in names]
    rest = {name.partition(".")[2] for name in names}
    is_list = numbers == _numbers(len(names)) and rest <= {"", *RUNNING}
    return numbers if is_list else list(names)


def averaged_statistics(layout: ArrayLayout) -> dict[int, Array]:
    """Initial values of the statistics that an agreement treats as shared, by position.

    This concerns clusters of version 0.1.0, and apps with other names.
    """
    arrays = layout.join(layout.initial(0), layout.local())
    named = (at for at, name in enumerate(layout.names) if any(x in name for x in OTHER_NAMES))
    places = {*find_statistics(arrays), *named}
    shared = {at for at, spec in enumerate(layout.specs) if spec.shared and not spec.is_summed}
    return {place: arrays[place] for place in sorted(places & shared)}


def find_statistics(arrays: Sequence[Array]) -> dict[int, str]:
    """Position and kind of each mean and variance in the arrays of a model.

    Layers store [scale, shift,] mean, variance[, number of batches]. A new pair is recognised by
    its initial values 0 and 1, together with a neighbour that weights do not have: a whole number
    behind it, or a new scale and shift, 1 and 0, before it. In a trained model, both neighbours
    are required, and no negative variance.
    """
    found: dict[int, str] = {}
    for place in range(len(arrays) - 1):
        if _is_pair(arrays, place):
            found |= {place: MEAN, place + 1: VARIANCE}
    return found


def _is_pair(arrays: Sequence[Array], place: int) -> bool:
    mean, variance = arrays[place : place + 2]
    if not _are_alike(mean, variance):
        return False
    counted = place + 2 < len(arrays) and _is_counter(arrays[place + 2])
    before = arrays[place - 2 : place] if place >= 2 else []
    scaled = len(before) == 2 and _are_alike(*before, mean)
    if _is_all(mean, 0) and _is_all(variance, 1):
        return counted or (scaled and _is_all(before[0], 1) and _is_all(before[1], 0))
    return counted and scaled and bool((variance >= 0).all()) and bool(variance.any())


def _are_alike(*arrays: Array) -> bool:
    """Whether all arrays are float vectors of the same length."""
    return len({array.shape for array in arrays}) == 1 and all(
        array.ndim == 1 and array.dtype.kind == "f" for array in arrays
    )


def _is_counter(array: Array) -> bool:
    return array.ndim == 0 and array.dtype.kind in "iu"


def _is_all(array: Array, value: float) -> bool:
    return bool((array == value).all())


def _numbers(count: int) -> list[str]:
    return [str(place) for place in range(count)]
