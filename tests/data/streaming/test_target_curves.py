"""The curve of a target, which comes from the training rows."""

import numpy as np

from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.curves import Curves, with_targets


def test_a_target_stays_with_its_row_if_the_file_has_rounded_the_time():
    times = 1.8e9 + np.arange(4.0)
    moments = times + np.array([-4e-7, 4e-7, 0, 4e-7])
    values = np.zeros((4, 1), np.float32)
    curves = Curves(names=("air",), units=("",), kinds=("level",), times=times, values=values)
    targets = np.float32([[20], [21], [22], [23]])
    stamps = np.stack([np.zeros(4), moments], 1)
    rows = Dataset(features=values, targets=targets, columns=("air",), source="", stamps=stamps)
    shown = with_targets(curves, Schema(columns=("air",), target="heat"), [rows])
    assert shown.values[:, 0].tolist() == [20, 21, 22, 23]
