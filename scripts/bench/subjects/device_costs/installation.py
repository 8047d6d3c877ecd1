"""Measures what the wheel of `scripts/wheel` costs a device: disk, first starts, memory, speed.

Run it as scripts/bench/device-costs light [--quick] [--only PART].

The wheel is installed as docs/guides/installation.md does it. Each start has a home directory and a
copy of the installation for itself, so it is a first start. The result is the quickest one, because
other programs can only delay it.

`measure_log` is a part of scripts/bench/device-costs years.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.kernels.toolchain.processor import fitting
from scripts.bench.common.counters import peak_mb
from scripts.bench.common.environments import CACHE, ROOT, run
from scripts.bench.common.figures import SMOKE, Figures, measure_parts, progress, small
from scripts.bench.subjects.speed.training.models import MODELS
from scripts.bench.subjects.speed.training.trainers import Contest, Worker
from tests.equipment.packaged_code import offer

STARTS = 9
QUICK_STARTS = small(3, 1)
TURNS = 160
QUICK_TURNS = small(32, 1)
SETTLED_S = small(10.0, 0.1)  # after this time, a node has trained several rounds
READINGS = ROOT / "examples/readings.csv"
PROGRAM = "-I", "-m", "gossipfl"  # -I: not that of this checkout
STEPS = ("mlp_784_60_10", "gru_128", "cnn_28")

DAY_ROWS: Final = small(8640, 96)
PEAK_MB: Final = 400
ALONE: Final = ("--no-mdns", "--listen", "127.0.0.1:0")
LOG_MODELS: Final = {
    "anomalies": ("--anomalies",),
    "ahead": ("--target", "current", "--ahead", "24"),
}


@cache
def device() -> Path:
    """A fresh installation."""
    place = CACHE / "light"
    if SMOKE:
        return _link_to_checkout(place)
    progress("building the wheel, and installing it")
    run(str(ROOT / "scripts/wheel"), str(place))
    run(sys.executable, "-m", "venv", "--clear", "--without-pip", str(place / "device"))
    (wheel,) = place.glob("*.whl")
    python = str(place / "device/bin/python")
    install = "install", "--quiet", "--no-compile", str(wheel)
    run(sys.executable, "-m", "pip", "--python", python, *install)
    run(python, *PROGRAM, "doctor", "--no-mdns", "--listen", "127.0.0.1:0")
    return place / "device"


def _link_to_checkout(place: Path) -> Path:
    """An installation that uses this checkout and its packages. A wheel takes minutes to build."""
    run(sys.executable, "-m", "venv", "--without-pip", str(place))
    (packages,) = place.glob("lib/*/site-packages")
    (packages / "checkout.pth").write_text("\n".join([str(ROOT), *filter(None, sys.path)]))
    return place


def measure_disk(figures: Figures, quick: bool) -> None:
    """All files of the installation, as they occupy blocks."""
    blocks = {
        (found.st_dev, found.st_ino): found.st_blocks
        for found in (path.lstat() for path in device().rglob("*"))
    }
    figures.add("disk", sum(blocks.values()) * 512 / 2**20, "MB", "<=", 125)


@contextmanager
def new_user() -> Iterator[tuple[Path, dict[str, str]]]:
    """A copy of the installation, and the environment variables of its user."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as folder:
        copy = shutil.copytree(device(), Path(folder, "device"), symlinks=True)
        yield copy / "bin/python", {"HOME": folder, "PATH": os.defpath}


def measure_train(figures: Figures, quick: bool) -> None:
    """The first training on the file of the examples."""
    command = *PROGRAM, "train", READINGS, "--target", "activity"
    found = []
    for _ in range(QUICK_STARTS if quick else STARTS):
        with new_user() as (python, variables):
            began_s = time.perf_counter()
            subprocess.run([python, *command], env=variables, check=True, capture_output=True)
            found.append(time.perf_counter() - began_s)
    figures.add("first-train", min(found), "s", "<=", 1.2)


def measure_node(figures: Figures, quick: bool) -> None:
    """The first start of a node, and its memory after some rounds."""
    found = []
    for _ in range(QUICK_STARTS if quick else STARTS):
        with new_user() as (python, variables):
            found.append(start_node(python, variables))
    figures.add("first-start", min(seconds for seconds, _ in found), "s", "<=", 1.0)
    figures.add("memory", max(megabytes for _, megabytes in found), "MB", "<=", 62)


def start_node(python: Path, variables: dict[str, str]) -> tuple[float, float]:
    """Seconds until a node is ready, and its peak memory in MB."""
    folder = variables["HOME"]

    def ask(*command: str) -> str:
        return subprocess.check_output(
            # -B: so that the copy has no more bytecode than after the installation
            [device() / "bin/python", "-B", *PROGRAM, *command],
            env=variables,
            cwd=folder,
            text=True,
            stderr=subprocess.DEVNULL,
        )

    ask("cluster", "create", "home", "--like", str(READINGS), "--target", "activity")
    (key,) = re.findall(r"gfl1-\S+", ask("key"))[:1]
    ask("cluster", "admit", "pi", "--public-key", key)
    options = ["--data", str(READINGS), "--no-mdns", "--listen", "127.0.0.1:0"]
    began_s = time.perf_counter()
    with subprocess.Popen(
        [python, *PROGRAM, "node", "--join", "pi.join", *options],
        env=variables,
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as node:
        assert node.stdout is not None
        for line in node.stdout:
            if "node.ready" in line:
                break
        ready_s = time.perf_counter() - began_s
        time.sleep(SETTLED_S)
        used_mb = peak_mb(node.pid)
        node.terminate()
        node.stdout.read()
    return ready_s, used_mb


def measure_speed(figures: Figures, quick: bool) -> None:
    """Steps with the wheel's code, compared with code for exactly this processor, in turns."""
    device()  # compiles the code
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as folder:
        if not SMOKE:
            offer(fitting()[0], Path(folder))
        wheel = small({"NUMBA_CACHE_DIR": folder}, {})
        with Worker("gossipfl") as exact, Worker("gossipfl", **wheel) as packaged:
            for name in small(STEPS, STEPS[:1]):
                progress(name)
                contest = Contest(MODELS[name], {"exact": exact, "packaged": packaged})
                contest.measure(QUICK_TURNS if quick else TURNS)
                ratio = contest.best["exact"] / contest.best["packaged"]
                figures.add(f"speed-{name}", ratio, "x", ">=", 0.97)


def write_log(path: Path, days: int) -> None:
    """The log of a fan whose speed follows the time of day and a cycle of half an hour."""
    rng = np.random.default_rng(0)
    steps = np.arange(DAY_ROWS)
    seconds = steps * (86_400 // DAY_ROWS)
    usual = 50 + 10 * np.sin(steps * np.pi / 90) + 5 * np.sin(2 * np.pi * steps / DAY_ROWS)
    with path.open("w") as file:
        file.write("time,speed,current,vibration\n")
        for day in range(days):
            times = (np.datetime64("2025-01-01T00:00:00") + 86_400 * day + seconds).astype(str)
            means = np.stack([usual, usual / 10, np.full(DAY_ROWS, 1.5)], 1)
            rows = zip(times.tolist(), rng.normal(means, (0.5, 0.06, 0.03)).tolist(), strict=True)
            file.writelines(f"{time},{a:.1f},{b:.2f},{c:.2f}\n" for time, (a, b, c) in rows)


def measure_log(figures: Figures, quick: bool) -> None:
    """Peak memory of commands for a year of rows every ten seconds. quick: two months."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-log-") as name:
        folder = Path(name)
        write_log(folder / "log.csv", small(60, 21) if quick else 365)
        for kind, options in list(LOG_MODELS.items())[: small(None, 1)]:
            home = folder / kind
            home.mkdir()
            for command, megabytes in _peaks(home, str(folder / "log.csv"), options).items():
                figures.add(f"{kind}-{command}", megabytes, "MB", "<=", PEAK_MB)


def _admit(home: Path, name: str) -> None:
    _run(home, "key")
    key = re.findall(r"gfl1-\S+", (home / "output").read_text())[0]
    _run(home, "cluster", "admit", name, "--public-key", key)


def _peaks(home: Path, log: str, options: tuple[str, ...]) -> dict[str, float]:
    found = {"create": _run(home, "cluster", "create", "fans", "--like", log, *options)}
    _admit(home, "fan")
    # Long enough to judge the newest rows several times.
    rounds = ("--interval-s", "0.1", "--rounds", small("150", "2"), "--folder-interval-s", "1")
    found["node"] = _run(home, "node", "--join", "fan.join", "--data", log, *ALONE, *rounds)
    found["train"] = _run(home, "train", log, *options, "--epochs", "2", "--output", "model")
    found["predict"] = _run(home, "predict", log, "--model", "model")
    return found


def _run(home: Path, *arguments: str) -> float:
    """Runs a command to its end, and returns its peak memory in MB."""
    progress(f"gossipfl {arguments[0]}")
    with (home / "output").open("w") as output:
        process = subprocess.Popen(
            [sys.executable, "-m", "gossipfl", *arguments],
            cwd=home,
            env={**os.environ, "HOME": str(home)},
            stdout=output,
            stderr=output,
        )
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        sys.exit((home / "output").read_text()[-2000:])
    return usage.ru_maxrss * 1024 / 1e6


def main() -> None:
    measure_parts(
        __doc__,
        {
            "disk": measure_disk,
            "train": measure_train,
            "node": measure_node,
            "speed": measure_speed,
        },
    )
