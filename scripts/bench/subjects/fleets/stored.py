"""Keeps the errors of each fleet and random seed, so that several calls can share a long run.

They are used again only with the same options, and the same code of product and benchmark.
"""

import hashlib
import json
import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Final

import numpy as np
from attrs import astuple

from scripts.bench.common.environments import CACHE
from scripts.bench.common.record import code_hash
from scripts.bench.subjects.fleets.cases import Errors

FOLDER: Final = CACHE / "fleet-errors"
# It only sums up the errors, so a new figure needs no new run.
SUMMARY: Final = "summary.py"


def folder_for(options: Mapping[str, object]) -> Path:
    """options: all that change the errors."""
    digest = hashlib.sha256(json.dumps([code_hash(), options]).encode())
    for path in sorted(Path(__file__).parent.glob("*.py")):
        if path.name != SUMMARY:
            digest.update(path.read_bytes())
    return FOLDER / digest.hexdigest()[:12]


def load_or_measure(
    path: Path, measure: Callable[[], Iterable[tuple[str, Errors]]]
) -> dict[str, Errors]:
    """The errors of each case. They are measured and stored if the file does not exist."""
    if not path.exists():
        _store(path, dict(measure()))
    cases = {}
    for case, (names, is_share, *columns) in json.loads(path.read_text()).items():
        cases[case] = Errors(names, is_share, *map(np.array, columns))
    return cases


def _store(path: Path, cases: Mapping[str, Errors]) -> None:
    fields = {case: astuple(errors, recurse=False) for case, errors in cases.items()}
    path.parent.mkdir(parents=True, exist_ok=True)
    unfinished = path.with_suffix(f".{os.getpid()}")
    unfinished.write_text(json.dumps(fields, default=np.ndarray.tolist))
    unfinished.replace(path)
