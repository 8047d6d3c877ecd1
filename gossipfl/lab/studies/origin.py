"""Where results come from: version, command and data, so that others can repeat them."""

import json
import platform
import shlex
import subprocess
import sys
from collections.abc import Iterable
from functools import cache
from hashlib import sha256
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path
from typing import Any, Final

import numpy as np

import gossipfl
from gossipfl.lab.simulation.population import Rows

COMMAND: Final = "gossipfl"
GIT_TIMEOUT_S: Final = 5.0
# The end of a commit's name if the files of the clone differ from it.
CHANGED: Final = "-dirty"


def describe_origin(several: Iterable[Rows]) -> dict[str, Any]:
    """What is needed to repeat simulations with these rows, as JSON values."""
    return {
        "gossipfl": gossipfl.__version__,
        "commit": find_commit(),
        "command": _command(),
        "python": platform.python_version(),
        "numpy": np.__version__,
        "data": [
            {"source": source, "rows": rows, "sha256": digest}
            for source, rows, digest in dict.fromkeys(map(_describe, several))
        ],
    }


def digest_of(rows: Rows) -> str:
    """A hash of all rows, and of what each is for."""
    found = sha256()
    groups = np.empty(0) if rows.groups is None else rows.groups
    for part in (rows.train, rows.validation, rows.test):
        for array in (part.features, part.targets):
            found.update(f"{array.shape}{array.dtype.str}".encode())
            found.update(np.ascontiguousarray(array).data)
    found.update(json.dumps(groups.tolist(), default=str).encode())
    return found.hexdigest()


def _describe(rows: Rows) -> tuple[str, int, str]:
    parts = {id(part): len(part) for part in (rows.train, rows.validation, rows.test)}
    return Path(rows.train.source).name, sum(parts.values()), digest_of(rows)


def _command() -> str:
    """The command line, or the name of the program that called the package."""
    program, *arguments = sys.argv or [""]
    is_module = Path(program).parts[-2:] == (COMMAND, "__main__.py")
    name = COMMAND if is_module else Path(program).name
    return shlex.join([name, *arguments]) if name == COMMAND else name


@cache
def find_commit() -> str | None:
    """The commit of the installed package, with CHANGED if its files differ. None: a release."""
    folder = Path(gossipfl.__file__).parents[1]
    if (folder / ".git").exists():
        command = ["git", "-C", str(folder), "describe", "--always", f"--dirty={CHANGED}"]
        try:
            found = subprocess.run(
                [*command, "--abbrev=40", "--exclude=*"],
                capture_output=True,
                text=True,
                timeout=GIT_TIMEOUT_S,
                check=True,
            )
        except OSError, subprocess.SubprocessError:
            return None
        return found.stdout.strip() or None
    try:
        text = distribution(COMMAND).read_text("direct_url.json")
    except PackageNotFoundError:
        return None
    commit = json.loads(text or "{}").get("vcs_info", {}).get("commit_id")
    return None if commit is None else str(commit)
