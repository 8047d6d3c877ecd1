"""Notices that the shared model has learnt what only other devices have met."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.choice import wrong_classes
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows

# A class is new if this share of its rows, and this number more, have become right.
GAINED_SHARE: Final = 0.25
GAINED_ROWS: Final = 5
# Values are new if their mean squared error has fallen to this share.
ERROR_SHARE: Final = 0.25


def has_learnt(former: Vector, shared: Vector, drawn: ModelRows) -> bool:
    """Whether the shared model f32[d] answers rehearsed rows much better than the former one."""
    spec = drawn.spec
    outputs = np.stack(
        [execution.forward(spec, model, drawn.features) for model in (former, shared)]
    )
    if spec.loss in VALUE_LOSSES:
        before, now = np.square(outputs - drawn.targets, dtype=np.float64).mean((1, 2))
        return bool(now < ERROR_SHARE * before)
    before, now = wrong_classes(drawn, outputs)
    classes = (drawn.targets[:, 0] if spec.loss == "cross-entropy" else 0 * now).astype(np.int64)
    gained = np.bincount(classes, before - now)
    return bool((gained > GAINED_SHARE * np.bincount(classes) + GAINED_ROWS).any())
