"""One node process of a swarm. It can be started, stopped, paused and killed."""

import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio
from attrs import define, field

from gossipfl.common.files import write_private
from gossipfl.common.systems.processes import request_stop, set_paused
from gossipfl.errors import GossipFLError, StateError
from gossipfl.runtime.status_socket import ask
from gossipfl.transports.fault_scripts.script import Condition

STOP_TIMEOUT_S: Final = 10.0
# Seconds for which a running node may be silent on a busy machine.
BUSY_S: Final = 120.0


class NodeDied(GossipFLError):
    """A node process has ended by itself."""


@define
class Member:
    """The directory of a node, its arguments, and its process.

    condition: the intended condition; DOWN before the first start.
    is_away: whether churn has suspended its process, whatever its condition.
    answers: whether it has responded since its last start.
    own_clock: whether it is started with a wall clock that `jump` can change.
    command: the gossipfl command that runs it.
    is_temporary: whether its directory is deleted when the command ends.
    variables: of its environment, in addition to those of this process.
    """

    name: str
    home: Path
    arguments: list[str]
    process: trio.Process | None = None
    condition: Condition = Condition.DOWN
    answers: bool = False
    own_clock: bool = False
    command: tuple[str, ...] = ("node",)
    variables: dict[str, str] = field(factory=dict)
    is_temporary: bool = False
    is_away: bool = field(default=False, init=False)
    _is_suspended: bool = field(default=False, init=False)
    _clock_off_s: float = field(default=0.0, init=False)

    @property
    def socket(self) -> Path:
        return self.home / "status.sock"

    @property
    def events(self) -> Path:
        return self.home / "events.jsonl"

    @property
    def errors(self) -> Path:
        return self.home / "stderr"

    @property
    def clock(self) -> Path:
        """The file for `gossipfl.lab.swarm.clock` with the seconds by which its clock is ahead."""
        return self.home / "clock"

    @property
    def is_wanted(self) -> bool:
        """Whether its process should be running."""
        return self.condition is not Condition.DOWN

    @property
    def can_answer(self) -> bool:
        """Whether it has responded since its start, and is neither down nor suspended."""
        return self.answers and self.condition is Condition.UP and not self.is_away

    async def start(self, enter: list[str], *extra: str) -> None:
        """Start the process, or start it again. `enter` is put before the command."""
        program = ["-m", "gossipfl"]
        if self.own_clock:
            program = ["-m", "gossipfl.lab.swarm.clock", str(self.clock)]
        command = [*enter, sys.executable, *program, *self.command, "--events", "none"]
        with self.errors.open("ab") as errors:
            self.process = await trio.lowlevel.open_process(
                [*command, *self.arguments, *extra],
                stdin=subprocess.DEVNULL,
                stderr=errors,
                env=os.environ | self.variables,
            )
        self.condition = Condition.UP
        self.answers = False
        self.is_away = False
        self._is_suspended = False

    async def wait_for_answer(self) -> None:
        """Wait until it responds or is taken down. Raises NodeDied if it ends by itself."""
        while self.is_wanted:
            try:
                if not await self._is_listening():
                    await self.ask("status")
                return
            except StateError:
                if not self._is_running and self.is_wanted:
                    raise self.died() from None
            await trio.sleep(0.1)

    async def _is_listening(self) -> bool:
        """Cheaper than a first status, for which a node loads code and predicts its rows."""
        try:
            answer = await self.ask("addresses")
        except StateError:
            return False
        return bool(answer.get("addresses"))

    async def ask(self, what: str) -> dict[str, Any]:
        """Its response on the status socket. Raises StateError.

        A node that has answered before and still runs is only busy, so this waits for it.
        """
        deadline_s = trio.current_time() + BUSY_S
        while True:
            try:
                answer = await ask(self.socket, what)
            except StateError:
                is_busy = self.can_answer and self._is_running
                if not is_busy or trio.current_time() >= deadline_s:
                    raise
                await trio.sleep(0.1)
            else:
                self.answers = True
                return answer

    async def kill(self) -> None:
        """Send SIGKILL."""
        self.condition = Condition.DOWN
        if self.process is not None and self._is_running:
            self.process.kill()
            await self.process.wait()

    def pause(self) -> None:
        self.condition = Condition.PAUSED
        self._suspend_or_continue()

    def resume(self) -> None:
        self.condition = Condition.UP
        self._suspend_or_continue()

    def set_away(self, is_away: bool) -> None:
        self.is_away = is_away and self.is_wanted
        self._suspend_or_continue()

    def _suspend_or_continue(self) -> None:
        """Only changes are signalled, because Windows counts how often a process is suspended."""
        is_paused = self.is_away or self.condition is Condition.PAUSED
        if is_paused != self._is_suspended:
            self._signal(partial(set_paused, is_paused=is_paused))
            self._is_suspended = is_paused

    def jump(self, seconds: float) -> None:
        """Move its wall clock by this number of seconds."""
        self._clock_off_s += seconds
        write_private(self.clock, repr(self._clock_off_s).encode())

    def ask_to_stop(self) -> None:
        """Send SIGTERM, also to a paused process."""
        self.condition = Condition.DOWN
        self._signal(request_stop)

    async def stop(self) -> None:
        """Send SIGTERM, and SIGKILL if the process does not end."""
        self.ask_to_stop()
        with trio.move_on_after(STOP_TIMEOUT_S):
            if self.process is not None:
                await self.process.wait()
        await self.kill()

    def died(self) -> NodeDied:
        """The error to raise, with the last line of its error output."""
        words = self.errors.read_text("utf-8", "replace").strip().splitlines()
        last = words[-1] if words else "there is no error output"
        return NodeDied(f"{self.name} has ended: {last} ({self.where_to_look})")

    @property
    def where_to_look(self) -> str:
        return "--keep keeps its log" if self.is_temporary else f"more in {self.errors}"

    @property
    def _is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def _signal(self, send: Callable[[int], None]) -> None:
        if self.process is not None and self._is_running:
            send(self.process.pid)
