"""The rows of a machine's last weeks with their times, from which thresholds are calibrated."""

from collections.abc import Iterable, Iterator
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.preprocessing.inputs import Values
from gossipfl.data.store.recent import Recent
from gossipfl.tasks.anomaly_detection.detectors.forecasts import forecast_errors
from gossipfl.tasks.anomaly_detection.fitting import BATCH
from gossipfl.tasks.anomaly_detection.readings import Measured
from gossipfl.tasks.live.predictions import Stretch

# Days that show what is normal now. They hold four weekends, and little of a season.
MEMORY_DAYS: Final = 28


@attrs.frozen(eq=False)
class DatedRows:
    """times: f64[n], ascending Unix times.  places: i64[n], of each row among the examples.

    examples, lines: the inputs of all forecasts, and `Recent.rows`.
    """

    times: Float64Array
    measured: Measured
    places: IndexArray
    examples: Values
    lines: IndexArray

    @classmethod
    def of(cls, recent: Recent) -> DatedRows | None:
        """None if the rows have no dates."""
        if recent.times is None or not isinstance(recent.observed, Measured):
            return None
        places = np.arange(len(recent.times))
        return cls(recent.times, recent.observed, places, recent.values, recent.rows)

    @classmethod
    def empty(cls) -> DatedRows:
        """No rows."""
        rows = np.zeros((0, 0), np.float32)
        flags = np.zeros(0, np.bool_)
        places = np.arange(0)
        measured = Measured(rows, rows.astype(np.float64), rows, flags, flags)
        return cls(np.zeros(0), measured, places, rows, places)

    def __len__(self) -> int:
        return len(self.times)

    @property
    def lanes(self) -> Float32Array:
        """f32[n, w], see `Measured`."""
        return self.measured.lanes

    @property
    def span_s(self) -> float:
        """Seconds from the first row to the last."""
        return float(np.ptp(self.times)) if len(self) else 0.0

    def take(self, rows: slice | IndexArray) -> DatedRows:
        own = self.times[rows], self.measured.take(rows), self.places[rows]
        return DatedRows(*own, self.examples, self.lines)

    def before(self, until_s: float, memory_days: int) -> DatedRows:
        """The rows of this number of days with rows before a Unix time."""
        end = int(np.searchsorted(self.times, until_s))
        days = np.unique(self.times[:end] // DAY_S)[-memory_days - 1 :]
        return self.take(slice(np.searchsorted(self.times, DAY_S * days[:1].sum()), end))

    def within(self, stretches: Iterable[Stretch]) -> Mask:
        """bool[n]: the rows in any of these stretches."""
        found = np.zeros(len(self), np.bool_)
        for since_s, until_s in stretches:
            found |= (since_s <= self.times) & (self.times <= until_s)
        return found

    def days(self) -> Iterator[tuple[int, slice]]:
        """The number of each day since 1970, by UTC, and its rows."""
        numbers, starts = np.unique(self.times // DAY_S, return_index=True)
        for number, start, end in zip(numbers, starts, [*starts[1:], len(self)], strict=True):
            yield int(number), slice(int(start), int(end))

    def errors(self, model: UsableModel) -> Float32Array:
        """f32[n, c], see `forecast_errors`."""
        parts = (self.places[start : start + BATCH] for start in range(0, len(self), BATCH))
        outputs = np.concatenate([model.outputs(self.examples[part]) for part in parts])
        return forecast_errors(outputs, self.measured.forecast, self.lines[self.places])
