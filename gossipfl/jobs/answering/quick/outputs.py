"""The answers of a model to the rows of the quick layer."""

from functools import cached_property
from typing import TYPE_CHECKING

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array

if TYPE_CHECKING:
    from gossipfl.answers.assessing.in_kernel import RowAssessor


class ModelOutputs:
    """The `Model` of a `QuickLayer`. A single lesson takes one kernel, as in `ask`."""

    def __init__(self, model: TrainedModel) -> None:
        self._model = model

    def __call__(self, readings: Float32Array) -> Float64Array:
        if len(readings) == 1 and self._assessor is not None:
            outputs = self._assessor.outputs(readings)
            if outputs is not None:
                return outputs.astype(np.float64)
        with np.errstate(all="ignore"):
            return self._model.outputs(readings).astype(np.float64)

    @cached_property
    def _assessor(self) -> "RowAssessor | None":
        from gossipfl.answers.assessing.in_kernel import RowAssessor  # old files need none

        return RowAssessor.of(self._model)
