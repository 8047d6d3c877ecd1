"""Admits the enrolled devices of a gateway, or the gateway itself, by an invitation."""

from collections.abc import Callable, Iterator
from pathlib import Path

from gossipfl.common.files import write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.register import Register
from gossipfl.node.joining.joining import check_role, fetch, name_for, proposal_of
from gossipfl.protocol.invitations.text import GATEWAY, SEAT, Invitation
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import note_inviter, stored_admission


def admit_invited(
    register: Register,
    invitation: Invitation,
    config: NodeConfig,
    say: Callable[[str], None],
    *,
    any_size: bool,
) -> Iterator[str]:
    """The name of each new member, once its join file is stored. A repeated call continues.

    config: has the settings of the network.  say: gets sentences on the progress.
    Raises ConfigError, StateError, Unreachable or Untrusted.
    """

    def admit(key: DeviceKey, name: str, state: Path) -> str:
        reply = fetch(key, name, config, invitation, say)
        path = register.home.path / ".invited.join"
        write_private(path, reply.join_file)
        try:
            admitted = register.admit(path, any_size=any_size)
        finally:
            path.unlink()
        note_inviter(Home(state), invitation.cluster_id, reply.address)
        return admitted

    if invitation.role == SEAT:
        yield admit(register.key(), name_for(GATEWAY, config), register.seat)
        return
    check_role(invitation, GATEWAY)
    for name in _waiting(register, invitation):
        home = register.place(name).home
        yield admit(home.device_key(), proposal_of(name), home.path)


def _waiting(register: Register, invitation: Invitation) -> list[str]:
    """The devices without an admission, or else those of other clusters. Raises ConfigError."""

    def is_elsewhere(name: str) -> bool:
        home = register.place(name).home
        admission = stored_admission(home.admission, home.device_key())
        return admission is None or cluster_id_of(admission.authority) != invitation.cluster_id

    names = register.boards() or [*filter(is_elsewhere, register.ready())]
    if not names:
        enrol = f"gossipfl gateway enrol NAME{state_flag(register.home.path, 'gateway')}"
        raise ConfigError(f"no device of this gateway waits for its admission: run `{enrol}` first")
    if invitation.replaces and len(names) > 1:
        raise ConfigError(
            f"the invitation replaces one device, but {', '.join(names)} wait: admit the others "
            "with join files first"
        )
    return names
