"""Finds the stretches of a device's values that break the law of its earlier rows.

They only shape candidates, which later rows can reject. An order that follows the target looks like
such a stretch, and is none.
"""

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import pieces
from gossipfl.data.quality.law import EXCESS_MIN, FIRST_ROWS, WIDTH_MAX, Law, spread, stretches
from gossipfl.data.quality.order import follows_target
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.history import History
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.unmet.rare import find_rare


def find_disturbances(history: History, recipe: Recipe, changed_rows: int = 0) -> list[slice]:
    """Their places. The older half of the rows has the law, unless more than the rest changed."""
    spec = history.spec
    readings = recipe.readings(spec.inputs)
    known = min(len(history) // 2, len(history) - changed_rows)
    is_table = recipe.table is not None and readings <= WIDTH_MAX
    if not is_table or spec.loss not in VALUE_LOSSES or known < FIRST_ROWS:
        return []
    rows = history.take(spread(np.arange(known)))
    law = Law.fit(rows.features[:, :readings], rows.targets.astype(np.float64), has_classes=False)
    later = np.arange(known, len(history))
    is_wrong = np.zeros(len(history), np.bool_)
    for piece in pieces(len(later), spec.inputs):
        rows = history.take(later[piece])
        labels = rows.targets.astype(np.float64)
        is_wrong[later[piece]] = law.check(rows.features[:, :readings], labels)[1]
    return stretches(is_wrong - law.wrong_share, EXCESS_MIN)


def is_sorted_last(history: History, recipe: Recipe, newest: int) -> bool:
    """Whether this number of a table's rows is last because of their targets."""
    spec = history.spec
    readings = recipe.readings(spec.inputs)
    if recipe.table is None or readings > WIDTH_MAX:
        return False
    # Classes come in runs in most logs. That misleads no model that has new rows of each.
    has_classes = spec.loss not in VALUE_LOSSES
    if has_classes and has_all_classes(history, newest):
        return False

    def take(places: IndexArray) -> tuple[Float32Array, Float64Array]:
        rows = history.take(places)
        labels = rows.targets.astype(np.float64)
        if spec.loss == "cross-entropy":
            labels = (labels[:, :1] == np.arange(spec.outputs)).astype(np.float64)
        return rows.features[:, :readings], labels

    return follows_target(take, len(history), newest, has_classes=has_classes)


def has_all_classes(history: History, newest: int) -> bool:
    """Whether each usual class occurs in this number of the newest rows."""
    is_missing = find_rare(history.spec, history.targets[-newest:])
    return not (is_missing & ~find_rare(history.spec, history.targets)).any()
