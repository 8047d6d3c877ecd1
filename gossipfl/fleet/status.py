"""The status of a node: the schema of `gossipfl status --json`.

A new field needs a default, because a command also reads the nodes of the last release. A node
imports this module only when it is asked for its status.
"""

from attrs import Factory, field, frozen

from gossipfl.common.conditions.language import Pause
from gossipfl.common.json_records import INLINE, OMIT_NONE
from gossipfl.common.listing import first_names
from gossipfl.fleet.groups import GroupStatus
from gossipfl.fleet.succession import Succession
from gossipfl.fleet.view import AddressView, Alarm, EndedAlarm, SensorView, Silence
from gossipfl.learning.quality import Basis, is_useless
from gossipfl.learning.verdicts import Gain, Growth
from gossipfl.tasks.live.predictions import Fault, Prediction
from gossipfl.transports.base import Traffic


@frozen
class PaceStatus:
    """The present mean seconds between rounds, and a clause that says why."""

    interval_s: float
    reason: str


@frozen(kw_only=True)
class QuickLayerStatus:
    """changed_share: of the stored rows, from 0 to 1.  mean_change: of their values, if any."""

    changed_share: float
    mean_change: float | None
    note: str


@frozen(kw_only=True)
class JobStatus:
    """How far the model of one task has come. `Progress` explains most fields."""

    manifest: str
    model: str
    state: str
    rounds: int
    exchanges: int
    readings: int | None
    accuracy: float | None
    error: float | None
    validation_loss: float | None
    validation_rows: int | None = None
    rows_left_out: int = 0
    rows_limited: int = 0
    basis: Basis = "validation"
    growth: Growth | None = None
    constant_loss: float | None = None
    beats_largest_class: bool = False
    metrics: dict[str, float] = field(factory=dict)  # of an app; they never go to peers
    metric_rows: dict[str, int] = field(factory=dict)  # on which each was measured
    metrics_left_out: list[str] = field(factory=list)
    group: GroupStatus | None = None
    untaught: bool = False
    is_held: bool = False  # by a question to the owner, or by broken labels
    unknown_classes: dict[str, int] = Factory(dict)
    trouble: str | None = None
    gain: Gain | None = None
    quick_layer: QuickLayerStatus | None = None  # only if it changes many answers
    learns_alone: bool = False  # a local model answers, and the job has no shared one
    own_model_bytes: int | None = None  # of its weights, if exports have that model
    has_tables: bool = False  # whether exports have more than weights and scales
    description: str = ""  # `model` in plain words
    learns: str = ""  # its targets and its task

    def describe_left_out(self) -> str:
        """Which of an app's metrics are not shown and why, or ""."""
        remedy = "return finite numbers or short lists of them, and write other results to a file"
        names = first_names(self.metrics_left_out, 5) if self.metrics_left_out else ""
        return names and f"metrics that are left out: {names}; {remedy}"

    @property
    def is_useless(self) -> bool:
        has_high_loss = is_useless(self.validation_loss, self.constant_loss, self.rounds)
        return has_high_loss and not self.beats_largest_class


@frozen(kw_only=True)
class TaskStatus:
    """begins_s: Unix time from which a waiting job has enough rows, if they come without gaps.

    neighbours: the number of those that run this task.
    """

    name: str
    job: JobStatus = field(metadata=INLINE)
    begins_s: float | None
    neighbours: int


@frozen(kw_only=True)
class SourceStatus:
    view: AddressView = field(metadata=INLINE)
    readings: int


@frozen(kw_only=True)
class RecordingStatus:
    """row_s, model_row_s: seconds between rows.  first_s, last_s: Unix times of rows."""

    folder: str
    rows: int
    row_s: float
    model_row_s: float | None
    first_s: float | None
    last_s: float | None
    machine: str | None


@frozen(kw_only=True)
class LiveStatus:
    """A machine that is read from addresses.  limits: rule -> the sensor that it watches, or ""."""

    sources: list[SourceStatus]
    sensors: list[SensorView]
    recording: RecordingStatus
    limits: dict[str, str]
    successions: list[Succession] = Factory(list)


@frozen(kw_only=True)
class MachineStatus:
    """untaught_alarms, early_alarms: rules that wait for a word, and for a trained model.

    title: the name for people. It differs where an only machine has run under its device's name.
    rules: what each alarm rule watches: "reading", "prediction" or a taught "fault".
    limit_units: the unit of each limit that was written without one, if it is known.
    """

    name: str
    title: str = ""
    fault: Fault | None
    untaught_alarms: list[str]
    early_alarms: list[str]
    rules: dict[str, list[str]] = Factory(dict)
    limit_units: dict[str, str] = Factory(dict)
    ended_alarms: tuple[EndedAlarm, ...] = ()
    readings: int | None
    live: LiveStatus | None = field(metadata=INLINE)


@frozen
class Problem:
    problem: str
    advice: str


@frozen
class Entry[T]:
    """machine: only if the device has several.  row_s: Unix time of a prediction's row."""

    value: T = field(metadata=INLINE)
    machine: str | None = field(default=None, metadata=OMIT_NONE)
    row_s: float | None = field(default=None, metadata=OMIT_NONE)


@frozen(kw_only=True)
class MachinesStatus:
    """The lists of all machines together, so that programs for one machine miss no alarm.

    live: that of the only machine. Several machines have their own.
    """

    predictions: list[Entry[Prediction]] = Factory(list)
    alarms: list[Entry[Alarm]] = Factory(list)
    silences: list[Entry[Silence]] = Factory(list)
    problems: list[Entry[Problem]] = Factory(list)
    files_refused: list[str]
    drift: float | None
    drift_feature: str | None
    label_drift: float | None
    machines: list[MachineStatus] = Factory(list)
    words: list[str] = Factory(list)
    live: LiveStatus | None = field(metadata=INLINE)


@frozen(kw_only=True)
class StageStatus:
    """It passes with `quorum` reports, and fails with `alarm` reports that say "worse"."""

    quorum: int
    alarm: int
    reports: int
    worse: list[str]
    median_change: float | None
    passed: bool
    effect: str = ""


@frozen(kw_only=True)
class ReleaseStatus:
    """withdraws, adopted: numbers of releases.  slice: the stage of this node, from 1."""

    number: int
    phase: str
    withdraws: int | None
    adopted: int | None
    slice: int | None
    used: bool
    bytes: int
    fetched_bytes: int
    judge_s: float
    stages: list[StageStatus]


@frozen(kw_only=True)
class CourseStatus:
    """partners: the devices with which this one shares noise.  revoked: how many of them are."""

    number: int
    state: str
    problem: str | None
    members: int | None
    partners: int
    revoked: int
    betrayed_epsilon: float | None


@frozen(kw_only=True)
class BatchStatus:
    """The training rows of a task that learns each batch of new rows.

    used_rows: those whose budget is spent.  learning_rows: those of the present steps.
    per: with "day", the numbers are public counts of days.  missing_days: until the next batch.
    until: what the waiting rows wait for, as words that follow "until".
    skipped_rows: those that count as used only because their log has changed since the last batch.
    blank_rows: those of all these that teach nothing, such as repeated lessons.
    paused_rows: the waiting ones whose batch has begun, in a group that makes no steps now.
    first_day: the date, with `per` "day", before which further rows have no budget.
    earlier_rows: the used ones that count as spent on a former device, or in a lost ledger.
    repeated_lessons: with `per` "day", those that are left out because they can repeat others.
    """

    task: str
    used_rows: int
    learning_rows: int
    waiting_rows: int
    until: str
    skipped_rows: int = 0
    blank_rows: int = 0
    per: str = "row"
    missing_days: int | None = None
    earlier_rows: int = 0
    paused_rows: int = 0
    first_day: str | None = None
    repeated_lessons: int = 0

    def describe(self) -> str:
        learning = f", {self.learning_rows:,} are being learnt" if self.learning_rows else ""
        waiting = f"{self.waiting_rows:,} new ones" if self.waiting_rows else "new ones"
        if self.paused_rows:
            waiting = f"{self.paused_rows:,} in an unfinished batch"
        used = f"{self.used_rows:,} {self.per}s are used up"
        text = f"{used}{learning}; {waiting} wait until {self.until}"
        if self.first_day:
            text += f"; further rows from before {self.first_day} teach only this device"
        if self.earlier_rows:
            text += (
                f"; {self.earlier_rows:,} have no budget, because a replaced device or an earlier "
                "run may have spent it: see --unused-rows"
            )
        if self.blank_rows:
            text += (
                f"; {self.blank_rows:,} count as blank, because they repeat others and have no "
                "budget, or have no usable label"
            )
        if self.repeated_lessons:
            text += f"; {self.repeated_lessons:,} lessons have no budget, as they may be duplicates"
        if self.skipped_rows:
            text += (
                f"; {self.skipped_rows:,} were skipped, because they may be old rows that were "
                "edited: add dates to the log, or only append to it"
            )
        return text


@frozen(kw_only=True)
class PrivacyStatus:
    """What the device has spent of the limit that its cluster promises.

    steps, planned_steps: of all tasks together.  epsilon: of the row that has spent most.
    waits: whether the next step of a task needs a day of rows that have a budget.
    """

    steps: int
    planned_steps: int
    epsilon: float
    promised_epsilon: float
    tasks: int = 1
    machines: int = 1
    waits: bool = False
    batches: list[BatchStatus] = Factory(list)

    def spending(self) -> str:
        """A clause such as "epsilon 6 of 8 spent on each row"."""
        machines = f" of its {self.machines} machines" if self.machines > 1 else ""
        tasks = f", by all {self.tasks} tasks together" if self.tasks > 1 else ""
        unit = self.batches[0].per if self.batches else "row"
        spent = f"epsilon {self.epsilon:.2g} of {self.promised_epsilon:g} spent on each {unit}"
        return spent + machines + tasks


@frozen(kw_only=True)
class DefinitionStatus:
    """next: what has to happen before the device has a model, or ""."""

    number: int
    next: str


@frozen(kw_only=True)
class NeighbourStatus:
    """granted: the share of its changes that this node applies."""

    name: str
    serial: int | None = None
    address: str
    dialled: bool
    central: bool
    exchanges: int
    cipher: str
    granted: float
    silent_s: float


@frozen(kw_only=True)
class BudgetStatus:
    """Bytes of --bytes-per-day.

    sent: in the last 24 hours, with headers.  needed: the least limit for learning with others.
    """

    limit: int
    sent: int
    needed: int


@frozen
class EngineStatus:
    """name: "Numba" or "NumPy".  vector_bits: of the machine code; None if the node runs none."""

    name: str
    vector_bits: int | None

    def describe(self) -> str:
        if self.vector_bits is None:
            return f"{self.name}, without compiled kernels"
        return f"{self.name} kernels with {self.vector_bits}-bit vectors"


@frozen
class NoRoomStatus:
    """Entries that a node has dropped since its start. Most never reach it.

    kind: "summaries" or "input statistics".  devices: the number of their owners.
    adding: how many of them have something that the kept ones lack.
    """

    task: str
    kind: str
    devices: int
    adding: int


@frozen(kw_only=True)
class DroppedStatus:
    """What a full store or recording has dropped, also in earlier runs.

    machine: empty for the only one.  kind: "lessons", "results" for times, or "recording".
    target: empty for a recording.
    until_s: Unix time at which the newest dropped one was given.
    classes: the number of each, for the most frequent. Empty if only age has decided.
    note: all of this as a sentence.
    """

    target: str
    machine: str
    kind: str
    count: int
    kept: int
    until_s: float
    classes: dict[str, int]
    note: str


@frozen(kw_only=True)
class HistoryStatus:
    """What running means would gain a task.  share: the part of the error that they remove."""

    task: str
    share: float
    note: str


@frozen(kw_only=True)
class NodeStatus:
    """Counts, aggregates and predictions. Of readings, only the newest ones of addresses.

    job: the first one. `tasks` has all that have a model.
    joining: what the device waits for, until --join has admitted it.
    buttons: how to get the commands by MQTT, if the node has a broker and refuses them.
    best_error, errors: root mean squared error of the best model, and of each predicted value.
    best_rows: number of validation rows that have chosen the best model.
    recognised: for each class, the rows with a correct prediction, and all of them. Among new
        rows, the first number is weighted as the accuracy is.
    lateness, exchange: see `Durations.statistics`.  members: counts of "living" and "dead" ones.
    """

    version: str
    name: str
    roles: list[str]
    address: str
    cluster: str
    definition: DefinitionStatus | None = None
    joining: str | None = None
    buttons: str | None = None
    uptime_s: float
    watched: MachinesStatus = field(metadata=INLINE)
    job: JobStatus = field(metadata=INLINE)
    mode: str
    private: list[str]
    privacy: PrivacyStatus | None = None
    course: CourseStatus | None = None
    history: list[HistoryStatus] = Factory(list)
    samples: int
    loss: float | None
    best_validation_loss: float | None
    best_round: int | None
    best_error: float | None = None
    best_rows: int | None = None
    recognised: dict[str, tuple[int, int]] = Factory(dict)
    errors: dict[str, float] = Factory(dict)
    learning_rate: float | None = None
    slowed: bool = False
    pause: Pause | None = None
    pace: PaceStatus | None = None
    residual: float
    links_seeded: int
    traffic: Traffic = field(metadata=INLINE)
    budget: BudgetStatus | None = None
    memory_bytes: int
    engine: EngineStatus | None = None
    lateness: dict[str, float]
    exchange: dict[str, float]
    events: dict[str, int]
    release: ReleaseStatus | None
    settings_release: ReleaseStatus | None
    members: dict[str, int]
    members_out_of_reach: int = 0
    no_room: list[NoRoomStatus] = Factory(list)
    dropped: list[DroppedStatus] = Factory(list)
    neighbours: list[NeighbourStatus]
    tasks: list[TaskStatus] = Factory(list)
