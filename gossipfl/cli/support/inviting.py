"""Answers an invitation from the command itself, on a computer with the key but without a node."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

import click
import trio

from gossipfl.cli.support.watching import watch_state
from gossipfl.errors import ConfigError, GossipFLError, StateError
from gossipfl.kernels.toolchain.executable import decline
from gossipfl.node.settings import given_config
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.invitations.finding import describe_absence
from gossipfl.operator.viewer.inviting_viewer import NO_MEMBER, ViewerInviter
from gossipfl.operator.viewer.opening import ViewerDevice, admit_itself, run_viewer
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.invitations.messages import Verdict
from gossipfl.protocol.invitations.rules import Issued

LOOK_S: Final = 0.5
# Seconds to stay after the last answer. A device repeats its request if that answer was lost.
LINGER_S: Final = 3.0


class Inviting:
    """Links to the members as a viewer, and stays until the invitation has ended."""

    def __init__(
        self, book: Book, flags: dict[str, Any], refusals: Sequence[str], seed: str = ""
    ) -> None:
        """flags: settings of the viewer, such as `peer`.  refusals: see `Appointment`.

        seed: the address at which the members are to call an invited seed.
        """
        operator = book.operator
        config = given_config(None, {**flags, "state": str(watch_state(operator))})
        decline("a viewer does not train")
        admit_itself(config.state, operator)
        self._book = book
        self._seed = seed
        self._refusals = refusals
        self._device = ViewerDevice(config, operator)
        self._inviter = self._device.custody = ViewerInviter(operator, self._device)
        self._issued: Issued | None = None
        self._failure: GossipFLError | None = None
        self._named: set[str] = set()

    def run(self, issue: Callable[[Sequence[str]], Issued]) -> None:
        """issue: stores and prints an invitation with these addresses.

        Raises ConfigError or StateError.
        """

        async def use(viewer: Viewer, _: object) -> None:
            self._inviter.viewer = viewer
            try:
                await self._answer(issue)
            except GossipFLError as error:  # raised below, so that it is in no group
                self._failure = error

        trio.run(run_viewer, self._device, self._book.operator, use)
        if self._failure is not None:
            raise self._failure
        if self._issued is None:  # Ctrl-C
            raise click.Abort
        self._conclude(self._issued.number)

    async def _answer(self, issue: Callable[[Sequence[str]], Issued]) -> None:
        addresses = await self._inviter.find_addresses()
        if not addresses:
            elsewhere = f"On other computers, {NO_MEMBER}; --peer HOST:PORT names one."
            raise StateError(describe_absence(self._book.operator, [*self._refusals, elsewhere]))
        self._issued = issued = await self._device.run_blocking(issue, addresses)
        digests, until_s = await self._device.run_blocking(self._book.announcement)
        self._device.own_knocks.replace(digests, until_s, self._seed)
        click.echo("No node runs here, so this command answers. Ctrl-C withdraws it.", err=True)
        is_open = True
        while is_open:
            await trio.sleep(LOOK_S)
            with suppress(StateError):  # another command can hold the directory's lock
                is_open = await self._device.run_blocking(self._look, issued.number)
        await trio.sleep(LINGER_S)
        while self._inviter.answering:  # noqa: ASYNC110
            await trio.sleep(LOOK_S)

    def _look(self, number: int) -> bool:
        """Whether this invitation is open, or one that a later command has handed to this one."""
        invitations = [issued for issued in self._book.current() if issued.number >= number]
        for name in (name for issued in invitations for name in self._book.names(issued)):
            if name not in self._named:
                self._named.add(name)
                click.echo(f"Admitted {name}.", err=True)
        return any(issued.end is None for issued in invitations)

    def _conclude(self, number: int) -> None:
        ends = {issued.number: issued.end for issued in self._book.current()}
        end = ends.get(number, Verdict.USED)
        if end is None:
            self._book.withdraw(number)
            click.echo(f"Withdrew invitation {number}.", err=True)
        elif not self._named:
            raise ConfigError(f"invitation {number} has ended, and no device has used it")
