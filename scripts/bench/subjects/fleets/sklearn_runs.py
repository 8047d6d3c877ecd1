"""Runs the programs that fit scikit-learn's models, and stores what they print.

Their answers depend only on the rows, so a change of the product causes no new fit.
"""

import hashlib
import json
import os
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from scripts.bench.common.environments import CACHE

REQUIREMENT: Final = "scikit-learn==1.9.1"
FOLDER: Final = CACHE / "rival-answers"
# The program of the cloud. candidates.py imports it too.
TREES: Final = Path(__file__).with_name("trees.py")
# The arrays of one NPZ file, by their names.
Problem = Mapping[str, NDArray[Any]]


def answers_of(python: Path, program: Path, problems: Sequence[Problem]) -> Any:
    """The JSON that the program prints, with an NPZ file for each problem as its arguments."""
    stored = FOLDER / f"{_digest(program, problems)}.json"
    if not stored.exists():
        output = _run(python, program, problems)
        FOLDER.mkdir(parents=True, exist_ok=True)
        unfinished = stored.with_suffix(f".{os.getpid()}")
        unfinished.write_bytes(output)
        unfinished.replace(stored)
    return json.loads(stored.read_bytes())


def _run(python: Path, program: Path, problems: Sequence[Problem]) -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        paths = [Path(folder) / f"{number}.npz" for number in range(len(problems))]
        for path, problem in zip(paths, problems, strict=True):
            np.savez(path, allow_pickle=False, **problem)
        return subprocess.check_output([python, program, *paths])


def _digest(program: Path, problems: Sequence[Problem]) -> str:
    digest = hashlib.sha256(REQUIREMENT.encode())
    for source in (program, TREES):
        digest.update(source.read_bytes())
    for problem in problems:
        for name, array in problem.items():
            digest.update(f"{name} {array.dtype} {array.shape}".encode())
            digest.update(array.tobytes())
    return digest.hexdigest()[:24]
