"""Finds near-equal pictures, such as a burst, or one part under several exposures.

A model recognises one of them by the others, so validation has to keep them together.
"""

from collections.abc import Iterator
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.dataset import Dataset

# Cosines of standardised inputs. Pictures that are ALIKE form groups of at most SHARE_MAX of their
# class, because chains of them can span a whole class. EQUAL ones are always together.
ALIKE = 0.7
EQUAL = 0.9
SHARE_MAX = 0.25
# Only this many successive pictures of a class are compared, each with its nearest ones.
BLOCK = 2048
NEIGHBOURS = 32
FLOOR: Final = 1e-6


def with_near_equal(pictures: Dataset) -> Dataset:
    """The same, with a group of near-equal pictures as the recording of each."""
    classes = pictures.targets if pictures.classification else np.zeros(len(pictures))
    return attrs.evolve(pictures, recordings=near_equal(pictures.features, classes.astype("i8")))


def near_equal(inputs: Float32Array, classes: IndexArray) -> IndexArray:
    """i64[n]: for each picture f32[n, f], the place of the first one in its group."""
    mean = inputs.mean(0)
    deviation = inputs.std(0) + FLOOR
    found = np.arange(len(inputs), dtype=np.int64)
    for label in np.unique(classes):
        own = np.flatnonzero(classes == label)
        for block in np.array_split(own, -(-len(own) // BLOCK)):
            pairs = _pairs((inputs[block] - mean) / deviation)
            found[block] = block[_joined(pairs, len(block), SHARE_MAX * len(own))]
    return found


def _pairs(points: Float32Array) -> Iterator[tuple[float, int, int]]:
    """The cosine and the places of points that are alike."""
    points = points / (np.linalg.norm(points, axis=1, keepdims=True) + FLOOR)
    for place, cosines in enumerate(points @ points.T):
        alike = np.flatnonzero(cosines >= ALIKE)
        for other in alike[np.argsort(-cosines[alike], kind="stable")[:NEIGHBOURS]].tolist():
            yield float(cosines[other]), place, other


def _joined(pairs: Iterator[tuple[float, int, int]], count: int, most: float) -> IndexArray:
    """Single linkage: joins the groups of the most similar pair first."""
    firsts = np.arange(count, dtype=np.int64)
    sizes = np.ones(count)
    for cosine, one, other in sorted(pairs, reverse=True):
        first, second = sorted((firsts[one], firsts[other]))
        if first != second and (cosine >= EQUAL or sizes[first] + sizes[second] <= most):
            firsts[firsts == second] = first
            sizes[first] += sizes[second]
    return firsts
