"""Runs a release's own examples and tests with today's package.

Today's tests cannot replace them, because a change of behaviour also changes its test.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from scripts.release import ReleaseError, git

TESTS: Final = (
    "tests/api",
    "tests/cli",
    "tests/examples",
    "tests/life",
    "tests/manual/test_shown_output.py",
)
# As in scripts/test: the tutorials mostly wait for the clock.
WORKERS: Final = (os.cpu_count() or 1) + 2
RUNNER: Final = Path(__file__).with_name("run_tests.py")


def failures(clone: Path, commit: str, tests: Sequence[str], workers: int) -> dict[str, str]:
    """Maps each failed test, and each file that cannot be imported, to its error."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
        stage = Path(folder, "release")
        git(clone, "clone", "--quiet", "--shared", "--no-checkout", ".", str(stage))
        git(stage, "checkout", "--quiet", git(clone, "rev-parse", commit))
        shutil.rmtree(stage / "gossipfl")
        (stage / "gossipfl").symlink_to(clone / "gossipfl")
        report = Path(folder, "failures.json")
        command = [sys.executable, "-P", RUNNER, report, "-n", str(workers), *tests]
        variables = os.environ | {"PYTHONPATH": str(stage), "PYTHONHASHSEED": "0"}
        subprocess.run(command, cwd=stage, env=variables, check=False)
        if not report.exists():
            raise ReleaseError(f"the tests of {commit} have not run: see pytest's output above")
        return json.loads(report.read_text("utf-8"))
