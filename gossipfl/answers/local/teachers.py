"""Lets a former shared model teach a device's own one, after the cluster has begun anew.

A protected model starts from agreed values, and noise can keep it from learning a small class
again. The former one stays on the device, so no protection limits it.
"""

from typing import Final

import numpy as np

from gossipfl.answers.local.definition import Encoding, is_table
from gossipfl.answers.local.translation import Translation
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.transforms.statistics import apply
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.unmet.keeping import Teacher
from gossipfl.learning.own.unmet.probes import draw_combinations, quantiles_of
from gossipfl.learning.report import probabilities

# A rare class often lies beyond the quantiles. So the search for classes covers this much more.
WIDENING: Final = 2.0


def can_teach(former: Manifest, present: Manifest) -> bool:
    """Probes need the knots of a table."""
    are_tables = all(is_table(each) and each.schema.is_tabular for each in (former, present))
    return are_tables and former.model().loss == present.model().loss


def as_teacher(former: TrainedModel, local: Encoding) -> Teacher:
    """former: it `can_teach`, and the local schema extends its own."""
    old = Encoding.of(former)
    translation = Translation(old, local)
    quantiles = quantiles_of(former.manifest.pieces())
    combinations = draw_combinations(quantiles)
    combinations[::2] *= WIDENING
    spec = local.manifest.model()
    is_known = np.zeros(spec.outputs, np.bool_)
    outputs = former.outputs(_in_units(old, combinations)) * former.temperature
    is_known[: outputs.shape[1]] = _find_known(spec, outputs)
    assert local.scale is not None
    readings = translation.readings(_in_units(old, quantiles), local.scale.mean[None])
    return Teacher(translation.term(former), apply(local.scale, readings), is_known)


def _find_known(spec: Sequential, outputs: Float32Array) -> Mask:
    """bool[outputs]: a class or label that a model never gives is left to its successor."""
    if spec.loss == "cross-entropy":
        return np.asarray((probabilities(outputs) > 0.5).any(0))
    if spec.loss == "binary":
        return np.asarray((outputs > 0).any(0) & (outputs < 0).any(0))
    return np.ones(outputs.shape[1], np.bool_)


def _in_units(encoding: Encoding, standardised: Float32Array) -> Float32Array:
    """The readings f32[n, features] that a model sees as these."""
    means, deviations = encoding.moments()
    size = encoding.manifest.pieces().size
    return np.asarray(means + deviations * standardised / size, np.float32)
