"""The groups of a long signal in an NPZ file."""

import numpy as np
import pytest

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.datasets.groups import read_groups
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError

WINDOWS = Windowing(length=10, stride=10)
BUILDER = ExampleBuilder(Schema(columns=1, target="y", windowing=WINDOWS, rate_hz=100.0))


def test_each_window_has_the_group_of_its_rows(tmp_path):
    group = np.repeat([7, 8, 9], [25, 10, 31])
    np.savez(path := tmp_path / "a.npz", X=group[:, None], y=np.zeros(66), group=group)
    rows, groups = read_groups(path, BUILDER, None)
    assert groups.tolist() == [7, 7, 8, 9, 9, 9]
    assert (rows.features == groups[:, None]).all()
    np.savez(path, X=group[:, None], y=np.zeros(66), group=group[1:])
    with pytest.raises(DataError, match="65 groups for 66 rows"):
        read_groups(path, BUILDER, None)


@pytest.mark.parametrize("shape", [(2, 10, 1), (20, 1)])
def test_the_named_rate_replaces_that_of_the_file(tmp_path, shape):
    group = np.repeat([7, 8], shape[0] // 2)
    np.savez(path := tmp_path / "a.npz", X=np.ones(shape), y=group, group=group, rate=5)
    assert read_groups(path, BUILDER, None, FileFormat(rate=100))[1].tolist() == [7, 8]
