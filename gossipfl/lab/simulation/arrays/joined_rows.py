"""The training rows of all nodes, one after the other."""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.datasets.partition import Parts
from gossipfl.data.transforms.basis import Identity
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.lab.simulation.population import Population
from gossipfl.learning.trainer.class_prior import has_output_biases, shares_and_biases
from gossipfl.learning.trainer.model_rows import ModelRows, model_rows

# Nodes whose rows are prepared at once. They fit into the processor's cache.
NODES_AT_ONCE = 128


def stack_rows(population: Population) -> tuple[Float32Array, Float32Array, NDArray[np.int64]]:
    """(features, targets) in the format of the training kernels, and each node's number of rows.

    Raises DataError.
    """
    spec = population.manifest.model()
    most = sum(population.sizes)
    features = np.empty((most, spec.inputs), np.float32)
    targets = np.empty((most, spec.target_columns), np.float32)
    counts = []
    end = 0
    for sizes, rows in _prepared(population):
        start, end = end, end + len(rows)
        features[start:end], targets[start:end] = rows.features, rows.targets
        counts += sizes
    return features[:end], targets[:end], np.array(counts, np.int64)


def stack_priors(
    manifest: Manifest, targets: Float32Array, counts: NDArray[np.int64]
) -> NDArray[np.float64]:
    """f64[nodes, 3, classes]: see SHARES in `columns`. It has no classes if nodes use no prior."""
    nodes = len(counts)
    spec = manifest.model()
    if not (manifest.has_class_prior and has_output_biases(spec)):
        return np.zeros((nodes, 3, 0))
    cells = np.repeat(np.arange(nodes) * spec.outputs, counts) + targets[:, 0].astype(np.int64)
    rows = np.bincount(cells, minlength=nodes * spec.outputs).reshape(nodes, -1).astype(np.float64)
    return np.stack([*shares_and_biases(rows), np.zeros_like(rows)], 1)


def _prepared(population: Population) -> Iterator[tuple[list[int], ModelRows]]:
    """The rows of one node after the other, or of several at once where it makes no difference."""
    manifest = population.manifest
    parts = population.parts
    spec = manifest.model()
    basis = manifest.input_basis()
    alike = population.have_one_scale and isinstance(basis, Identity) and not spec.target_scale
    if isinstance(parts, Parts) and alike and not population.own_validation:
        for start in range(0, len(parts), NODES_AT_ONCE):
            some = parts[start : start + NODES_AT_ONCE]
            rows = prepare(basis, some.joined(), population.scales[0])
            yield some.sizes, model_rows(spec, rows, None, None)[0]
        return
    for node in range(len(parts)):
        rows = prepare(basis, population.split(node)[0], population.scales[node])
        yield [len(rows)], model_rows(spec, rows, None, None)[0]
