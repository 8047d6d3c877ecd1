"""Names from files stay text in the terminal, whatever its width and encoding."""

import io
import re
import sys
from pathlib import Path

import pytest
from rich.table import Table

import gossipfl.cli
from gossipfl.cli import main
from gossipfl.cli.output.terminal import make_console

NAMES = ("slow [/min]", "ok [auto]", ":warning:", "back\\[slash]")
# They print no names from files.
OWN_TEXTS = {"terminal.py", "demo.py", "demo_machines.py", "device_demo.py", "live.py"}


def test_brackets_and_colons_are_printed_in_lines_headings_and_cells(capsys):
    table = Table(*NAMES, box=None)
    table.add_row(*NAMES)
    make_console(width=200).print(table, " ".join(NAMES))
    printed = capsys.readouterr().out
    assert [printed.count(name) for name in NAMES] == [3] * len(NAMES)


def test_no_command_makes_a_console_that_reads_markup():
    files = Path(gossipfl.cli.__file__).parent.rglob("*.py")
    makers = {path.name for path in files if re.search(r"\bConsole\(", path.read_text())}
    assert {"terminal.py"} <= makers <= OWN_TEXTS


@pytest.mark.parametrize("stream", ["stdout", "stderr"])
@pytest.mark.parametrize(
    ("encoding", "expected"), [("cp1252", "_=# “på”…"), ("ascii", "_=# 'p\\xe5'...")]
)
def test_signs_that_the_encoding_lacks_become_ascii(monkeypatch, stream, encoding, expected):
    for name in ("stdout", "stderr"):
        monkeypatch.setattr(sys, name, io.TextIOWrapper(io.BytesIO(), encoding, write_through=True))
    output = getattr(sys, stream)
    monkeypatch.setattr(sys, "argv", ["gossipfl"])
    monkeypatch.setattr(main, "spare_collections", lambda: None)
    monkeypatch.setattr(main.gossipfl, "main", lambda **_: output.write("▁▅█ “på”…"))
    main.main()
    assert output.buffer.getvalue().decode(encoding) == expected


@pytest.mark.parametrize("is_terminal", ["0", "1"])
def test_data_show_cuts_no_number_and_explains_kinds(ok, tmp_path, monkeypatch, is_terminal):
    monkeypatch.setenv("COLUMNS", "60")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("TTY_COMPATIBLE", is_terminal)
    (tmp_path / "dryer.csv").write_text("flow,moisture\n1.5,34.51\n1.2,29.65\n1.4,31.07\n")
    shown = ok("data", "show", str(tmp_path / "dryer.csv"))
    assert "34.51, 29.65, 31.07" in shown
    assert "level = an ordinary reading" in shown
