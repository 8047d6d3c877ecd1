"""The seasonal baseline of a forecast: a mean of the same time on the last seven days."""

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.wallclock import usual_step
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import Examples, read_values
from gossipfl.data.schema import Schema
from gossipfl.learning.training_fields import TUNED_FOR_VALUES
from gossipfl.tasks.fitter import Fitter
from gossipfl.tasks.forecasting.components import DAYS, FADING


def seasonal_baseline(examples: Examples, schema: Schema, given: FileFormat) -> Float64Array | None:
    """f64[n, k]: the seasonal baseline's forecast for each example. NaN without any earlier day.

    None unless the examples are forecasts, and their rows have dates and times.
    """
    timeline = examples.timeline
    horizon = schema.windowing.horizon
    times = timeline.times
    if not horizon or times is None or timeline.daily or usual_step(times) > DAY_S / 2:
        return None
    changed = with_increases(timeline, given.own(schema.increases, schema))
    values = read_values(changed.table, schema, given)[0]
    targets = examples.rows + horizon
    near_s = usual_step(times) / 2
    # Only readings that are known when the forecast is made.
    first = max(1, int(np.ceil(horizon * 2 * near_s / DAY_S - 1e-6)))
    total = np.zeros((len(targets), values.shape[1]))
    weights = np.zeros((len(targets), 1))
    for day in range(DAYS):
        wanted = times[targets] - (first + day) * DAY_S
        places = np.minimum(np.searchsorted(times, wanted - near_s), len(times) - 1)
        found = values[places]
        known = (np.abs(times[places] - wanted) <= near_s) & np.isfinite(found).all(axis=1)
        weight = FADING**day * known[:, None]
        total += weight * np.nan_to_num(found)
        weights += weight
    return np.where(weights > 0, total / np.maximum(weights, 1e-9), np.nan)


class ValueFitter(Fitter):
    """Compares models that forecast one later row with the seasonal baseline."""

    tuned_training = TUNED_FOR_VALUES

    def reference(self, examples: Examples, given: FileFormat) -> Float64Array | None:
        return seasonal_baseline(examples, self.schema, given)
