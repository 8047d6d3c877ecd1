"""An exchange scheme that a program supplies: what nodes send, and how they merge it."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Protocol

import numpy as np
from numpy.typing import ArrayLike

from gossipfl.common.signatures import signature_of
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.baselines.aggregation import checked_model
from gossipfl.lab.simulation.baselines.dense import Vector
from gossipfl.lab.simulation.baselines.synchronous import Synchronous
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.lying import claimed_model
from gossipfl.lab.simulation.world import Member
from gossipfl.learning.trainer.training import TrainingDiverged


class NodeScheme(Protocol):
    """The scheme's object for one node. It can have state.

    With a method `train(model, steps)`, it also defines the local training. `steps` is
    `LocalSteps`, and the result is the new model f32[d].

    `send_each(model, neighbours)` can replace `send`. Its result has a message for each neighbour
    that shall get one, by number.
    """

    def send(self, model: Vector) -> bytes:
        """The message of this round to all neighbours, from the node's model f32[d]."""

    def merge(
        self, model: Vector, messages: Mapping[int, bytes], weights: Mapping[int, float]
    ) -> ArrayLike:
        """The new model f32[d], from the messages that arrived, by sender.

        weights: the node's row of the mixing matrix by neighbour, with its own weight under its own
            number.
        """


class LocalSteps:
    """Training steps on the rows of one node.

    features, targets: these rows, f32[n, inputs] as the model takes them, and class numbers i64[n]
        or values. Schemes use them for steps of their own.
    """

    def __init__(self, member: Member) -> None:
        self._learner = member.learner
        self.features, self.targets = member.rows.features, member.rows.targets

    @property
    def rate(self) -> float:
        """Sum of the learning rates of the steps in one call."""
        return self._learner.step_size

    def __call__(self, model: ArrayLike, correction: ArrayLike = 0.0) -> Vector:
        """The model f32[d] after the steps of one round.

        correction: f32[d], is added to the direction of each step, times its learning rate.
        """
        start = np.array(model, np.float32)
        along = np.array(np.broadcast_to(np.asarray(correction, np.float32), start.shape))
        return self._learner.fit(start, along).parameters


class SuppliedScheme(Synchronous):
    """Runs the scheme in rounds.

    make: called for each node with the initial model f32[d], which is the same for all. If it has
        a parameter `rng`, it also gets a random generator of the node.
    """

    def __init__(self, make: Callable[..., NodeScheme]) -> None:
        super().__init__()
        self._make = make
        self._schemes: list[NodeScheme] = []

    def prepare(self) -> None:
        """Create one object per node."""
        self._schemes = [self._create(node) for node in range(len(self.members))]
        for scheme in self._schemes:
            sends = hasattr(scheme, "send") or hasattr(scheme, "send_each")
            if not (sends and hasattr(scheme, "merge")):
                raise ConfigError(
                    f"an exchange scheme needs the methods send and merge: {scheme!r:.40}"
                )

    def _create(self, node: int) -> NodeScheme:
        try:
            takes_rng = "rng" in signature_of(self._make).parameters
        except TypeError, ValueError:  # some callables have no signature
            takes_rng = False
        given = {"rng": stream(self.world.seed, "scheme", node)} if takes_rng else {}
        return self._make(self.world.initial.copy(), **given)

    def train(self, node: int) -> None:
        """With the scheme's own method, if it has one. Steps that diverge are left out."""
        own = self.parameters(node)
        train = getattr(self._schemes[node], "train", None)
        if train is None:
            super().train(node)
            return
        with suppress(TrainingDiverged):
            own[:] = checked_model(
                train(own.copy(), LocalSteps(self.members[node])), own.size, train
            )

    def speak(self, node: int) -> None:
        """Send the scheme's messages. This also applies to attackers."""
        neighbours = self.world.views.listeners(node)
        lie = self.world.threat.lie_of(node)
        if not neighbours:
            return
        model = self.parameters(node).copy()
        if lie is not None:
            model = claimed_model(lie, self.world, node, neighbours[0], self.round)
        for neighbour, message in self._messages(node, model, neighbours).items():
            self.send(node, [neighbour], message)

    def _messages(self, node: int, model: Vector, neighbours: Sequence[int]) -> Mapping[int, bytes]:
        """The messages by neighbour. Raises ConfigError for other receivers and for wrong types."""
        scheme = self._schemes[node]
        own = type(scheme).__name__
        found: Mapping[int, bytes]
        if hasattr(scheme, "send_each"):
            found = scheme.send_each(model, list(neighbours))
            if not isinstance(found, Mapping) or not found.keys() <= set(neighbours):
                raise ConfigError(
                    f"{own}.send_each must return messages by the numbers of neighbours, "
                    f"{list(neighbours)!r:.40}, not {found!r:.40}"
                )
        else:
            found = dict.fromkeys(neighbours, scheme.send(model))
        for message in found.values():
            if not isinstance(message, bytes) or not message:
                raise ConfigError(
                    f"{own} must send messages of type bytes, not {message!r:.40}; an array has "
                    ".tobytes()"
                )
        return found

    def mix(self, node: int, heard: dict[int, bytes]) -> None:
        """Merge, even if no message has arrived."""
        own = self.parameters(node)
        merge = self._schemes[node].merge
        found = merge(own.copy(), dict(heard), self.world.views.weights(node))
        own[:] = checked_model(found, own.size, merge)
