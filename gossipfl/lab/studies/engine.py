"""The interface of the places where simulations run."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Protocol

from gossipfl.lab.studies.case_messages import run_case
from gossipfl.lab.studies.study import Case


class Engine[Handle: Hashable](Protocol):
    """Runs cases, and returns the messages of each run (see case_messages.py).

    A handle identifies each run.
    """

    @property
    def cores(self) -> int:
        """The number of runs that can run at the same time."""

    def start(self, case: Case) -> Handle:
        """Start a run."""

    def wait(self, handles: Sequence[Handle]) -> Sequence[Handle]:
        """Wait until at least one run has a message, and return the handles of those that have."""

    def receive(self, handle: Handle) -> bytes:
        """The next message of a run.

        Raises StateError if the run has ended unexpectedly.
        """

    def stop(self, handle: Handle, *, has_ended: bool = False) -> None:
        """End a run, or clean up after one that has sent its last message."""


class InProcess:
    """For programs that must not fork, such as those with threads, and for debuggers."""

    cores = 1

    def __init__(self) -> None:
        self._running: dict[int, Iterator[bytes]] = {}

    def start(self, case: Case) -> int:
        handle = max(self._running, default=0) + 1
        self._running[handle] = run_case(case)
        return handle

    def wait(self, handles: Sequence[int]) -> Sequence[int]:
        return handles[:1]

    def receive(self, handle: int) -> bytes:
        return next(self._running[handle])

    def stop(self, handle: int, *, has_ended: bool = False) -> None:
        del self._running[handle]
