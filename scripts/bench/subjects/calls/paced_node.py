"""One node of `paced.py`. It uses only the public API, so it also runs with an earlier release.

Its argument is a file with the task as JSON. It prints its costs as JSON.
"""

import json
import sys
import time
from pathlib import Path
from typing import Final

import gossipfl

PATIENCE_S: Final = 600


def _count_written() -> int:
    counters = dict(line.split(": ") for line in Path("/proc/self/io").read_text().splitlines())
    return int(counters["wchar"])


def main() -> None:
    task = Path(sys.argv[1])
    target, readings, values, known, first_rounds = json.loads(task.read_text())
    offline = {"listen": "127.0.0.1:0", "mdns": False}
    with gossipfl.Node(task.with_name("node"), target=target, **offline) as node:
        node.learn(values[: known - 1], readings=readings[: known - 1])
        node.wait(first_rounds, PATIENCE_S)
        # The first call of each kind loads code.
        node.learn(values[known - 1], readings=readings[known - 1])
        node.ask(readings[known - 1])
        rounds = node.status()["rounds"]
        written = _count_written()
        used_s = time.process_time()
        due_s = time.monotonic()
        for row, value in zip(readings[known:], values[known:], strict=True):
            assert node.ask(row)["value"] is not None
            node.learn(value, readings=row)
            due_s += 1
            time.sleep(max(0.0, due_s - time.monotonic()))
        costs = {"time": time.process_time() - used_s, "bytes": _count_written() - written}
        costs["rounds"] = node.status()["rounds"] - rounds
    json.dump(costs, sys.stdout)


if __name__ == "__main__":
    main()
