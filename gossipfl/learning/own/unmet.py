"""Keeps the cluster's answers in conditions that a device has not met.

Lone networks, a line and a correction answer there too, but without any knowledge. The rehearsed
rows show where these conditions lie. A rare class is also kept without them.
"""

import math
from typing import Final

from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.rare import find_handicaps, find_rare, keep_rare, lean_on_shared
from gossipfl.learning.own.unmet_classes import keep_classes
from gossipfl.learning.own.unmet_values import keep_values
from gossipfl.learning.trainer.model_rows import ModelRows

DRAWN_ROWS_MAX: Final = 256


def keep_unmet(own: Term, shared: Term, history: History, drawn: ModelRows | None) -> Term:
    """The own model with the shared one's answers for rare classes, and for rehearsed rows."""
    spec = history.spec
    is_rare = find_rare(spec, history.targets)
    if drawn is None and not is_rare.any():
        return own
    places, _ = history.sample()
    sample = history.take(places)
    if drawn is not None and spec.loss in VALUE_LOSSES:
        return keep_values(own, shared, sample, _some(drawn))
    if is_rare.any():
        of_own, of_shared = keep_rare(own, shared, sample, is_rare)
        own = Term.sum([own.times(of_own), shared.times(of_shared)])
    if drawn is not None and spec.loss == "cross-entropy":
        if len(spec.layers) > 1:
            own = keep_classes(own, shared, sample, _some(drawn))
        own = lean_on_shared(own, shared, drawn, is_rare)
    return own.plus(-find_handicaps(own, sample, is_rare)) if is_rare.any() else own


def _some(rows: ModelRows) -> ModelRows:
    return rows.take(slice(None, None, math.ceil(len(rows) / DRAWN_ROWS_MAX)))
