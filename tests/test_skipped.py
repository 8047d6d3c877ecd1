"""The second environment of CI runs the cases that the first one has not."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

SAMPLE = """
import os
import pytest

HAS_PACKAGE = "PACKAGE" in os.environ

def test_plain(): pass

@pytest.mark.parametrize("case", ["in c", "in c++", *["new"] * HAS_PACKAGE])
def test_format(case):
    if case != "in c" and not HAS_PACKAGE:
        pytest.skip()
"""


@pytest.mark.long
def test_only_skipped_and_new_cases_are_run_again(tmp_path):
    def passed(argument: str, **variables: str) -> list[str]:
        variables["PYTHONPATH"] = str(Path(__file__).parents[1])
        options = "--disable-plugin-autoload", "-p", "tests.skipped", "-rp"
        command = sys.executable, "-m", "pytest", *options, argument
        output = subprocess.check_output(
            command, cwd=tmp_path, env=os.environ | variables, text=True
        )
        return [line.partition("::")[2] for line in output.splitlines() if "PASSED" in line]

    (tmp_path / "test_sample.py").write_text(SAMPLE)
    assert passed("--note-skipped=noted") == ["test_plain", "test_format[in c]"]
    assert passed("@noted", PACKAGE="") == ["test_format[in c++]", "test_format[new]"]
