"""One run of an app with real processes: by `gossipfl swarm` with its defaults, or by Flower."""

import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from statistics import fmean

import numpy as np
from attrs import asdict, frozen

from gossipfl.lab.swarm.network import Network
from scripts.bench.common.counters import loopback_bytes
from scripts.bench.common.datasets import mnist_files
from scripts.bench.common.environments import ONE_THREAD, ROOT
from scripts.bench.common.figures import small

PYTHON = ROOT / ".venv-adapters" / "bin" / "python"
CONCENTRATION = 0.5
TIMEOUT_S = 900


@frozen(kw_only=True)
class Run:
    """slowness: the factor by which the epochs of the first device take longer."""

    app: str
    is_skewed: bool
    seed: int
    slowness: int = 1
    is_secure: bool = False
    nodes: int = small(4, 2)
    epochs: int = small(20, 2)


@frozen(kw_only=True)
class Moment:
    """The mean of the nodes' latest scores, and the costs until then.

    time_s: since the command.  training_s: since the first epoch began.
    """

    score: float
    bytes: int
    time_s: float
    training_s: float


@frozen
class Outcome:
    """score: the mean of what each node has after its own last epoch that counts.

    bytes: on the network, until all nodes have had that epoch.
    models: the bytes of one whole model to and from each node in each epoch.
    """

    score: float
    bytes: int
    models: int
    curve: list[Moment]


def make_run(run: Run, *, by_flower: bool, tree: Path = ROOT) -> Outcome:
    """tree: the folder from which the processes take the package gossipfl."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as name:
        folder = Path(name)
        shutil.copy(Path(__file__).with_name("app.py"), folder)
        (folder / "run.json").write_text(json.dumps(asdict(run)))
        np.savez(folder / "rows.npz", **_rows(run))
        start_bytes = loopback_bytes()
        start_s = time.time()
        commands = flower_commands("app.py", run.nodes) if by_flower else [_swarm_command(run)]
        execute(commands, folder, tree)
        lines = [*map(json.loads, (folder / "scores.jsonl").read_text().splitlines())]
    begun_s = min(line["begun_s"] for line in lines)
    scores = {}
    latest = {}
    curve = []
    for line in lines:
        key = line["node"], line["round"]
        if key in scores:  # a swarm evaluates again at its end
            continue
        scores[key] = line["score"]
        latest[line["node"]] = line["score"]
        if len(latest) == run.nodes:
            moment = Moment(
                score=fmean(latest.values()),
                bytes=line["bytes"] - start_bytes,
                time_s=line["time_s"] - start_s,
                training_s=line["time_s"] - begun_s,
            )
            curve.append(moment)
    # The lines are in reverse order, so the first of each node remains.
    ends = {line["node"]: line["bytes"] for line in lines[::-1] if line["round"] == run.epochs}
    return Outcome(
        score=fmean(scores.get((node, run.epochs), latest[node]) for node in latest),
        bytes=max(ends.values(), default=lines[-1]["bytes"]) - start_bytes,
        models=2 * run.nodes * run.epochs * lines[0]["model_bytes"],
        curve=curve,
    )


def _swarm_command(run: Run) -> list[str]:
    command = f"-m gossipfl swarm {run.nodes} --flower app:app --rounds {run.epochs}".split()
    return [*command, "--secure-aggregation"] if run.is_secure else command


def flower_commands(program: str, nodes: int) -> list[list[str]]:
    (address,) = Network().addresses(1)
    port = address.rpartition(":")[2]
    return [[program, port, str(role)] for role in ("server", *range(nodes))]


def execute(commands: list[list[str]], folder: Path, tree: Path) -> None:
    """Runs all commands until the first one ends."""
    variables = os.environ | ONE_THREAD | {"FLWR_TELEMETRY_ENABLED": "0"}
    variables["PYTHONPATH"] = str(tree)
    with (folder / "log").open("w") as log:
        processes = [
            subprocess.Popen([PYTHON, *command], cwd=folder, env=variables, stdout=log, stderr=log)
            for command in commands
        ]
    try:
        if processes[0].wait(TIMEOUT_S):
            output = (folder / "log").read_text()[-2000:]
            if "not finite" not in output:  # a collapse is a result, with its last scores
                raise SystemExit(output)
    finally:
        for process in processes:
            process.terminate()
            process.wait()


def _rows(run: Run) -> dict[str, np.ndarray]:
    """The test rows x and y, and the same names with the number of each node."""
    train, test = map(_read, mnist_files())
    pictures, labels = train
    rng = np.random.default_rng(run.seed)
    owners = rng.permutation(len(labels)) % run.nodes
    if run.is_skewed:
        shares = rng.dirichlet([CONCENTRATION] * run.nodes, 10)
        owners = np.array([rng.choice(run.nodes, p=shares[label]) for label in labels])
    rows = dict(zip("xy", test, strict=True))
    for node in range(run.nodes):
        rows[f"x{node}"] = pictures[owners == node]
        rows[f"y{node}"] = labels[owners == node]
    return rows


def _read(path: Path) -> tuple[np.ndarray, np.ndarray]:
    """Pictures of half the size, from -1 to 1 as in the quickstart, and their labels."""
    with np.load(path) as file:
        pictures = file["X"].reshape(-1, 14, 2, 14, 2, 1).mean((2, 4))
        return (2 * pictures - 1).astype("f4"), file["y"].astype("i8")
