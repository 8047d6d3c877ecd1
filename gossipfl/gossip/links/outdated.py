"""Refuses nodes of releases before 0.11, and reports each of them once.

A hello shows a node before release 0.7, see `gossipfl.protocol.wire.generation`. Releases 0.7 and
0.8 show only in a group of secure aggregation. Releases 0.9 and 0.10 send what 0.11 sends.
"""

from typing import Final

from gossipfl.errors import PeerError
from gossipfl.fleet.viewers import is_viewer
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.generation import is_tagged
from gossipfl.protocol.wire.messages import Hello
from gossipfl.runtime.context import Context

OLDEST_RELEASE: Final = "0.11"


class Outdated(PeerError):
    """The peer runs a release that is too old. `OutdatedPeers` has reported that."""


class OutdatedPeers:
    """The members that this program has refused since its start."""

    def __init__(self, context: Context) -> None:
        self._context = context
        # The instance id of each, by its key. An upgraded node starts with another id.
        self._instances: dict[bytes, str] = {}

    def includes(self, peer: Certificate, hello: Hello) -> bool:
        """Whether to refuse the sender of this hello."""
        if self._instances.get(peer.public_key) == hello.instance:
            return True
        return not (is_viewer(hello.instance) or is_tagged(hello.instance, peer.public_key))

    def add(self, peer: Certificate, hello: Hello) -> Outdated:
        """Refuse this node until it restarts. Returns the error that ends its link."""
        if peer.public_key not in self._instances:
            self._context.observer.emit("peer.outdated", peer=peer.name, needed=OLDEST_RELEASE)
        self._instances[peer.public_key] = hello.instance
        if len(self._instances) > self._context.config.members_max:
            del self._instances[next(iter(self._instances))]
        return Outdated(
            f"{peer.name} runs a release before {OLDEST_RELEASE}: upgrade gossipfl on {peer.name}"
        )
