"""The first use of a kernel takes time, and a terminal shows how much."""

import sys
from contextlib import closing
from types import ModuleType

import pytest

from gossipfl.runtime.kernels import CompilingBar


def report() -> None:
    with closing(CompilingBar()) as bar:
        bar("compiling", 12, 9)
        bar("still compiling", 3, 2)


def test_a_terminal_shows_a_bar_from_the_first_report(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with closing(CompilingBar()) as bar:
        bar("compiling", 12, 9)
        first = capsys.readouterr().err
        bar("still compiling", 3, 2)
    assert "compiling" in first
    assert "━" in first
    assert "about 2 s" in capsys.readouterr().err


def test_a_file_gets_nothing_and_a_notebook_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    report()
    assert capsys.readouterr().err == ""
    monkeypatch.setitem(sys.modules, "ipykernel", ModuleType("ipykernel"))
    report()
    assert capsys.readouterr().err == "compiling, about 9 s\n"
