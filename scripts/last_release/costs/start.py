"""The processor time that commands need in both versions, on the devices of README's cluster."""

import os
import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from typing import Final

from scripts.bench.common.counters import cpu_s
from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.common.versions import Versions
from scripts.bench.subjects.device_costs.idle import NODE, found_cluster
from tests.loopback.computers import LOCAL, Computer

# Of the release's time.
SHARE_MAX: Final = 1.1
TURNS: Final = small(7, 1)
QUICK_TURNS: Final = small(3, 1)
COMMANDS: Final = {"status": ["status"], "help": ["--help"], "invite": ["cluster", "invite"]}


def compare_start(figures: Figures, versions: Versions, quick: bool) -> None:
    """The versions run at the same time on one core, because a shared machine's speed varies."""
    times = defaultdict[str, list[list[float]]](list)
    with ExitStack() as stack, ThreadPoolExecutor(initializer=_share_core) as pool:
        clusters = [found_cluster(stack, variables) for variables in versions.values()]
        first, invited = zip(*clusters, strict=True)
        for turn in range(QUICK_TURNS if quick else TURNS):
            progress(f"starts, turn {turn + 1}")
            times["first-exchange"].append([*pool.map(_first_exchange_s, invited)])
            for name, arguments in COMMANDS.items():
                times[name].append([*pool.map(partial(_command_s, arguments), first)])
    for name, turns in times.items():
        for version, seconds in zip(versions, zip(*turns, strict=True), strict=True):
            figures.note(f"start-{name}-{version}", seconds, "s")
        ratios = [now_s / earlier_s for now_s, earlier_s in turns]
        median = statistics.median(ratios)
        figures.add(f"start-{name}", median, "x", "<=", SHARE_MAX, runs=len(ratios))


def _share_core() -> None:
    """Keeps this thread and the processes that it starts on the first core."""
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})


def _first_exchange_s(invited: Computer) -> float:
    with _start(invited, *NODE, *LOCAL, "--events", "json") as node:
        assert node.stdout is not None
        has_exchanged = any(b"exchange.first" in line for line in node.stdout)
        assert has_exchanged
        used_s = cpu_s(node.pid)
        node.terminate()
        node.communicate()
    return used_s


def _command_s(arguments: Sequence[str], computer: Computer) -> float:
    with _start(computer, *arguments) as process:
        _, status, usage = os.wait4(process.pid, 0)  # the output fits into the pipe
    assert status == 0
    return usage.ru_utime + usage.ru_stime


def _start(computer: Computer, *arguments: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        [sys.executable, "-m", "gossipfl", *arguments],
        cwd=computer.home,
        env=computer.variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
