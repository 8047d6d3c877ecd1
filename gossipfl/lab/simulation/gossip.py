"""Gossip in virtual time, with the exchange code of real nodes."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from gossipfl.cluster.agreement import NO_SETUP, CodecSetup
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.plugins import Given
from gossipfl.lab.simulation.baselines.aggregation import AnyRule, make_merge
from gossipfl.lab.simulation.caching_codec import CachingCodec
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.lying import LyingScheme
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.gossip.allowance import Allowance, Limits
from gossipfl.protocol.gossip.choice import choose_neighbour
from gossipfl.protocol.gossip.exchange import Exchange, ExchangeMessage
from gossipfl.protocol.gossip.history import History
from gossipfl.protocol.gossip.link import Applied, LinkState
from gossipfl.protocol.gossip.peer_rule import Merge, merge_newest
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.gossip.selection import Peer, Selector
from gossipfl.protocol.wire.messages import Request

NUMBER_BYTES: Final = 4


class SimulatedNode:
    """Trains, selects a neighbour and exchanges, like a real node.

    A link gets its anchor at the first exchange, because most pairs of nodes never exchange.
    applied, resynced: number of exchanges merged, and of re-syncs.
    """

    def __init__(
        self,
        number: int,
        world: World,
        scheme: Scheme,
        allowance: Allowance,
        resend_s: float,
        *,
        selection: Given | None = None,
        rule: AnyRule | None = None,
    ) -> None:
        self.member = world.members[number]
        self.applied = self.resynced = 0
        self._number = number
        self._replica = self.member.replica
        self._world = world
        self._engine = world.engine
        self._network = world.network
        self._away = world.presence.away
        self._views = world.views
        self._scheme = scheme
        self._allowance = allowance
        self._is_free = allowance.is_endless
        self._resend_s = resend_s
        self._mean_s = world.intervals_s[number]
        self._rng = stream(world.seed, "node", number)
        self._selector = Selector(selection, stream(world.seed, "selection", number))
        self._rule = None if rule is None else make_merge(rule, world, number)
        self._histories: defaultdict[int, History] = defaultdict(History)
        self._exchanges: dict[int, Exchange] = {}
        self._offered_s: dict[int, float] = {}

    @property
    def links(self) -> Mapping[int, LinkState]:
        """The state of each used link, by the neighbour's number."""
        return {other: exchange.state for other, exchange in self._exchanges.items()}

    def start(self) -> None:
        """Attach the node to the network and schedule its first round."""
        self._world.network.attach(self._number, self.receive)
        self._plan_round()

    def receive(self, sender: int, message: ExchangeMessage) -> None:
        """Handle a message and send the answer."""
        if not self._is_free and isinstance(message, Request) and not self._affords_message():
            return
        exchange = self._exchanges.get(sender) or self._new_exchange(sender)
        outcome = exchange.receive(self._replica, message)
        for record in outcome.records:
            if isinstance(record, Applied):
                self.applied += 1
                self._histories[sender].note(record, self._engine.now_s)
            else:
                self.resynced += 1
        if outcome.answer is not None:
            self._network.send(self._number, sender, outcome.answer)

    def _plan_round(self) -> None:
        self._engine.schedule(self._mean_s * self._rng.standard_exponential(), self._round)

    def _round(self) -> None:
        if self._number in self._away:
            self._histories.clear()  # a real node has lost its connections
        else:
            if self._rule is not None:
                self._apply_rule(self._rule)
            self.member.train()
            self._replica.end_round()
            self._exchange(self._views.neighbours(self._number))
        self._plan_round()

    def _exchange(self, neighbours: Sequence[int]) -> None:
        # Real nodes detect dead links soon, so simulated ones know them at once.
        drawn = choose_neighbour(neighbours, self._can_request, self._rng)
        if drawn is not None and (self._is_free or self._affords_message()):
            ready = filter(self._can_request, neighbours)
            self._offer(self._selector.choose(drawn, ready, self._describe))

    def _describe(self, other: int) -> Peer:
        return Peer.of(f"node-{other}", self._histories[other], self._scheme, self._engine.now_s)

    def _apply_rule(self, rule: Merge) -> None:
        """Forget the models of former neighbours, and merge the others."""
        current = {*self._views.neighbours(self._number)}
        for other, history in self._histories.items():
            is_current = other in current or not history.is_merged
            if not (is_current and self._world.is_partner(self._number, other)):
                history.forget()
        merge_newest(rule, self._replica, self._scheme, self._histories.values())

    def _affords_message(self) -> bool:
        self._allowance.note(self._engine.now_s, self._network.sent_bytes[self._number])
        return self._allowance.affords_message

    def _can_request(self, other: int) -> bool:
        if not self._world.is_partner(self._number, other):
            return False
        exchange = self._exchanges.get(other)
        if exchange is None or exchange.state.pending is None:
            return True
        waited_s = self._engine.now_s - self._offered_s.get(other, -self._resend_s)
        return waited_s >= self._resend_s

    def _offer(self, other: int) -> None:
        exchange = self._exchanges.get(other) or self._new_exchange(other)
        request = exchange.repeat() or exchange.offer(self._replica)[0]
        self._offered_s[other] = self._engine.now_s
        self._network.send(self._number, other, request)

    def _new_exchange(self, other: int) -> Exchange:
        scheme = self._scheme
        world = self._world
        lie = world.threat.lie_of(self._number)
        if lie is not None:
            scheme = LyingScheme(scheme, lie, world, self._number, other)
        link = other.to_bytes(NUMBER_BYTES, "big")
        state = LinkState(scheme.new_anchor())
        exchange = Exchange(state, scheme, link=link, ours_first=self._number < other)
        self._exchanges[other] = exchange
        return exchange


class Gossip:
    """All nodes run the manifest's scheme, anchored or plain.

    resend_s: seconds until an unanswered request is repeated.
    limits: limits on the bytes that each node sends.
    setup, selection, rule: the options --scheme, --selection and --rule of real nodes.
    """

    def __init__(
        self,
        manifest: Manifest,
        resend_s: float,
        limits: Limits,
        setup: CodecSetup = NO_SETUP,
        *,
        selection: Given | None = None,
        rule: AnyRule | None = None,
    ) -> None:
        self.nodes: list[SimulatedNode] = []
        self._manifest = manifest
        self._setup = setup
        self._selection = selection
        self._rule = rule
        self._codec = CachingCodec(manifest.make_codec(setup))
        self._scheme = manifest.make_scheme(self._codec, setup=setup, has_rule=rule is not None)
        self._resend_s = resend_s
        self._limits = limits

    def start(self, world: World) -> None:
        """Create the nodes and schedule their first rounds."""
        self.nodes = [self._make_node(number, world) for number in range(len(world.members))]
        for node in self.nodes:
            node.start()

    def _make_node(self, number: int, world: World) -> SimulatedNode:
        allowance = Allowance(self._limits)
        scheme = self._scheme
        if self._limits:  # each node's own byte account limits the length of its messages
            scheme = self._manifest.make_scheme(self._codec, allowance.payload_bytes, self._setup)
        return SimulatedNode(
            number,
            world,
            scheme,
            allowance,
            self._resend_s,
            selection=self._selection,
            rule=self._rule,
        )

    @property
    def merged_messages(self) -> int:
        """Both ends of an exchange merge a message."""
        return sum(node.applied for node in self.nodes)

    def replicas(self) -> Sequence[Replica]:
        return [node.member.replica for node in self.nodes]
