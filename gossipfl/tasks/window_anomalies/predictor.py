"""Learns what is normal on this device, and reports the events in its windows.

A node stores up to 600 normal windows as features, and measures the profile again when its rounds
have grown by a quarter. In between it scores with the model of that measurement, so that training
never moves a level. An accepted event adds up to three modes, and leaves the others as they are.
"""

import math
from contextlib import suppress
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TaskState, TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask, pack_floats, unpack_floats
from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.store.recent import Recent
from gossipfl.errors import ConfigError
from gossipfl.tasks.live.entities import whole
from gossipfl.tasks.live.predictions import Episode, Prediction
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.rows import RowPredictor
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.window_anomalies.events import Event, Events, describe_accepted
from gossipfl.tasks.window_anomalies.findings import spectrum
from gossipfl.tasks.window_anomalies.fitting import evenly
from gossipfl.tasks.window_anomalies.profile import Scorer
from gossipfl.tasks.window_anomalies.scorers import AnyScorer, explain_score, fit_scorer
from gossipfl.tasks.window_anomalies.subjects import subject_of

# Name under which the store keeps `Normal` and the events.
KEPT: Final = "anomalies"
# Windows that complete the learning phase, and that are kept. Wide signals keep fewer.
WINDOWS = 600
# Judging begins before that if the node starts with FEW windows in files, or if the source pauses
# for PAUSE_S after as many, as between clips.
FEW = 20
PAUSE_S = 15.0
# Rounds after which a new node has the model of its cluster.
ROUNDS: Final = 10
# The profile is measured again when rounds or windows have grown by this factor.
GROWTH: Final = 1.25
# Of a table without dates, at most this many new windows are judged in one look.
UNDATED_MAX: Final = 64


class Normal:
    """The normal windows of a device and its events. The profile follows from them and a model.

    windows: f32[n, f], none until judging begins.  seen: number from which they were drawn.
    """

    def __init__(self, inputs: int, stored: Any, events: Events | None = None) -> None:
        self.windows: Float32Array = np.empty((0, inputs), np.float32)
        self.seen, self.events = 0, events or Events()
        with suppress(ValueError, TypeError):  # nothing yet, or of another release
            seen, packed, encoded = stored
            windows = unpack_floats(packed).reshape(-1, inputs)
            self.events.restore(encoded, inputs)
            self.seen, self.windows = int(seen), windows

    def encode(self) -> tuple[Any, ...]:
        return self.seen, pack_floats(self.windows.ravel()), self.events.encode()

    def scorer(self, model: TrainedModel) -> AnyScorer | None:
        """None until judging begins."""
        if not len(self.windows):
            return None
        accepted = [np.array(x.windows) for x in self.events.known if x.is_accepted and x.windows]
        return fit_scorer(model, self.windows, accepted=accepted)


class WindowPredictor(RowPredictor):
    """The class of a window is whether it is part of an event. Unusual ones are not trained on.

    Windows are scored with the model of the last measurement, so that thresholds always fit it.
    """

    takes_late_rows = False

    def __init__(self, setup: Setup, targets: Targets) -> None:
        super().__init__(setup, targets)
        self._subject = subject_of(self._schema)
        events = self._subject.new_events()
        self._normal = Normal(self._schema.inputs, setup.kept.get(KEPT), events)
        self._scorer: AnyScorer | None = None
        self._measured = 0
        self._is_stale = True  # rounds of the scorer's model
        self._grown_s = math.nan
        self._seen = 0
        # The numbers of all windows and of those for training that are normal without a test.
        self._trusted: tuple[int, int] | None = None
        self._learnt = 0.0
        # The newest window that was judged, its rows if they have no dates, and the files then.
        self._last: Float32Array = np.full(self._schema.inputs, np.nan, np.float32)
        self._last_rows = b""
        self._last_stamps = self._read
        self._end = "", -math.inf  # the newest file, and the Unix time of its last window
        self._now_s = math.inf
        self._faulty = self.faulty  # with which the day was predicted
        self.find_excluded = self._find_unusual
        # The scorer and the number of windows with which each event was measured, and the result.
        self._departures: dict[Event, tuple[AnyScorer, int, Float32Array]] = {}

    def _find_unusual(self, rows: Dataset) -> Mask:
        scorer = self._scorer
        return scorer.scores(rows.features).levels >= 1 if scorer else np.zeros(len(rows), np.bool_)

    def resume(self, model: TrainedModel) -> None:
        self._scorer = self._normal.scorer(model)
        self._measure_events()

    def note_rows(self, readings: Readings, now_s: float, *, is_paused: bool = False) -> None:
        """Later windows are judged, however long the model takes for its first rounds."""
        seen = readings.seen
        if seen != self._seen or not self._grown_s <= now_s:
            self._seen, self._grown_s = seen, now_s
        is_paused |= now_s - self._grown_s >= PAUSE_S
        trained = seen - readings.seen_held_back
        if not self._trusted and seen >= (FEW if is_paused else WINDOWS) and trained >= FEW // 2:
            self._trusted = seen, trained

    def wants_rows(self, seen: int) -> bool:
        known = self._normal.seen
        if not known:
            return self._trusted is not None
        return known < WINDOWS and seen >= min(WINDOWS, GROWTH * known)

    def study(self, readings: Readings, span_s: float | None, rounds: int) -> None:
        """Take the normal windows. After the learning phase they stay, so that wear shows."""
        normal = self._normal
        rows = readings.train
        if rows is None or rounds < ROUNDS:
            return
        seen = readings.seen
        count = len(rows)
        if not normal.seen and self._trusted:
            # The rows are in the order of their arrival. Of very many, they are a sample.
            count = count * self._trusted[1] // (seen - readings.seen_held_back)
            seen = self._trusted[0]
            count = max(count, min(FEW // 2, len(rows)))
        room = self._subject.kept_bytes_max
        rows = rows.take(evenly(count, min(WINDOWS, room // rows.features[0].nbytes)))
        windows = rows.features[~self._find_unusual(rows)]
        # After a restart, a stream has lost its first windows.
        if len(windows) >= max(FEW // 2, len(normal.windows)):
            if not normal.seen:
                self.effects.emit("anomaly.ready", rows=seen)
            normal.windows, self._is_stale = windows, True
        if len(normal.windows):
            normal.seen = seen
            self._keep()

    def look(self, model: TrainedModel, rounds: int, now_s: float) -> None:
        self._learnt = min(1.0, (self._normal.seen or min(self._seen, WINDOWS - 1)) / WINDOWS)
        is_changed = self._is_stale or self._faulty != self.faulty
        if self._is_stale or rounds >= GROWTH * self._measured:
            own = attrs.evolve(model, parameters=model.parameters.copy())
            self._scorer = self._normal.scorer(own)
            self._measured = rounds
            self.effects.renews_rows |= self._is_stale
        self._is_stale = False
        self._faulty = self.faulty
        self._now_s = now_s
        # The codes follow from the events, so more rounds are no reason to read the day again.
        self._read_new(model, 1, now_s, whole_day=is_changed)
        self._measure_events()

    def _measure_events(self) -> None:
        """An event that has lost its windows keeps its departure until the node stops."""
        known = self._normal.events.known
        scorer = self._scorer
        found = {event: self._departures[event] for event in known if event in self._departures}
        for event in known:
            if scorer and event.windows and found.get(event, ())[:2] != (scorer, event.count):
                found[event] = scorer, event.count, scorer.departure(np.array(event.windows))
        self._departures = found

    def _read_rows(self, name: str, model: TrainedModel) -> Recent:
        """Also notices a clock that was set back. Only the newest file can show that."""
        recent = super()._read_rows(name, model)
        events = self._normal.events
        if recent.times is not None and name == [*self._read][-1]:
            end_s = float(recent.times[-1])
            (known, known_s) = self._end
            self._end = name, end_s
            # After a restart, a folder can need some looks to reach its former end.
            is_ahead = events.newest_s > min(self._now_s, end_s + 3600)
            if end_s < events.newest_s and (is_ahead or (name == known and end_s < known_s)):
                events.set_back(end_s)
        return recent

    def _read_codes(
        self, recent: Recent, new: NDArray[np.int64], times: Float64Array, model: TrainedModel
    ) -> tuple[Float64Array, Float64Array]:
        codes = np.full((len(new), 1), np.nan if self._scorer is None else 0.0)
        if self._scorer is not None:
            self._judge(self._scorer, *self._unjudged(recent, new, times))
            events = [(x.since_s, x.until_s or math.inf) for x in self._open_events()]
            if recent.times is not None:  # `times` end now, but the logger's clock can be ahead
                times = recent.times[new]
            faults = *self.faulty.labelled, (self.faulty.since_s, math.inf)
            for since_s, until_s in (*events, *faults):
                codes[(since_s <= times) & (times <= until_s)] = 1
        return codes, np.ones_like(codes)

    def _unjudged(
        self, recent: Recent, new: NDArray[np.int64], times: Float64Array
    ) -> tuple[Float32Array, Float64Array]:
        """The windows that no look has had, and their Unix times."""
        if recent.times is not None:
            # `times` end now, so a window from the future has another one in each look.
            is_new = recent.times[new] > self._normal.events.newest_s
            return recent.values[new[is_new]], recent.times[new[is_new]]
        windows = self._undated(recent)
        return windows, np.full(len(windows), times[-1])

    def _undated(self, recent: Recent) -> Float32Array:
        """The windows after the one that was judged last, which is found by its content."""
        places = np.arange(len(recent.values))[-UNDATED_MAX:]
        windows = recent.values[places]
        ends = recent.rows[places] + 1
        known = np.flatnonzero(np.isclose(windows, self._last, atol=1e-4).all(1))
        first = known.max(initial=-1) + 1
        if first == len(windows):
            # A file that has changed has a new window, even if its signal is frozen.
            first -= self._read != self._last_stamps
        if numbers := [x.values for x in recent.table.columns if x.kind == "numbers"]:
            # Windows end with the table, so each look can cut the same rows otherwise.
            rows = np.stack(numbers, 1, dtype=np.float32)
            length = self._schema.windowing.length
            at = rows.tobytes().rfind(self._last_rows)
            if self._last_rows and at >= 0 and not known.size:
                first = np.searchsorted(ends, at // rows[0].nbytes + 2 * length)
            if first < len(windows):
                self._last_rows = rows[: ends[-1]][-length:].tobytes()
        return windows[first:]

    def _judge(self, scorer: AnyScorer, windows: Float32Array, times: Float64Array) -> None:
        scores = scorer.scores(windows)
        changed = dict[Event, None]()
        rows = zip(
            windows, *(x.tolist() for x in (times, scores.modes, scores.levels)), strict=True
        )
        for features, time_s, mode, level in rows:
            found = explain_score(scorer, features, mode) if level >= 1 else None
            if event := self._normal.events.add(time_s, level, found, features):
                changed[event] = None
            self._last = features
            self._last_stamps = self._read
        for event in changed:
            until_s = whole(event.until_s)
            level = round(event.level, 2)
            self.effects.emit("anomaly.seen", **self._about(event), until_s=until_s, level=level)
        if changed:
            self._keep()

    def describe(self, now_s: float) -> tuple[Prediction, ...]:
        (found,) = super().describe(now_s)
        found = attrs.evolve(found, share=None, learnt=self._learnt)
        scorer = self._scorer
        if scorer is None:
            return (found,)
        scores = scorer.scores(self._example)
        event = self._normal.events.present
        mode = int(scores.modes[0])
        finding = event.finding if event else None
        found = attrs.evolve(found, level=float(scores.levels[0]))
        if isinstance(scorer, Scorer):
            bands = spectrum(scorer.profile, self._schema, self._example[0], mode, finding)
            found = attrs.evolve(found, bands=bands)
        if event is not None:
            column = self._subject.describe(event.finding)
            found = attrs.evolve(found, column=column, since_s=min(event.since_s, now_s))
        return (found,)

    def episodes(self) -> tuple[Episode, ...]:
        return tuple(map(self._episode, self._open_events()))

    def departures(self) -> tuple[tuple[Episode, Float32Array], ...]:
        found = self._departures
        return tuple((self._episode(x), found[x][2]) for x in self._open_events() if x in found)

    def _episode(self, event: Event) -> Episode:
        column = self._subject.describe(event.finding)
        return Episode(since_s=event.since_s, until_s=event.until_s, column=column)

    def _open_events(self) -> list[Event]:
        return [each for each in self._normal.events.known if not each.is_accepted]

    def accept(self, from_s: float | None, until_s: float = math.inf) -> str:
        """Raises ConfigError if there is no event."""
        events = [each for each in self._open_events() if each.overlaps(from_s or 0.0, until_s)]
        events = events[-1:] if from_s is None else events
        if not events:
            raise ConfigError("nothing was unusual, so there is nothing to accept as normal")
        events = [x for x in events if not any(x.overlaps(*each) for each in self.faulty.labelled)]
        if not events:
            raise ConfigError(
                "this event is labelled as a fault: `gossipfl label --list` shows the label, which "
                "you can withdraw"
            )
        for event in events:
            self._normal.events.accept(event)
            self.effects.emit("anomaly.accepted", **self._about(event))
        self._is_stale = True
        self._keep()
        return describe_accepted(events)

    def take_back(self, from_s: float, until_s: float) -> None:
        for event in self._normal.events.known:
            if event.is_accepted and event.overlaps(from_s, until_s):
                event.is_accepted = False
                self._is_stale = True
        self._keep()

    def state(self, rounds: int) -> TaskState | None:
        return self._scorer.profile if self._scorer else None

    def _about(self, event: Event) -> dict[str, Any]:
        return {"since_s": round(event.since_s), "columns": self._subject.describe(event.finding)}

    def _keep(self) -> None:
        self.effects.kept[KEPT] = self._normal.encode()
