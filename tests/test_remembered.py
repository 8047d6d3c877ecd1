"""A shared result is the one that the function would return."""

import attrs
import numpy as np

from gossipfl.tasks.forecasting.series import Series
from tests.remembered import remembering


def test_only_equal_arguments_share_a_result_and_no_caller_can_change_it():
    calls = []

    @remembering
    def shifted(series: Series) -> np.ndarray:
        calls.append(series)
        return series.values + series.first

    series = Series(1, 3600.0, np.zeros(2), np.zeros((2, 0)), np.arange(2))
    shifted(series).fill(9)
    assert shifted(attrs.evolve(series, values=np.zeros(2))).tolist() == [1, 1]
    assert len(calls) == 1
    assert shifted(attrs.evolve(series, first=2)).tolist() == [2, 2]
    series.values[1] = 5
    assert shifted(series).tolist() == [1, 6]
