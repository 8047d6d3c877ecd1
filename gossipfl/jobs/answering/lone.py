"""The lone twin as a function of readings, for comparisons with the model that answers."""

from collections.abc import Sequence

from attrs import frozen

from gossipfl.answers.assessing.measuring import Met, within_limits
from gossipfl.answers.own_models import twin_outputs
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.statistics import Scale
from gossipfl.learning.own.twin import Twin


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
        outputs = twin_outputs(self.twin, self.manifest, self.scale, readings)
        return within_limits(self.manifest, self.met, outputs)
