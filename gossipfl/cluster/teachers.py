"""Lets a former shared model teach a device's own one, after the cluster has begun anew.

A protected model starts from agreed values, and noise can keep it from learning a small class
again. The former one stays on the device, so no protection limits it.
"""

from typing import Final

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.own_models import recipe_of
from gossipfl.cluster.trained import TrainedModel
from gossipfl.common.arrays import Flags, Floats
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import EXAMPLE, Scale
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.lone import translate_inputs
from gossipfl.learning.own.own_model import Term, can_join
from gossipfl.learning.own.unmet.keeping import Teacher
from gossipfl.learning.own.unmet.probes import draw_combinations, quantiles_of
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer.model_rows import ModelRows

# A rare class often lies beyond the quantiles. So the translation covers this much more.
WIDENING: Final = 2.0


def can_teach(former: Manifest, present: Manifest) -> bool:
    """Only in tables is one encoding nearly linear in another."""
    for manifest in (former, present):
        recipe = recipe_of(manifest)
        is_table = recipe.table is not None and recipe.pieces and recipe.groups
        if not (is_table and can_join(manifest.model())):
            return False
    has_same_loss = former.model().loss == present.model().loss
    return has_same_loss and not (former.layers and recipe.is_linear(present.model()))


def as_teacher(former: TrainedModel, manifest: Manifest, scale: Scale | None) -> Teacher:
    """former: for the same columns and classes, and it `can_teach`.  scale: the present one."""
    old = former.manifest
    spec = manifest.model()
    quantiles = quantiles_of(old.pieces())
    combinations = draw_combinations(quantiles)
    combinations[::2] *= WIDENING
    readings = _in_units(former, combinations)
    inputs = transform(old.input_basis(), readings, former.scale)
    features = transform(manifest.input_basis(), readings, scale)
    rows = ModelRows(spec, features, np.zeros((len(features), spec.target_columns), np.float32))
    term = Term.of(old.model(), former.learnt_at(spec.target_scale))
    is_known = _find_known(spec, term.outputs(inputs).astype(np.float32))
    moved = transform(manifest.input_basis(), _in_units(former, quantiles), scale)
    translated = translate_inputs(term, inputs, rows, recipe_of(manifest))
    return Teacher(translated, moved[:, : quantiles.shape[1]], is_known)


def _find_known(spec: Sequential, outputs: Floats) -> Flags:
    """bool[outputs]: a class or label that a model never gives is left to its successor."""
    if spec.loss == "cross-entropy":
        return np.asarray((probabilities(outputs) > 0.5).any(0))
    if spec.loss == "binary":
        return np.asarray((outputs > 0).any(0) & (outputs < 0).any(0))
    return np.ones(spec.outputs, np.bool_)


def _in_units(model: TrainedModel, standardised: Floats) -> Floats:
    """The readings f32[n, columns] that the model sees as these."""
    manifest = model.manifest
    if manifest.standardise == EXAMPLE:
        mean, deviation = np.array(manifest.schema.input_scale, np.float32).T
        return np.asarray(mean + deviation * standardised / manifest.pieces().size, np.float32)
    assert model.scale is not None
    inverse = model.scale.inverse_deviation
    distances = standardised / np.where(inverse > 0, inverse, np.inf)
    return np.asarray(model.scale.mean + distances, np.float32)
