"""Keeps an own model of values from learning what happened before its log began.

A log that begins just after a run shows a high pulse at rest. The running means cannot know why.
The shared model then misses these rows, though the device is like the others.
"""

from typing import Final

import numpy as np

from gossipfl.data.transforms.history import HALF_LIVES, STEPS
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.trainer.model_rows import ModelRows

# The share of history from which a row is no longer part of a start.
SETTLED: Final = 0.9


def without_start_up(
    own: Term, shared: Term, sample: ModelRows, drawn: ModelRows, recipe: Recipe, rows: int
) -> Term:
    """The own model, shrunk towards the shared one by the rule of James and Stein.

    It keeps its difference as far as that exceeds what the unknown past can explain.
    rows: the number of the device's rows, of which the sample is a part.
    """
    end = recipe.readings(sample.spec.inputs)
    known = sample.features[:, end - 1] - sample.features[:, end - 1].min()
    is_early = (known > 0) & (known < SETTLED * known.max())  # single rows have 0
    # Few labels can be from a long log, and many early rows from many starts.
    unknown_share = min(is_early.mean(), np.exp2(-rows / (STEPS * HALF_LIVES[-1])))
    usual = drawn.features.copy()
    usual[:, end - recipe.history : end] = 0  # the inputs are standardised
    of_past = np.square(shared.outputs(drawn.features) - shared.outputs(usual)).mean()
    difference = np.square(own.outputs(sample.features) - shared.outputs(sample.features)).mean()
    pull = float(min(unknown_share * of_past / (difference + np.finfo(np.float32).tiny), 1))
    return Term.sum([own.times(1 - pull), shared.times(pull)])
