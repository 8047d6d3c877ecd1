"""The lone twin as a function of readings, for comparisons with the model that answers."""

from collections.abc import Sequence

import numpy as np
from attrs import frozen

from gossipfl.answers.assessing.measuring import Met, within_limits
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.transforms.targets import from_scale
from gossipfl.learning.own.twin import Twin
from gossipfl.learning.trainer.model_rows import ModelRows


@frozen(eq=False)
class LoneModel:
    """Later fits do not change it, so any thread can use it.

    scale: of the inputs at its fit.  met: by the device's own rows.
    """

    manifest: Manifest
    twin: Twin
    scale: Scale | None
    met: Sequence[Met]

    def outputs(self, readings: Float32Array) -> Float32Array:
        """f32[n, outputs] logits, or values in their unit, for raw readings f32[n, columns]."""
        spec = self.manifest.model()
        features = transform(self.manifest.input_basis(), readings, self.scale)
        no_targets = np.zeros((len(readings), spec.target_columns), np.float32)
        outputs = self.twin.outputs(ModelRows(spec, features, no_targets))
        return within_limits(self.manifest, self.met, from_scale(spec.target_scale, outputs))
