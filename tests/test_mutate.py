"""`scripts/mutate` names the changes that no test notices."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[1] / "scripts" / "mutate.py"
SOURCE = "def tested(a, b): return a + b\ndef untested(a, b): return 'é', max(a, b)\n"


@pytest.mark.long
def test_a_change_of_untested_code_is_named_and_the_original_stays(tmp_path):
    (tmp_path / "sums.py").write_text(SOURCE, "utf-8")
    (tmp_path / "test_sums.py").write_text(
        "import sums\ndef test_sum(): assert sums.tested(1, 2) == 3"
    )
    command = sys.executable, SCRIPT, "sums.py", "--", "test_sums.py"
    variables = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    lines = subprocess.check_output(command, cwd=tmp_path, env=variables, text=True).splitlines()
    assert sorted(line.partition(" ")[2] for line in lines[1:-1]) == [
        "MISSED  sums.py:2: `max(a, b)` -> `min(a, b)`",
        "noticed sums.py:1: `a + b` -> `a - b`",
    ]
    assert lines[-1] == "The tests notice 1 of 2 changes: 50%"
    assert (tmp_path / "sums.py").read_text("utf-8") == SOURCE
