"""Lets a later batch keep the values that the shared model already knows.

Noised summaries show where other devices have rows, but their values are coarse, and would replace
a learnt curve. So drawn rows get the model's own answers, as in "Learning without Forgetting" (Li
and Hoiem 2016). This reads no real row, so it costs no privacy.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.learning.trainer.execution import forward
from gossipfl.learning.trainer.model_rows import ModelRows

# A model knows the drawn rows if it has at most this share of an untrained one's squared error.
# Clipping shifts the inputs of far ranges, so even a right model has about a quarter.
ERROR_SHARE: Final = 0.5


def distil(drawn: ModelRows, parameters: Vector) -> ModelRows | None:
    """The rows with the values of the model f32[d].

    None if it has yet to learn them, because they would hold back the device that teaches it.
    """
    answers = forward(drawn.spec, parameters, drawn.features)
    error = np.square(answers - drawn.targets, dtype=np.float64).mean()
    untrained_error = np.square(drawn.targets, dtype=np.float64).mean()
    if error <= ERROR_SHARE * untrained_error:
        return attrs.evolve(drawn, targets=answers)
    return None
