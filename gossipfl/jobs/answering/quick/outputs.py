"""The answers of a model to the rows of the quick layer."""

from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array

if TYPE_CHECKING:
    from gossipfl.answers.assessing.one_row import RowAssessor

# Of an interval, which is not used.
LEVEL: Final = 90


class ModelOutputs:
    """The `Model` of a `QuickLayer`. A single lesson takes one kernel, as in `ask`."""

    def __init__(self, model: TrainedModel) -> None:
        self._model = model

    def __call__(self, readings: Float32Array) -> Float64Array:
        if len(readings) == 1 and self._assessor is not None:
            assessed = self._assessor.assess(readings[0].tolist(), LEVEL)
            if assessed is not None:
                return np.array([assessed.answers])
        with np.errstate(all="ignore"):
            return self._model.outputs(readings).astype(np.float64)

    @cached_property
    def _assessor(self) -> "RowAssessor | None":
        """None for classes, because it gives no logits."""
        from gossipfl.answers.assessing.one_row import RowAssessor  # old files need none

        return None if self._model.manifest.schema.classes else RowAssessor.of(self._model)
