"""A node and river's adaptive forest that have learnt the same first rows of a log."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import pandas as pd
from river import forest

import gossipfl
from scripts.bench.common.figures import small
from scripts.bench.subjects.interfaces.pump import as_dicts

KNOWN: Final = small(1000, 60)
FIRST_ROUNDS: Final = small(40, 5)
PATIENCE_S: Final = 600


@contextmanager
def taught_node(
    log: pd.DataFrame, names: list[str], target: str, state: str | None = None
) -> Iterator[gossipfl.Node]:
    """A real node with default settings, in this process."""
    with (
        tempfile.TemporaryDirectory() as scratch,
        gossipfl.Node(state or scratch, target=target, listen="127.0.0.1:0", mdns=False) as node,
    ):
        node.learn(log[target][:KNOWN].tolist(), readings=as_dicts(log[:KNOWN], names))
        node.wait(FIRST_ROUNDS, PATIENCE_S)
        yield node


def taught_forest(log: pd.DataFrame, names: list[str], target: str) -> Any:
    is_value = pd.api.types.is_numeric_dtype(log[target])
    model = forest.ARFRegressor(seed=0) if is_value else forest.ARFClassifier(seed=0)
    for readings, truth in zip(as_dicts(log[:KNOWN], names), log[target][:KNOWN], strict=True):
        model.learn_one(readings, truth)
    return model
