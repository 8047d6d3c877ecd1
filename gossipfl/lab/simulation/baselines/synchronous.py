"""Base class of algorithms with rounds: all nodes train and send, then all nodes mix."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from functools import partial

from gossipfl.lab.simulation.baselines.dense import Vector, seal
from gossipfl.lab.simulation.world import Member, World
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.wire.messages import Request


class Synchronous(ABC):
    """All nodes have the same rounds. The slowest node defines their length.

    At the start of a round, all online nodes train and send. After half of its time, they mix what
    has arrived. Later messages are ignored. A node that comes online meanwhile waits for the next
    round.
    """

    def __init__(self) -> None:
        self.round = 0
        self.merged_messages = self.late_messages = 0
        self._inboxes: list[dict[int, bytes]] = []

    def start(self, world: World) -> None:
        """Attach all nodes and start the first round."""
        self.world = world
        self._inboxes = [{} for _ in world.members]
        for node in range(len(world.members)):
            world.network.attach(node, partial(self._receive, node))
        self.prepare()
        world.engine.schedule(0, self._begin)

    def replicas(self) -> Sequence[Replica]:
        return [member.replica for member in self.members]

    @property
    def members(self) -> Sequence[Member]:
        """All nodes, by number."""
        return self.world.members

    def prepare(self) -> None:  # noqa: B027
        """Create the algorithm's state, if it has any beside the models."""

    def trains(self, node: int) -> bool:
        """Whether the node trains and sends in this round. By default, all nodes do."""
        return True

    def train(self, node: int) -> None:
        """Run the local training steps of one round."""
        self.members[node].train()

    @abstractmethod
    def speak(self, node: int) -> None:
        """Send the messages of a node that has trained."""

    @abstractmethod
    def mix(self, node: int, heard: dict[int, bytes]) -> None:
        """Merge the payloads that arrived in time into the node's model.

        heard: payloads by sender.
        """

    def send(self, node: int, others: Iterable[int], payload: bytes) -> None:
        """Send one message to each of the others."""
        message = seal(self.round + 1, self.members[node].learner.samples, payload)
        for other in others:
            self.world.network.send(node, other, message)

    def parameters(self, node: int) -> Vector:
        """The node's model, float32[d], to be changed in place."""
        return self.members[node].replica.parameters

    def _receive(self, node: int, sender: int, message: Request) -> None:
        if message.sequence == self.round + 1:
            self._inboxes[node][sender] = message.payload
        else:
            self.late_messages += 1

    def _begin(self) -> None:
        self.world.views.begin_round()
        present = self._online(range(len(self.members)))
        training = [node for node in present if self.trains(node)]
        for node in training:
            self.train(node)
        for node in training:
            self.speak(node)
        self.world.engine.schedule(self._half_s(), self._finish, present)

    def _finish(self, present: Sequence[int]) -> None:
        for node in self._online(present):
            self.merged_messages += len(self._inboxes[node])
            self.mix(node, self._inboxes[node])
            self.members[node].end_round()
        for inbox in self._inboxes:
            inbox.clear()
        self.round += 1
        self.world.engine.schedule(self._half_s(), self._begin)

    def _online(self, nodes: Iterable[int]) -> list[int]:
        return [node for node in nodes if self.world.presence.is_online(node)]

    def _half_s(self) -> float:
        return max(self.world.intervals_s) / 2
