"""Reads a release from the history of a clone."""

import json
import re
import tomllib
from collections import Counter
from pathlib import Path
from typing import Final

from scripts.release import VERSION, git

FIGURES: Final = "docs/measurements/figures.json"


def last_release(clone: Path) -> str:
    """Returns its tag. Releases up to 0.10.0 have none, and the changelog names their commits."""
    changelog = (clone / "CHANGELOG.md").read_text("utf-8")
    version, commit = re.findall(rf"(?m)^## ({VERSION})\n+(?:Commit (\w+))?", changelog)[0]
    return commit or f"v{version}"


def version_at(clone: Path, commit: str) -> str:
    return tomllib.loads(git(clone, "show", f"{commit}:pyproject.toml"))["project"]["version"]


def stale_figures(clone: Path, commit: str) -> Counter[str]:
    """Counts the figures of each command whose record is still that of this commit."""
    released = json.loads(git(clone, "show", f"{commit}:{FIGURES}"))
    present = json.loads((clone / FIGURES).read_text("utf-8"))
    stale = [entry for name, entry in present.items() if entry == released.get(name)]
    return Counter(entry["command"] for entry in stale)
