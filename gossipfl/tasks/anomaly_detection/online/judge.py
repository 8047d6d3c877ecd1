"""Scores a machine's new rows with its profiles, and joins the anomalous ones to events."""

import math
from copy import deepcopy
from functools import partial
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float64Array
from gossipfl.data.format import FileFormat
from gossipfl.data.store.recent import Recent
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.forecasts import forecast_errors
from gossipfl.tasks.anomaly_detection.detectors.frozen import Repeats
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import (
    Scorer,
    context_rows,
    count_width,
    counted,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.online import changes
from gossipfl.tasks.anomaly_detection.online.description import Newest
from gossipfl.tasks.anomaly_detection.online.events import (
    Event,
    Events,
)
from gossipfl.tasks.anomaly_detection.online.phase import (
    ANY_GUIDED,
    ANY_LEARNING,
    ANY_YOUNG,
)
from gossipfl.tasks.anomaly_detection.online.profiles import Profiles
from gossipfl.tasks.anomaly_detection.online.stored import Stored
from gossipfl.tasks.anomaly_detection.online.stretch import LASTS, NewRows, ScoredStretch
from gossipfl.tasks.anomaly_detection.online.together import Together, discounted
from gossipfl.tasks.anomaly_detection.readings import Measured, lasts
from gossipfl.tasks.anomaly_detection.siblings.tally import Tally

# Rows of the history that are judged at a time, to save memory.
HISTORY_ROWS: Final = 2048


class Judge:
    """news: events that have begun or ended, and have not been reported.

    newest: what it has found in the last row.  together: the hours in which machines were restless.
    """

    def __init__(self, stored: Stored, profiles: Profiles, events: Events, tally: Tally) -> None:
        self._stored = stored
        self._schema = stored.upkeep.schema
        self._profiles = profiles
        self._events = events
        self._tally = tally
        self._repeats = RunningRepeats()
        self.together = Together()
        self.news: list[Event] = []
        self.newest = Newest()

    def read(
        self,
        model: UsableModel,
        recent: Recent,
        new: NDArray[np.int64],
        times: Float64Array,
        given: FileFormat,
    ) -> Float64Array:
        """f64[n, 1]: for each new row 1 if it is an anomaly, 0 if not, and NaN if that is unknown.

        new: places of their examples, successive ones.  times: Unix time of each.
        given: the format of the file.
        """
        profile = self._profiles.calibrated
        if profile is None or not isinstance(recent.observed, Measured):
            return self._read_early(model, recent, new)
        upkeep = self._stored.upkeep
        events = self._events
        first = max(0, int(new[0]) - self._profiles.context_rows)
        part = slice(first, int(new[-1]) + 1)
        has_readings = profile.readings is not None
        measured = recent.observed.take(part)
        dates = None
        newest = enumerate(measured.lanes[-1].tolist())
        events.readings = {at: each for at, each in newest if not math.isnan(each)}
        if recent.times is not None and has_readings:
            dates = recent.times[part]
            window = self._schema.windowing.length
            measured = changes.without_frozen(measured, dates, events, self._stored.faulty, window)
        theirs = [each.restless for each in self._stored.others if each.restless is not None]
        # A young machine reports only what is gross, and that is no weather.
        excusing = [] if upkeep.phase in ANY_YOUNG else theirs

        def lowered(scores: Scores) -> Scores:
            if dates is None or profile.readings is None:
                return scores
            scores = upkeep.guidance.excused(scores, measured.lanes, profile.readings)
            return discounted(dates, scores, excusing)

        found = ScoredStretch(
            model,
            profile,
            NewRows(recent, part, measured, new - first, times, given),
            self._repeats.before(profile, recent, first),
            lowered,
        )
        if recent.times is not None:
            self._repeats.keep(float(recent.times[new[-1]]), found.counter)
        if dates is not None:
            self.together.add(dates, found.scores, theirs)
        if has_readings and not first and events.present is not None:
            found.is_anomaly[:SPAN] = True  # the first rows of a new file cannot show its end
        if math.isinf(events.newest_s):  # what was before the first look is no news
            events.newest_s = float(times[-1])
        offsets, suspects = found.newest_offsets()
        self.newest = Newest(
            score=float(found.scores.score[-1]),
            rows=found.before(int(new[-1]) - first).copy(),
            offsets=offsets,
            suspects=suspects,
        )
        judged_s = events.newest_s
        self.news += events.add(
            found.telling(),
            found.explain,
            partial(found.trace, upkeep.normal.rows),
            lambda: math.inf if dates is None else self._profiles.due_s,
        )
        is_blind = upkeep.phase in ANY_GUIDED and upkeep.guidance.relations is None
        # Rows after a renewal that has become due are read again.
        is_final = (times <= events.newest_s) | (times < self._profiles.due_s)
        fresh = (new - first)[(judged_s < times) & is_final]
        if len(fresh) and recent.times is not None and not is_blind:
            is_spared = found.anomalous_alone(self._profiles.alone) & ~found.is_anomaly
            self._tally.add(is_spared[fresh], is_learning=upkeep.phase in ANY_LEARNING)
        return np.where(found.is_anomaly[new - first, None], 1.0, np.nan if is_blind else 0.0)

    def read_history(
        self, model: UsableModel, history: Recent, now_s: float, given: FileFormat
    ) -> tuple[Float64Array, Float64Array]:
        """Find the events in the rows from before the first look. Only one that lasts is news.

        Returns the times of these rows, and what `read` does for them.
        """
        if history.times is None or not (new := np.flatnonzero(history.times <= now_s)).size:
            return np.zeros(0), np.zeros((0, 1))
        earlier = Events()
        earlier.newest_s = 0.0
        past = Judge(self._stored, self._profiles, earlier, Tally())
        before = self._events.present
        parts = np.array_split(new, -(-len(new) // HISTORY_ROWS))
        codes = np.vstack([past.read(model, history, x, history.times[x], given) for x in parts])
        self._events.add_history(earlier)
        if (present := self._events.present) is not None and present is not before:
            self.news.append(present)
        return history.times[new], codes

    def _read_early(
        self, model: UsableModel, recent: Recent, new: NDArray[np.int64]
    ) -> Float64Array:
        """Like `read`, but a row that is unlike the earlier ones is unknown, and is learnt.

        Before a whole day has passed, nothing tells a fault from the first defrost or night.
        """
        profile = self._profiles.provisional
        if profile is None or not isinstance(recent.observed, Measured):
            return np.full((len(new), 1), np.nan)
        first = max(0, int(new[0]) - context_rows(profile) - LASTS)
        part = slice(first, int(new[-1]) + 1)
        measured = recent.observed.take(part)
        outputs = model.outputs(recent.values[part])
        errors = forecast_errors(outputs, measured.forecast, recent.rows[part])
        scores = Scorer(profile).scores(errors, measured.lanes, measured.whole)
        is_unknown = lasts(scores.is_anomaly, LASTS) | np.isnan(errors).all(axis=1)
        return np.where(is_unknown, np.nan, 0.0)[new - first, None]


class RunningRepeats:
    """Counts repeated readings across looks, because a sensor can be frozen for longer than a file.

    It has the counts from before the rows of the last look and from after them.
    """

    def __init__(self) -> None:
        self._counted: list[tuple[float, Repeats]] = []  # each with the Unix time of its last row
        self._cuts: list[float] | None = None  # for which the stays were counted

    def before(self, profile: NormalProfile, recent: Recent, first: int) -> Repeats:
        """The repeats before the example at this place."""
        assert isinstance(recent.observed, Measured)
        start = 0
        times = recent.times
        repeats = Repeats(count_width(profile))
        cuts = [] if profile.readings is None else profile.readings.stays.cuts.tolist()
        if cuts != self._cuts:
            self._counted = [(-math.inf, deepcopy(repeats))] * 2
            self._cuts = cuts
        for until_s, counter in self._counted:
            if times is not None and until_s < times[first]:
                start = int((times <= until_s).sum())
                repeats = deepcopy(counter)
        repeats.count(counted(profile, recent.observed.lanes[start:first]))
        if times is not None:
            self._counted[0] = float(np.nextafter(times[first], -math.inf)), deepcopy(repeats)
        return repeats

    def keep(self, until_s: float, repeats: Repeats) -> None:
        """Take what `before` returned, once it has counted the rows up to a Unix time."""
        self._counted[1] = until_s, repeats
