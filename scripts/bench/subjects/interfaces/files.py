"""The processor time of whole commands on large files. Imports count on both sides."""

import resource
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import numpy as np

from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.interfaces.pump import SENSORS, make_log
from scripts.bench.subjects.interfaces.timing import add_ratio

GAP_SHARE: Final = 0.03
PEER: Final = sys.executable, Path(__file__).with_name("peer_commands.py")
GOSSIPFL: Final = sys.executable, "-m", "gossipfl"
OFFLINE: Final = "--no-mdns", "--listen", "127.0.0.1:0"


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    rows = small(30_000, 500) if is_quick else 300_000
    with tempfile.TemporaryDirectory() as folder:
        for path in _write_files(Path(folder, "small"), seed, 500):
            _time_commands(path)  # compiles the kernels and the bytecode
        for path in _write_files(Path(folder, "large"), seed, rows):
            show, train, node = _time_commands(path)
            add_ratio(figures, f"show-{path.stem}", *show, 2.2)
            add_ratio(figures, f"train-{path.stem}", *train)
            add_ratio(figures, f"node-{path.stem}", *node, 1.5)


def _write_files(folder: Path, seed: int, rows: int) -> list[Path]:
    folder.mkdir()
    paths = [folder / name for name in ("gaps.csv", "semicolons.csv", "json.jsonl")]
    gaps, semicolons, lines = paths
    log = make_log(seed, rows).drop(columns="state")
    german = {"sep": ";", "decimal": ",", "date_format": "%d.%m.%Y %H:%M:%S"}
    log.drop(columns=["mode", "product"]).to_csv(semicolons, index=False, **german)
    rng = np.random.default_rng(seed)
    for name in (*SENSORS[1:6], "product"):
        log.loc[rng.random(rows) < GAP_SHARE, name] = None
    log.to_csv(gaps, index=False)
    log.astype({"time": str}).to_json(lines, orient="records", lines=True)
    return paths


def _time_commands(path: Path) -> list[tuple[float, float]]:
    """The seconds of gossipfl and of the peer: to show the file, to train, and to start a node."""
    target = "--target", "power"
    peer_train_s = _run(*PEER, "train", path)
    model = path.with_suffix(".model")
    node = "node", "--data", path, "--state", path.with_suffix(".state"), "--rounds", "1"
    return [
        (_run(*GOSSIPFL, "data", "show", path, *target), _run(*PEER, "show", path)),
        (_run(*GOSSIPFL, "train", path, *target, "--output", model), peer_train_s),
        (_run(*GOSSIPFL, *node, *target, *OFFLINE), peer_train_s),
    ]


def _run(*command: str | Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
