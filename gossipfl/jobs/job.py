"""The parts of a job."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from attrs import evolve, field, frozen

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.machine_names import ONLY
from gossipfl.learning.learner import Learner
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store
from gossipfl.sources.source import Source
from gossipfl.sources.training_rows import TrainingRows
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.registry import live_task

if TYPE_CHECKING:
    from gossipfl.protocol.coordinator.coordinator import Coordinator
    from gossipfl.sources.live.recorder import Recorder


@frozen(eq=False)
class Job:
    """A node has sources and rows, an app a learner, a seed a coordinator, and a viewer nothing.

    The keys of the mappings are the names of machines, or `ONLY` for a single one.

    agreement: what all members of the cluster have in common.
    rows: those of each source that are kept for training. Empty until they have been read.
    learner: brings its own rows. A microcontroller at a gateway is one, too.
    recorders: make the rows of addresses. The device runs them, and they outlive the job.
    machines: the keys, also while there is no source.
    """

    agreement: Agreement
    sources: Mapping[str, Source] = field(factory=dict)
    rows: Mapping[str, TrainingRows] = field(factory=dict)
    learner: Learner | None = None
    coordinator: "Coordinator | None" = None
    recorders: Mapping[str, "Recorder"] = field(factory=dict)
    machines: tuple[str, ...] = field()
    task: LiveTask = field()

    @machines.default
    def _find_machines(self) -> tuple[str, ...]:
        return tuple(self.sources or self.recorders or (ONLY,))

    @task.default
    def _find_task(self) -> LiveTask:
        return live_task(self.manifest)

    @property
    def manifest(self) -> Manifest | None:
        """The agreement with schema and layers. None if the model is of another framework."""
        return self.agreement if isinstance(self.agreement, Manifest) else None

    @property
    def source(self) -> Source | None:
        """That of the first machine."""
        return next(iter(self.sources.values()), None)

    @property
    def recorder(self) -> "Recorder | None":
        """That of the first machine."""
        return next(iter(self.recorders.values()), None)

    @property
    def privacy(self) -> PrivacyRecords | None:
        """The records of private steps, as they were when it was opened. See `JobContext`."""
        return next((each.privacy for each in self.rows.values()), None)

    def of_machine(self, name: str) -> Job:
        """This job with the source, rows and recorder of one machine."""
        every = {"sources": self.sources, "rows": self.rows, "recorders": self.recorders}
        own: dict[str, Any] = {
            key: {name: each[name]} if each else {} for key, each in every.items()
        }
        return evolve(self, machines=(name,), **own)

    @property
    def has_model(self) -> bool:
        """False while the cluster has no definition that this device can use."""
        return not isinstance(self.agreement, Draft)

    @property
    def is_viewer(self) -> bool:
        """Whether the device only watches the cluster."""
        has_rows = self.sources or self.rows
        return not has_rows and self.learner is None and self.coordinator is None


@frozen(eq=False)
class FurtherJob:
    """task: its name in the definition.  saved: what the store held when it was opened."""

    task: str
    job: Job
    store: Store
    saved: Saved
