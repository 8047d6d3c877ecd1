"""Runs simulations in forked processes."""

import os
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any

from gossipfl.common.systems.processes import CAN_FORK, cause_of_end, fork_worker, usable_cores
from gossipfl.errors import StateError
from gossipfl.lab.studies.case_messages import run_case
from gossipfl.lab.studies.engine import Engine, InProcess
from gossipfl.lab.studies.study import Case


class Processes:
    """An `Engine` that uses the cores of this machine."""

    def __init__(self) -> None:
        self._running: dict[Connection, BaseProcess] = {}

    def __enter__(self) -> Processes:
        return self

    def __exit__(self, *_: object) -> None:
        for handle in list(self._running):
            self.stop(handle)

    @property
    def cores(self) -> int:
        """The number of cores that this process may use."""
        return usable_cores()

    def start(self, case: Case) -> Connection:
        """Fork a process. So the rows are shared and not copied."""
        process, ours = fork_worker(partial(_work, case))
        self._running[ours] = process
        return ours

    def wait(self, handles: Sequence[Connection]) -> Sequence[Connection]:
        return [ready for ready in wait(handles) if isinstance(ready, Connection)]

    def receive(self, handle: Connection) -> bytes:
        try:
            return handle.recv_bytes()
        except EOFError:
            cause = cause_of_end(self._running[handle], "too little memory? Use fewer --workers")
            raise StateError(f"a simulation's process ended early: {cause}") from None

    def stop(self, handle: Connection, *, has_ended: bool = False) -> None:
        """End the process. It has no work left after its last message."""
        process = self._running.pop(handle)
        process.kill()  # it has inherited the command's handler for SIGTERM
        process.join()
        handle.close()


def local_engine() -> AbstractContextManager[Engine[Any]]:
    """Without forking, runs take turns in this process. Another one would need them pickled."""
    return Processes() if CAN_FORK else nullcontext(InProcess())


def _work(case: Case, connection: Connection) -> None:
    for message in run_case(case):
        connection.send_bytes(message)
    os._exit(0)  # skips the exit handlers and open files that belong to the parent
