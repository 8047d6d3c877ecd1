"""Issues the invitations of `Node.invite`."""

from functools import partial
from pathlib import Path
from typing import Final

import trio

from gossipfl.errors import ConfigError, StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.book import Book, Offer
from gossipfl.operator.invitations.finding import appoint
from gossipfl.operator.places import find_directory
from gossipfl.protocol.invitations.rules import DEVICES_MAX
from gossipfl.protocol.invitations.text import PEER, write_invitation
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.moving import stored_admission
from gossipfl.runtime.status_socket import ask

VALID_S: Final = 3600.0


def invite(state: Path, devices: int) -> str:
    """It blocks. Raises ConfigError and StateError."""
    if not (isinstance(devices, int) and 1 <= devices <= DEVICES_MAX):
        raise ConfigError(f"devices must be a whole number from 1 to {DEVICES_MAX}")
    if not is_locked(state):
        raise StateError("this node does not run: start it first")
    home = Home(state)
    admission = stored_admission(home.admission, home.device_key())
    directory = None if admission is None else find_directory(home, admission.authority)
    if directory is None:
        raise StateError("the cluster's key is not on this device: invite on the first one")
    book = Book(Operator(directory))
    found = trio.run(appoint, book.operator, [state.absolute()], lambda _: None)
    if found.state is None:
        raise StateError(" ".join(found.refusals) or "this node has just stopped: start it again")
    _, invitation = book.issue(devices, VALID_S, found.addresses, Offer(PEER, (PEER,), None))
    digests, until_s = book.announcement()
    trio.run(partial(ask, home.status_socket, "announce", digests=digests, until_s=until_s))
    return write_invitation(invitation)
