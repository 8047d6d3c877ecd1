"""A running node's lock is found, although Linux lists locks in pages that can skip a line."""

import sys
from pathlib import Path

import pytest

from gossipfl.runtime.state.home import Home, is_locked


@pytest.mark.skipif(sys.platform != "linux", reason="other systems do not list locks")
def test_a_lock_that_one_list_has_skipped_is_found(tmp_path, monkeypatch):
    read_text = Path.read_text
    lists = iter(["1: POSIX  ADVISORY  READ 7 fe:00:1 128 128\n"])
    with Home(tmp_path).locked():
        monkeypatch.setattr(Path, "read_text", lambda *given: next(lists, "") or read_text(*given))
        assert is_locked(tmp_path)
    assert not is_locked(tmp_path)
