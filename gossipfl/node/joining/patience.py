"""How long an invited device waits for its admission, and how often it asks."""

import os
import random
import sys
from collections.abc import Iterator
from typing import Final, NamedTuple

from gossipfl.common.systems.processes import command_of_init

# Seconds between two attempts at one address: at first, and after all doublings.
PAUSE_S: Final = 2.0
PAUSE_MAX_S: Final = 16.0
# No invitation is valid for longer. Only the inviting node knows the end of a given one.
VALID_MAX_S: Final = 30 * 86_400.0
# Programs that run the command of a container, which can be a script that ends with `exec`.
INITS: Final = frozenset({"docker-init", "podman-init", "catatonit", "tini", "dumb-init"})


class Patience(NamedTuple):
    """least_s: while all nodes hang up, as they do for an invitation that they do not know.

    absent_s: for a node that may be restarting, since the start or its last sign of life.
    most_s: for a node that stays busy.
    """

    least_s: float
    absent_s: float
    most_s: float


# For a device that can start without an answer.
BRIEF: Final = Patience(60.0, 60.0, 60.0)
COMMAND: Final = Patience(60.0, 600.0, 3600.0)
SERVICE: Final = Patience(VALID_MAX_S, VALID_MAX_S, VALID_MAX_S)


def is_service() -> bool:
    """Whether this is the main process of a container or of a unit of systemd."""
    # A terminal can inherit the variables of systemd, so their presence proves nothing.
    is_main = str(os.getpid()) in ("1", os.environ.get("SYSTEMD_EXEC_PID"))
    return is_main or _is_started_by_init()


def _is_started_by_init() -> bool:
    """Whether process 1 only stands in for this one, as with `--init` of Docker and Podman.

    Any other process 1 also has children that are commands: those of a shell, and orphans.
    """
    words = command_of_init()
    if not words:
        return False
    arguments = sys.argv[1:]
    has_our_arguments = bool(arguments) and words[-len(arguments) :] == arguments
    return has_our_arguments or os.path.basename(words[0]) in INITS


def pauses(rng: random.Random) -> Iterator[float]:
    """Exponential backoff with jitter, which separates devices that have started together."""
    longest_s = PAUSE_S
    while True:
        yield rng.uniform(longest_s / 2, longest_s)
        longest_s = min(2 * longest_s, PAUSE_MAX_S)
