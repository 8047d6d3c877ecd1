"""Runs the owner's program at most once for each message, because it may be `reboot`."""

from collections import deque
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio

from gossipfl.common.files import read_present, sync_directory, write_private
from gossipfl.errors import StateError
from gossipfl.fleet.alarm_rules.board import Step
from gossipfl.monitoring.alarms.program import run_program
from gossipfl.runtime.context import Context
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.lasting_work import LastingWork
from gossipfl.runtime.state.saved import Kept

# Runs that wait for the present one. The oldest are dropped.
RUNS_MAX: Final = 1000
# Name under which the store keeps them.
RUNS: Final = "alarm runs"
# File of the state directory that has the program's name while it runs. The store would not do,
# because it is closed between two agents.
RUNNING_FILE: Final = "alarm-program"
STOPPED: Final = "the node was stopped while it ran, and does not repeat it"
LOST: Final = "the node was killed or lost power while it ran, and does not repeat it"
FAILURE_ADVICE: Final = (
    "Check the program of --alarm-command. "
    "This problem lasts until a run succeeds, or the node restarts."
)
_NAME_BYTES_MAX: Final = 4096
_TASK: Final = "alarm program"


class ProgramRuns:
    """The queue of one agent. The present run is lasting work, so it outlives that agent."""

    def __init__(self, context: Context, program: Path | None, work: LastingWork) -> None:
        self._context = context
        self._program = program
        self._work = work
        self._running_file = context.config.state / RUNNING_FILE
        self._waiting: deque[dict[str, Any]] = deque(maxlen=RUNS_MAX)
        if program is not None:
            self._waiting.extend(context.saved.kept.get(RUNS) or ())
        self._has_runs = trio.Event()
        self._is_running = False

    @property
    def is_busy(self) -> bool:
        """Whether a run of this agent waits or has not ended."""
        return self._is_running or bool(self._waiting)

    def put(self, messages: Iterable[dict[str, Any]]) -> None:
        """Run the program for these after all others."""
        self._waiting.extend(messages)
        self._has_runs.set()
        self._store()

    async def run(self) -> None:
        """Start one run after the other, until cancelled."""
        await self._work.wait(_TASK)
        await self._report_lost()
        while self._program is not None:
            while not self._waiting:
                self._has_runs = trio.Event()
                await self._has_runs.wait()
            await trio.lowlevel.checkpoint_if_cancelled()
            self._is_running = True
            with trio.CancelScope(shield=True):  # a run that has left the store must begin
                message = await self._begin(self._program)
            self._note_result(self._program, message, await self._work.wait(_TASK))
            self._is_running = False

    def _note_result(self, program: Path, message: Mapping[str, Any], reason: str | None) -> None:
        """A script that acts only when an alarm begins often has the status 1 for other events."""
        outages = self._context.observer.outages
        if not reason:
            outages.pop(_TASK, None)
        elif message["event"].endswith(f".{Step.BEGAN}"):
            problem = f"The program {program.name} failed at the last alarm: {reason}."
            outages[_TASK] = problem, FAILURE_ADVICE

    async def _report_lost(self) -> None:
        name = b""
        with suppress(StateError):
            name = read_present(self._running_file, _NAME_BYTES_MAX)
        if name:
            program = name.decode(errors="replace")
            self._context.observer.emit("alarm.failed", program=program, reason=LOST)
            await self._context.run_blocking(_remove, self._running_file)

    async def _begin(self, program: Path) -> Mapping[str, Any]:
        """Returns the run's message. In this order, a power cut can neither hide nor repeat it."""
        run_blocking = self._context.run_blocking
        name = program.name.encode(errors="replace")
        with suppress(StateError):  # alarms also work on a full disk
            await run_blocking(write_private, self._running_file, name)
        message = self._waiting.popleft()
        self._store()
        await self._context.journal.save()
        run = partial(_run_and_report, program, message, self._work, self._running_file)
        self._work.begin(_TASK, partial(run, run_blocking))
        return message

    def _store(self) -> None:
        self._context.journal.put(Kept(RUNS, [*self._waiting] or None))


async def _run_and_report(
    program: Path,
    message: Mapping[str, Any],
    work: LastingWork,
    running_file: Path,
    run_blocking: RunBlocking,
) -> str:
    """It is no method, because it would keep the rows of a former agent in memory."""
    reason = STOPPED
    try:
        reason = await run_program(program, message)
    finally:
        if reason:
            work.emit("alarm.failed", program=program.name, reason=reason)
        await run_blocking(_remove, running_file)
    return reason


def _remove(path: Path) -> None:
    with suppress(OSError):
        path.unlink()
        sync_directory(path.parent)
