"""The interface of peer discovery, which reports the addresses of possible peers.

A sighting is not authenticated, because any device can announce anything. Only the handshake
identifies a peer. A missing sighting does not mean that the peer is dead, and a crashed peer stays
announced.
"""

import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable

import attrs
import trio
from attrs.validators import and_, ge, le, matches_re

from gossipfl.errors import GossipFLError

VERSION = 1
ADDRESSES_MAX = 8
INSTANCE_PATTERN = r"[0-9a-f]{16}"
CLUSTER_TAG_PATTERN = r"[0-9a-f]{1,32}"


class DiscoveryUnavailable(GossipFLError):
    """This kind of discovery does not work here at present. The node continues without it."""


@attrs.frozen(kw_only=True)
class Announcement:
    """What this node announces on the local network. It contains no name of a person, host or
    device.

    port: the TCP port on which the node accepts links.
    host: the address on which it listens; "", "0.0.0.0" and "::" stand for all.
    cluster_tag: short hexadecimal id of the cluster. It is not authenticated.
    version: version of the protocol. Peers with another one are not reported.
    instance: random id, new with every start. Links state it too, so that a sighting can be
        assigned to its link.
    """

    port: int = attrs.field(validator=and_(ge(1), le(65535)))
    host: str = ""
    cluster_tag: str = attrs.field(validator=matches_re(CLUSTER_TAG_PATTERN))
    version: int = attrs.field(default=VERSION, validator=and_(ge(0), le(999)))
    instance: str = attrs.field(
        factory=lambda: secrets.token_hex(8), validator=matches_re(INSTANCE_PATTERN)
    )


@attrs.frozen
class Sighting:
    """A peer was seen (`present`), or has said goodbye.

    instance: random id, new with every start of the peer.
    addresses: at most ADDRESSES_MAX, as `host:port`; empty in a goodbye.
    has_expired: it is not present because it was silent for long, and not by a goodbye.
    """

    instance: str
    addresses: tuple[str, ...]
    cluster_tag: str
    version: int
    present: bool
    has_expired: bool = False


OnSighting = Callable[[Sighting], None]
# Pays for a packet: its bytes with headers, and whether it is a query. False forbids the packet.
Pay = Callable[[int, bool], bool]


class Discovery(ABC):
    """One way to discover peers.

    pay: asked before each packet, if the node has a limit on bytes.
    """

    pay: Pay | None = None

    @abstractmethod
    async def run(
        self,
        announcement: Announcement,
        on_sighting: OnSighting,
        *,
        task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Announce this node and report others until cancelled, then say goodbye.

        `task_status` gets this node's instance, which is never reported. Raises
        DiscoveryUnavailable if it cannot start. A later attempt can succeed, for example when the
        Wi-Fi is connected.
        """

    def renew(self) -> None:  # noqa: B027
        """Search and announce as at the start, because the node has lost neighbours."""

    def explain(self) -> str:
        """The probable reason why no peer is found, as a clause; empty if it is unknown."""
        return ""
