"""The weights of the quick layer's candidates. `reference/scores.py` names the arrays."""

from typing import Any

import numpy as np

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.reference.scores import USUAL_ROWS
from gossipfl.kernels.signatures import WEIGH_VALUES
from gossipfl.kernels.toolchain.native import Kernel

WEIGHING_KERNEL = Kernel("quick.scores.weigh_values", WEIGH_VALUES)


def weigh_values(lessons: Any, horizon: int, least: Any, leads: Any, out: Any) -> None:
    """The weights after all rows."""
    scratch = np.empty(min(len(lessons[0]), USUAL_ROWS))
    checked(WEIGHING_KERNEL.call(*lessons, horizon, least, leads, scratch, out), "weigh_values")
