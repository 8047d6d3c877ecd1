"""Makes the copy of a member's state a member of its own. Only the owner's command does this.

The new key is stored beside the old one, then admitted, and replaces it last. So a refusal changes
nothing, and a repeated command takes no second place of the invitation.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from gossipfl.common.files import read_present, sync_directory, write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.node.joining.joining import check_role, fetch, name_for, note_used
from gossipfl.protocol.invitations.text import PEER, Invitation
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.identity import KEY_BYTES, DeviceKey
from gossipfl.runtime.state.erasing import reduce_ledger
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import (
    DATABASES,
    FOLDERS,
    JOINING,
    file_errors,
    note_inviter,
    settle_move,
    stored_admission,
)
from gossipfl.runtime.state.written import delete_folder

if TYPE_CHECKING:
    from gossipfl.node.joining.request import Reply

NEXT_KEY: Final = "next.key"


def admit_new_key(
    config: NodeConfig, invitation: Invitation, say: Callable[[str], None]
) -> "Reply":
    """The node can still run. Raises ConfigError, StateError, Unreachable or Untrusted."""
    if invitation.replaces:
        raise ConfigError(
            "this invitation would revoke a member, and was not tried: get one from "
            "`gossipfl cluster invite` without --replace"
        )
    home = Home(config.state)
    settle_move(home)
    if not home.admission.exists() or (home.path / "enrolment").exists():
        raise ConfigError(f"{home.path} has no node, seed or viewer: name one with --state")
    key = _next_key(home)
    for holder in (home.device_key(), key):  # the latter after a power cut
        if admission := stored_admission(home.admission, holder):
            if cluster_id_of(admission.authority) != invitation.cluster_id:
                raise ConfigError("the invitation is for another cluster: get one of this device's")
            certificate = admission.certificate_of(holder)
            role = "seed" if certificate.is_seed else "viewer" if certificate.is_viewer else PEER
            check_role(invitation, role)
    write_private(home.path / NEXT_KEY, key.secret)
    return fetch(key, name_for(invitation.role, config), config, invitation, say)


def take_new_key(home: Home, invitation: Invitation, reply: "Reply") -> str:
    """Returns the device's new name. Raises StateError, also while the node runs."""
    with home.locked(), file_errors(home.path):
        key = _next_key(home)
        certificate = open_with(key, reply.join_file).certificate_of(key)
        reduce_ledger(home)
        # The databases have the links and counters of the original.
        for name in (*reversed(DATABASES), JOINING, home.used_rows.name):
            (home.path / name).unlink(missing_ok=True)
        for name in FOLDERS:
            delete_folder(home.path / name)
        note_inviter(home, invitation.cluster_id, reply.address)
        note_used(home, invitation)
        write_private(home.admission, reply.join_file)
        (home.path / NEXT_KEY).replace(home.path / "device.key")
        sync_directory(home.path)
    return certificate.name


def _next_key(home: Home) -> DeviceKey:
    secret = read_present(home.path / NEXT_KEY, KEY_BYTES)
    return DeviceKey(secret) if len(secret) == KEY_BYTES else DeviceKey.generate()
