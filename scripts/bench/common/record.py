"""The file of measured figures, from which the manual takes its numbers.

A figure's values accumulate while the code, the command and the processor stay the same. So five
calls of a benchmark give five runs, and the first call after a change discards the older ones.
"""

import datetime
import fcntl
import hashlib
import json
import math
import os
import platform
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from attrs import frozen

ROOT: Final = Path(__file__).resolve().parents[3]
PUBLISHED: Final = ROOT / "docs" / "measurements" / "figures.json"
LATEST: Final = ROOT / "build" / "bench" / "figures.json"


@frozen
class Measured:
    """runs: how many runs or random seeds are behind all values together."""

    values: Sequence[float]
    unit: str
    runs: int


def processor() -> str:
    """Such as "AMD EPYC, 2 cores"."""
    info = Path("/proc/cpuinfo")
    named = re.search(r"^model name\s*: (.+)", info.read_text() if info.exists() else "", re.M)
    return f"{named[1] if named else platform.machine()}, {os.cpu_count()} cores"


def code_hash() -> str:
    """A hash of the product's Python and C sources, including changes that are not committed."""
    found = hashlib.sha256()
    for path in sorted((ROOT / "gossipfl").rglob("*")):
        if path.suffix in (".py", ".c", ".h"):
            found.update(path.read_bytes())
    return found.hexdigest()[:12]


def record(
    path: Path, command: Sequence[str], figures: Mapping[str, Measured], *, replaces: bool = False
) -> None:
    """Adds the figures of one call, each under "BENCHMARK NAME".

    The command begins with "scripts/bench/BENCHMARK" or "scripts/bench/SUBJECT BENCHMARK".
    Folders in the command are stored as FOLDER, because their paths mean nothing to readers.
    replaces: whether to discard the earlier values of these figures in any case.
    """
    benchmark, *options = command
    words = ["FOLDER" if Path(word).is_absolute() or "/" in word else word for word in options]
    setting = {
        "command": " ".join([benchmark, *words]),
        "processor": processor(),
        "code": code_hash(),
    }
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # benchmarks may end at the same time
        file.seek(0)
        entries = json.loads(file.read() or "{}")
        for name, measured in figures.items():
            if all(map(math.isfinite, measured.values)):  # JSON has no other numbers
                key = f"{Path(benchmark).name.split()[-1]} {name}"
                earlier = None if replaces else entries.get(key)
                entries[key] = _extended(earlier, setting, measured)
        lines = (f"{json.dumps(key)}: {json.dumps(entries[key])}" for key in sorted(entries))
        file.truncate(0)
        file.write("{\n" + ",\n".join(lines) + "\n}\n")


def _extended(
    earlier: dict[str, Any] | None, setting: Mapping[str, str], measured: Measured
) -> dict[str, Any]:
    if earlier is None or not setting.items() <= earlier.items():
        earlier = {"values": [], "runs": 0}
    return {
        "values": earlier["values"] + [float(f"{value:.6g}") for value in measured.values],
        "unit": measured.unit,
        "runs": earlier["runs"] + measured.runs,
        **setting,
        "date": datetime.date.today().isoformat(),
    }
