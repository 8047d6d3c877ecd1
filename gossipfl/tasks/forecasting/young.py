"""What a device with a few days of readings takes from the cluster.

Its baseline is a mean of these few days, and so it is noisy. Older devices know how such a baseline
errs: half of their examples are forecasts for which they pretend to have only a few days.
"""

from typing import Final

import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.recipe import FORECAST_INPUTS
from gossipfl.tasks.forecasting.components import DAYS
from gossipfl.tasks.forecasting.outlook import YOUNG_DAYS, Outlook, look_ahead, usable_origins
from gossipfl.tasks.forecasting.series import Series

# A pretended series serves the forecasts of this number of days, after its first YOUNG_DAYS.
SERVED_DAYS: Final = 3
# Share of the network's output that is used up to WHOLE_DAYS. More would gain little among many
# similar devices, and harm beside a single other one (scripts/bench/fleets).
YOUNG_SHARE: Final = 0.5
WHOLE_DAYS: Final = 3
# Limit of that output, in `Outlook.unit`. Larger ones would flatten the sharp peak of a home that
# is unlike all others, such as one with storage heaters.
OUTPUT_MAX: Final = 0.6
# A few days are often alike by chance. Their spread grows by this number divided by their square.
CHANCE: Final = 3.3
# Days of readings with which a device teaches its young errors at their full size. Those of fewer
# days are mostly chance, which young devices would take over (scripts/bench/fleets).
TEACHING_DAYS: Final = 21
_WEEKDAY: Final = FORECAST_INPUTS.index("same weekday")


def youth(series: Series, origins: IndexArray) -> Float64Array:
    """f64[n]: 1 for forecasts from a few days, and 0 for those from a week or more."""
    days = (origins + 1) / series.per_day
    return np.asarray(np.clip((DAYS - days) / (DAYS - WHOLE_DAYS), 0, 1))


def young_widening(series: Series, origins: IndexArray) -> Float64Array:
    """f64[n]: the factor for the spread of forecasts. It is 1 after a week."""
    days = np.minimum((origins + 1) / series.per_day, DAYS)
    return np.asarray(1 + CHANCE * (days**-2 - DAYS**-2))


def teaching_share(series: Series, origins: IndexArray) -> Float64Array:
    """f64[n]: the factor for the targets of young examples."""
    return np.asarray(np.minimum((origins + 1) / (TEACHING_DAYS * series.per_day), 1))


def has_older_teacher(model: UsableModel) -> bool:
    """Whether a device with more than a week of readings has trained the model.

    Only such a device knows the same weekday. Without one, that input is constant, and unscaled.
    """
    return model.scale is not None and bool(model.scale.inverse_deviation[_WEEKDAY] != 1)


def pretend_young(series: Series, origins: IndexArray, leads: IndexArray, outlook: Outlook) -> Mask:
    """Writes to `outlook` what a young series knows of these pairs. Returns which it has written.

    The young series begin on the same days in each file.
    """
    slots = series.per_day
    period = SERVED_DAYS * slots
    starts = (series.first + origins + 1) // period * period - YOUNG_DAYS * slots - series.first
    is_written = np.zeros(len(origins), np.bool_)
    for start in np.unique(starts[starts > 0]).tolist():
        pairs = np.flatnonzero(starts == start)
        part = series.part(start, int((origins + leads)[pairs].max()) + 2)
        pairs = pairs[np.isin(origins[pairs] - start, usable_origins(part, blended=True))]
        outlook.put(pairs, look_ahead(part, origins[pairs] - start, leads[pairs], blended=True))
        is_written[pairs] = True
    return is_written
