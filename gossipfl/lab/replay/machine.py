"""Gives the rows of one log to the predictor of a node, as `jobs/predictions.py` does."""

import math
from collections.abc import Iterator, Sequence
from copy import copy
from itertools import pairwise
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.time_units import HOUR_S
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.sampling.reservoir import Reservoir
from gossipfl.errors import DataError
from gossipfl.lab.replay.findings import PAUSE, MachineFindings, ReplayedEvent, Unjudged
from gossipfl.lab.replay.log import GrowingLog
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.online import phase
from gossipfl.tasks.anomaly_detection.online.events import Event
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.anomaly_detection.online.phase import Phase
from gossipfl.tasks.anomaly_detection.online.predictor import AnomalyPredictor
from gossipfl.tasks.anomaly_detection.online.together import discounted
from gossipfl.tasks.live.deviations import NoiseFilter
from gossipfl.tasks.live.predictor import Effects
from gossipfl.tasks.teaching.stretches import runs_of

# The model trains on a sample of this number of each machine's rows. The detectors get all rows.
TRAINED_MAX: Final = 10_000
# The first rows and those beside held-out ones make no example, so a log needs some more.
LEARNING_TAKES: Final = (
    f"over {phase.RARE_ROWS} rows and at least a week, or over {phase.ROWS:,} and at least a day"
)
HISTORY: Final = "the history that the node starts with (--history-days)"
LEARNING: Final = f"still learning, which takes {LEARNING_TAKES}"


@frozen(eq=False)
class Outlook:
    """The Unix times and the scores of coming rows.  restless: `Together.own` after them."""

    times: Float64Array
    scores: Scores
    restless: Float32Array

    def excused(self, others: Sequence[Outlook]) -> list[float]:
        """Unix time of the first anomaly in each hour that most other machines have, too."""
        lowered = discounted(self.times, self.scores, [other.restless for other in others])
        times = self.times[lowered.score < self.scores.score]
        _, firsts = np.unique(times // HOUR_S, return_index=True)
        return [*map(float, times[firsts])]


class ReplayedMachine:
    """trained: a sample of its examples without anomalies, for the model."""

    def __init__(self, name: str, log: GrowingLog, predictor: AnomalyPredictor, seed: int) -> None:
        self.name = name
        self.log = log
        self.trained = Reservoir(TRAINED_MAX, np.random.default_rng(seed))
        self._predictor = predictor
        defaults = NodeConfig()
        self._readings = Readings(defaults.validation, defaults.rows_max, str(seed).encode())
        self._events: dict[Event, None] = {}  # a node forgets them after a month
        self._ready_s = math.inf
        self._roles = ""

    @property
    def is_learning(self) -> bool:
        """Whether it waits for the end of its learning phase, or for the help of siblings."""
        return self._predictor.condition.phase in (Phase.LEARNING, Phase.AWAITING)

    @property
    def next_s(self) -> float:
        """Unix time of its start, or of the next row. Infinite after the last one."""
        log = self.log
        if not log.count:
            return log.start_s
        return float(log.times[log.count]) if log.count < len(log.times) else math.inf

    def foresee(self, until_s: float) -> Outlook | None:
        """The rows before a Unix time by the present thresholds. This changes no event."""
        condition = self._predictor.condition
        arrival = self.log.examples_before(until_s)
        if arrival is None:
            return None
        examples = arrival.dataset
        scores = condition.profiles.score(
            Forecasts(examples.features, examples.targets.astype(np.float32))
        )
        if scores is None:
            return None
        times = self.log.times_of(arrival)
        together = copy(condition.judge.together)
        together.add(times, scores, ())
        return Outlook(times, scores, together.own)

    def receive(self, until_s: float) -> bool:
        """Let the rows before a Unix time arrive. Returns whether there are any."""
        log = self.log
        if until_s < log.start_s or log.rows_before(until_s) == log.count:
            return False
        if (arrival := log.examples_before(until_s)) is not None:
            self._readings.add(arrival, self.name)
            sound = np.flatnonzero(~self._are_anomalous(arrival.dataset))
            if len(sound):
                self.trained.add(arrival.dataset.take(sound))
        log.count = log.rows_before(until_s)
        return True

    def _are_anomalous(self, examples: Dataset) -> Mask:
        assert self._predictor.find_excluded is not None
        return self._predictor.find_excluded(examples)

    def judge(self, model: TrainedModel, rounds: int) -> None:
        """Look at the rows that have arrived. Raises DataError."""
        predictor = self._predictor
        now_s = float(self.log.times[self.log.count - 1])
        if predictor.wants_rows(self._readings.seen):
            predictor.study(self._readings, now_s - float(self.log.times[0]), rounds)
        predictor.look(model, rounds, now_s)
        if predictor.newest is None:  # it has kept the error to itself, so raise it again
            self.log.history(model.row_scale, 0)
        if not self.is_learning:
            self._ready_s = min(self._ready_s, max(now_s, self.log.start_s))
        for name, fields in predictor.effects.events:
            if name == "anomaly.roles":
                self._roles = fields["roles"]
        predictor.effects = Effects()
        self._collect(predictor.condition.events.known)

    def _collect(self, known: list[Event]) -> None:
        """Events also leave `known` when an earlier one recurs and takes them in."""
        oldest_s = known[0].since_s if known else math.inf
        forgotten = (event for event in self._events if event.since_s < oldest_s)
        self._events = dict.fromkeys([*forgotten, *known])

    def findings(self, model: TrainedModel) -> MachineFindings:
        """After the last row. Raises DataError if the machine has judged none."""
        log = self.log
        if self._ready_s >= log.times[-1]:
            raise DataError(
                f"{self.name}: the log ends before a node has learnt what is normal, which takes "
                f"{LEARNING_TAKES}; give a longer one"
            )
        noise = NoiseFilter(model.manifest.schema, model.scale)
        columns = self._predictor.condition.columns
        events = [
            ReplayedEvent(
                since_s=event.since_s,
                level=event.score,
                columns=tuple(columns[place] for place in event.main_columns()),
                episode=noise.apply(self._predictor.episode_of(event)),
            )
            for event in sorted(self._events, key=lambda event: event.since_s)
            if event.until_s is None or event.until_s >= self._ready_s
        ]
        judged = np.unique(log.times[log.rows_before(self._ready_s) :])
        notes = tuple(filter(None, (self._roles, *self._predictor.notes())))
        unjudged = tuple(self._unjudged(judged))
        return MachineFindings(
            self.name, judged, tuple(events), notes, log.curves(), unjudged, log.zone
        )

    def _unjudged(self, judged: Float64Array) -> Iterator[Unjudged]:
        log = self.log
        started = log.rows_before(log.start_s)
        ready = log.rows_before(self._ready_s)
        for first, end, reason in ((0, started, HISTORY), (started, ready, LEARNING)):
            if first < end:
                yield Unjudged(float(log.times[first]), float(log.times[end - 1]), reason)
        for (_, since_s), (until_s, _) in pairwise(runs_of(judged)):
            yield Unjudged(since_s, until_s, PAUSE)
