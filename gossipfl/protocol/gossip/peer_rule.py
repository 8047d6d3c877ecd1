"""Merges the whole models of neighbours by an aggregation rule, instead of pair by pair.

Exchanges are those of plain gossip, but they do not change the model. Before it trains, a node
applies the rule to its own model and the newest one of each neighbour.

The result is stored with the model, like that of training. A replay of the journal changes no
model, and a restarted node has no `History`. So it applies nothing a second time.
"""

from collections.abc import Callable, Iterable
from typing import Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossipfl.common.arrays import Vector
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.history import History
from gossipfl.protocol.gossip.link import Applied
from gossipfl.protocol.gossip.plain import PlainGossip
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme

Weights = NDArray[np.float64]
# (own model f32[d], other models f32[n, d], their weights f64[n]) -> the new model. The own model
# has the weight that is missing from 1.
Merge = Callable[[Vector, NDArray[np.float32], Weights], ArrayLike]
# Limits the entries of a neighbour's update, so that their squares add up within float32.
UPDATE_MAX: Final = 1e9


class UnmergedGossip(PlainGossip):
    """Plain gossip whose exchanges leave the model to `merge_newest`."""

    def merge(
        self,
        replica: Replica,
        link: bytes,
        anchor: Vector,
        record: Applied,
        theirs: Delta,
        ours_first: bool,
    ) -> None:
        """Mark the record, so that it changes no model after a restart without the rule either."""
        record.merged = False

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """Nothing."""


def merge_newest(
    merge: Merge, replica: Replica, scheme: Scheme, histories: Iterable[History]
) -> None:
    """Replace the model, unless no neighbour has sent one since the last call.

    histories: of the current neighbours. Raises ConfigError if the rule fails.
    """
    heard = [(each, each.last) for each in histories if each.last is not None]
    if all(history.is_merged for history, _ in heard):
        return
    own = replica.parameters
    models = np.stack([scheme.read(record.theirs.payload).values for _, record in heard])
    np.clip(models, own - UPDATE_MAX, own + UPDATE_MAX, out=models)
    rows = np.array([max(1, history.rows) for history, _ in heard], np.float64)
    own[:] = merge(own.copy(), models, rows / (rows.sum() + replica.samples))
    replica.adopt(own)
    for history, _ in heard:
        history.is_merged = True
