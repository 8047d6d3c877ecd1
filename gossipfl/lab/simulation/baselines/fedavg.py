"""FedAvg: a coordinator sends its model to all nodes and averages the results, weighted by samples.
Another aggregation rule can take the place of the average.

McMahan et al., "Communication-Efficient Learning of Deep Networks from Decentralized Data" (2017,
arXiv:1602.05629), with all nodes in every round. The bytes of both directions count. Those of the
coordinator are divided among the nodes.
"""

from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.lab.simulation.baselines.aggregation import AnyRule, apply_rule, make_merge
from gossipfl.lab.simulation.baselines.dense import Vector, pack, seal, unpack
from gossipfl.lab.simulation.lying import claimed_model
from gossipfl.lab.simulation.measurement import Vectors
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.wire.messages import Request


class FedAvg:
    """The coordinator is the last end of the network. It is always online, and a round takes as
    long as the slowest node.

    rule: see Aggregation. The coordinator's own model has no weight. None: the average.
    """

    def __init__(self, rule: AnyRule | None = None) -> None:
        self._rule = rule
        self.merged_messages = self.late_messages = 0

    def start(self, world: World) -> None:
        """Attach all nodes and start the first round.

        sent_models: for each node, the coordinator's model when it last could reach that node.
        """
        self.world = world
        rule = self._rule
        self._merge = None if rule is None else make_merge(rule, world, self._coordinator)
        self.central = Replica(world.initial, samples=1, step_size=0, activity=0)
        self.sent_models = [Vectors.copy_of(self.central)] * len(world.members)
        self._results: dict[int, Request] = {}
        for node in range(len(world.members)):
            world.network.attach(node, partial(self._train, node))
        world.network.attach(self._coordinator, self._collect)
        world.engine.schedule(0, self._begin)

    def replicas(self) -> Sequence[Replica]:
        """The coordinator's model."""
        return [self.central]

    def publish(self) -> bytes:
        """The payload with which all nodes start a round."""
        return pack(self.central.parameters)

    def adopt(self, node: int, payload: bytes) -> Vector:
        """The model that a node trains, from `publish`."""
        return unpack(payload)

    def respond(self, node: int, trained: Vector) -> bytes:
        """The payload for the model that a node has trained."""
        return pack(trained)

    @property
    def _coordinator(self) -> int:
        return len(self.world.members)

    def _begin(self) -> None:
        message = seal(self.central.rounds + 1, 1, self.publish())
        model = Vectors.copy_of(self.central)
        for node in filter(self.world.presence.is_online, range(self._coordinator)):
            self.world.network.send(self._coordinator, node, message)
            if self.world.is_partner(self._coordinator, node):
                self.sent_models[node] = model
        self.world.engine.schedule(max(self.world.intervals_s), self._finish)

    def _train(self, node: int, sender: int, message: Request) -> None:
        """A node received the model: train it and send the result."""
        member = self.world.members[node]
        member.replica.parameters[:] = self.adopt(node, message.payload)
        member.train()
        member.end_round()
        result = member.replica.parameters
        lie = self.world.threat.lie_of(node)
        if lie is not None:
            place = self._coordinator
            model = self.central.parameters
            result = claimed_model(lie, self.world, node, place, self.central.rounds, model)
        answer = seal(message.sequence, member.learner.samples, self.respond(node, result))
        self.world.network.send(node, sender, answer)

    def _collect(self, sender: int, message: Request) -> None:
        if message.sequence == self.central.rounds + 1:
            self._results[sender] = message
        else:
            self.late_messages += 1

    def _finish(self) -> None:
        # Each result took two messages: the coordinator's model, and the answer.
        self.merged_messages += 2 * len(self._results)
        if self._results:
            self.central.parameters[:] = self.merged()
        self.central.end_round()
        self._results.clear()
        self._begin()

    def merged(self) -> NDArray[np.floating[Any]]:
        """The next model, from the results that arrived."""
        heard, shares = self.results()
        if self._merge is None:
            mean = np.zeros(len(self.central.parameters))
            for payload, share in zip(heard, shares, strict=True):
                mean += unpack(payload) * share
            return mean
        return apply_rule(self._merge, self.central.parameters, heard, shares)

    def results(self) -> tuple[list[bytes], list[np.float64]]:
        """The payloads that arrived in this round, and each node's share of their samples."""
        heard = self._results.values()
        total = sum(message.samples or 0 for message in heard)
        shares = [np.float64((message.samples or 0) / total) for message in heard]
        return [message.payload for message in heard], shares
