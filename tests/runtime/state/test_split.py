"""The file with the validation rows stays small while a node runs."""

import numpy as np
import pytest

from gossipfl.data.sampling.known_rows import KnownRows
from gossipfl.runtime.state import split
from gossipfl.runtime.state.split import LENGTH_MAX, ROW_BYTES, SplitFile


@pytest.fixture
def rows_max(monkeypatch):
    monkeypatch.setattr(split, "ROWS_MAX", 100)
    return 100


def test_a_file_that_grows_for_years_keeps_the_newest_rows(tmp_path, rows_max):
    file, known = SplitFile(tmp_path / "split", 0.5), KnownRows()
    lengths = []
    for number in range(1000):
        keys = 4 * np.arange(7 * number, 7 * number + 7, dtype=np.uint64)
        known.note(keys, np.ones(7, np.bool_))
        file.save(known)
        lengths.append((tmp_path / "split").stat().st_size)
    assert max(lengths) <= ROW_BYTES * (1 + LENGTH_MAX * rows_max)
    assert len(file.load()) == rows_max
    assert file.load().find(keys).held_back.all()
