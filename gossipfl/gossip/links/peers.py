"""Everything that a node knows of other members, and the links that it has to some of them."""

from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.gossip.links.handshake import Handshakes
from gossipfl.gossip.links.membership import MembershipService
from gossipfl.gossip.links.mesh import LINKS_MAX, Mesh
from gossipfl.gossip.links.relaying import Relaying
from gossipfl.protocol.membership.active_view import ActiveView
from gossipfl.protocol.membership.book import AddressBook
from gossipfl.protocol.membership.member_table import Member
from gossipfl.protocol.membership.overlay import Overlay
from gossipfl.protocol.membership.records import Id, Record
from gossipfl.runtime.context import Context
from gossipfl.transports.relay import relay_address

if TYPE_CHECKING:
    from gossipfl.topologies.base import Topology
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from attrs import define

if TYPE_CHECKING:
    from gossipfl.topologies.base import Topology

# Addresses from other sources than member records, above all from mDNS.
SIGHTINGS_MAX: Final = 256
# Links to seeds: one coordinates this node, the other one takes over when it fails.
SEEDS_MAX: Final = 2
# Name under which the store keeps the records of some members, to find the mesh after a restart.
MEMBERS: Final = "members"

# The arguments of `Peers.want`.
_Wish = tuple[Sequence[Id], Sequence[Id], bool]
# A schedule with a longer period gets the links of the next AHEAD rounds only, not all its links.
WINDOW_MAX: Final = 16
AHEAD: Final = 2


@define(eq=False)
class TopologyView:
    """The neighbours that a topology gives to this node.

    Nodes agree on no list of members. Each one evaluates the same function with the live members
    that it knows. While two nodes know different members, links that either of them wants are kept,
    so exchanges continue. Members are ordered by the instance ids that they announce, which change
    when a node restarts. An edge list uses the names of devices instead.

    Without a topology, any peer is a neighbour.
    own: instance and name of this node.
    live: the names of all live instances; this node may be missing.
    epoch: the number of the present round, which follows from the wall clock.
    """

    _topology: "Topology | None"
    _own: tuple[str, str]
    _live: Callable[[], Mapping[str, str]]
    _epoch: Callable[[], int]
    _known: tuple[dict[str, str], int] | None = None
    _wanted: frozenset[str] = frozenset()
    _turn: frozenset[str] = frozenset()

    @property
    def is_free(self) -> bool:
        """Whether any peer can be a neighbour."""
        return self._topology is None

    def wants(self, instance: str) -> bool:
        """Whether to have a link to this instance.

        True for an instance that is not known to live: it may be back.
        """
        self._refresh()
        if self._known is None:
            return True
        live, _ = self._known
        return instance in self._wanted or instance not in live

    def is_turn(self, instance: str) -> bool:
        """Whether to exchange with this instance in the present round."""
        self._refresh()
        return self.is_free or instance in self._turn

    def _refresh(self) -> None:
        """Evaluate the topology again if the live members or the epoch have changed."""
        topology = self._topology
        if topology is None:
            return
        from gossipfl.topologies.links import both_ways
        from gossipfl.topologies.members import padded

        own_instance, own_name = self._own
        names = {**self._live(), own_instance: own_name}
        if topology.ids is None:
            id_of = {instance: instance for instance in names}
        else:
            id_of = {instance: padded(name) for instance, name in names.items()}
        members = tuple(sorted(set(id_of.values())))
        period = topology.period(len(members))
        epoch = 0 if period == 1 else self._epoch()
        if self._known == (id_of, epoch):
            return
        self._known = id_of, epoch

        rounds_ahead = period if 0 < period <= WINDOW_MAX else AHEAD
        graphs = [topology.adjacency(members, epoch + ahead) for ahead in range(rounds_ahead)]
        own_place = members.index(id_of[own_instance])
        # Both ends keep a directed link. The receiving end opens the exchanges.
        partners = {members[place] for place in graphs[0][own_place]}
        linked = {members[place] for graph in graphs for place in both_ways(graph)[own_place]}
        # Several devices can have one name in an edge list: all of them are meant.
        self._turn = frozenset(instance for instance, id in id_of.items() if id in partners)
        self._wanted = frozenset(instance for instance, id in id_of.items() if id in linked)


class Peers:
    """The tables of one node: live links, known members, their addresses, and the topology.

    address: where this node listens; empty until it does.
    mesh: live links.  overlay: the core of the membership protocol.  book: addresses to dial.
    membership, relaying: the services that exchange messages about members and relayed links.
    """

    def __init__(self, context: Context, topology: "Topology | None") -> None:
        config = context.config
        rng = context.rng
        seat = context.job.coordinator
        self.address = ""
        self.wanted: Sequence[Id] = ()
        self.relayed: Sequence[Id] = ()
        self.wants_seed = False
        # The copies for further jobs share these two.
        self._device = self
        self._wishes: dict[Mesh, _Wish] = {}
        self._context = context
        self._is_seed = context.is_seed
        self.topology_view = TopologyView(
            topology,
            (context.instance, context.name),
            live=self._live,
            epoch=lambda: int(context.environment.wall_clock() / config.usual_interval_s),
        )
        view_max = config.view_max if topology is None else LINKS_MAX
        self.mesh = Mesh(
            context.own_key,
            ActiveView(config.view, view_max, self._warmth, self._is_suspect),
            config.membership.probe_interval_s,
            SEEDS_MAX if seat is None else seat.clients_max,
        )
        self.book = AddressBook(
            rng,
            config.membership.members_max + SIGHTINGS_MAX,
            self.mesh.is_live,
            self._wants,
            self.mesh.announce_change,
        )
        self.overlay = Overlay(
            context.credentials.own_record(bytes.fromhex(context.instance)),
            config.membership,
            context.credentials.read_record,
            self.book if config.hints else None,
            rng,
            trio.current_time(),
            dials=self._dials,
            can_wait=self._can_wait,
        )
        self.relaying = Relaying(context, self.mesh)
        self.handshakes = Handshakes(context, self.relaying.knocks.answer)
        answers = partial(self.handshakes.probe, self.relaying.transport)
        self.membership = MembershipService(context, self.mesh, self.overlay, answers)
        self.overlay.recall(context.saved.kept.get(MEMBERS, ()), trio.current_time())

    def want(self, members: Sequence[Id], relayed: Sequence[Id], *, seed: bool) -> None:
        """Have these members dialled, and a seed, even when no link is lacking.

        relayed: those that may be dialled through a seed. The wishes of all jobs count.
        """
        self._wishes[self.mesh] = members, relayed, seed
        wanted_by_job, relayed_by_job, seed_by_job = zip(*self._wishes.values(), strict=True)
        self._device.mesh.kept = self.mesh.kept  # all jobs have the same groups
        self._device._dial(_union(wanted_by_job), _union(relayed_by_job), seed=any(seed_by_job))

    def _dial(self, members: Sequence[Id], relayed: Sequence[Id], *, seed: bool) -> None:
        """Let the connector dial these members. Those that are newly wanted are due at once."""
        for member in members:
            entry = self.overlay.members.get(member)
            if entry is None or self.mesh.find(member) is not None:
                continue
            record = entry.record
            is_relayed = record.id in relayed
            if is_relayed and self.mesh.central:
                self._note_relays(record)
            wanted_before = self.relayed if is_relayed else self.wanted
            if record.id not in wanted_before:
                self.book.hasten(record.instance, trio.current_time())
        if (members, relayed, seed) != (self.wanted, self.relayed, self.wants_seed):
            self.wanted = members
            self.relayed = relayed
            self.wants_seed = seed
            self.mesh.announce_change()

    def _note_relays(self, record: Record) -> None:
        """Note the addresses at which our seeds relay to a member.

        The member's own record names them late, and is used only with hints.
        """
        announced = record.presence.addresses if self._context.config.hints else ()
        relays = [relay_address(record.id, seed.id) for seed in self.mesh.central]
        addresses = tuple(dict.fromkeys((*announced, *relays)))
        now_s = trio.current_time()
        self.book.note(record.instance, addresses, now_s=now_s, wait_s=0, reported=True)

    def for_further_job(self) -> Peers:
        """The same members and addresses, with a mesh of the job's own."""
        peers = copy(self)
        peers.mesh = self.mesh.part()
        return peers

    def others(self) -> int:
        """The number of live members that are not seeds."""
        return sum(
            entry.obituary is None and not entry.record.certificate.is_seed
            for entry in self._admitted()
        )

    def counts(self) -> dict[str, int]:
        """The numbers of known members that live and that are held to be dead."""
        dead = [entry.obituary is not None for entry in self._admitted()]
        return {"living": len(dead) - sum(dead), "dead": sum(dead)}

    def count_out_of_reach(self) -> int:
        """Count living members that answer no dials. One whose links closed gets no obituary.

        Those dials take seconds, or hours with a daily limit. So a node that lacks links counts a
        member after one lost link or unanswered dial.
        """
        unlinked = [each for each in self._living_records() if self.mesh.find(each.id) is None]
        if self.mesh.missing <= 0:
            return sum(self.book.is_gone(record.instance) for record in unlinked)
        if not self.mesh:
            return len(unlinked)
        return sum(self.book.is_in_doubt(record.instance) for record in unlinked)

    def share_idle(self, rests: bool) -> float:
        """The share of all nodes that do not train: they are off, out of reach, or rest.

        rests: whether this node does. Nodes without labels do not count.
        """
        linked = self.mesh.peers
        resting = rests + sum(neighbour.rests for neighbour in linked)
        # Only neighbours show whether they rest, so they stand for all nodes.
        resting_share = resting / (1 + len(linked))
        return min(1.0, self._share_away() + resting_share)

    def _share_away(self) -> float:
        if not any(map(self._is_away, self.overlay.members)):  # as in most rounds
            return 0.0
        members = [entry for entry in self._admitted() if not entry.record.certificate.is_seed]
        return sum(map(self._is_away, members)) / (1 + len(members))

    def _is_away(self, entry: Member) -> bool:
        seems_away = entry.obituary is not None or self.book.is_gone(entry.record.instance)
        return seems_away and self.mesh.find(entry.record.id) is None

    def records(self) -> list[Record]:
        """The records of all known members that are not revoked."""
        return [entry.record for entry in self._admitted()]

    def _living_records(self) -> list[Record]:
        return [entry.record for entry in self._admitted() if entry.obituary is None]

    def _admitted(self) -> Iterator[Member]:
        """Known members without the revoked ones, whose records stay until they expire."""
        revoked = self._context.credentials.revocations.serials
        return (
            entry
            for entry in self.overlay.members
            if entry.record.certificate.serial not in revoked
        )

    def _live(self) -> dict[str, str]:
        """The names of live instances: neighbours, and members that are neither dead nor gone.

        Seeds are not part of a topology.
        """
        live = {
            record.id: (record.instance, record.certificate.name)
            for record in self._living_records()
            if not self.book.is_gone(record.instance)
        }
        # After a restart a neighbour's own hello is newer than its record.
        for neighbour in self.mesh:
            live[neighbour.id] = (neighbour.hello.instance, neighbour.name)
        seeds = self._seeds()
        return {instance: name for instance, name in live.values() if instance not in seeds}

    def _seeds(self) -> set[str]:
        """The instances of all seeds that are linked or known."""
        links = self.mesh.peers if self._is_seed else self.mesh.central
        linked = {seed.hello.instance for seed in links}
        known = {record.instance for record in self.overlay.members.seeds()}
        return linked | known

    def _dials(self, record: Record) -> bool:
        """Clients dial their seed, so a seed dials only other seeds and what --peer names."""
        return record.certificate.is_seed or not self._is_seed

    def _can_wait(self, instance: str) -> bool:
        """Clients of a seed, groups and topologies need to know the members at once."""
        if self._is_seed or self._context.agreement.has_groups:
            return False
        return self.topology_view.is_free and self.book.is_sighted(instance)

    def _wants(self, instance: str) -> bool:
        if self._is_seed:
            return instance in self._seeds()
        return self.topology_view.wants(instance)

    def _warmth(self, peer: Id) -> int:
        neighbour = self.mesh.find(peer)
        return 0 if neighbour is None else neighbour.warmth

    def _is_suspect(self, peer: Id) -> bool:
        return self.overlay.detector.is_suspect(peer)


def _union(lists: Iterable[Sequence[Id]]) -> list[Id]:
    """Each member of these lists once, in order."""
    return list(dict.fromkeys(chain.from_iterable(lists)))
