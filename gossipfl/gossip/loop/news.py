"""Notices the new rows and members from which a model that has learnt can learn more."""

import math
from collections.abc import Sequence
from typing import Final

import trio

from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.training import LocalTraining
from gossipfl.protocol.membership.records import Id
from gossipfl.runtime.progress import Progress

# Rows are news once they have grown by this share. So a steady stream is news ever more seldom.
GROWTH: Final = 0.2
# Neighbours that return are news at most once in this time, since a bad link does that often.
RETURNS_S: Final = 3600.0
# The most members that are stored for the next start. It is the usual size of their table.
STORED_MAX: Final = 1024

# The present rows, the rows and samples of the latest news, and each member's id and serial number.
Known = tuple[int, int, int, Sequence[tuple[Id, int]]]


class News:
    """Compares the rows and members of one job with those at its latest news."""

    def __init__(self, progress: Progress, peers: Peers, training: LocalTraining) -> None:
        self._progress = progress
        self._members = peers.overlay.members
        self._mesh = peers.mesh
        self._training = training
        self._seen = training.inputs.seen or 0
        self._samples = training.learner.samples
        self._serials: dict[Id, int] = {}
        self._recalled: dict[Id, int] = {}  # known before the start, and not met since
        self._edition = -1
        self._dead: set[str] = set()  # instances
        self._returned_s = -math.inf

    def snapshot(self) -> Known:
        members = list((self._serials | self._recalled).items())
        present = self._training.inputs.seen or 0
        return present, self._seen, self._samples, members[:STORED_MAX]

    def restore(self, known: Known) -> None:
        """What the node knew before its start is no news, but deleted rows are."""
        present, seen, samples, members = known
        if self._seen < present:
            self._progress.announce("rows were corrected")
        self._seen = min(seen, self._seen)
        self._samples = min(samples, self._samples)
        self._recalled = dict(members)

    def take(self) -> str:
        """What has happened since the last call, as a clause, or ""."""
        announced = self._progress.announced
        self._progress.announced = ""
        rows = self._take_rows()
        members = self._take_members()
        return announced or rows or members

    def _take_rows(self) -> str:
        """Samples count beside all rows, because few of those may have labels."""
        seen = self._training.inputs.seen or 0
        samples = self._training.learner.samples
        if seen <= (1 + GROWTH) * self._seen and samples <= (1 + GROWTH) * self._samples:
            return ""
        self._seen = seen
        self._samples = max(samples, self._samples)
        return "there are new rows"

    def _take_members(self) -> str:
        if self._members.edition == self._edition:
            return ""
        self._edition = self._members.edition
        if self._members.is_full:  # it is a changing sample of a large cluster
            return ""
        has_joined = self._take_joined()
        has_returned = self._take_returned()
        if has_joined:
            return "a member has joined"
        if has_returned and trio.current_time() - self._returned_s >= RETURNS_S:
            self._returned_s = trio.current_time()
            return "a member has returned"
        return ""

    def _take_joined(self) -> bool:
        """A node stores only some records. So after a start, it meets old members for hours.

        Those were admitted before others that it knows. They count only as neighbours or in crowds.
        """
        known = self._serials | self._recalled
        self._serials = {each.record.id: each.record.certificate.serial for each in self._members}
        for member in self._recalled.keys() & self._serials.keys():
            del self._recalled[member]
        unknown = self._serials.keys() - known.keys()
        if not unknown:
            return False
        if len(unknown) > GROWTH * len(known) or any(map(self._mesh.find, unknown)):
            return True
        return max(self._serials.values()) > max(known.values())

    def _take_returned(self) -> bool:
        """Whether a neighbour has run on while it counted as dead, as behind a partition.

        A member that has started again decides for itself whether it is quick. If it brings
        something new, the other nodes notice that in their losses or in its summaries.
        """
        dead = self._dead
        self._dead = {each.record.instance for each in self._members if each.obituary is not None}
        revived = dead - self._dead
        return any(neighbour.hello.instance in revived for neighbour in self._mesh)
