"""Reads a release from the history of a clone."""

import json
import re
import tomllib
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from scripts.release import VERSION, git

FIGURES: Final = "docs/measurements/figures.json"


def last_release(clone: Path) -> str:
    """Returns its tag. Releases up to 0.13.0 have none, and the changelog names their commits."""
    changelog = (clone / "CHANGELOG.md").read_text("utf-8")
    version, commit = re.findall(rf"(?m)^## ({VERSION})\n+(?:Commit (\w+))?", changelog)[0]
    return commit or f"v{version}"


def version_at(clone: Path, commit: str) -> str:
    return tomllib.loads(git(clone, "show", f"{commit}:pyproject.toml"))["project"]["version"]


def stale_figures(clone: Path, commit: str) -> Counter[str]:
    """Counts the figures of each command that have not been measured since this commit.

    A figure that only has another name or command is still stale.
    """
    released = json.loads(git(clone, "show", f"{commit}:{FIGURES}"))
    present = json.loads((clone / FIGURES).read_text("utf-8"))
    former = [*map(_measurement, released.values())]
    stale = [entry for entry in present.values() if _measurement(entry) in former]
    return Counter(entry["command"] for entry in stale)


def _measurement(entry: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in entry.items() if key != "command"}
