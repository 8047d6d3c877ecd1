"""Runs processes with the package of this checkout, or of another commit."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from scripts.bench.common.environments import CACHE, ROOT
from scripts.bench.common.figures import SMOKE, Unavailable
from tests.equipment.archives import extract

WARM: Final = "from gossipfl.runtime.kernels import warm_kernels; warm_kernels()"
Variables = dict[str, str]
# The environment variables of each version, by its name.
Versions = dict[str, Variables]


def unpack(commit: str) -> Path:
    """A folder with the code of this commit. Only its own scripts know its internal names."""
    git = "git", "-C", str(ROOT)
    try:
        name = subprocess.check_output([*git, "rev-parse", "--verify", commit], text=True)
        code = subprocess.check_output([*git, "archive", commit, "gossipfl", "scripts", "tests"])
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unavailable(f"a clone with the commit {commit}") from error
    tree = CACHE / "earlier" / name.strip()
    extract(code, tree)
    return tree


def variables_of(tree: Path) -> Variables:
    """With these, Python takes all code from this folder, and not from the working directory."""
    return {"PYTHONPATH": str(tree), "PYTHONSAFEPATH": "1"}


def warm(versions: Versions) -> None:
    """Compile kernels and modules, because a node that does so has another peak of memory."""
    for variables in () if SMOKE else versions.values():
        environment = os.environ | variables
        subprocess.run([sys.executable, "-c", WARM], env=environment, check=True)
        package = Path(variables["PYTHONPATH"], "gossipfl")
        subprocess.run([sys.executable, "-m", "compileall", "-q", package], check=True)
