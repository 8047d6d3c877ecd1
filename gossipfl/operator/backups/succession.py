"""Puts a new device into the cluster on its computer, in place of a dead first device.

A cluster's directory is *vacant* if it has lost its node. For a backup or a copy, that is the one
that had this state directory, or all on this computer. For the original, it is only the former, and
the cluster has other devices. A device that would create a cluster joins a vacant one instead. So
two first nodes still make two clusters.
"""

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.node.joining.joining import default_name
from gossipfl.operator.directory import IN_STATE, PEER, Operator
from gossipfl.operator.ledger import Member, read_ledger
from gossipfl.operator.members.contacts import read_contacts
from gossipfl.operator.places import (
    NODES,
    admission_in,
    cluster_flag,
    is_directory_of,
    known_clusters,
    list_state,
    listed_states,
    read_path,
)
from gossipfl.protocol.invitations.rules import unique_name
from gossipfl.protocol.security.certificates import is_beside
from gossipfl.protocol.security.identity import encode_public
from gossipfl.protocol.security.revocations import KEY_STAYS
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import note_inviter, take_admission
from gossipfl.runtime.state.privacy_ledger import note_successor

# Host names that systems bring along. They do not identify a device.
STOCK_NAMES: Final = frozenset({
    "alarmpi", "archlinux", "armbian", "beaglebone", "debian", "device", "dietpi", "fedora",
    "homeassistant", "localhost", "openwrt", "orangepi", "pi", "raspberrypi", "ubuntu",
})  # fmt: skip


def find_vacant(home: Home) -> Operator | None:
    """The vacant directory on this computer.

    Raises ConfigError if there are several, and StateError if one cannot be read.
    """
    inside = home.path / IN_STATE
    paths = [inside] if (inside / "authority.key").exists() else known_clusters()
    vacant = [Operator(path) for path in paths if _is_vacant(path, home)]
    if len(vacant) > 1:
        raise ConfigError(_describe_choice(vacant, home))
    return vacant[0] if vacant else None


def succeed(home: Home, config: NodeConfig, operator: Operator, say: Callable[[str], None]) -> None:
    """Admit this device. Continues an attempt that a power cut has interrupted.

    say: gets sentences for the owner. Raises ConfigError or StateError.
    """
    with home.locked():
        key = home.device_key().public
        wanted = default_name(config, [member.name for member in operator.members])
        name = _take_name(operator, wanted, key.hex(), say)
        if not config.unused_rows:
            note_successor(home)
        join_file = operator.admit(name, key, (PEER,))
        write_private(home.own_cluster, bytes(operator.path.absolute()))
        note_inviter(home, operator.cluster_id, *read_contacts(operator.path))
        take_admission(home, join_file)
        serial = max(member.serial for member in operator.devices if member.name == name)
        list_state(operator.path, serial, home.path)
    say(f"this device is admitted as {name} to {_describe(operator)}")
    if operator.manifest.has_groups:
        command = f"gossipfl release groups{cluster_flag(operator.path)}"
        say(f"it trains only in a group: form the groups anew with `{command}`")


def describe_refusal(operator: Operator, home: Home) -> str:
    """For a device whose task is not that of the vacant cluster."""
    return (
        f"{_describe(operator)} did not begin with this task. To join it, repeat "
        f"the command of its first device, or {_describe_admission(operator, home)}. To create a "
        f"new cluster instead, run `{_remove_command(operator)}` first"
    )


def describe_others(home: Home) -> Iterator[str]:
    """For a device that creates a cluster: a sentence on each other one on its computer."""
    for path in known_clusters():
        with suppress(StateError):
            operator = Operator(path)
            here = _members_in(operator, home)
            key = home.device_key().public.hex()
            is_own = path.absolute() == read_path(home.own_cluster)
            if is_own or any(member.public_key == key for member in operator.members):
                continue
            if here and here == operator.devices:
                yield (
                    f"this device has lost its state, and begins a new cluster. The one in {path} "
                    f"has no other device: `{_remove_command(operator)}` puts it aside"
                )
            else:
                # The new cluster will make --cluster necessary.
                invite = f"gossipfl cluster invite --cluster {shlex.quote(str(path))}"
                yield (
                    f"this device makes a new cluster, and does not join {path.name}. For that, "
                    f"run `{invite}`, and start the node with --join INVITATION"
                )


def _members_in(operator: Operator, home: Home) -> list[Member]:
    """The devices whose node has run in this state directory."""
    folder = operator.path / NODES
    state = home.path.absolute()
    return [each for each in operator.devices if read_path(folder / str(each.serial)) == state]


def _describe(operator: Operator) -> str:
    origin = "restored" if operator.ledger.numbers_from else "existing"
    return f"the {origin} cluster in {operator.path}"


def _is_vacant(path: Path, home: Home) -> bool:
    listed = listed_states(path)
    has_node = any(_is_member(state, path) for state in (*listed, NodeConfig().state.expanduser()))
    if has_node and home.path.absolute() not in listed:
        return False
    try:
        ledger = read_ledger(path, now_s=1)
        # A directory inside the state directory cannot outlast it.
        had_node = path.name != IN_STATE and home.path.absolute() in listed
        is_lost = had_node and _has_others(Operator(path), home)
    except StateError as error:
        raise StateError(
            f"{error}. That can be this device's cluster, so it makes no other one. For a new "
            f"cluster, move {path} out of {path.parent}"
        ) from None
    # A device that has left the cluster does not return by itself.
    own = [each for each in ledger.members if each.public_key == home.device_key().public.hex()]
    has_left = any((path / NODES / str(member.serial)).exists() for member in own)
    return (ledger.numbers_from > 0 or is_lost) and not has_left


def _has_others(operator: Operator, home: Home) -> bool:
    """Whether the cluster has devices with other state directories."""
    return _members_in(operator, home) != operator.devices


def _is_member(state: Path, directory: Path) -> bool:
    with suppress(StateError):
        admission = admission_in(state)
        return admission is not None and is_directory_of(directory, admission.authority)
    return False


def _take_name(operator: Operator, wanted: str, key: str, say: Callable[[str], None]) -> str:
    """This device's name. The first device is revoked if this one evidently replaces it."""
    members = operator.members
    living = [member for member in members if not member.revoked]
    if own := [member.name for member in living if member.public_key == key]:
        return own[0]
    taken = [member.name for member in living]
    devices = (member for member in members if PEER in member.roles)
    first = next((member.name for member in devices), None)
    if first == wanted and wanted in taken and _is_distinctive(wanted, members):
        operator.revoke(wanted)
        say(f"this device has the name of the first device, {wanted}, so the former one is revoked")
        if operator.ledger.has_copies:  # otherwise this is the same computer
            say(f"the former {wanted} still has its copy of the cluster's folder. {KEY_STAYS}")
            _name_viewers(operator, wanted, say)
        return wanted
    if first in taken:
        command = f"gossipfl cluster revoke {first}{cluster_flag(operator.path)}"
        say(f"if the first device, {first}, is gone for good, run `{command}`")
    if wanted == first and wanted not in taken:
        return wanted
    return unique_name(wanted, (member.name for member in members))


def _name_viewers(operator: Operator, former: str, say: Callable[[str], None]) -> None:
    """A folder from the former device's card spares its viewer, as if that were here."""
    members = operator.members
    keys = [member.public_key for member in members if member.name == former]
    for member in members:
        if not member.revoked and is_beside(member.name, *keys):
            command = f"gossipfl cluster revoke {member.name}{cluster_flag(operator.path)}"
            say(f"its viewer can still watch. Unless that is on this computer, run `{command}`")


def _is_distinctive(name: str, members: Sequence[Member]) -> bool:
    """A second device with the same host name has got NAME-2."""
    is_shared = any(member.name.lower() == f"{name.lower()}-2" for member in members)
    return not is_shared and name.lower() not in STOCK_NAMES


def _describe_choice(vacant: Sequence[Operator], home: Home) -> str:
    names = ", ".join(operator.path.name for operator in vacant)
    return (
        f"this computer has several clusters without a node: {names}. Put those that are "
        f"not this device's aside, as with `{_remove_command(vacant[-1])}`, and repeat this "
        f"command. Or, to join {vacant[0].path.name}, {_describe_admission(vacant[0], home)}"
    )


def _describe_admission(operator: Operator, home: Home) -> str:
    key = encode_public(home.device_key().public)
    return (
        f"run `gossipfl cluster admit NAME --public-key {key}{cluster_flag(operator.path)}` and "
        f"`gossipfl node{state_flag(home.path)} --join NAME.join --data FILE`"
    )


def _remove_command(operator: Operator) -> str:
    path = operator.path
    name = str(path) if path.name == IN_STATE else path.name
    return f"gossipfl cluster remove {shlex.quote(name)}"
