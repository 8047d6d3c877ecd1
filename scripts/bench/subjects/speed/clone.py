"""The time from a clean clone to the end of the demo. All wheels are downloaded before."""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

from scripts.bench.common.environments import INSTALLED, ROOT, run
from scripts.bench.common.figures import progress

WHEELS: Final = INSTALLED / "demo-wheels"


def download_wheels() -> None:
    progress("downloading wheels")
    pip = sys.executable, "-m", "pip", "download", "--quiet", "--dest", str(WHEELS)
    constraints = "--constraint", str(ROOT / "constraints.txt")
    run(*pip, *constraints, str(ROOT), "pip", "setuptools>=77", "wheel")


def time_demo(commit: str) -> float:
    """Seconds of scripts/demo in a new checkout, without environment or compiled kernels."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as home:
        checkout = Path(home, "checkout")
        run("git", "clone", "--quiet", "--no-checkout", str(ROOT), str(checkout))
        run("git", "-C", str(checkout), "checkout", "--quiet", "--detach", commit)
        variables = {
            "PATH": os.environ["PATH"],
            "HOME": home,
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(WHEELS),
            "PYTHON": shutil.which("python3.14") or sys.executable,
        }
        demo = checkout / "scripts" / "demo", "--json"
        started_s = time.monotonic()
        subprocess.run(demo, check=True, cwd=checkout, env=variables, stdout=subprocess.DEVNULL)
        return time.monotonic() - started_s
