"""A device keeps its own level unless the time before its log can explain it."""

import attrs
import numpy as np
import pytest

from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.unmet.start_up import without_start_up
from tests.learning.own.devices import INPUTS, RECIPE, values

ROWS = 30
STARTING = 1 - 0.5 ** (np.arange(ROWS) / 12)
SETTLED = np.arange(ROWS) % 5 > 0  # every fifth is a single row
# It has a deviation of 1 by an input from history.
SHARED = Term.linear(np.eye(INPUTS)[[-2]], np.zeros(1))


@pytest.mark.parametrize(
    ("known", "rows", "level", "kept"),
    [
        pytest.param(STARTING, ROWS, 0.5, 0.0, id="a young log"),
        pytest.param(STARTING, ROWS, 20.0, 20.0, id="another machine"),
        pytest.param(STARTING, 100 * ROWS, 0.5, 0.5, id="many starts"),
        pytest.param(SETTLED, ROWS, 0.5, 0.5, id="few labels of a long log"),
        pytest.param(np.zeros(ROWS), ROWS, 0.5, 0.5, id="lessons without times"),
    ],
)
def test_only_the_unknown_past_of_a_young_log_takes_a_level_away(known, rows, level, kept):
    sample = values(ROWS, 0)
    sample.features[:, -1] = known
    own = SHARED.plus(np.array([level]))
    recipe = attrs.evolve(RECIPE, history=4)
    found = without_start_up(own, SHARED, sample, values(500, 1), recipe, rows)
    added = found.outputs(sample.features) - SHARED.outputs(sample.features)
    np.testing.assert_allclose(added, kept, atol=0.05)
