"""Lets a trainer rehearse for its cluster's model, on a real node and in a simulation."""

from collections.abc import Sequence

import attrs
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.data.transforms.statistics import Scale
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import draw_rehearsal
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.learning.trainer.rehearsed import Rehearsal


def prepare_rehearsal(
    manifest: Manifest,
    devices: Sequence[Sequence[Summary]],
    coverage: Coverage,
    scale: Scale | None,
    rng: np.random.Generator,
) -> Rehearsal | None:
    """The result of `draw_rehearsal`, with rows as a model with this scale sees them."""
    drawn = draw_rehearsal(devices, coverage, manifest.model().inputs, rng)
    return None if drawn is None else as_model_inputs(manifest, drawn, scale)


def as_model_inputs(manifest: Manifest, drawn: Rehearsal, scale: Scale | None) -> Rehearsal:
    """It can overwrite the drawn rows."""
    with np.errstate(over="ignore", invalid="ignore"):  # a member can send any finite mean
        rows = prepare(manifest.input_basis(), drawn.rows, scale, is_copy=True)
    np.nan_to_num(rows.features, copy=False, posinf=0, neginf=0)
    if manifest.claims_probabilities and not rows.classification:  # each label is 0 or 1
        rows.targets[:] = rows.targets > 0.5
    return attrs.evolve(drawn, rows=rows)
