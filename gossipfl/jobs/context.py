"""The context of one job, and of each of its machines."""

import re
import shlex
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

import trio
from attrs import Factory, evolve, field, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.cluster.protection import Protection
from gossipfl.common.arrays import Float64Array
from gossipfl.common.machine_names import kept_prefix
from gossipfl.data.recipe import CATEGORIES_MAX, CLASS_ROWS_MIN
from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.join_wait import JoinWait
from gossipfl.jobs.concerns import Concerns
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.job import FurtherJob, Job
from gossipfl.runtime.context import Context
from gossipfl.runtime.durations import SAMPLES_MAX, Durations
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.progress import Progress
from gossipfl.runtime.state.journal import Journal
from gossipfl.runtime.state.protections import Disclosures

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.outline import Outline
    from gossipfl.data.table import Table
    from gossipfl.protocol.groups.ranges import Series
    from gossipfl.protocol.security.certificates import Certificate
    from gossipfl.runtime.state.weights_file import WeightsFile

# Name under which the store keeps alarms and the messages about them.
ALARMS: Final = "alarms"
# Seconds after its newest lesson within which the cluster should have added a class.
ADDING_S: Final = 300.0

# No class with one of these characters fits into a printed --categories.
_UNLISTABLE: Final = re.compile(r"[,`\x00-\x1f]")


class Columns(Protocol):
    """The columns of all machines of a device, under the cluster's names."""

    async def outline(self, run_blocking: RunBlocking, *, anew: bool = False) -> "Outline": ...

    def read_table(self, machine: str) -> "Table | None":
        """The rows that are outlined, or None if they cannot be read. It blocks."""

    def read_lessons(self, machine: str) -> "tuple[Table, Outline] | None":
        """Those beside its rows. It blocks."""

    def marks(self) -> Mapping[str, tuple[str, float]]:
        """See `RangeSeat.state`. They are as old as the last outline."""

    def read_series(self) -> Mapping[str, Sequence["Series"]]:
        """The readings of the columns in `marks`. It blocks."""


class OwnTable(NamedTuple):
    """Rows of one machine, with all their texts, under the cluster's names.

    labels: the pairs of its `--labels`.  has_values: whether the target's numbers are no classes.
    """

    table: "Table"
    labels: tuple[tuple[str, str], ...]
    are_lessons: bool
    has_values: bool = False


class OwnData(Protocol):
    """The rows of all machines of a device, apart from any job. Its methods block."""

    def read_changes(self) -> object:
        """A value that changes with the rows and the lessons."""

    def read_tables(self) -> Sequence[OwnTable]:
        """The newest rows and lessons, as far as they can be read."""

    def results_path(self, machine: str, targets: Sequence[str]) -> Path:
        """The store from which `open_job` reads the results for times."""

    def read_times(self, machine: str, since_s: float, until_s: float) -> Sequence[Float64Array]:
        """The ascending Unix times of each file that can have rows of this stretch."""

    def open_job(self, manifest: Manifest, of_task: bytes | None) -> Job:
        """Read all of them once more. Raises GossipFLError.

        of_task: the id of a further job's manifest, or None beside the first job.
        """


@frozen(eq=False, kw_only=True)
class JobContext(Context):
    """The context of services that need a job's sources, machines or task.

    definitions: of the device.  further: its jobs after the first one that could be opened.
    joining: None unless the device waits for an admission.
    weights: the first ones of a large app.
    offer: describes the columns of this device for the operator, see `Offering.encoded` for its
        argument. It can be empty.
    open_columns: gives their readings, for the sums of a group.
    own_data: for a local learner. None without readings.
    lateness: delays of the event loop.
    bulk: held while a thread works on many rows. Several at once would add up their memory.
    privacy: the one ledger that all jobs write. None unless the cluster promises privacy.
    concerns: those of all jobs and machines.
    """

    if TYPE_CHECKING:  # as a field, it would be set after the defaults that read it
        job: Job
    definitions: Definitions | None = None
    joining: JoinWait | None = None
    weights: "WeightsFile | None" = None
    offer: Callable[[Collection[str], bytes], Awaitable[bytes]] | None = None
    open_columns: Callable[[], Columns | None] = lambda: None
    own_data: OwnData | None = None
    lateness: Durations = Factory(lambda: Durations(SAMPLES_MAX))
    bulk: trio.Lock = Factory(trio.Lock)
    further: tuple[FurtherJob, ...] = ()
    privacy: PrivacyRecords | None = field()
    disclosures: Disclosures = field()
    concerns: Concerns = field()
    _of_machines: dict[str, JobContext] = field(init=False, factory=dict)

    @privacy.default
    def _find_privacy(self) -> PrivacyRecords | None:
        jobs = self.job, *(each.job for each in self.further)
        return next(filter(None, (each.privacy for each in jobs)), None)

    @disclosures.default
    def _open_disclosures(self) -> Disclosures:
        return Disclosures(self.config.state, self.observer, self.run_blocking)

    @concerns.default
    def _open_concerns(self) -> Concerns:
        return Concerns(self, [each.task for each in self.further])

    @property
    def has_cluster(self) -> bool:
        """False until the device's first admission. It has no links until then."""
        return self.joining is None or self.joining.has_cluster

    @property
    def column_problems(self) -> tuple[ColumnProblem, ...]:
        """Those of this machine. A device with several has none of its own."""
        return self.concerns.of(self.machine)

    @property
    def protection(self) -> Protection:
        """That of the cluster, with what this device's owner has released."""
        agreed = self.agreement.protection
        if not agreed.measures:
            return agreed
        return evolve(agreed, released=frozenset(self.disclosures.released))

    def of_further(self, further: FurtherJob) -> JobContext:
        """The context of a further job, with its name, store and `progress`. Its events name it.

        The byte allowance and the conditions for training stay those of the device.
        """
        observer = self.observer.for_task(further.task)
        saved = further.saved
        row_bytes = further.job.agreement.exchange_bytes
        return evolve(
            self,
            task=further.task,
            job=further.job,
            store=further.store,
            saved=saved,
            journal=Journal(further.store, saved.position, self.run_blocking, observer, row_bytes),
            environment=evolve(self.environment, observer=observer),
            progress=Progress(),
        )

    @property
    def manifests(self) -> tuple[Manifest, ...]:
        """Those of all tasks of the cluster, also if this device cannot run them."""
        if self.definitions is None:
            return () if self.job.manifest is None else (self.job.manifest,)
        return self.definitions.manifests()

    @property
    def begins_early(self) -> bool:
        """Whether the job is from a definition, which can come after a few rows."""
        return self.is_drafted or bool(self.task)

    @property
    def machines(self) -> tuple[str, ...]:
        """The names of the machines. A single one has the name of the device."""
        return self.job.machines if len(self.job.machines) > 1 else (self.name,)

    @property
    def title(self) -> str:
        """The machine's name for people. A single one is stored under that of its device."""
        given = self.config.machine_names
        return self.machine or (given[0] if len(given) == 1 else self.name)

    def of_machine(self, name: str) -> JobContext:
        """The context of services that look after one of `machines`. For a single one, this one.

        It has the machine's name, settings, rows and `progress`. Events and stored state name it.
        """
        if len(self.machines) == 1:
            return self
        if name not in self._of_machines:
            prefix = kept_prefix(name)
            self._of_machines[name] = evolve(
                self,
                machine=name,
                config=self.config.machines[name],
                job=self.job.of_machine(name),
                saved=self.saved.prefixed(prefix),
                journal=self.journal.prefixed(prefix),
                environment=evolve(self.environment, observer=self.observer.adding(machine=name)),
                progress=Progress(),
            )
        return self._of_machines[name]

    @property
    def unknown_classes(self) -> Mapping[str, int]:
        """Number of own rows with each class that the cluster does not know."""
        return sum((Counter(each.unknown) for each in self.job.rows.values()), Counter())

    @property
    def adds_novelties(self) -> bool:
        """Whether the cluster adds the new classes and readings of lessons by itself."""
        grows = self.definitions is not None and self.definitions.grows
        return grows and self.agreement.protection.is_plain("texts")

    @property
    def awaited_classes(self) -> set[str]:
        """The new classes that the owner is teaching on the page, unless they are overdue."""
        recent_s = self.environment.wall_clock() - ADDING_S
        return {
            name
            for each in self.job.sources.values()
            for name, taught_s in each.taught.typed_unknown.items()
            if self.adds_novelties and (each.unknown[name] < CLASS_ROWS_MIN or taught_s > recent_s)
        }

    @property
    def class_command(self) -> str:
        """The command that adds `unknown_classes`, or "" unless a protection hides their names."""
        manifest = self.job.manifest
        unknown = self.unknown_classes
        if not unknown or manifest is None or manifest.protection.is_plain("texts"):
            return ""
        classes = *manifest.schema.classes, *sorted(unknown)
        if len(classes) > CATEGORIES_MAX or any(map(_UNLISTABLE.search, classes)):
            return ""
        # A whole list would remove the classes that are added before the command runs.
        stated = f"{manifest.task_name}+={','.join(sorted(unknown))}"
        return f"gossipfl cluster define --categories {shlex.quote(stated)} --yes --now"

    @property
    def watched_paths(self) -> tuple[Path, ...]:
        """The file or folder of a machine's rows, for a `FileWatch`. Other sources are polled."""
        data = self.config.data
        source = self.job.source
        has_files = source is not None and source.has_rows_in_files
        if has_files and isinstance(data, Path) and self.environment.watches_files:
            return (data,)
        return ()

    @property
    def is_shown(self) -> bool:
        """Whether the node has a page, or entities in Home Assistant."""
        return self.config.page is not None or self.config.mqtt is not None

    @property
    def watches_silence(self) -> bool:
        """Whether the settings ask for an alarm when rows stop coming."""
        return self.job.source is not None and self.config.silence != "off"

    @property
    def has_alarms(self) -> bool:
        """Whether there are rows or alarms to watch, or the owner has removed one that lasted."""
        config = self.config
        # An NPZ file gets no new rows, so it cannot fall silent.
        can_grow = any(source.can_grow for source in self.job.sources.values())
        receivers = config.alarm_url, config.alarm_receiver, config.alarm_command, self.is_shown
        is_watched = bool(config.alarm) or (self.watches_silence and (can_grow or any(receivers)))
        is_live = self.job.recorder is not None
        return is_watched or is_live or self.saved.kept.get(ALARMS) is not None

    @property
    def shares_predictions(self) -> bool:
        """Whether viewers get predictions and alarms: operator and owner have to agree."""
        if self.job.has_model or self.definitions is None:
            is_offered = self.job.manifest is not None and self.job.manifest.show_predictions
        else:  # limits raise alarms without a model
            is_offered = self.definitions.shows_predictions
        is_allowed = self.agreement.protection.is_plain("predictions")
        return is_offered and is_allowed and not self.config.hide_predictions

    @property
    def alarm_audience(self) -> str:
        """Why viewers get alarms now, or "". They get past ones only for the same reason."""
        if self.protection.is_released("alarms"):
            return "disclosed"
        return "shared" if self.shares_predictions else ""

    def shows_predictions_to(self, reader: "Certificate") -> bool:
        """Whether this member gets predictions and alarms. The signed role decides."""
        return reader.is_viewer and self.shares_predictions
