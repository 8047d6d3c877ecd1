"""The neighbours of each node, from a topology over the live nodes."""

from collections.abc import Callable, Sequence

from attrs import define, field

from gossipfl.lab.simulation.engine import Engine
from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import Adjacency, listeners
from gossipfl.topologies.members import members_for
from gossipfl.topologies.weights import Rows, weigh


@define(slots=False, eq=False)
class Views:
    """A topology with node numbers instead of ids.

    renew_s: virtual seconds between two epochs; 0 keeps the first one.
    repair_s: seconds between updates of the set of live nodes that the graph covers; 0: it always
        covers all nodes.
    mixing, samples: see `weigh` in topologies/weights.py.
    """

    _topology: Topology
    _nodes: int
    _engine: Engine
    _renew_s: float = 0
    _repair_s: float = field(default=0, kw_only=True)
    _is_live: Callable[[int], bool] = field(default=lambda node: True, kw_only=True)
    _mixing: str = field(default="own", kw_only=True)
    _samples: Sequence[float] = field(default=(), kw_only=True)

    def __attrs_post_init__(self) -> None:
        """Raises ConfigError if the topology was defined for another number of nodes."""
        self._ids = self._members = members_for(self._topology, self._nodes)
        self._epoch = self._look = -1
        self._live: Sequence[int] = range(self._nodes)
        self._is_settled = False
        self._round_s: float | None = None
        self._links: Adjacency = ()
        self._listeners: Adjacency = ()
        self._rows: Rows = ()

    def neighbours(self, node: int) -> Sequence[int]:
        """The nodes whose models `node` takes now, in ascending order."""
        if not self._is_settled:
            self._refresh()
        return self._links[node]

    def listeners(self, node: int) -> Sequence[int]:
        """The nodes that take the model of `node` now, in ascending order."""
        self._refresh()
        self._listeners = self._listeners or listeners(self._links)
        return self._listeners[node]

    def weights(self, node: int) -> dict[int, float]:
        """The node's row of the mixing matrix, including its own weight."""
        self._refresh()
        self._rows = self._rows or self._weighted_rows()
        row = self._rows[node]
        return {**row, node: 1 - sum(row.values())}

    def begin_round(self) -> None:
        """Keep the present graph until the next call, so that a round mixes as it has sent."""
        self._round_s = self._engine.now_s

    def _refresh(self) -> None:
        now_s = self._engine.now_s if self._round_s is None else self._round_s
        epoch = int(now_s / self._renew_s) if self._renew_s else 0
        look = int(now_s / self._repair_s) if self._repair_s else 0
        if (epoch, look) == (self._epoch, self._look):
            return
        if self._repair_s and look != self._look:
            self._live = [node for node in range(len(self._ids)) if self._is_live(node)]
            self._members = tuple(self._ids[node] for node in self._live)
        self._epoch, self._look = epoch, look
        self._links = self._linked()
        self._listeners = ()
        self._rows = ()
        self._is_settled = not (self._renew_s or self._repair_s)

    def _linked(self) -> Adjacency:
        # Compute all rows at once. One call per row would need O(n²) time.
        found = self._topology.adjacency(self._members, self._epoch)
        if len(self._live) == len(self._ids):
            return found
        links: list[list[int]] = [[] for _ in self._ids]
        for node, row in zip(self._live, found, strict=True):
            links[node] = [self._live[j] for j in row]
        return links

    def _weighted_rows(self) -> Rows:
        found = self._topology.rows(self._members, self._epoch)
        samples = [self._samples[node] for node in self._live] if self._samples else ()
        rows: list[dict[int, float]] = [{} for _ in self._ids]
        for node, row in zip(self._live, weigh(self._mixing, found, samples), strict=True):
            rows[node] = {self._live[j]: weight for j, weight in row.items()}
        return rows
