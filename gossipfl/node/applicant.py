"""Runs a node while it asks for its admission, and replaces it by the member afterwards."""

import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.files import read_bytes
from gossipfl.config import SOURCES
from gossipfl.errors import GossipFLError, StateError
from gossipfl.fleet.join_wait import JoinWait
from gossipfl.node.device import Device
from gossipfl.node.joining.joiner import Joiner
from gossipfl.node.joining.joining import is_missing_file
from gossipfl.protocol.security.admission import JOIN_FILE_MAX
from gossipfl.runtime.environment import RunBlocking, run_in_thread
from gossipfl.runtime.service import running, wait_for_any
from gossipfl.runtime.state.home import Home

# Seconds between two looks at the file of --join.
LOOK_S: Final = 5.0
# Seconds until a device tries again to run in the cluster that has admitted it: first, and at most.
RETRY_S: Final = 60.0
RETRY_MAX_S: Final = 3600.0

# It blocks. Gets None for the member.
OpenDevice = Callable[[JoinWait | None], Device]


class Applicant:
    """device: the one that runs meanwhile, or None."""

    def __init__(
        self,
        joiner: Joiner,
        open_device: OpenDevice,
        on_working: Callable[[], None] = lambda: None,
        run_blocking: RunBlocking = run_in_thread,
    ) -> None:
        """open_device: its devices share their `Listeners`, which the caller has opened.

        on_working: called when the node works as far as it can without the admission.
        """
        self.device: Device | None = None
        self._joiner = joiner
        self._open_device = open_device
        self._on_working = on_working
        self._run_blocking = run_blocking
        self._wait = JoinWait(_has_cluster(Home(joiner.config.state)))

    async def run(self) -> Device:
        """Returns the member, which does not run yet. Raises the errors of `join_cluster`.

        If the joiner goes on for good, these errors become problems of the running node.
        """
        if not self._joiner.is_answered:
            self._wait.awaited = self._joiner.describe_wait()
            await self._work_during(self._obtain)
        pause_s = RETRY_S
        while True:
            try:
                member: Device = await self._run_blocking(self._open_member)
            except GossipFLError as error:
                if not (self._joiner.goes_on and self._has_work()):
                    raise
                self._note_failure(error)
                await self._work_during(partial(self._pause, pause_s, error))
                pause_s = min(2 * pause_s, RETRY_MAX_S)
            else:
                return member

    def _open_member(self) -> Device:
        assert self._joiner.join is not None
        self._joiner.join.take()
        member = self._open_device(None)
        name = member.credentials.certificate.name
        member.observer.emit("join.ended", name=name, cluster=member.manifest.cluster)
        return member

    async def _pause(self, pause_s: float, error: GossipFLError) -> None:
        if self.device is None:
            raise error
        await trio.sleep(pause_s)

    async def _obtain(self) -> None:
        """A node that goes on for good begins again when the file of --join has changed."""
        joiner = self._joiner
        if not joiner.goes_on or self.device is None:
            await self._ask()
        while not joiner.is_answered:
            known = await self._run_blocking(_read_given, joiner.given)
            await wait_for_any(self._ask_or_stay, partial(self._await_change, known))
            if not joiner.is_answered:
                joiner.join = None
                joiner.waited_s = 0.0

    async def _ask(self) -> None:
        joiner = self._joiner
        join = joiner.join or await self._run_blocking(joiner.prepare)
        self._wait.failure = ""
        self._wait.awaited = joiner.describe_wait()
        await join.ask(self._note_progress, joiner.waited_s)

    async def _ask_or_stay(self) -> None:
        if self._joiner.join is not None or not is_missing_file(self._joiner.given):
            try:
                await self._ask()
            except GossipFLError as error:
                self._note_failure(error)
            else:
                return
        await trio.sleep_forever()

    async def _await_change(self, known: bytes) -> None:
        content = known
        while content in (known, b""):
            await trio.sleep(LOOK_S)
            content = await self._run_blocking(_read_given, self._joiner.given)

    def _note_progress(self, sentence: str) -> None:
        self._wait.awaited = sentence
        self._joiner.say(sentence)

    def _note_failure(self, error: GossipFLError) -> None:
        self._wait.failure = str(error)
        self._joiner.say(f"warning: this device cannot join: {error}")
        if self.device is not None and self.device.is_serving.is_set():
            self._report()

    def _report(self) -> None:
        if self.device is None:
            return
        if self._wait.failure:
            self.device.observer.emit("join.failed", error=self._wait.failure.rstrip("."))
        else:
            self.device.observer.emit("join.awaited", reason=self._wait.awaited)

    def _has_work(self) -> bool:
        """Apps and environments cannot run without their cluster's model."""
        config = self._joiner.config
        if self._wait.has_cluster:
            return not config.allow_downgrade  # the consent is meant for the other cluster
        return not any(getattr(config, key) for key in SOURCES if key != "data")

    async def _work_during(self, wait: Callable[[], Awaitable[None]]) -> None:
        """Raises the GossipFLError of `wait`, or of a device without a cluster."""
        errors: list[GossipFLError] = []
        has_ended = trio.Event()

        async def work(device: Device) -> None:
            try:
                await device.serve(None)
            except GossipFLError as error:
                if not self._tolerates(error):
                    errors.append(error)
                    nursery.cancel_scope.cancel()
            self.device = None
            has_ended.set()

        async def announce(device: Device) -> None:
            await wait_for_any(device.is_serving.wait, has_ended.wait)
            if not errors:
                self._report()
                self._on_working()
            announced.set()

        device = self.device = await self._open_meanwhile()
        if device is None:
            self._on_working()
            await wait()
            return
        announced = trio.Event()
        async with running(partial(work, device), partial(announce, device)) as nursery:
            try:
                await wait()
            except GossipFLError as error:  # raised below, so that it is in no group
                errors.append(error)
            else:
                await announced.wait()  # half a start would leave listeners closed
                await device.prepare_to_hand_on()
        self.device = None
        if errors:
            raise errors[0]

    async def _open_meanwhile(self) -> Device | None:
        if not self._has_work():
            return None
        try:
            device: Device = await self._run_blocking(self._open_device, self._wait)
        except GossipFLError as error:
            if not self._tolerates(error):
                raise
            return None
        return device

    def _tolerates(self, error: GossipFLError) -> bool:
        """The settings of a member can be meant for the other cluster."""
        if self._wait.has_cluster:
            self._joiner.say(f"this device cannot run until it has joined: {error}")
        return self._wait.has_cluster


def _has_cluster(home: Home) -> bool:
    """A database without an admission is that of a member which has lost this file."""
    return not home.unadmitted.exists() and (home.admission.exists() or home.database.exists())


def _read_given(given: Path) -> bytes:
    """Empty unless the value of --join is a readable file."""
    with suppress(StateError):
        return read_bytes(given, JOIN_FILE_MAX) if os.path.isfile(given) else b""
    return b""
