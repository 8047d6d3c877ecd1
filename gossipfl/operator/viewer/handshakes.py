"""Keeps a viewer from opening two links to one member at once."""

import math

import trio

from gossipfl.gossip.links.handshake import Handshakes
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.messages import Wish
from gossipfl.runtime.context import Context
from gossipfl.transports.secure import SecureLink


class ViewerHandshakes(Handshakes):
    """A viewer can know one member from --peer, from mDNS and from a record, and dials all three.

    Each end keeps the link that it has seen last. With another order at each end, both would be
    lost. So only the first handshake wishes for a link, and the others are probes.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        # By the member's key: the hash of the handshake that has wished for a link, and its time.
        self._chosen: dict[bytes, tuple[bytes, float]] = {}

    def is_chosen(self, link: SecureLink[Certificate]) -> bool:
        """Whether the member takes this link for more than a probe."""
        return self._chosen.get(link.remote_static, (b"",))[0] == link.handshake_hash

    def release(self, link: SecureLink[Certificate]) -> None:
        """The link has ended."""
        if self.is_chosen(link):
            del self._chosen[link.remote_static]

    def _wish_for(self, link: SecureLink[Certificate], wish: Wish) -> Wish:
        _, chosen_s = self._chosen.get(link.remote_static, (b"", -math.inf))
        is_recent = trio.current_time() - chosen_s < self._context.config.handshake_timeout_s
        if wish is Wish.PROBE or is_recent:
            return Wish.PROBE
        self._chosen[link.remote_static] = link.handshake_hash, trio.current_time()
        return wish
