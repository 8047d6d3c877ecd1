"""Runs `gossipfl` with an adjustable wall clock.

    python -m gossipfl.lab.swarm.clock FILE ARGUMENTS...

The file contains the seconds by which the clock is ahead. It can change at any time; without it the
clock is right. Linux has no wall clock per process, so Python's clock function is replaced before
other modules import it.
"""

import runpy
import sys
import time
from collections.abc import Callable
from pathlib import Path


def clock_of(path: Path, true_clock: Callable[[], float]) -> Callable[[], float]:
    """A clock that is ahead by the present value in the file."""

    def read() -> float:
        try:
            return true_clock() + float(path.read_text("ascii"))
        except OSError, ValueError:
            return true_clock()

    return read


def main() -> None:
    """Run `gossipfl` with this clock."""
    path, *arguments = sys.argv[1:]
    time.time = clock_of(Path(path), time.time)
    sys.argv = ["gossipfl", *arguments]
    runpy.run_module("gossipfl", run_name="__main__")


if __name__ == "__main__":
    main()
