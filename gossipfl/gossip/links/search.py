"""Helps a node that has no neighbour: it searches again and reports the likely cause."""

from collections.abc import Callable, Sequence
from math import inf
from typing import Final

import trio

from gossipfl.common.trickle import Trickle
from gossipfl.gossip.links.peers import Peers
from gossipfl.protocol.security.revocations import REJOIN
from gossipfl.runtime.context import Context

# The first report comes after SILENT_S; each pause after that is twice as long.
SILENT_S = 15.0
SILENT_MAX_S = 3600.0
# Maximum time between the first attempts, also with long probe intervals.
SEARCH_MAX_S: Final = 60.0
# The pause between attempts doubles when the node has been alone for this number of pauses.
PAUSES_TO_DOUBLE: Final = 16
# Number of failed dials that one report names.
FAULTS_MAX: Final = 3


class Search:
    """Runs beside the connector, which dials the addresses that are found."""

    def __init__(self, context: Context, peers: Peers, is_alone: Callable[[], bool]) -> None:
        """is_alone: whether this device is known to be the only member, which needs no advice."""
        self._mesh = peers.mesh
        self._book = peers.book
        self._discovery = context.environment.discovery
        self._observer = context.observer
        self._is_alone = is_alone
        self._limit = context.daily_limit
        self._credentials = context.credentials
        self._every_s = min(context.config.membership.probe_interval_s, SEARCH_MAX_S)
        self._silence = Trickle(SILENT_S, SILENT_MAX_S)
        self._report_s = 0.0
        self._reported = ""

    async def run(self) -> None:
        """Run until cancelled."""
        self._report_s = trio.current_time() + SILENT_S
        while True:
            if not len(self._mesh):
                await self._retry_until_linked()
                continue
            await self._mesh.lost.wait()
            self._reported = ""
            remaining = len(self._mesh)
            await trio.sleep(self._every_s)
            is_replaced = len(self._mesh) > remaining or self._mesh.missing <= 0
            if self._discovery is not None and not is_replaced:
                self._discovery.renew()
            if not len(self._mesh):
                self._retry()

    async def _retry_until_linked(self) -> None:
        pause = Trickle(self._every_s, SILENT_MAX_S)
        since_s = trio.current_time()
        while True:
            with trio.move_on_after(pause.pause_s):
                while not len(self._mesh):
                    await self._mesh.changed.wait()
                return
            self._retry()
            if trio.current_time() - since_s >= PAUSES_TO_DOUBLE * pause.pause_s:
                pause.double()

    def _retry(self) -> None:
        """Have known peers dialled again, and report the cause when that is due."""
        now_s = trio.current_time()
        self._book.retry(now_s)
        if now_s < self._report_s or self._is_alone():
            return
        # A device that knows no peer can be the only member, so one report is enough.
        advice = self.advice()
        knows_peers = bool(self._book.faults()) or self._book.due_s() < inf
        if advice != self._reported or knows_peers:
            self._observer.emit("discovery.quiet", advice=advice)
        self._reported = advice
        self._silence.double()
        self._report_s = now_s + self._silence.pause_s

    def advice(self) -> str:
        """The cause that was found, and the remedy."""
        if self._credentials.is_revoked:
            return f"the cluster has excluded this device; {REJOIN}"
        faults = self._book.faults()
        if faults:
            return f"peers are known, but none can be linked to: {_listed(faults)}"
        if self._limit is not None and self._limit.budget.link_wait_s(dialled=True):
            return "this node saves bytes for its next link: raise --bytes-per-day to wait less"
        if self._book.due_s() < inf:
            return "peers are known, and this node dials them again"
        if self._discovery is None:
            return "no peer is known: --no-mdns looks for none, so name one with --peer HOST:PORT"
        explanation = self._discovery.explain() or "start another node of this cluster"
        return f"no peer found: {explanation}; `gossipfl doctor` checks"


def _listed(faults: Sequence[str]) -> str:
    parts = list(faults[:FAULTS_MAX])
    if len(faults) > FAULTS_MAX:
        parts.append(f"and {len(faults) - FAULTS_MAX} more")
    return "; ".join(parts)
