"""What the model of a device predicts for its newest rows."""

import math
import re
from collections.abc import Iterable, Mapping
from typing import Final

from attrs import Factory, frozen

# The last day is shown in this many steps.
DAY_STEPS: Final = 96
STEP_S: Final = 900.0
# Seconds by which two clocks can differ before a row is from the future.
AHEAD_S: Final = 120.0
# Unix times of a first and a last row.
Stretch = tuple[float, float]
# The way of an event whose sensor is stuck.
FROZEN: Final = "frozen"
# The target of reinforcement learning.
RETURN: Final = "return of recent episodes"
# How the findings of `window_anomalies` begin.
_FINDING: Final = re.compile(
    r"(more|less) energy (near|between|at a period of) \d|knocks about |(louder|quieter) overall|"
    r"another (pattern|offset)"
)


@frozen(kw_only=True)
class Ahead:
    """The next hours, in clusters that forecast them.

    times, times_s: when each step begins, in ISO 8601 with the offset from UTC, and as Unix time.
    step_s: seconds of a step.
    values, low, high: the forecast, and its prediction interval of `level` percent.
    day: value, low and high of the mean of the next 24 hours.
    held: the share of the readings of the last weeks that were in the interval.
    beside_usual: error of these forecasts as a share of that of the seasonal baseline.
    unknown: number of steps without the values that are to be known in advance.
    earlier: what was measured in the steps from midnight until the first one.
    later: the baseline in the steps after the last one, until the end of tomorrow. Only forecasts
        of a day or more have it.
    """

    times: tuple[str, ...]
    times_s: tuple[float, ...]
    step_s: float
    values: tuple[float, ...]
    low: tuple[float, ...]
    high: tuple[float, ...]
    level: float
    day: tuple[float, ...] | None = None
    held: float | None = None
    beside_usual: float | None = None
    unknown: int = 0
    earlier: tuple[float, ...] = ()
    later: tuple[float, ...] = ()


@frozen(kw_only=True)
class Bands:
    """The spectrum of one channel in the newest window of a fast signal.

    channel: its name, or "" if it is the only one.
    centres, unit: the middle of each band, in "Hz" or in "cycles per row".
    now, low, high: decibels of each band, and their normal range in the mode that fits best.
    marked: the place of the band that the finding names.
    """

    channel: str
    unit: str
    centres: tuple[float, ...]
    now: tuple[float, ...]
    low: tuple[float, ...]
    high: tuple[float, ...]
    marked: int | None = None


@frozen(kw_only=True)
class LastingChange:
    """A deviation that has lasted for a day or more. It was reported once, and is no alarm now.

    column: without its unit.  way: "higher", "lower", "frozen" or "different".
    since_s: Unix time of its first row, which is also that of its `Episode`.
    """

    column: str
    way: str
    since_s: float


@frozen(kw_only=True)
class Prediction:
    """What the model predicts for one target, in the newest row.

    task: name of the task that has made it, or "" if it is not known.
    target: name of the predicted column.
    label, share: the class and its probability from 0 to 1. None if the target has values. The
        class is also None if it is less probable than the owner wants, see `NodeConfig.sure`.
    value, unit: the value. None and "" if the target has classes.
    since_s: Unix time of the first row with this class.
    day: the class or the mean value in each step of the last day, the newest last. None: no rows,
        or no class that is probable enough.
    unusual: the input that is out of range, or "". It stays on the device.
    missing: the inputs without a reading. They stay on the device.
    is_increase: the value is what a meter adds in one row.
    is_young: the device has less than a day of rows. In anomaly detection, it has too few days
        to know its thresholds, and reports only gross deviations. It stays on the device.

    Anomaly detection adds:

    learnt: how far the device has learnt what is normal, from 0 to 1.
    level: the anomaly score of the newest row. 1 is the threshold of the device.
    column: the one that contributes most to it. Only of anomalies. For a fast signal, it is a
        finding such as "more energy near 3.2 kHz": see `is_finding`.
    bands: the spectrum of a fast signal. It stays on the device.
    expected, measured: the forecast of this column, and its reading. They stay on the device.
        With `is_increase`, they are what it was to add and has added in one row.
    is_stuck: whether the sensor of this column is frozen. It stays on the device.
    note: how the machine has always differed from the others, or "". It stays on the device.
    changes: those that still last, and that the owner has not accepted. They stay on the device.

    ahead: the next hours. `value` is then that of the present one. They stay on the device, too.
    outlook: what viewers get in their place, see `describe_day`.
    """

    task: str = ""
    target: str
    label: str | None = None
    share: float | None = None
    value: float | None = None
    unit: str = ""
    since_s: float | None = None
    day: tuple[str | float | None, ...] = ()
    unusual: str = ""
    missing: tuple[str, ...] = ()
    is_increase: bool = False
    is_young: bool = False
    learnt: float | None = None
    level: float | None = None
    column: str = ""
    expected: float | None = None
    measured: float | None = None
    is_stuck: bool = False
    note: str = ""
    changes: tuple[LastingChange, ...] = ()
    bands: Bands | None = None
    ahead: Ahead | None = None
    outlook: str = ""

    @property
    def is_unsure(self) -> bool:
        """Whether no class is as probable as the owner wants."""
        return self.label is None and self.share is not None

    @property
    def is_learning(self) -> bool:
        """Whether the device does not know yet what is normal."""
        return self.label is None and self.learnt is not None


@frozen(kw_only=True)
class Fault:
    """The word that fits a machine now.

    is_sure: whether it is recognised reliably. Otherwise the machine only looks like it.
    since_s: Unix time at which this state began.
    """

    word: str
    is_sure: bool
    since_s: float


@frozen(kw_only=True)
class NewestRow:
    """The newest row of a device.

    row_s: Unix time of the row. Without dates, the time at which it was read.
    readings: its numbers by the cluster's name of their column, in the cluster's units, without
        missing ones. They stay on the device.
    fault: the word that fits the machine.
    """

    row_s: float
    predictions: tuple[Prediction, ...] = ()
    readings: Mapping[str, float] = Factory(dict)
    fault: Fault | None = None


@frozen(kw_only=True)
class Episode:
    """An event: a stretch of time in which a machine was unusual.

    since_s, until_s: Unix time of its first and last row. None while it lasts.
    column: the one that made the first row unusual, without its unit.
    expected, measured: what was expected of this column, and its reading. They stay on the device.
    way: see `LastingChange`, if the event has become one. `until_s` is then the end of its alarm.
        An event that lasts has a way only if its sensor is stuck, see `is_change`.
    is_lasting: whether that change still lasts.
    total: if `expected` and `measured` are what a meter adds in one row, its reading in that row.

    The events of a machine can overlap, if they are about different columns.
    """

    since_s: float
    until_s: float | None
    column: str
    unit: str = ""
    expected: float | None = None
    measured: float | None = None
    way: str = ""
    is_lasting: bool = False
    total: float | None = None

    @property
    def is_change(self) -> bool:
        """Whether its alarm has ended because it has become a lasting change."""
        return bool(self.way) and self.until_s is not None


@frozen
class Faulty:
    """The rows of a machine that have a fault, whatever their anomaly score is.

    labelled: by people.  since_s: Unix time from which a fault is recognised, until now.
    beyond: the stretches in which a reading was beyond the limit of an alarm, and those of
        maintenance. They are not learnt as normal, but their rows are unusual only if their score
        says so.
    recognised: the earlier stretches that had a sure word. They are not learnt either.
    """

    labelled: tuple[Stretch, ...] = ()
    since_s: float = math.inf
    beyond: tuple[Stretch, ...] = ()
    recognised: tuple[Stretch, ...] = ()


def latest_episode(episodes: Iterable[Episode]) -> Episode | None:
    """The newest one that has not ended, or else the newest one."""
    return max(episodes, key=lambda each: (each.until_s is None, each.since_s), default=None)


def is_finding(column: str) -> bool:
    """Whether the `column` of an anomaly is a phrase that stands alone, and not a name."""
    return _FINDING.match(column) is not None


def reading(value: float) -> str:
    """A value with three digits, as displays of sensors show it. Large numbers are whole."""
    return f"{value + 0.0:.0f}" if abs(value) >= 100 or value == 0 else f"{value:#.3g}"
