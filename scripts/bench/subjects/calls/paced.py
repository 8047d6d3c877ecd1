"""Measures what one `ask` and one `learn` each second cost a node, beside the last release.

Both nodes run at the same time, each in a process of its own. The measurement begins right after
their first rounds, so it includes the time in which they come to rest. The bytes are all that the
process writes to files, also to those in memory. Linux counts them.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from scripts.bench.common.environments import ONE_THREAD, ROOT
from scripts.bench.common.figures import SMOKE, Figures, Unavailable, progress, small
from scripts.bench.common.versions import unpack, variables_of, warm
from scripts.bench.subjects.calls.taught import Log
from scripts.last_release.history import last_release

KNOWN: Final = small(3000, 30)
FIRST_ROUNDS: Final = small(40, 1)
SECONDS: Final = small(300, 2)
QUICK_SECONDS: Final = small(60, 2)
TIME_MAX: Final = 0.33
BYTES_MAX: Final = 0.6


def _start(log: Log, home: Path, variables: Mapping[str, str]) -> subprocess.Popen[bytes]:
    home.mkdir()
    task = log.target, log.named_readings(), log.truth.tolist(), KNOWN, FIRST_ROUNDS
    (home / "task.json").write_text(json.dumps(task))
    return subprocess.Popen(
        [sys.executable, Path(__file__).with_name("paced_node.py"), home / "task.json"],
        env={**os.environ, **ONE_THREAD, **variables, "HOME": str(home)},
        stdout=subprocess.PIPE,
    )


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]], *, is_quick: bool) -> None:
    if not Path("/proc/self/io").exists():
        raise Unavailable("Linux, which counts the written bytes")
    seconds = QUICK_SECONDS if is_quick else SECONDS
    log = next(iter(fleets.values()))[0].part(0, KNOWN + seconds)
    trees = {"now": ROOT, "earlier": ROOT if SMOKE else unpack(last_release(ROOT))}
    versions = {name: variables_of(tree) for name, tree in trees.items()}
    warm(versions)
    progress(f"two nodes get a lesson each second, for {seconds} s")
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder, ExitStack() as stack:
        nodes = {
            name: stack.enter_context(_start(log, Path(folder, name), variables))
            for name, variables in versions.items()
        }
        outputs = {name: node.communicate()[0] for name, node in nodes.items()}
    if any(node.returncode for node in nodes.values()):
        sys.exit("a node has failed")
    costs = {name: json.loads(output) for name, output in outputs.items()}
    for name, cost in costs.items():
        figures.note(f"paced-time-{name}", [1e3 * cost["time"] / seconds], "ms")
        figures.note(f"paced-bytes-{name}", [cost["bytes"] / 1e3 / seconds], "kB")
        figures.note(f"paced-rounds-{name}", [cost["rounds"]], "rounds")
    for name, target in ("time", TIME_MAX), ("bytes", BYTES_MAX):
        figures.add(f"paced-{name}", costs["now"][name] / costs["earlier"][name], "x", "<=", target)
