"""Which group a node is in, which member hosts it, and which links this needs.

A *seat* is a member's place in its group, and *mates* are the other members of that group.

There is no election. A node follows the first of its linked mates that reaches all seats. Without
one, the first seat in reach hosts. Two hosts of one group do no harm: neither gets all shares.

- A group's links do not count towards `--view-max`. Nodes keep their ordinary neighbours too, for
  membership, releases and statistics.
- The groups form a ring with chords at three distances, so the hosts stay connected when a group is
  lost. A host whose group waits still passes the model on, with about half the weight of its
  neighbours.
- A host dials its seats through a seed's relay if it has to, also with `--no-hints`. No other links
  are relayed, because a seed relays at most 64. Hosts that cannot reach each other become its
  clients instead.
- Nodes whose group makes no sums only visit a seed, so its rounds never wait for them.
"""

import math
from enum import IntEnum
from itertools import chain

import trio

from gossipfl.cluster.groups import Group, Groups, keys_of, neighbours_of
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.protocol.groups.masks import group_id
from gossipfl.protocol.groups.pace import TAKEOVER
from gossipfl.protocol.membership.records import Id, id_of
from gossipfl.protocol.wire.groups import GroupState
from gossipfl.runtime.context import Context


class Delay(IntEnum):
    """Why a group waits for a seat. The numbers are part of `GroupState`."""

    NONE = 0
    UNREACHABLE = 1
    OTHER_GROUP = 2
    NO_ROWS = 3
    PAUSED = 4
    FAILS = 5
    SILENT = 6
    DISK = 7
    NO_BOARDS = 8
    NO_BUDGET = 9
    FINISHED = 10


class Roles:
    """The place of a node among the groups.

    group: the members of its group; empty without one.
    id: the id of that group; empty without one.
    seat: its own place in the group.
    host: the seat that hosts, as far as this node knows.
    reaches_all: whether it offers to host, because it has links to all seats.
    is_only: whether its group is the only one.
    """

    def __init__(self, context: Context, peers: Peers) -> None:
        self._context = context
        self._peers = peers
        self._mesh = peers.mesh
        self.assign(None)

    def assign(self, groups: Groups | None) -> None:
        """Take this node's place among these groups. With None it has no group."""
        own_key = self._context.own_key
        number = None if groups is None else groups.number_of(own_key)
        self.group: Group = ()
        self.id = b""
        self.seat = 0
        self.reaches_all = False
        self.host: int | None = None
        # The members of each group with which this one exchanges models.
        self._near: list[list[Id]] = []
        if groups is not None and number is not None:
            self.group = groups.groups[number]
            keys = keys_of(self.group)
            self.id = group_id(self._context.agreement.id, keys)
            self.seat = keys.index(own_key)
            near_numbers = neighbours_of(number, len(groups.groups))
            self._near = [_ids(groups.groups[other]) for other in near_numbers]
        self.is_only = bool(self.group) and not self._near
        # For each place in `_near`, the latest host that was seen to train.
        self._trained: dict[int, Id] = {}
        self._mates = _ids(self.group)
        self._mesh.kept = frozenset(chain(self._mates, *self._near))
        # When a better host was last in reach, and since when this node could host.
        self._second_s = trio.current_time()
        self._able_s = math.inf

    @property
    def hosts(self) -> bool:
        return self.host == self.seat

    def seat_of(self, neighbour: Neighbour) -> int | None:
        """The neighbour's seat, or None if it is not in this group."""
        if neighbour.id not in self._mates:
            return None
        return self._mates.index(neighbour.id)

    def link_to(self, seat: int) -> Neighbour | None:
        """The link to another seat, whatever group that node runs."""
        return self._mesh.find(self._mates[seat])

    def mate(self, seat: int) -> Neighbour | None:
        """The link to another seat, if that node has announced that it runs this group."""
        link = self.link_to(seat)
        if link is None or link.group is None:
            return None
        return link if link.group.group == self.id else None

    @property
    def links(self) -> list[Neighbour | None]:
        """The result of `mate` for each seat."""
        return [self.mate(seat) for seat in range(len(self.group))]

    @property
    def mates(self) -> dict[int, GroupState]:
        """The announced state of each other seat that is linked and runs this group."""
        return {seat: link.group for seat, link in enumerate(self.links) if link and link.group}

    def is_other_host(self, neighbour: Neighbour) -> bool:
        state = neighbour.group
        return state is not None and state.hosts and state.group != self.id

    def count_partners(self) -> int:
        """The number of other hosts to be linked to: at least one if there are other groups."""
        if not self._near:
            return 0
        living_groups = sum(any(map(self._lives, members)) for members in self._near)
        return max(1, living_groups)

    def share_lost(self) -> float:
        """The share of devices whose control variate is missing, for `Replica.fade`.

        A group that has stopped, or whose host has changed, counts as one absent device. Call it
        once a round.
        """
        hosts = self._training_hosts() if self.hosts else {}
        lost = sum(hosts.get(place) != host for place, host in self._trained.items())
        self._trained |= hosts
        if not lost:
            return 0
        devices = len(self.group) * (1 + len(self._near))
        return lost / devices

    def _training_hosts(self) -> dict[int, Id]:
        """The linked hosts that train, by the place of their group in `_near`."""
        hosts = {}
        for place, members in enumerate(self._near):
            for link in map(self._mesh.find, members):
                if link and link.group and link.group.hosts and link.group.trains:
                    hosts[place] = link.id
        return hosts

    def review(self, *, waits: bool) -> None:
        """Find the host, and ask for the links that are missing."""
        if self.group:
            self.host = self._find_host(waits=waits)
        if self.host is None or self.host >= self.seat or waits:
            wanted = [mate for seat, mate in enumerate(self._mates) if seat != self.seat]
        else:
            wanted = [self._mates[self.host]]
        if self.hosts:
            wanted += [self._likely_host(members) for members in self._near]
        relayed = self._mates if self.hosts else ()
        # A seed can replace the other hosts, and relay to members that are out of reach.
        self._peers.want(wanted, relayed, seed=len(wanted) > 1)

    def _find_host(self, *, waits: bool) -> int | None:
        """The seat that hosts now, or None while that is open."""
        mates = self.mates
        now_s = trio.current_time()
        resend_s = self._context.config.resend_s
        is_needed = self.host is None or self.host >= self.seat or waits
        has_all_links = len(mates) + 1 == len(self.group)
        if is_needed and has_all_links:
            self._able_s = min(self._able_s, now_s)
        else:
            self._able_s = math.inf
        # Each change of the host sends the whole model, so earlier seats get time to offer first.
        self.reaches_all = now_s - self._able_s >= self.seat * resend_s

        # Seats that reach all others rank first, and among equals the earlier one does.
        own_rank = (not self.reaches_all, self.seat)
        ranks = sorted((not state.reaches_all, seat) for seat, state in mates.items())
        better_seats = [rank[1] for rank in ranks if rank < own_rank]
        if better_seats:
            self._second_s = now_s
            return next((seat for seat in better_seats if mates[seat].hosts), None)
        has_waited = now_s - self._second_s >= TAKEOVER * resend_s
        if self.reaches_all or self.seat == 0 or has_waited:
            return self.seat
        return None

    def _likely_host(self, members: list[Id]) -> Id:
        """The member of another group to dial."""
        return next(filter(self._may_host, members), members[0])

    def _may_host(self, member: Id) -> bool:
        link = self._mesh.find(member)
        state = None if link is None else link.group
        has_declined = state is not None and state.trains and not state.hosts
        return self._lives(member) and not has_declined

    def _lives(self, member: Id) -> bool:
        if self._mesh.find(member) is not None:
            return True
        entry = self._peers.overlay.members.get(member)
        if entry is None or entry.obituary is not None:
            return False
        return not self._peers.book.is_gone(entry.record.instance)


def _ids(group: Group) -> list[Id]:
    return [id_of(key) for key in keys_of(group)]
