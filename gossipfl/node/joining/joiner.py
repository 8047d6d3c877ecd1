"""The value of --join for a node, and a first attempt before anything large is loaded."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.config import NodeConfig
from gossipfl.errors import Unreachable, Untrusted
from gossipfl.node.joining.joining import Join, is_missing_file, prepare_join
from gossipfl.node.joining.patience import COMMAND, SERVICE
from gossipfl.runtime.state.home import Home

if TYPE_CHECKING:
    from gossipfl.runtime.environment import RunBlocking

# Seconds for which a node only asks. A usual admission takes less, also with a search by mDNS.
FIRST_S: Final = 4.0


class Joiner:
    """join: None while the file is missing.  waited_s: for the inviting device, so far."""

    def __init__(
        self, config: NodeConfig, given: Path, say: Callable[[str], None], *, goes_on: bool
    ) -> None:
        """goes_on: whether the node waits for good, like a service."""
        self.config = config
        self.given = given
        self.say = say
        self.goes_on = goes_on
        self.join: Join | None = None
        self.waited_s = 0.0

    @property
    def is_answered(self) -> bool:
        return self.join is not None and self.join.invitation is None

    def prepare(self) -> Join:
        """Read the value again. It blocks, and raises like `prepare_join`."""
        patience = SERVICE if self.goes_on else COMMAND
        self.join = prepare_join(self.config, self.given, self.say, patience=patience)
        return self.join

    async def try_first(
        self, limit_s: float = FIRST_S, run_blocking: "RunBlocking" = trio.to_thread.run_sync
    ) -> bool:
        """Returns whether the device can start as a member. Otherwise an `Applicant` continues.

        Raises like `join_cluster`.
        """
        home = Home(self.config.state)
        if self.goes_on and is_missing_file(self.given) and not home.admission.exists():
            return False
        join: Join = await run_blocking(self.prepare)
        with trio.move_on_after(limit_s) as attempt:
            try:
                await join.ask(self.say)
            except Unreachable, Untrusted:
                # A device that has worked goes on. Its next attempt shows the refusal as a problem.
                if self.goes_on and (home.unadmitted.exists() or home.admission.exists()):
                    return False
                raise
        if attempt.cancelled_caught:
            self.waited_s = limit_s
            return False
        if self.goes_on and home.unadmitted.exists():  # it may be unable to run in its cluster
            return False
        await run_blocking(join.take)
        return True

    def describe_wait(self) -> str:
        """Never shows the invitation itself, which is a secret."""
        if self.join is None and is_missing_file(self.given):
            return f"waiting for an invitation in the file {self.given}"
        invitation = None if self.join is None else self.join.invitation
        addresses = () if invitation is None else invitation.addresses
        place = f" at {addresses[0]}" if addresses else ""
        return f"waiting for the inviting device{place}"
