"""Tests have a home folder of their own."""

import subprocess
import sys
import tempfile
from pathlib import Path


def test_no_test_and_no_process_of_a_test_has_the_real_home_folder():
    script = "import pathlib; print(pathlib.Path.home())"
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == f"{Path.home()}\n"
    assert Path.home().parent == Path(tempfile.gettempdir())
