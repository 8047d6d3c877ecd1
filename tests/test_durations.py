"""`--name-long` names slow tests, unless they are marked. `--time-folders` counts all."""

import subprocess
import sys
from pathlib import Path

import pytest

# The clock is false, so that nothing has to be slow.
SAMPLE = """
import os
import pytest

spent = [0.0, 0.0, 0.0, 0.0, 0.0]
os.times = lambda: tuple(spent)

def test_quick(): spent[0] += 1
def test_slow(): spent[0] += 2
def test_slow_child(): spent[2] += 2
def test_waiting(): spent[4] += 100

@pytest.mark.parametrize("case", range(5))
def test_many(case): spent[0] += 1

@pytest.mark.long
def test_long(): spent[0] += 2

@pytest.mark.smoke
def test_smoke(): spent[0] += 2
"""


@pytest.mark.long
def test_slow_tests_without_a_mark_are_named_and_all_count_for_their_folder(tmp_path):
    (tmp_path / "tests/data/deep").mkdir(parents=True)
    (tmp_path / "tests/data/deep/test_sample.py").write_text(SAMPLE)
    options = "-p", "tests.durations", "-n", "1", "--name-long", "--time-folders"
    output = subprocess.check_output(
        [sys.executable, "-m", "pytest", *options, "--rootdir", tmp_path, tmp_path],
        cwd=Path(__file__).parents[1],
        text=True,
    )
    named = [
        line.split()
        for line in output.splitlines()
        if "test_sample.py::" in line and " s  " in line
    ]
    assert [(seconds, name.partition("::")[2]) for seconds, _, name in named] == [
        ("5.0", "test_many"),
        ("2.0", "test_slow"),
        ("2.0", "test_slow_child"),
    ]
    (folder,) = (line.split() for line in output.splitlines() if line.endswith(" tests/data/"))
    assert folder[0] == "14.0"
    assert " 14.0 s of processor time in all folders" in output
