"""Peer selection: the interface for plug-ins, its default, and the checks around it."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.plugins import Given, Registry
from gossipfl.protocol.gossip.history import History
from gossipfl.protocol.gossip.scheme import Scheme

RANDOM: Final = "random"
SELECTIONS: Final[Registry[Selection]] = Registry(
    "selection",
    "gossipfl.selections",
    f"{__name__}:Selection",
    {RANDOM: f"{__name__}:RandomSelection"},
)


@frozen(kw_only=True, eq=False)
class Peer:
    """What a node knows of a neighbour that is ready for an exchange.

    name: the device's name, or node-0, node-1 and so on in a simulation.
    rows: its training rows, or 0 if it has not stated them.
    idle_s: seconds since the last exchange with it, whichever end opened it.
    delta_norm: Euclidean length of its delta in that exchange. It shows how far its model was from
        the one that both ends knew. With whole models, it is their distance.
    Both are infinite until the first exchange of a connection. After the very first one of a link,
    `delta_norm` still is.
    """

    name: str
    rows: int
    idle_s: float
    delta_norm: float

    @classmethod
    def of(cls, name: str, history: History, scheme: Scheme, now_s: float) -> Peer:
        idle_s = now_s - history.time_s
        norm = history.delta_norm(scheme)
        return cls(name=name, rows=history.rows, idle_s=idle_s, delta_norm=norm)


class Selection(ABC):
    """Chooses the neighbour for a node's next exchange. Each node has an object until it stops."""

    @abstractmethod
    def choose(self, peers: Sequence[Peer], rng: np.random.Generator) -> Peer:
        """One of the peers. There is at least one, and their order is random."""


class RandomSelection(Selection):
    """The default. The order of the peers is random, so it takes the first one."""

    def choose(self, peers: Sequence[Peer], rng: np.random.Generator) -> Peer:
        return peers[0]


def is_random(given: Given | None) -> bool:
    """Whether this is the default selection. Raises ConfigError if it cannot be loaded."""
    return SELECTIONS.load(given or RANDOM).kind is RandomSelection


class Selector:
    """Runs the selection of one node, whether it is real or simulated. Raises PluginError."""

    def __init__(self, given: Given | None, rng: np.random.Generator) -> None:
        self._plugin = SELECTIONS.load(given or RANDOM)
        self._selection = self._plugin.create()
        self._rng = rng

    def choose[T](self, drawn: T, ready: Iterable[T], describe: Callable[[T], Peer]) -> T:
        """The neighbour that the selection chooses.

        drawn: the result of `choose_neighbour`. It comes first, so the default takes it.
        ready: all ready neighbours. The default needs none of them, so they should be lazy.
        """
        if self._plugin.kind is RandomSelection:
            return drawn
        others = [each for each in ready if each != drawn]
        self._rng.shuffle(others)
        neighbours = {describe(each): each for each in (drawn, *others)}
        try:
            chosen = self._selection.choose([*neighbours], self._rng)
        except Exception as error:  # a plug-in can raise anything
            raise self._plugin.failure(error) from error
        if not (isinstance(chosen, Peer) and chosen in neighbours):
            raise self._plugin.fault(f"must return one of the peers it gets, not {chosen!r:.60}")
        return neighbours[chosen]
