"""A simulated node of `compare` answers as a real one with the same rows does."""

import numpy as np
import pytest

from scripts.bench.subjects.fleets.cases import Measurer
from scripts.bench.subjects.fleets.marked import Marked, Table
from scripts.bench.subjects.fleets.nodes import errors_of_nodes

ROUNDS = 200


def pump(seed: int, changed_at: int) -> Table:
    """From one row on, a new valve needs more power."""
    rng = np.random.default_rng(seed)
    flow = rng.uniform(1, 10, 500)
    power = 3 * flow + rng.normal(0, 0.5, 500) + 10 * (np.arange(500) >= changed_at)
    return table(flow, power)


def table(flow, power) -> Table:
    cells = np.column_stack([flow, power]).round(2).astype(str)
    parts = np.where(np.arange(len(flow)) < len(flow) - 100, "new", "test")
    return Table(["flow", "power"], cells, parts)


def after_a_change() -> dict[str, Table]:
    return {"a": pump(0, changed_at=380), "b": pump(1, changed_at=500)}


def with_a_misleading_neighbour() -> dict[str, Table]:
    """Only the newest rows of the first pump show that it differs at high flows."""
    rng = np.random.default_rng(0)
    own = np.r_[rng.uniform(1, 5, 360), rng.uniform(1, 7, 40), rng.uniform(5, 9, 100)]
    other = rng.uniform(1, 10, 1100)
    return {
        "a": table(own, rng.normal(3 * own, 0.5)),
        "b": table(other, rng.normal(3 * other - 6 * np.maximum(other - 5, 0), 0.5)),
    }


@pytest.mark.long
@pytest.mark.parametrize("tables", [after_a_change, with_a_misleading_neighbour])
def test_the_newest_rows_choose_the_model_of_a_simulated_node_as_of_a_real_one(tables):
    marked = Marked("power", tables())
    fleet, _ = marked.prepare(seed=0)
    simulated = Measurer(fleet, ROUNDS, has_controls=False).everyone(fleet.holdouts).together
    real = errors_of_nodes(marked, ROUNDS, is_share=False)
    assert simulated == pytest.approx(real, rel=0.1)
