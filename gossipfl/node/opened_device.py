"""Opens the state directory of a device: key, cluster, readings, job and database."""

from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.archive import FILE_MAX as ARCHIVE_MAX
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import Manifest, open_agreement
from gossipfl.common.files import read_bytes, read_present, write_private
from gossipfl.common.systems.forks import refuse_folder_of_parent
from gossipfl.common.systems.memory import return_large_blocks, return_medium_blocks
from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError, GossipFLError, StateError, Untrusted
from gossipfl.fleet.join_wait import JoinWait
from gossipfl.jobs.defined import DefinedJobs, FurtherJobs, OpenJob
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.job import Job
from gossipfl.jobs.opening import JobOpener, open_job, open_unread, open_without_model
from gossipfl.learning.models.sizes import PARAMETERS_ADVISED
from gossipfl.node.settings import read_own_topology
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, Admission, open_with
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.identity import DeviceKey, encode_public
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.clock import DeviceClock
from gossipfl.runtime.credentials import READMIT, DeviceCredentials
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.eventlog import EventLog
from gossipfl.runtime.kernels import (
    compile_extractor,
    compiling_events,
    report_kernels,
    warm_kernels,
)
from gossipfl.runtime.observer import Observer, Sink
from gossipfl.runtime.state.decisions import DOWNGRADE, record_decision
from gossipfl.runtime.state.definition import current_agreement, hand_over, newest_definition
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import (
    ADMISSION,
    FORMER,
    Joining,
    finish_move,
    move,
    noted_inviter,
    take_request,
)
from gossipfl.runtime.state.opening import open_store, report_store
from gossipfl.runtime.state.privacy_ledger import note_start, open_ledger
from gossipfl.runtime.state.protections import (
    check_protections,
    has_consent,
    how_to_consent,
    keep_promise,
    note_consent,
    note_protections,
    read_promise,
)
from gossipfl.runtime.state.reading import OtherCluster, refuse_unknown_format
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store
from gossipfl.runtime.state.unadmitted import (
    forget_draft,
    keep_draft,
    stored_draft,
)
from gossipfl.runtime.state.volatile import warn_if_volatile
from gossipfl.sources.lessons.calls.places import UNNAMED, has_early_stores
from gossipfl.sources.lessons.stored_lessons import check_stores
from gossipfl.sources.registry import NO_RECORDERS, open_recorders
from gossipfl.tasks.conflicts import check
from gossipfl.transports.tcp import refuse_used_port

if TYPE_CHECKING:
    from gossipfl.node.offering import Offering
    from gossipfl.runtime.state.weights_file import WeightsFile
    from gossipfl.sources.live.recorder import Recorder

FIRST = "To make one, give --data with --target COLUMN or --anomalies."
AWAITS_ADMISSION = "It gets the shared model from its cluster, once it is admitted."
FOLDERS = "If the folders in --data are the classes, the target is --target folder1."
INVITED = (
    "To join one, add --join INVITATION, which `gossipfl cluster invite{role}` prints on its first "
    "device. Without an invitation: on"
)


class OpenedDevice:
    """Opens and checks everything that can fail before the node contacts its first peer.

    job, store, saved: of the first task.  further: the other jobs, which need readings.
    weights: the first ones of a large app. While some are missing, the job has no model.
    is_pending: whether rows and kernels are still to be loaded. With addresses they come last, so
        that no reading is missed meanwhile.
    """

    job: Job
    recorders: Mapping[str, "Recorder"] = NO_RECORDERS
    is_pending = False
    weights: "WeightsFile | None" = None

    def __init__(
        self,
        config: NodeConfig,
        *sinks: Sink,
        run_blocking: RunBlocking,
        opener: JobOpener,
        may_move: bool,
        joining: JoinWait | None = None,
    ) -> None:
        """Raises ConfigError, DataError or StateError, with the remedy in one line.

        run_blocking: runs training and writes, off the event loop or on it.
        opener: opens the readings, the app, or a seed's coordinator.
        may_move: whether the device can join another cluster.
        joining: if it only runs until it has an admission. Then it changes no membership.
        """
        self.joining = joining
        self.has_cluster = joining is None or joining.has_cluster
        self.further: FurtherJobs | None = None
        self._has_readings = opener is open_job  # seeds and viewers read no sensors
        self.run_blocking = run_blocking
        self._opener = opener
        self._may_move = may_move
        self.config = config
        self.home = Home(config.state)
        self.log = EventLog(self.home.events, run_blocking)
        self.observer = Observer(self.log, *sinks)
        self.home.lock()
        try:
            refuse_folder_of_parent(self.home.path)
            refuse_unknown_format(self.home.database)
            self._open()
        except BaseException:
            self._give_up()
            raise

    def close(self) -> None:
        """Release a device that will not run."""
        self._close_stores()
        self._give_up()

    def take_weights(self, folder: Path) -> None:
        """Copy missing first weights from the operator's directory, if it has them. It blocks."""
        if self.weights is not None and self.weights.missing:
            with suppress(StateError):  # neighbours have them too
                self.weights.copy_from(folder)
            if not self.weights.missing:
                self.definitions.weights_arrived.set()

    def _close_stores(self) -> None:
        self.store.close()
        if self.further is not None:
            self.further.close()

    def _give_up(self) -> None:
        for recorder in self.recorders.values():
            recorder.close()
        self._release()

    def _release(self) -> None:
        if hasattr(self, "job"):
            for source in self.job.sources.values():
                source.close()
            self.job.task.close(self.job.learner)
        self.home.unlock()

    def _open(self) -> None:
        self.key = self._open_key()
        if self._may_move:  # the others belong to a gateway, which warns once for all
            warn_if_volatile(self.home.path, self.observer)
        finish_move(self.home)
        if self._has_readings:
            with suppress(StateError):  # a private job reports it
                note_start(self.home, has_unused_rows=self.config.unused_rows)
        # A ledger may only begin before the first database, and a later cluster can be private.
        if self._has_readings and not (self.home.path / FORMER).exists():
            with suppress(StateError):
                open_ledger(self.home)
        joining = None if self.joining else take_request(self.home, self.key)
        former = frozenset[str]()
        if joining is None:
            self._prepare(self._admission(), self.home.revocations, self._open_first)
        else:
            with suppress(Untrusted):  # of another version
                former = current_agreement(self.home, self._admission()).protection.promises
            self._join(joining)
        if self.has_cluster and has_consent(self.config, self.home, self.definitions.terms):
            record_decision(self.home, DOWNGRADE, self.definitions.terms)
        self._note_promise(self.observer, former)
        if isinstance(self.manifest, Draft):
            # A ledger may only begin before the database, and any definition can be private.
            with suppress(StateError):
                open_ledger(self.home)
        self._jobs = DefinedJobs(
            self.definitions, self._open_job, self._open_without_model, self.job
        )
        if self._has_readings:
            self.further = FurtherJobs(self.definitions, self.home, self._open_further)
        self._open_job_state(self.observer)

    def _note_promise(self, observer: Observer, former: frozenset[str] = frozenset()) -> None:
        """Store the protection of the newest definition.  former: see `note_protections`."""
        definitions = self.definitions
        definitions.update_promise()
        if definitions.promised is None or not self.has_cluster:
            return
        authority = self.credentials.authority
        stored = read_promise(self.home, authority) or definitions.joined.protection
        if definitions.promised != stored:
            keep_promise(self.home, authority, definitions.promised)
        note_protections(self.home, definitions.starting, observer, former)

    @cached_property
    def offering(self) -> "Offering | None":
        """Describes the device's columns. None without readings."""
        if self.config.data is None:
            return None
        from gossipfl.node.offering import Offering  # only the operator's requests need memory

        def warn(warning: str) -> None:
            self.observer.emit("data.warning", warning=warning)

        return Offering(
            self.config,
            self.recorders,
            targets=self._targets,
            schemas=self._schemas,
            taught=self.definitions.targets,
            warn=warn,
        )

    def _schemas(self) -> list[Schema]:
        return [each.schema for each in self.definitions.manifests()]

    def _targets(self) -> list[str]:
        """The columns whose classes the cluster predicts, or is about to."""
        manifests = self.definitions.manifests()
        if manifests:
            return [name for x in manifests if x.schema.classes for name in x.schema.target]
        draft = self.definitions.draft
        options = self.config.task_options or (draft.options if draft else {})
        return [*options.get("target", ())]

    def _open_job_state(self, observer: Observer) -> None:
        """Open the jobs of the newest definition, and their databases. It blocks."""
        self._note_promise(observer)
        self._assign_early()
        if not any(self.definitions.manifests()):  # a model checks its stores itself
            for warning in check_stores(self.home.path):
                observer.emit("data.warning", warning=warning)
        self.job = self._jobs.open(observer, self._open_first)
        unadmitted = stored_draft(self.home)
        if not self.has_cluster:
            assert self.definitions.draft is not None
            keep_draft(self.home, self.definitions.draft)
        self.store, self.saved = self._open_store(observer)
        if unadmitted is not None and unadmitted != self.definitions.draft:
            self._warn_of_unused(unadmitted, observer)
        if self.has_cluster and self.home.unadmitted.exists():
            forget_draft(self.home)
        has_models = self.job.has_model or bool(self.definitions.further)
        self.is_pending = has_models and bool(self.job.recorders)
        if not self.is_pending:
            self._complete(observer)

    def _assign_early(self) -> None:
        """Give the tasks what was taught before they were known."""
        if has_early_stores(self.home.path, self.config.machines):
            from gossipfl.node.joining.early_lessons import assign_early  # few devices need it

            assign_early(self.config, self.definitions)

    def _warn_of_unused(self, unadmitted: Draft, observer: Observer) -> None:
        from gossipfl.node.joining.early_lessons import warn_of_unused

        former = unadmitted.options.get("target", UNNAMED)
        taught = self.definitions.targets() + ([] if self.has_cluster else [UNNAMED])
        with suppress(StateError):
            warn_of_unused(self.config, former, taught, observer)

    def _complete(self, observer: Observer) -> None:
        """Open the further jobs, and load the kernels of all."""
        if self.job.has_model and not self.job.is_viewer:
            warm_for(self.manifest, observer, trains=bool(self.job.rows))
        if self.further is not None:
            self.further.open(observer)

    def _load_pending(self, observer: Observer) -> None:
        """Read the recording, and load the kernels. It blocks, and raises GossipFLError."""
        if not self.job.rows:
            self.job = self._jobs.open(observer)
        self._complete(observer)

    def _end_pending(self) -> None:
        """Open the database again, in which alarms have been stored meanwhile."""
        self.store.close()
        self.store, self.saved = self._open_store(self.observer)
        self.is_pending = False

    @property
    def manifest(self) -> Agreement:
        """The agreement of the job. It is the draft while the device has no model."""
        return self.job.agreement

    def _join(self, joining: Joining) -> None:
        """Move to another cluster, if this device can run there."""
        before = _cluster_of(self._admission())
        try:
            self._prepare(joining.admission, joining.revocations, self._open_job)
        except GossipFLError as error:
            raise ConfigError(
                f"this device stays in cluster {before}, because it cannot join the other one: "
                f"{error}. Without --join, it continues in {before}"
            ) from None
        note_consent(self.home, self.definitions.starting)
        move(self.home, joining.sealed, returns=joining.returns)
        self.definitions.newest = newest_definition(self.home, joining.admission)
        self.observer.emit(
            "cluster.changed",
            former=before,
            cluster=self.manifest.cluster,
            advice=f"to go back, start once with --join {self.home.path / FORMER / ADMISSION}",
        )

    def _prepare(self, admission: Admission, revocations: Path, open_: OpenJob) -> None:
        """Open everything that depends on the cluster, except for the stored state.

        revocations: the stored list of this cluster, if it exists.
        """
        agreement = open_agreement(admission)
        self.clock = DeviceClock(self.home.path / "clock", admission.certificate_of(self.key))
        self.clock.report(self.observer)
        self.credentials = self._credentials(admission, revocations)
        self.definitions = Definitions(
            agreement,
            admission.authority,
            newest_definition(self.home, admission),
            keep=partial(self.run_blocking, write_private, self.home.adopted_definition),
            observer=self.observer,
            how_to_consent=how_to_consent(self.config),
        )
        if self._has_readings:
            stored = read_promise(self.home, admission.authority)
            self.definitions.promised = stored or agreement.protection
            may_weaken = has_consent(self.config, self.home, self.definitions.terms)
            self.definitions.update_promise(may_weaken=may_weaken)
        agreement = self.definitions.starting
        if self._has_readings:
            if self.has_cluster:
                check_protections(self.config, self.home, agreement, self.definitions.terms)
            self._assign_early()
            schema = next((each.schema for each in self.definitions.manifests()), None)
            self.recorders = open_recorders(self.config, self._name, self.observer, schema)
            self._opener = partial(open_job, recorders=self.recorders)
        learns = self._has_readings or self.credentials.certificate.is_seed
        if learns and isinstance(agreement, ForeignManifest) and agreement.is_large:
            from gossipfl.jobs.apps.preparing import prepare_large

            self.weights = prepare_large(self.config, agreement, self.credentials, self.observer)
        if not self.has_cluster:
            self.definitions.waiting = AWAITS_ADMISSION
            self._opener = lambda config, draft, *_: open_without_model(
                config, draft, self.recorders
            )
        self.job = open_(agreement, self.observer)
        refuse_used_port(self.config.listen)

    def _open_first(self, agreement: Agreement, observer: Observer) -> Job:
        """The job with which the device can begin to listen."""
        unread = partial(open_unread, recorders=self.recorders) if self.recorders else None
        return self._open_job(agreement, observer, unread)

    def _open_without_model(self, draft: Agreement, observer: Observer) -> Job:
        """The settings were checked at the start, so a file that is missing now stops nothing."""
        if self._has_readings:
            return open_without_model(self.config, draft, self.recorders)
        return self._open_job(draft, observer)

    def _open_job(
        self, agreement: Agreement, observer: Observer, opener: JobOpener | None = None
    ) -> Job:
        if self.weights is not None and agreement.id == self.weights.manifest.id:
            if self.weights.missing:
                return self._open_without_model(self.definitions.without_model, observer)
            agreement = self.weights.manifest.reading(self.weights.read)
        compile_extractor(agreement, observer)
        arguments = self._budgeted(agreement), agreement, self.key.public, observer
        try:
            job = (opener or self._opener)(*arguments)
        except DataError:
            if not self._has_question(agreement):
                raise
            # It needs the cluster's statistics and model to propose an answer.
            job = open_job(*arguments, self.recorders, may_fail=True)
        self._check_role(job)
        # The operator can have dropped the task of a rule. Then `DeviceAlarms` reports that.
        if not (self.definitions.number and self.home.database.exists()):
            agreements = agreement, *self.definitions.manifests()
            check_alarms(self.config, *agreements, has_readings=not job.is_viewer)
        used = {
            "topology": self.config.topology,
            "limits": self.config.limits and self._has_readings,
        }
        check({*filter(used.get, used), *agreement.protection.features})
        read_own_topology(self.config.topology, self._name, agreement.seed)
        return job

    def _has_question(self, agreement: Agreement) -> bool:
        """Whether rows that do not suit the model may only be spelt differently. It blocks."""
        is_open = isinstance(agreement, Manifest) and agreement.protection.is_plain("texts")
        if not (is_open and self._has_readings and self.definitions.grows and self.offering):
            return False
        from gossipfl.node.additions.asking import has_question

        assert isinstance(agreement, Manifest)
        return has_question(self.offering, self.config, agreement)

    def _open_further(self, manifest: Manifest, observer: Observer, folder: Path) -> Job:
        config = self._budgeted(manifest)
        compile_extractor(manifest, observer)
        job = open_job(config, manifest, self.key.public, observer, self.recorders, folder)
        warm_kernels(manifest=manifest, tell=compiling_events(observer))
        return job

    @property
    def has_several(self) -> bool:
        """Whether the device has the rows of several tasks or machines."""
        return self._has_readings and (
            bool(self.definitions.further) or len(self.config.machines) > 1
        )

    def _budgeted(self, agreement: Agreement) -> NodeConfig:
        """Prepare the memory for a job. Returns the settings with its share of the rows."""
        if self.has_several:
            return_medium_blocks()
        elif agreement.parameters > PARAMETERS_ADVISED and isinstance(agreement, Manifest):
            # The arrays of an app would be mapped anew in each round, or even in each step.
            return_large_blocks()
        tasks = 1 + len(self.definitions.further)
        if tasks == 1:
            return self.config
        return evolve(self.config, rows_max=max(1, self.config.rows_max // tasks))

    @property
    def _name(self) -> str:
        return self.credentials.certificate.name

    def _check_role(self, job: Job) -> None:
        """What others take us for must be what we are."""
        certificate = self.credentials.certificate
        if certificate.only_watches and (self._has_readings or not job.is_viewer):
            raise ConfigError(
                f"{certificate.name} was admitted as a viewer, for `gossipfl watch`. A node needs "
                "another --state, and --join with the invitation of `gossipfl cluster invite`"
            )
        if (job.coordinator is not None) == certificate.is_seed:
            return
        if certificate.is_seed:
            from gossipfl.runtime.state.commands import start_command

            command = start_command(self.home.path, "seed")
            raise ConfigError(f"{certificate.name} was admitted as a seed: run {command}")
        raise ConfigError(
            f"{certificate.name} was admitted as no seed: the operator revokes it, and admits this "
            "device under another name with --role seed"
        )

    def _open_key(self) -> DeviceKey:
        if self.has_cluster:
            return self.home.device_key()
        from gossipfl.node.joining.provisional import provisional_key

        return provisional_key(self.home)

    def _admission(self) -> Admission:
        if not self.has_cluster:
            from gossipfl.node.joining.provisional import provisional_admission

            return provisional_admission(self.config, self.home, self.key)
        if not self.home.admission.exists():
            role = "" if self._has_readings else " --role seed"
            key = encode_public(self.key.public)
            ways = INVITED.format(role=role)
            if self._has_readings and self.config.environment is None:
                if isinstance(self.config.data, Path) and self.config.data.is_dir():
                    ways = f"{FOLDERS} {ways}"
                ways = f"{FIRST} {ways}"
            raise ConfigError(
                f"this device is in no cluster yet. {ways} the operator's computer, "
                f"run `gossipfl cluster admit NAME --public-key {key}{role}`. "
                "Copy the file NAME.join to this device, and start again with --join NAME.join"
            )
        return open_with(self.key, read_bytes(self.home.admission, JOIN_FILE_MAX))

    def _credentials(self, admission: Admission, revocations: Path) -> DeviceCredentials:
        """A member starts also if it is revoked or expired: for its alarms, and to be renewed."""
        if not self.has_cluster:
            return DeviceCredentials(
                self.key,
                admission,
                wall_clock=self.clock,
                stored_revocations=None,
                keep_revocations=_discard,
                keep_archive=_discard,
                may_be_refused=True,
            )
        # An invitation brings a new certificate, which only a wrong clock takes for expired.
        is_invited = noted_inviter(self.home, cluster_id_of(admission.authority)) is not None
        has_begun = is_invited or self.home.database.exists()
        is_member = revocations == self.home.revocations and has_begun
        stored_archive = b""
        with suppress(StateError):  # neighbours send it again
            stored_archive = read_present(self.home.archive, ARCHIVE_MAX)
        try:
            return DeviceCredentials(
                self.key,
                admission,
                wall_clock=self.clock,
                stored_revocations=read_present(revocations, SIGNED_MAX),
                keep_revocations=partial(self.run_blocking, write_private, self.home.revocations),
                keep_admission=partial(self.run_blocking, write_private, self.home.admission),
                stored_archive=stored_archive,
                keep_archive=partial(self.run_blocking, write_private, self.home.archive),
                may_be_refused=is_member and self._may_move,
            )
        except Untrusted as error:
            raise Untrusted(f"{error}: {READMIT}") from None

    def _open_store(self, observer: Observer) -> tuple[Store, Saved]:
        path = self.home.database
        owner = self._jobs.manifest_id
        is_large = self.definitions.joined.has_long_vector
        try:
            store, saved, aside = open_store(path, owner, is_large=is_large)
        except OtherCluster:
            if self.definitions.draft or self.definitions.number or self.home.unadmitted.exists():
                hand_over(self.home, owner)
            elif self._may_move:  # a move by release 0.2 changes only the admission
                move(self.home, read_bytes(self.home.admission, JOIN_FILE_MAX))
            else:
                raise
            store, saved, aside = open_store(path, owner, is_large=is_large)
        report_store(store, aside, observer, is_again=self.is_pending)
        return store, saved


def check_alarms(config: NodeConfig, *agreements: Agreement, has_readings: bool = True) -> None:
    """Raises ConfigError if an alarm refers to nothing in this cluster, or cannot be reported."""
    times = {config.alarm_repeat_interval, config.alarm_group_wait}
    has_policy = config.alarm_quiet_hours or times != {"off"}
    has_outlets = config.alarm_url or config.alarm_receiver or config.alarm_command
    if config.alarm or has_outlets or has_policy or config.silence != "auto":
        from gossipfl.monitoring.alarms.rules import open_rules

        open_rules(config, *agreements, has_readings=has_readings)


async def _discard(_: bytes) -> None:
    """Nothing of a provisional admission is stored."""


def _cluster_of(admission: Admission) -> str:
    try:
        return open_agreement(admission).cluster
    except Untrusted:  # of another version
        return "unknown"


def warm_for(manifest: Agreement, observer: Observer, *, trains: bool) -> None:
    """`warm_kernels`, with events."""
    observer.emit("kernels.warming")
    warm_kernels(trains=trains, manifest=manifest, tell=compiling_events(observer))
    report_kernels(observer)
