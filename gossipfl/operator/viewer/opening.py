"""Opens the viewer's state, and admits it where the authority key lies on this computer."""

import re
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

import attrs
import trio

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.jobs.job import Job
from gossipfl.node.device import Device
from gossipfl.operator.directory import VIEWER, Operator
from gossipfl.operator.members.contacts import read_contacts
from gossipfl.operator.places import admission_in, listed_states
from gossipfl.operator.viewer.fleet_history import History
from gossipfl.operator.viewer.steering import OperatorSteering
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.protocol.invitations.rules import unique_name
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.certificates import is_beside
from gossipfl.protocol.security.identity import encode_public
from gossipfl.runtime.signals import cancel_on_signal
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import (
    name_viewer,
    noted_inviter,
    stored_admission,
    take_admission,
)

_NAME_MAX: Final = 50


def admit_itself(state: Path, operator: Operator) -> None:
    """Admit the viewer with this state directory to the operator's cluster, if it is not yet."""
    home = Home(state)
    key = home.device_key()
    tied = name_viewer(listed_states(operator.path), operator.cluster_id)
    admission = stored_admission(home.admission, key)
    if admission is not None and cluster_id_of(admission.authority) == operator.cluster_id:
        certificate = admission.certificate_of(key)
        # A stored certificate can lack the mark of a viewer, so the list of members decides.
        own = (each for each in operator.members if each.serial == certificate.serial)
        is_viewer = any(each.roles == [VIEWER] and not each.revoked for each in own)
        is_unmarked = is_viewer and not certificate.is_viewer
        # It has ended with its node, and a new node runs on this computer.
        ended = [each.public_key for each in operator.members if each.revoked]
        has_new_node = bool(tied) and not is_beside(tied, *ended)
        has_ended = not is_viewer and is_beside(certificate.name, *ended)
        if not is_unmarked and not (has_ended and has_new_node):
            return
    known = {each.name: each for each in operator.members if not each.revoked}
    ours = [each.name for each in known.values() if each.public_key == key.public.hex()]
    # A computer with the same host name can have admitted a viewer that this copy does not know.
    mark = f"-{key.public.hex()[:4]}" if operator.ledger.has_copies else ""
    host = re.sub("[^A-Za-z0-9_.-]", "-", socket.gethostname())[: _NAME_MAX - len(mark)]
    name = ours[0] if ours else unique_name(tied or f"viewer-{host}{mark}", known)
    take_admission(home, operator.admit(name, key.public, (VIEWER,)))


class ViewerDevice(Device):
    """The state, key and log of a viewer."""

    def __init__(self, config: NodeConfig, operator: Operator | None = None) -> None:
        """Its peers include those of its invitation or a backup. Raises ConfigError."""
        peers = [*config.peer, *([] if operator is None else read_contacts(operator.path))]
        if (admission := admission_in(config.state)) is not None:
            noted = noted_inviter(Home(config.state), cluster_id_of(admission.authority))
            peers += (noted or "").split()
        self.history = History(Home(config.state).events)
        # A viewer accepts no links. The usual port can belong to a node on the same computer.
        config = attrs.evolve(config, listen=":0", peer=tuple(dict.fromkeys(peers)))
        super().__init__(config, self.history, opener=lambda _, found, *__: Job(found))
        if self.credentials.is_revoked:
            self.close()
            raise Untrusted(
                f"the viewer {self.credentials.certificate.name} is revoked: delete "
                f"{self.home.path}, and let it be admitted again"
            )
        if self.credentials.certificate.is_seed:
            raise ConfigError("this device was admitted as a seed: watch from another state")

    def _admission(self) -> Admission:
        if not self.home.admission.exists():
            key = encode_public(self.key.public)
            raise ConfigError(
                "no cluster was created on this computer. To watch another one, run `gossipfl "
                "cluster invite --role viewer` on its first device, and start again with --join "
                "INVITATION. For a join file, run `gossipfl cluster admit NAME --role viewer "
                f"--public-key {key}` there"
            )
        return super()._admission()

    def make_viewer(self) -> Viewer:
        """Make the viewer, in a trio loop."""
        return Viewer(self.make_context(), self.history)


async def run_viewer(
    device: ViewerDevice,
    operator: Operator | None,
    use: Callable[[Viewer, OperatorSteering | None], Awaitable[None]],
) -> None:
    """Run a viewer until `use` returns, or until Ctrl-C or SIGTERM.

    operator: the cluster's directory, if it is on this computer.
    use: gets what it can show and change.
    """
    async with trio.open_nursery() as nursery:
        await nursery.start(cancel_on_signal, nursery.cancel_scope, device.observer)
        viewer = device.make_viewer()
        steering = None if operator is None else OperatorSteering(operator, viewer, device)
        if steering is not None:
            viewer.queries["receipts"] = steering.receipts
            await steering.receipts()  # so that the first links carry all that is signed
            await steering.dial_local_node()
            nursery.start_soon(steering.run)
        nursery.start_soon(device.live, viewer)
        await use(viewer, steering)
        nursery.cancel_scope.cancel()
