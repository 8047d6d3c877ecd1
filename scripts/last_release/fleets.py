"""Compares two packages on each fleet and case of scripts/bench/fleets.

Each package runs with its own copy of that benchmark, on the same files. The errors themselves are
compared, because the benchmark's ratios would improve if a lone node got worse.
"""

import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import asdict, evolve

from scripts.bench.common.environments import ONE_THREAD, ROOT
from scripts.bench.common.figures import Unavailable
from scripts.bench.common.versions import unpack, variables_of
from scripts.bench.subjects.fleets.cases import error_ratio
from scripts.bench.subjects.fleets.sources import FLEETS, Source, data_of

# Another random seed can move a small fleet by as much. --seeds tells chance from harm.
RATIO_MAX: Final = 1.10
# The lines of measure_fleet.py: one for each random seed and case.
Runs = Sequence[Mapping[str, Any]]


def find_sources(folder: Path | None, names: Sequence[str] | None) -> dict[str, Source]:
    """Maps the data of each fleet, as `gossipfl compare` takes it, to its description."""
    known = [path.name for path in sorted(folder.glob("*/"))] if folder else list(FLEETS)
    if not known:
        raise Unavailable(f"a folder for each fleet in {folder}")
    names = names or known
    if not set(names) <= set(known):
        raise Unavailable(f"some of these fleets: {', '.join(known)}")
    if folder:
        return {str(folder.resolve() / name): _source_in(folder, name) for name in names}
    return {data_of(name, FLEETS[name]): FLEETS[name] for name in names}


def _source_in(folder: Path, name: str) -> Source:
    path = folder / f"{name}.json"
    if path.exists():
        return Source(about=name, licence="", **json.loads(path.read_text("utf-8")))
    if name not in FLEETS:
        raise Unavailable(f'{path}, such as {{"options": {{"target": "power"}}, "few": 30}}')
    return FLEETS[name]


def compare(
    commit: str, sources: Mapping[str, Source], seeds: int, *, quick: bool
) -> dict[str, str]:
    """Prints today's errors divided by the release's, and returns the cases that got worse."""
    tree = unpack(commit)
    differences = {}
    for data, source in sources.items():
        released = measure(tree, data, source, seeds, quick=quick)
        present = measure(ROOT, data, source, seeds, quick=quick)
        differences |= worse_cases(Path(data).name, released, present)
    return differences


def measure(tree: Path, data: str, source: Source, seeds: int, *, quick: bool) -> Runs:
    """Runs the benchmark with the package in `tree`."""
    fields = asdict(evolve(source, convert=None))
    order = {"data": data, "source": fields, "seeds": seeds, "quick": quick}
    command = [sys.executable, "-m", "scripts.last_release.measure_fleet", json.dumps(order)]
    variables = os.environ | ONE_THREAD | variables_of(tree)
    output = subprocess.check_output(command, env=variables, text=True)
    if not output:
        raise Unavailable("at least one random seed")
    return [json.loads(line) for line in output.splitlines()]


def worse_cases(fleet: str, released: Runs, present: Runs) -> dict[str, str]:
    ratios = defaultdict(list)
    for before, now in zip(released, present, strict=True):
        if before["devices"] != now["devices"]:
            return {f"fleet {fleet}": f"has the devices {now['devices']}, not {before['devices']}"}
        for way in ("train", "alone", "together"):
            ratio = error_ratio(np.array(now[way]), np.array(before[way]), is_share=now["is_share"])
            ratios[f"fleet {fleet}, {now['case']}, {way}"].append(ratio)
    worse = {}
    for name, of_seeds in ratios.items():
        ratio = np.exp(np.log(of_seeds).mean())
        description = f"{ratio:.3f} times the error of the release"
        print(f"{name:40}{description}", flush=True)
        if np.isnan(ratio) or ratio > RATIO_MAX:
            worse[name] = description
    return worse
