"""Finds out whether the rows of a device, or the readings of one sensor, have stopped coming.

Rows are silent by the clock of the device, because the clock of a logger can be wrong. A sensor is
silent by the times of the rows that lack its reading, so that late files change nothing.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np
from attrs import Factory, define

from gossipfl.common.time_units import DAY_S
from gossipfl.data.streaming.signals import SensorReadings, Signals
from gossipfl.fleet.alarm_rules.rhythm import LEAST_S, OFTEN, TIMES, Rhythm, Times
from gossipfl.fleet.alarm_rules.state import Span
from gossipfl.fleet.view import Silence, Silent
from gossipfl.tasks.live.predictions import AHEAD_S

# Files that have never grown are a record of the past if their newest row is older than this.
RECENT_S: Final = 7 * DAY_S
# A file was written by a logger if it last changed within this time of its newest row.
WRITTEN_S: Final = 3600.0
# Arrivals of only older rows after which the clock of the logger counts as set back.
BEHIND_MAX: Final = 3
# Changes from which a sensor that only reports changes has a rhythm.
CHANGES_MIN: Final = 30
# Share by which the distances of files can differ, if they are regular exports.
EXPORT_SPREAD: Final = 0.1
# A pause that is long but still usual, such as a night, is judged again after this share of it.
RECHECK: Final = 0.01
# Calls are those of a program once they have come for STEADY_S without a pause of BREAK_S. A person
# who teaches by hand stops sooner, and that is no fault.
STEADY_S: Final = 3 * 3600.0
BREAK_S: Final = 1200.0


@define
class _Sensor:
    """newest_s: Unix time of its newest reading.

    failed_s: that of the row that has called it unavailable since, in logs of changes.
    may_rest: it only reports changes, and has a value that can last, such as 0.
    readings, failures: its pauses, and the times for which it was unavailable.
    newest_times: of the readings that came last, after that of the one before them.
    """

    newest_s: float
    failed_s: float | None = None
    may_rest: bool = False
    readings: Rhythm = Factory(Rhythm)
    failures: Rhythm = Factory(lambda: Rhythm(of_failures=True))
    newest_times: Times = Factory(lambda: np.zeros(0))

    def add(self, signal: SensorReadings, *, holds: bool) -> None:
        is_new = signal.times >= self.newest_s
        times = signal.times[is_new]
        values = signal.values[is_new]
        is_valid = ~np.isnan(values)
        if holds and len(times):
            before = [self.failed_s is not None]
            edges = times[np.diff(~is_valid, prepend=before) != 0]
            edges = np.append([self.failed_s] if before[0] else [], edges)
            self.failures.add(edges[: len(edges) // 2 * 2 : 2], edges[1::2])
            self.failed_s = float(edges[-1]) if len(edges) % 2 else None
        known = self.newest_times = np.append(self.newest_s, times[is_valid])
        if is_valid.any():
            self.readings.add(known[:-1], known[1:])
            self.newest_s, last = float(known[-1]), values[is_valid][-1]
            self.may_rest = holds and bool(last in (0, 1) or self.readings.count < CHANGES_MIN)


class SilenceWatch:
    """present: what is silent, as of the last `look`."""

    def __init__(
        self, after_s: float | None, *, expects_rows: bool, has_log: bool = True, stored: Any = None
    ) -> None:
        """after_s: seconds without rows that are a fault, or None for much longer than usual.

        expects_rows: the owner wants to know the present state of the machine.
        has_log: False if all rows come from calls.
        stored: what `encode` returned in an earlier run. Other values are ignored.
        """
        self._after_s = after_s
        self._expects_rows = expects_rows
        self._has_log = has_log
        self._steady_s = 0.0  # for how long rows have arrived without a break
        self._holds = False
        self._newest_times: Times = np.zeros(0)  # see `_Sensor`
        self.present: tuple[Silence, ...] = ()
        self._rows = Rhythm()
        self._arrivals = Rhythm()
        self._sensors: dict[str, _Sensor] = {}
        self._newest_s = self._resumed_s = -math.inf  # as the rows say
        self._arrived_s: float | None = None
        self._has_news = self._is_fresh = False
        self._grown = self._behind = 0
        self._started_s = self._offset_s = math.nan
        with suppress(ValueError, TypeError):
            self._restore(stored)

    def restrict(self, names: Collection[str]) -> None:
        """Forget all other sensors. A column that is no longer read would seem silent."""
        self._sensors = {name: sensor for name, sensor in self._sensors.items() if name in names}

    def see(self, signals: Signals, wall_s: float) -> None:
        """Take rows that have been read at this Unix time."""
        times = signals.times
        limit_s = wall_s + AHEAD_S
        self._holds = signals.holds
        self._newest_times = np.zeros(0)
        if len(times) and times[0] <= limit_s:  # others can be a glitch, or a weather forecast
            times = times[times <= limit_s]
        if len(times):
            self._add_rows(times, limit_s, is_appended=signals.is_appended)
            is_recent = signals.is_dated and abs(wall_s - times[-1]) < RECENT_S
            self._is_fresh |= bool(signals.is_appended or is_recent)
        until_s = max(limit_s, self._newest_s)
        for name, signal in signals.columns.items():
            kept = signal.times <= until_s
            signal = SensorReadings(signal.times[kept], signal.values[kept])
            valid = signal.times[~np.isnan(signal.values)]
            if name not in self._sensors and len(valid):
                self._sensors[name] = _Sensor(float(valid[0]))
            if name in self._sensors:
                self._sensors[name].add(signal, holds=signals.holds)

    def pauses_of(self, column: str) -> tuple[Span, ...]:
        """The stretches without a reading that the rows of the last `see` have ended.

        They are longer than is usual while the source runs, so nights and weekends are among them.
        """
        if self._holds:  # a reading lasts while the logger writes any rows
            times = self._newest_times
            rhythm = self._rows
        elif column in self._sensors:
            times = self._sensors[column].newest_times
            rhythm = self._sensors[column].readings
        else:
            return ()
        long = np.flatnonzero(np.diff(times) > rhythm.patience_s())
        return tuple(zip(times[long].tolist(), times[long + 1].tolist(), strict=True))

    def note_call(self, called_s: float | None) -> None:
        """A program has last brought a row at this Unix time."""
        if called_s is not None and self._arrived_s is not None and called_s > self._arrived_s:
            self._add_arrival(self._arrived_s, called_s)
            self._arrived_s = called_s
            self.present = tuple(each for each in self.present if each.column)

    def _add_arrival(self, before_s: float, arrived_s: float) -> None:
        self._arrivals.add(np.array([before_s]), np.array([arrived_s]))
        pause_s = max(0.0, arrived_s - before_s)
        self._steady_s = self._steady_s + pause_s if pause_s < BREAK_S else 0.0

    def _add_rows(self, times: Times, limit_s: float, *, is_appended: bool) -> None:
        last_s = float(times[-1])
        self._has_news |= last_s > self._newest_s or (is_appended and last_s < self._newest_s)
        self._behind = self._behind + 1 if is_appended and last_s < self._newest_s else 0
        if last_s <= limit_s < self._newest_s or self._behind >= BEHIND_MAX:
            self._newest_s = self._resumed_s = float(times[0])
            self._has_news = True
            for sensor in self._sensors.values():
                sensor.newest_s = min(sensor.newest_s, self._newest_s)
        if last_s > limit_s >= self._newest_s:  # a jump into the future is no pause
            self._newest_s = self._resumed_s = float(times[0])
        known = times[times > self._newest_s]
        if math.isfinite(self._newest_s):
            known = np.append(self._newest_s, known)
        self._newest_times = known
        if len(known):
            self._rows.add(known[:-1], known[1:])
            paused = np.flatnonzero(np.diff(known) > self._rows.patience_s(self._least_s))
            self._resumed_s = float(known[paused[-1] + 1]) if paused.size else self._resumed_s
            self._newest_s = float(known[-1])

    @property
    def _least_s(self) -> float:
        return LEAST_S if self._after_s is None else self._after_s

    @property
    def is_live(self) -> bool:
        """Whether rows keep coming, so that they can fall silent."""
        if self._after_s is not None:
            return True
        if not self._has_log:
            return self._steady_s >= STEADY_S
        # A single addition can come from labelling more rows by hand.
        return self._grown >= (1 if self._expects_rows else 2)

    def look(self, now_s: float, wall_s: float, written: Sequence[float]) -> None:
        """Update `present`, after `see` has got all new rows.

        now_s: time on a clock that is never set.  wall_s: Unix time.
        written: ascending Unix times at which the newest files were last changed.
        """
        is_first = math.isnan(self._started_s)
        if is_first:
            self._started_s = now_s
        elif self._arrived_s is not None:  # a clock that is set makes no pause
            self._arrived_s += wall_s - now_s - self._offset_s
        self._offset_s = wall_s - now_s
        if self._has_news:
            self._note_arrival(wall_s, written[-1] if written else wall_s, is_first)
        if self._arrived_s is None or not self.is_live:
            self.present, self._has_news, self._is_fresh = (), False, False
            return
        self._arrived_s = min(self._arrived_s, wall_s)
        known = {each.column: each for each in self.present}
        # After a power cut, the logger needs time to start too.
        may_begin = now_s - self._started_s >= min(LEAST_S, self._least_s)
        waited_s = wall_s - self._arrived_s
        found = []
        if self._after_s is None and not self._arrivals.count:
            may_begin &= waited_s > TIMES * _export_distance_s(written)
        if ("" in known and not self._has_news) or (may_begin and self._has_stopped(waited_s)):
            found.append(known.get("") or Silence(Silent.ROWS, self._arrived_s))
        for name, since_s in self._silent_sensors(known, waited_s):
            if name in known or (may_begin and not (found and found[0].source is Silent.ROWS)):
                found.append(known.get(name) or Silence(Silent.SENSOR, min(since_s, wall_s), name))
        self.present, self._has_news, self._is_fresh = tuple(found), False, False

    def calm_s(self, now_s: float, wall_s: float) -> float:
        """Seconds after a `look` in which no silence can begin unless rows arrive."""
        if self._arrived_s is None or not self.is_live:
            return math.inf
        waited_s = wall_s - self._arrived_s
        known = {each.column for each in self.present}
        if "" in known:
            return math.inf
        usual_s = max(self._arrivals.patience_s(), self._rows.patience_s())
        pauses = [(waited_s, usual_s if self._after_s is None else self._after_s)]
        for name, sensor in self._sensors.items():
            if sensor.failed_s is not None and name not in known:
                lasted_s = self._newest_s + waited_s - sensor.failed_s
                pauses.append((lasted_s, sensor.failures.patience_s(self._least_s)))
        calm_s = min(
            patience_s - lasted_s if lasted_s <= patience_s else RECHECK * lasted_s
            for lasted_s, patience_s in pauses
        )
        starting_s = self._started_s + min(LEAST_S, self._least_s) - now_s
        return starting_s if starting_s > 0 else calm_s

    def _note_arrival(self, wall_s: float, written_s: float, is_first: bool) -> None:
        before_s = self._arrived_s
        if is_first and before_s is not None and written_s <= before_s:  # only read again
            self._has_news = False
            return
        self._arrived_s = wall_s
        if is_first:
            self._arrived_s = min(wall_s, written_s)
        if before_s is None:
            is_logged = self._rows.count > 0 and abs(written_s - self._newest_s) < WRITTEN_S
            if self._is_fresh or is_logged:
                self._arrived_s = min(self._arrived_s, self._newest_s)
                self._grown = int(self._expects_rows)
            return
        self._grown += self._is_fresh
        if not is_first:  # nothing is known about arrivals while the node was off
            self._add_arrival(before_s, wall_s)

    def _has_stopped(self, waited_s: float) -> bool:
        assert self._arrived_s is not None
        if self._after_s is not None:
            return waited_s > self._after_s
        arrived_s = self._arrived_s
        newest_s = self._newest_s
        is_late = self._arrivals.is_unusual(arrived_s, arrived_s + waited_s)
        return is_late and self._rows.is_unusual(newest_s, newest_s + waited_s)

    def _silent_sensors(
        self, known: dict[str, Silence], waited_s: float
    ) -> Iterator[tuple[str, float]]:
        """Their names, and the Unix time since which they are silent."""
        for name, sensor in self._sensors.items():
            since_s = sensor.newest_s if sensor.failed_s is None else sensor.failed_s
            if sensor.failed_s is not None:
                until_s = self._newest_s + waited_s
                is_silent = sensor.failures.is_unusual(since_s, until_s, self._least_s)
            elif sensor.may_rest or sensor.readings.count < OFTEN:
                is_silent = False
            else:
                # A pause of all rows says nothing about one sensor.
                from_s = since_s if name in known else max(since_s, self._resumed_s)
                is_silent = sensor.readings.is_unusual(from_s, self._newest_s, self._least_s)
            if is_silent or (name in known and known[name].since_s == since_s):
                yield name, since_s

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        sensors = [
            (
                *(name, each.newest_s, each.failed_s, each.may_rest),
                *(each.readings.encode(), each.failures.encode()),
            )
            for name, each in self._sensors.items()
        ]
        present = [(each.source.value, each.since_s, each.column) for each in self.present]
        times = self._newest_s, self._resumed_s, self._arrived_s, self._steady_s
        return times, self._grown, self._rows.encode(), self._arrivals.encode(), sensors, present

    def _restore(self, stored: Any) -> None:
        times, grown, rows, arrivals, sensors, present = stored
        self._rows, self._arrivals = Rhythm(rows), Rhythm(arrivals)
        self._sensors = {
            name: _Sensor(
                newest_s, failed_s, may_rest, Rhythm(readings), Rhythm(failures, of_failures=True)
            )
            for name, newest_s, failed_s, may_rest, readings, failures in sensors
        }
        self.present = tuple(Silence(Silent(kind), *rest) for kind, *rest in present)
        self._newest_s, self._resumed_s, self._arrived_s, *steady = times
        self._steady_s = steady[0] if steady else 0.0
        self._grown = int(grown)


def _export_distance_s(written: Sequence[float]) -> float:
    """Seconds between the files of a regular export, or 0.

    A logger with a file for each day differs in that its newest file is not complete.
    """
    distances = np.diff(written)
    if len(distances) < 2:
        return 0.0
    usual_s = float(np.median(distances))
    return usual_s if distances[-1] >= (1 - EXPORT_SPREAD) * usual_s else 0.0
