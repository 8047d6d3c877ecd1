"""Nodes that go offline and return, at random or as defined in a trace."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, pairwise

import numpy as np
from attrs import Factory, define, field, frozen

from gossipfl.common.options import POSITIVE, SHARE
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.engine import Engine


@define
class Presence:
    """Which nodes are online. An offline node neither trains nor receives, but keeps its state.

    online: as churn defines it. held: nodes that a fault keeps offline.
    away: nodes that are offline for either reason. Other ends of the network, such as a
        coordinator, are always online.
    """

    nodes: int
    online: list[bool] = Factory(lambda self: [True] * self.nodes, takes_self=True)
    held: list[bool] = Factory(lambda self: [False] * self.nodes, takes_self=True)
    away: set[int] = Factory(set)

    def is_online(self, end: int) -> bool:
        """Whether the end trains and receives now."""
        return end not in self.away

    def hold(self, node: int, away: bool) -> None:
        """A fault takes the node offline (`away`), or ends."""
        self.held[node] = away
        self._note(node)

    def switch(self, node: int, online: bool) -> None:
        """Churn takes the node online or offline."""
        self.online[node] = online
        self._note(node)

    def _note(self, node: int) -> None:
        if self.online[node] and not self.held[node]:
            self.away.discard(node)
        else:
            self.away.add(node)


@frozen(kw_only=True)
class OnOff:
    """Random churn with exponential durations. Each node is offline for `share` of the time, and
    `away_s` seconds on average each time.
    """

    share: float = field(validator=SHARE)
    away_s: float = field(default=10.0, validator=POSITIVE)

    @property
    def happens(self) -> bool:
        """Whether any node is ever offline."""
        return self.share > 0

    def start(self, engine: Engine, presence: Presence, rng: np.random.Generator) -> None:
        """Schedule all changes. The run starts in the steady state."""
        for node in range(presence.nodes if self.share else 0):
            online, delay_s = self.draw_first(rng)
            presence.switch(node, online)
            engine.schedule(delay_s, self._turn, engine, presence, node, rng)

    def draw_first(self, rng: np.random.Generator) -> tuple[bool, float]:
        """Whether a node is online at the start, and the seconds until this changes."""
        online = bool(rng.random() >= self.share)
        return online, float(rng.exponential(self.mean_s(online=online)))

    def mean_s(self, *, online: bool) -> float:
        """Mean time for which a node stays online, or offline."""
        return self.away_s * (1 - self.share) / self.share if online else self.away_s

    def _turn(
        self, engine: Engine, presence: Presence, node: int, rng: np.random.Generator
    ) -> None:
        online = not presence.online[node]
        presence.switch(node, online)
        delay_s = float(rng.exponential(self.mean_s(online=online)))
        engine.schedule(delay_s, self._turn, engine, presence, node, rng)


@frozen(order=True)
class Session:
    """The node is online from `from_s` to `to_s`."""

    node: int
    from_s: float
    to_s: float


Switch = tuple[float, int, bool]


@frozen
class Trace:
    """switches: (time_s, node, online) in any order. All nodes are online at the start."""

    switches: Sequence[Switch] = field(converter=tuple[Switch, ...])

    @property
    def happens(self) -> bool:
        """Whether any node changes its state."""
        return bool(self.switches)

    @classmethod
    def of_sessions(cls, sessions: Iterable[Session]) -> Trace:
        """A trace in which the nodes with sessions are online only during these, and all others
        always.

        Raises ConfigError if sessions of one node overlap.
        """
        by_node = groupby(sorted(sessions), lambda session: session.node)
        return cls(switch for _, own in by_node for switch in _switches_of(list(own)))

    def start(self, engine: Engine, presence: Presence, rng: np.random.Generator) -> None:
        """Schedule all changes. Raises ConfigError for a node or a time that does not exist."""
        for time_s, node, online in self.ordered(presence.nodes):
            engine.schedule(time_s, presence.switch, node, online)

    def ordered(self, nodes: int) -> list[Switch]:
        """The switches by time. Raises ConfigError for a node or a time that does not exist."""
        for time_s, node, _ in sorted(self.switches):
            if not (0 <= node < nodes and time_s >= 0):
                raise ConfigError(f"the trace has node {node} at {time_s} s, which does not exist")
        return sorted(self.switches)


def _switches_of(sessions: Sequence[Session]) -> Iterator[Switch]:
    """The changes of one node, from its sessions in order."""
    for before, after in pairwise(sessions):
        if after.from_s < before.to_s:
            raise ConfigError(
                f"node {after.node} has a session from {before.from_s:g} s to {before.to_s:g} s "
                f"and one from {after.from_s:g} s: merge sessions that overlap"
            )
    yield 0.0, sessions[0].node, False
    for session in sessions:
        yield session.from_s, session.node, True
        yield session.to_s, session.node, False


Churn = OnOff | Trace
