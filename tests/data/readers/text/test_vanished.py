"""A recording can delete a day while it is read."""

import gc
import sys

import pytest

from gossipfl.data.readers.text.encoding import scan_file


def test_a_file_that_is_gone_gives_one_error_and_prints_no_second(tmp_path, monkeypatch):
    path = tmp_path / "day.csv"
    path.write_text("x\n1\n")
    file = scan_file(path)
    path.unlink()
    ignored = []
    monkeypatch.setattr(sys, "unraisablehook", ignored.append)
    with pytest.raises(FileNotFoundError):
        file.open()
    gc.collect()
    assert ignored == []
