"""The training state of a node for its status report."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Literal

import trio
from attrs import Factory, define

from gossipfl.common.arrays import Vector
from gossipfl.common.conditions.language import Pause
from gossipfl.learning.learner import NO_OFFSETS, Metric
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.quality import Basis
from gossipfl.learning.verdicts import Gain, Growth
from gossipfl.protocol.coordinator.fallback import Mode
from gossipfl.protocol.membership.twins import REMEMBERED_S
from gossipfl.runtime.flags import Flag

if TYPE_CHECKING:  # they would bring the cleaning of rows into the gossip engine
    from gossipfl.answers.history_trial import HistoryGain
    from gossipfl.fleet.groups import GroupStatus
    from gossipfl.fleet.states import State
    from gossipfl.fleet.view import Silence
    from gossipfl.learning.answers.table import Answers

# "awaited": it sends nothing, but may only sleep.
ChipState = Literal["present", "awaited", "silent"]


@define
class Progress:
    """Written by the services that train, and read by the status report.

    state: "following" means that no row has a target, so the node learns from the others.
        "waiting" means that there is no row yet, and "recording" that there is no model.
    errors: root mean squared error of each predicted value.
    naive_error: that of "the same as now", if a microcontroller has measured it.
    validation_rows: number of the rows behind accuracy and errors, or None before the first
        evaluation.  basis: which rows these are.
    growth: set while the error is clearly larger than before.
    answers: those to the newest rows, with the targets. Only the device's own page gets them.
    hits: for each class, the rows with a correct prediction, and all of them.
    temperature: corrects the probabilities of the model, see learning/calibration.py.
    offsets: adapt the model to this device, see learning/trainer/offsets.py.
    own: the model with which this device answers, if it is not the shared one with the offsets.
    has_local_rows: whether the quality is measured on rows of a local definition.
    gain: what the cluster gains this device, or None until that is measured.
    history: what running means would gain it, if that is known.  tests_history: a test is due.
    constant_loss: the approximate validation loss of a model that always predicts the same. None
        if a model need not be better, as in clusters without labels.
    learning_rate: None if an application chooses it.
    slowed: the learning rate is below the cluster's, because training diverged.
    trouble: why the latest round could not train; None if it could.
    pause: why the node does not train now, and what ends that; None while it trains.
    needs_firmware: the microcontroller of this node was built for another model.
    chip_state: asks about that microcontroller, since its node keeps running without it.
    may_train: whether the conditions of `--train-when` apply.
    is_untaught: the node has no labels, and nor have its neighbours, so its model is untrained.
    release, settings_release: numbers of the adopted releases, or 0.
    drift, label_drift: distance of new rows from the first ones.
    rows_left_out, rows_limited: kept rows that accuracy and errors do not count as they are.
    silences: the rows or sensors that have stopped coming.
    source_problems: of the addresses, of their recording, and of limits without a sensor.
    limits: rule -> the sensor of an address that it watches, or "".
    refused_files: files that could not be read.
    is_data_lost: the file or folder cannot be read at all.
    oldest_row_s, newest_row_s: Unix time of the first and the newest row, or None if rows have no
        dates.
    is_corrected: whether the quick layer changes many answers of the model.
    is_asked: whether a program has called for this model.
    arrived_s: Unix time at which the newest rows were read while the node ran.
    news: set when new rows were read. The next round replaces it.
    announced: news that the rounds have not taken yet, as a clause.
    stirred: set and replaced when the next round may be due earlier.
    public_news, prompted: the same two for causes that show nothing of protected rows.
    is_between_rounds: a protected node learns locally. Nothing may be sent because of that.
    trials: the subjects of the releases that wait for a step of this node.
    interval_s, interval_reason: the present mean pause between rounds, or 0, and why it is so.
    spared_rounds: how many more rounds the usual interval would have had during long pauses.
    pace: factor by which a quiet node expects and sends signs of life less often.
    group: None without secure aggregation.
    awaits_group: the node can make no private step now, because its group makes none.
    twins: name of a member whose key two devices use, or "" for this one -> trio time of the
        latest sign of that.
    """

    loss: float = float("nan")
    validation_loss: float | None = None
    accuracy: float | None = None
    metrics: dict[str, Metric] = Factory(dict)
    metrics_left_out: tuple[str, ...] = ()
    error: float | None = None
    errors: tuple[float, ...] = ()
    naive_error: float | None = None
    validation_rows: int | None = None
    basis: Basis = "validation"
    growth: Growth | None = None
    answers: "Answers | None" = None
    hits: tuple[tuple[int, int], ...] = ()
    temperature: float = 1.0
    offsets: Vector = NO_OFFSETS
    own: OwnModel | None = None
    has_local_rows: bool = False
    gain: Gain | None = None
    machine_gains: dict[int, Gain] = Factory(dict)  # by place, if `gain` is their sum
    constant_loss: float | None = None
    state: Literal[
        "settling", "training", "following", "waiting", "resting", "coordinating", "recording"
    ] = "settling"
    mode: Mode = Mode.GOSSIP
    learning_rate: float | None = None
    slowed: bool = False
    needs_firmware: bool = False
    chip_state: Callable[[], ChipState] | None = None
    trouble: str | None = None
    pause: Pause | None = None
    may_train: bool = True
    is_untaught: bool = False
    history: "HistoryGain | None" = None
    tests_history: bool = False
    release: int = 0
    settings_release: int = 0
    drift: float | None = None
    drift_feature: str | None = None
    label_drift: float | None = None
    rows_left_out: int = 0
    rows_limited: int = 0
    silences: tuple["Silence", ...] = ()
    source_problems: tuple["State", ...] = ()
    limits: dict[str, str] = Factory(dict)
    refused_files: list[str] = Factory(list)
    is_data_lost: bool = False
    oldest_row_s: float | None = None
    newest_row_s: float | None = None
    arrived_s: float | None = None
    is_corrected: bool = False
    is_asked: bool = False
    news: trio.Event = Factory(trio.Event)
    announced: str = ""
    stirred: Flag = Factory(Flag)
    public_news: str = ""
    prompted: Flag = Factory(Flag)
    is_between_rounds: bool = False
    trials: set[str] = Factory(set)
    interval_s: float = 0.0
    interval_reason: str = ""
    spared_rounds: float = 0.0
    pace: float = 1.0
    group: "GroupStatus | None" = None
    awaits_group: bool = False
    twins: dict[str, float] = Factory(dict)

    def announce(self, news: str) -> None:
        """There is more to learn, so rounds become quick.  news: a clause for the status."""
        self.announced = news
        self.stir()

    def announce_public(self, news: str) -> None:
        """The same for news that wakes protected nodes too."""
        self.announced = self.public_news = news
        self.prompt()

    def prompt(self) -> None:
        """Like `stir`, for a public cause."""
        self.prompted.set()
        self.prompted = Flag()
        self.stir()

    def stir(self) -> None:
        self.stirred.set()
        self.stirred = Flag()

    def note_pace(self, interval_s: float, reason: str) -> None:
        self.interval_s = interval_s
        self.interval_reason = reason

    def is_chip(self, state: ChipState) -> bool:
        """Whether this node has a microcontroller in this state."""
        return self.chip_state is not None and self.chip_state() == state

    def present_twins(self) -> list[str]:
        """The keys of `twins` with a recent sign."""
        return [
            name
            for name, seen_s in self.twins.items()
            if trio.current_time() - seen_s < REMEMBERED_S
        ]
