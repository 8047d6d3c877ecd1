"""Gossip learning: models move from node to node. Each node merges them by age and trains them.

Hegedűs, Danner and Jelasity, "Decentralized learning works: An empirical comparison of gossip
learning and federated learning" (2021, doi:10.1016/j.jpdc.2020.10.006). To save bytes, a message
contains only a part of the model. It is either a random subset, defined by a random seed, or one of
the fixed parts of the vector, each of which has its own age.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from functools import partial

import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.baselines.dense import pack, seal, unpack
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.checks import share_of
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.wire.messages import Request


class Selection(ABC):
    """Defines which part of a model a message contains.

    parts: number of ages that a model has.
    """

    parts = 1

    @abstractmethod
    def draw(self, rng: np.random.Generator) -> int:
        """The number of a part, below 2**32. The receiver needs nothing else to find the part."""

    @abstractmethod
    def indices(self, name: int, size: int) -> IndexArray:
        """The indices of that part, in a vector of length `size`."""


class Subsample(Selection):
    """A new random subset for each message.

    share: share of the parameters, above 0 and at most 1.
    """

    def __init__(self, share: float) -> None:
        share_of("the share of a subsample", share)
        self._share = share

    def draw(self, rng: np.random.Generator) -> int:
        """The random seed of a subset."""
        return int(rng.integers(2**32))

    def indices(self, name: int, size: int) -> IndexArray:
        """Indices selected with that random seed, without duplicates."""
        count = max(1, round(self._share * size))
        return np.sort(stream(name, "subsample").choice(size, count, replace=False))


class Partitioned(Selection):
    """A fixed division of the parameters into `parts` random parts. All nodes compute the same
    one.
    """

    def __init__(self, parts: int) -> None:
        if parts < 1:
            raise ConfigError(f"the number of parts must be at least 1, not {parts}")
        self.parts = parts

    def draw(self, rng: np.random.Generator) -> int:
        return int(rng.integers(self.parts))

    def indices(self, name: int, size: int) -> IndexArray:
        """Every n-th index of a shuffled order, with n parts."""
        return np.sort(stream(0, "parts").permutation(size)[name :: self.parts])


class Hegedus:
    """Nodes send on a timer, and train when a model arrives.

    ages: i64[nodes, parts], the number of training rounds in each part. They are the weights in
        merges.
    """

    def __init__(self, selection: Selection) -> None:
        self._selection = selection
        self.merged_messages = 0

    def start(self, world: World) -> None:
        """Attach all nodes and schedule their first messages."""
        self.world = world
        self.ages = np.zeros((len(world.members), self._selection.parts), np.int64)
        self._rngs = [stream(world.seed, "walk", node) for node in range(len(world.members))]
        for node in range(len(world.members)):
            world.network.attach(node, partial(self.receive, node))
            self._plan(node)

    def replicas(self) -> Sequence[Replica]:
        return [member.replica for member in self.world.members]

    def _plan(self, node: int) -> None:
        delay_s = float(self._rngs[node].exponential(self.world.intervals_s[node]))
        self.world.engine.schedule(delay_s, self._wake, node)

    def _wake(self, node: int) -> None:
        if self.world.presence.is_online(node):
            self.take_turn(node)
        self._plan(node)

    def take_turn(self, node: int) -> None:
        """The node's timer has expired."""
        self.speak(node)

    def speak(self, node: int) -> None:
        """Send a part of the model to a random neighbour that is reachable."""
        others = self.world.partners(node)
        if others:
            other = others[int(self._rngs[node].integers(len(others)))]
            self.world.network.send(node, other, self._message(node))

    def draw(self, node: int) -> float:
        """The node's next random number, from 0 to below 1."""
        return float(self._rngs[node].random())

    def _message(self, node: int) -> Request:
        name = self._selection.draw(self._rngs[node])
        member = self.world.members[node]
        indices = self._selection.indices(name, len(self.world.initial))
        age = int(self.ages[node, name % self._selection.parts])
        payload = name.to_bytes(4, "big") + pack(member.replica.parameters[indices])
        return seal(age + 1, member.learner.samples, payload)

    def receive(self, node: int, sender: int, message: Request) -> None:
        """Merge the received part, then train."""
        self.merged_messages += 1
        member = self.world.members[node]
        name = int.from_bytes(message.payload[:4], "big")
        self._merge(node, name, message.sequence - 1, message.payload[4:])
        member.train()
        member.end_round()
        self.ages[node] += 1

    def _merge(self, node: int, name: int, age: int, payload: bytes) -> None:
        """Average by age. Two models without any training have equal weights."""
        own = self.world.members[node].replica.parameters
        part = name % self._selection.parts
        indices = self._selection.indices(name, len(own))
        known = int(self.ages[node, part])
        weight = age / (age + known) if age + known else 0.5
        own[indices] += np.float32(weight) * (unpack(payload) - own[indices])
        self.ages[node, part] = max(known, age)
