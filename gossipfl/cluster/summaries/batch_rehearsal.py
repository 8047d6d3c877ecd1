"""Chooses what the steps of a batch rehearse. It reads noised sums and summaries, and no row."""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.summaries.rehearsal import as_model_inputs
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import CELLS_MAX, draw_rows
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.learning.rehearsal.sums import Cells
from gossipfl.learning.trainer.rehearsed import Rehearsal

DRAWN_ROWS: Final = 512
# A batch lacks a cell if it has less than this part of the cell's usual share.
LACKING: Final = 0.25
# The weight of a drawn row beside a real one. With 1, later batches erode a lacking class.
DRAWN_WEIGHT: Final = 2.0


def cells_of(manifest: Manifest) -> Cells:
    """The layout of noised sums. It has no products of two inputs, which noise would drown."""
    mean, deviation = np.array(manifest.schema.input_scale).T
    return Cells(manifest.schema, mean, deviation, is_paired=False)


def rehearse_batch(
    manifest: Manifest,
    devices: Sequence[Sequence[Summary]],
    shares: Float64Array,
    rng: np.random.Generator,
) -> Rehearsal | None:
    """Rows of the classes or ranges that the batch lacks, as the model sees them.

    devices: the summaries of each, and of this one.  shares: f64[cells] of the batch, with noise.
    """
    summaries = [summary for device in devices for summary in device]
    if not summaries:
        return None
    weights = _weigh(cells_of(manifest), devices, shares)
    if not weights.any():
        return None
    count = min(DRAWN_ROWS, math.ceil(CELLS_MAX / manifest.model().inputs))
    rows = draw_rows(summaries, weights, _without_rows(manifest, rng), count, rng)
    total = float(weights.sum())
    return as_model_inputs(manifest, Rehearsal(rows, total / (1 + total)), None)


def _weigh(
    cells: Cells, devices: Sequence[Sequence[Summary]], shares: Float64Array
) -> Float64Array:
    """f64[summaries], beside 1 for the batch. A cell has its share on the devices that have it."""
    owners = [place for place, device in enumerate(devices) for _ in device]
    places = [cells.cell_of(summary) for device in devices for summary in device]
    counts = np.array([summary.count for device in devices for summary in device], np.float64)
    table = np.zeros((len(devices), len(shares)))
    np.add.at(table, (owners, places), counts)
    totals = table.sum(0)
    of_owners = table.sum(1) @ (table > 0)
    lacking = np.maximum(totals / np.maximum(of_owners, 1) - shares / LACKING, 0)
    lacking /= max(1, lacking.sum())
    return np.asarray(DRAWN_WEIGHT * lacking[places] * counts / totals[places])


def _without_rows(manifest: Manifest, rng: np.random.Generator) -> Coverage:
    """That of a node whose only row has the public means. It fills inputs that a summary lacks."""
    schema = manifest.schema
    features = np.array([[mean for mean, _ in schema.input_scale]], np.float32)
    targets = np.zeros(1, np.int64) if schema.classes else np.zeros((1, schema.values), np.float32)
    row = Dataset(features=features, targets=targets, columns=schema.names, source="scales")
    return Coverage(schema, [row], rng)
