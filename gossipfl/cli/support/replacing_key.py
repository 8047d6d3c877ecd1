"""`gossipfl key --replace`: mends a device whose state directory is a copy."""

from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from gossipfl.cli.support.running import say
from gossipfl.cli.support.saved_start import read_start
from gossipfl.cli.support.systemd import PREFIX, find_services, how_to_stop
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.node.joining.joining import read_join
from gossipfl.node.joining.new_key import admit_new_key, take_new_key
from gossipfl.operator.places import find_directory
from gossipfl.protocol.invitations.text import PEER
from gossipfl.protocol.security.admission import open_with
from gossipfl.runtime.state.definition import current_agreement
from gossipfl.runtime.state.home import Home, is_locked


def replace_key(given: Path, flags: dict[str, Any]) -> None:
    """given: an invitation, or a file with one.  flags: settings of a node."""
    invitation = read_join(given)
    if isinstance(invitation, bytes):
        raise ConfigError("--replace needs an invitation, from `gossipfl cluster invite`")
    settings = read_start(None, flags).settings
    home = Home(settings.state)
    is_running = is_locked(home.path)
    services = list(find_services(home.path)) if is_running else []
    remedy = f"{how_to_stop(home.path)}, and repeat this command"
    if is_running and not services:
        raise ConfigError(
            f"gossipfl runs in {home.path}: {remedy}. "
            "For a container, run it in a new one with the same volume"
        )
    reply = admit_new_key(settings, invitation, say)
    with ExitStack() as stopped:
        for manager, service in services:
            unit = f"{PREFIX}{service}.service"
            try:
                manager.run("stop", unit)
            except ConfigError as error:
                raise ConfigError(f"{error}; {remedy}") from None
            stopped.callback(manager.run, "start", unit)
        name = take_new_key(home, invitation, reply)
    next_step = "Its service runs again" if services else "Start it as before"
    say(f"this device has a new key, and is admitted as {name}. {next_step}")
    say("for ten more minutes, the original can still report that another device uses its key")
    admission = open_with(home.device_key(), reply.join_file)
    with suppress(GossipFLError):  # the next start reports an unreadable definition
        if invitation.role == PEER and current_agreement(home, admission).has_groups:
            say(
                f"{name} trains only in a group. To give it one, run "
                "`gossipfl release groups --regroup` on the computer with the signing key"
            )
    if directory := find_directory(home, admission.authority):
        say(f"warning: {directory} has the cluster's signing key. Delete it if it is a copy too")
