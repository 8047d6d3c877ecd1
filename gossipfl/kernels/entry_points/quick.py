"""The updates of the quick layer. `reference/quick.py` names the arrays."""

from typing import Any

import numpy as np

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import FIND_CHANGES, REFINE_SIZES, RUN_FILTERS
from gossipfl.kernels.toolchain.native import Kernel

CHANGES_KERNEL = Kernel("quick.changes.find_changes", FIND_CHANGES)
SIZES_KERNEL = Kernel("quick.sizes.refine_sizes", REFINE_SIZES)
FILTERS_KERNEL = Kernel("quick.filters.run_filters", RUN_FILTERS)


def find_changes(lessons: Any, hypotheses: Any, searches: Any, out: Any) -> None:
    """Update the searches for changes with each row."""
    _, prior, *_ = hypotheses
    odds, _, _ = searches
    scratch = np.empty((3 + prior.shape[1], odds.shape[2]), np.float32)
    checked(CHANGES_KERNEL.call(*lessons, *hypotheses, *searches, scratch, out), "find_changes")


def refine_sizes(places: Any, errors: Any, prior: Any, out: Any) -> None:
    """Scale the changes after each row."""
    checked(SIZES_KERNEL.call(places, errors, prior, out), "refine_sizes")


def run_filters(lessons: Any, has_classes: bool, filters: Any, state: Any, out: Any) -> None:
    """Update the Kalman filters with each row."""
    scratch = np.empty((2, max(out.shape[2:])))
    result = FILTERS_KERNEL.call(*lessons, int(has_classes), *filters, *state, scratch, out)
    checked(result, "run_filters")
