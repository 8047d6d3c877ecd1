"""The optional parts of a node. `runtime/parts.py` has the rules by which they are built.

part        built at the start with                 or else by
teaching    a page or Home Assistant, stored        a neighbour's words, `gossipfl label`,
            labels or words, anomaly detection      a viewer, `gossipfl disclose`
vitals      a page or Home Assistant                a viewer
viewing                                             a viewer
disclosing                                          `gossipfl disclose` or `audit`
status                                              `gossipfl status`
calls                                               a program that asks or teaches

Each job builds its releases in the same way, in `jobs/rollouts/releases.py`. Alarms follow from
the settings alone: see `JobContext.has_alarms`.
"""

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.errors import GossipFLError
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.session import Handle
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.protocol.wire.messages import Refusal
from gossipfl.runtime.parts import Part, PartUnavailable, ServicePart
from gossipfl.runtime.state.home import LABEL_FILES, WORDS_FILE
from gossipfl.runtime.status_socket import Answer, Query

if TYPE_CHECKING:
    from gossipfl.fleet.status import NodeStatus
    from gossipfl.jobs.calls.service import Calls
    from gossipfl.monitoring.disclosing import Disclosing
    from gossipfl.monitoring.teaching.service import Teaching
    from gossipfl.monitoring.viewing import Viewing
    from gossipfl.monitoring.vitals_report import VitalsReport

LABEL_QUERIES: Final = ("labels", "label", "failure", "correct", "withdraw", "rename")


class Parts:
    """Takes the messages and queries of each part, and builds it for the first one."""

    def __init__(
        self, context: JobContext, peers: Peers, jobs: Sequence[RunningJob], machines: Machines
    ) -> None:
        self._context = context
        self._peers = peers
        self._jobs = jobs
        self._machines = machines
        self._started_s = time.monotonic()
        self._built_s = trio.current_time()
        self.teaching = ServicePart(context, "labels", self._load_teaching)
        self.vitals = Part(context, "vitals", self._load_vitals)
        self.viewing = Part(context, "viewers", self._load_viewing)
        self.disclosing = Part(context, "disclosures", self._load_disclosing)
        self.status = Part(context, "the status", self._load_status)
        self.calls = ServicePart(context, "calls", self._load_calls)
        if context.is_shown:
            self.vitals.get()
        if context.is_shown or self._expects_labels():
            self.teaching.get()

    def queries(self) -> dict[str, Query]:
        """Those of labels, disclosures and calls."""
        return {
            **self.teaching.queries(LABEL_QUERIES, lambda teaching: teaching.queries()),
            **self.disclosing.queries(("outflow", "disclose"), _disclosure_queries),
            **self.calls.queries(["call"], lambda calls: calls.queries()),
        }

    async def call(self, name: str, body: object, origin: str = "") -> object:
        """See `Calls.call`."""
        try:
            calls = await self.calls.need()
        except PartUnavailable as error:
            return {"error": str(error), "field": None, "status": 503}
        return await calls.call(name, body, origin)

    async def serve_viewer(self, viewer: Neighbour, handle: Handle) -> None:
        """See `Viewing.serve`."""
        try:
            viewing = await self.viewing.need()
        except PartUnavailable:
            await viewer.send(Refusal("this node was updated, and needs a restart"))
        else:
            await viewing.serve(viewer, handle, trio.current_time() - self._built_s)

    def _expects_labels(self) -> bool:
        state = self._context.config.state
        is_stored = any((state / name).exists() for name in (*LABEL_FILES, WORDS_FILE))
        has_events = any(machine.can_accept for machine in self._machines.values())
        return is_stored or has_events or bool(self._context.protection.released)

    def _load_teaching(self) -> Callable[[], "Teaching"]:
        from gossipfl.monitoring.teaching.service import Teaching

        return partial(Teaching, self._context, self._machines, self._jobs)

    def _load_calls(self) -> Callable[[], "Calls"]:
        from gossipfl.jobs.calls.service import Calls

        return partial(Calls, self._jobs, lambda name: self._machines.find(name).name)

    def _load_vitals(self) -> Callable[[], "VitalsReport"]:
        from gossipfl.monitoring.vitals_report import VitalsReport

        first = self._jobs[0]
        return partial(
            VitalsReport, self._context, self._peers, first.model, first.releases, self._machines
        )

    def _load_viewing(self) -> Callable[[], "Viewing"]:
        from gossipfl.monitoring.viewed import Viewed
        from gossipfl.monitoring.viewing import Viewing

        self._load_teaching()

        def open_viewed() -> Viewed:
            return Viewed(self._context, self._machines, self.vitals.get(), self.teaching.get())

        def build() -> Viewing:
            read = self.vitals.get().read_for
            return Viewing(self._context, self._peers, read, open_viewed, self._jobs[0].offer)

        return build

    def _load_disclosing(self) -> Callable[[], "Disclosing"]:
        from gossipfl.monitoring.disclosing import Disclosing  # imports teaching, too

        return lambda: Disclosing(self._context, self.teaching.get())

    def _load_status(self) -> Callable[[], Callable[[], "NodeStatus"]]:
        from gossipfl.node.status_report import report_status

        report = partial(report_status, self._jobs, self._peers, self._machines, self._started_s)
        return lambda: report


def _disclosure_queries(disclosing: "Disclosing") -> dict[str, Query]:
    async def disclose(name: str = "", key: str | None = None) -> Answer:
        try:
            return {"done": await disclosing.change(str(name), key)}
        except GossipFLError as error:
            return {"error": str(error)}

    return {"outflow": disclosing.describe, "disclose": disclose}
