"""Nodes that a seed coordinates, in virtual time, with the exchange code of real nodes."""

from collections.abc import Callable
from functools import partial
from typing import Final

from gossipfl.cluster.agreement import NO_SETUP, CodecSetup
from gossipfl.cluster.manifest import Manifest
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.checks import share_of
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.coordinator.coordinator import Coordinator, ReplyTime
from gossipfl.protocol.coordinator.links import CentralLinks, Purpose, link_to
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.protocol.gossip.exchange import Exchange, ExchangeMessage
from gossipfl.protocol.gossip.link import LinkState
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.wire.messages import Request

# Intervals until an unanswered request is repeated, and until a part of the updates ends a round.
# These are the defaults of real nodes.
RESEND_INTERVALS: Final = 2.0
DEADLINE_INTERVALS: Final = 6.0


class Client:
    """A node's link to the seed.  answered: called when the reply to an update has arrived."""

    def __init__(self, number: int, world: World, seed: Seed, answered: Callable[[], None]) -> None:
        self._number = number
        self._world = world
        self._seed = seed
        self._answered = answered
        self._replica = world.members[number].replica
        self._interval_s = world.intervals_s[number]
        self._exchange = _new_exchange(seed.client_scheme, number, is_seed=False)

    def join(self) -> None:
        """This takes no message, so the node continues from the last model that the seed sent."""
        self._replica.parameters[:] = self._exchange.state.anchor
        self._seed.coordinator.join(_name(self._number), self._replica.samples)

    def leave(self) -> None:
        self._seed.coordinator.leave(_name(self._number))

    def offer(self, *, is_idle: bool = False) -> None:
        """Send the update.  is_idle: see `CentralLinks`."""
        self._seed.client_scheme.is_idle = is_idle
        request, _ = self._exchange.offer(self._replica)
        self._send(request)

    def receive(self, sender: int, message: ExchangeMessage) -> None:
        if self._exchange.receive(self._replica, message).records:
            self._answered()

    def _send(self, request: Request) -> None:
        self._world.network.send(self._number, len(self._world.members), request)
        delay_s = RESEND_INTERVALS * self._interval_s
        self._world.engine.schedule(delay_s, self._repeat, request)

    def _repeat(self, request: Request) -> None:
        """Send the request again if it is still open. An offline client does so on its return."""
        if self._exchange.repeat() != request:
            return
        if self._world.presence.is_online(self._number):
            self._send(request)
        else:
            self._world.engine.schedule(self._interval_s, self._repeat, request)


class Coordinated:
    """Each node trains, sends its update to the seed, and continues when the reply has arrived.

    quorum: see `Seed`.  merged_messages: updates and replies.
    """

    def __init__(self, manifest: Manifest, quorum: float, setup: CodecSetup) -> None:
        share_of("a seed's quorum", quorum)
        self._manifest = manifest
        self._setup = setup
        self.quorum = quorum
        self.merged_messages = 0

    def start(self, world: World) -> None:
        """Attach the seed and its clients, which have joined it already, and begin."""
        nodes = range(len(world.members))
        self._world = world
        seed = Seed(self._manifest, self.quorum, world, self._setup)
        self._began_s = [0.0 for _ in nodes]
        self._clients = [Client(n, world, seed, partial(self._continue, n)) for n in nodes]
        for node, client in enumerate(self._clients):
            client.join()
            world.network.attach(node, client.receive)
            world.engine.schedule(0.0, self._begin, node)
        seed.watch()

    def replicas(self) -> list[Replica]:
        return [member.replica for member in self._world.members]

    def _begin(self, node: int) -> None:
        """An offline client tries again after an interval."""
        world = self._world
        self._began_s[node] = world.engine.now_s
        if not world.presence.is_online(node):
            world.engine.schedule(world.intervals_s[node], self._begin, node)
            return
        world.members[node].train()
        world.members[node].end_round()
        self._clients[node].offer()

    def _continue(self, node: int) -> None:
        """The next round begins an interval after the last one, or now."""
        self.merged_messages += 2
        due_s = self._began_s[node] + self._world.intervals_s[node] - self._world.engine.now_s
        self._world.engine.schedule(max(due_s, 0.0), self._begin, node)


class Seed:
    """The last end of the network. It is always online.

    quorum: the share of the updates that ends a round after its deadline.
    """

    def __init__(
        self, manifest: Manifest, quorum: float, world: World, setup: CodecSetup = NO_SETUP
    ) -> None:
        self._world = world
        self._seed = len(world.members)
        self._interval_s = sum(world.intervals_s) / self._seed
        settings = CoordinatorSettings(
            deadline_s=DEADLINE_INTERVALS * self._interval_s,
            quorum=quorum,
            clients_max=max(self._seed, 1),
        )
        rng = stream(world.seed, "seed")
        self.coordinator = Coordinator(settings, len(world.initial), rng)
        self.central = Replica(world.initial, samples=1, step_size=0, activity=0)
        self._scheme = manifest.make_central(is_seed=True, setup=setup)
        self.client_scheme = manifest.make_central(is_seed=False, setup=setup)
        self._scheme.purpose = self.client_scheme.purpose = Purpose.UPDATE
        self._exchanges = [_new_exchange(self._scheme, n, is_seed=True) for n in range(self._seed)]
        self._held: dict[int, Request] = {}
        world.network.attach(self._seed, self._receive)

    def _receive(self, sender: int, message: ExchangeMessage) -> None:
        """Hold an update until its round ends. Answer repeated requests at once."""
        exchange = self._exchanges[sender]
        side = exchange.next_side(message) if isinstance(message, Request) else None
        if side is None or not isinstance(message, Request):
            self._answer(sender, message)
            return
        delta = self._scheme.read(side.payload)
        now_s = self._world.engine.now_s
        link = _name(sender)
        sequence = message.sequence
        decision = self.coordinator.add_update(link, sequence, side.samples, delta, now_s)
        if decision.reply is ReplyTime.ROUND_END:
            self._held[sender] = message
        else:
            self._answer(sender, message)
        self._close_if_over()

    def watch(self) -> None:
        """Rounds do not wait for offline clients, and end at their deadline."""
        for client in self._world.presence.away:
            self._held.pop(client, None)
            self.coordinator.unlinked(_name(client))
        self._close_if_over()
        self._world.engine.schedule(self._interval_s, self.watch)

    def _close_if_over(self) -> None:
        if not self.coordinator.is_over(self._world.engine.now_s):
            return
        self.central.parameters += self.coordinator.close().step.astype("f4")
        held = self._held
        self._held = {}
        for client, request in held.items():
            self._answer(client, request)

    def _answer(self, client: int, message: ExchangeMessage) -> None:
        outcome = self._exchanges[client].receive(self.central, message)
        if outcome.answer is not None:
            self._world.network.send(self._seed, client, outcome.answer)


def _name(client: int) -> bytes:
    return link_to(client.to_bytes(4, "big"))


def _new_exchange(scheme: CentralLinks, client: int, *, is_seed: bool) -> Exchange:
    state = LinkState(scheme.new_anchor())
    return Exchange(state, scheme, link=_name(client), ours_first=is_seed)
