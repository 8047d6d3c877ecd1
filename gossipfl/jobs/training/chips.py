"""Finds the microcontrollers among the members, beside which a node adds no weight decay.

A chip makes far fewer rounds than a node and publishes no input statistics. Its summaries are
coarse, and earlier firmware has none. So nothing shows what the decay would erase.
"""

from gossipfl.data.transforms.statistics import COUNT_MIN
from gossipfl.gossip.links.peers import Peers
from gossipfl.protocol.wire.generation import serves_chip


def has_teaching_chip(peers: Peers) -> bool:
    """Whether a member is a chip with rows. Only an exchange can show that it has none."""
    for neighbour in peers.mesh.peers:
        lacks_rows = 0 < neighbour.samples < COUNT_MIN
        if serves_chip(neighbour.hello.instance, neighbour.key) and not lacks_rows:
            return True
    unlinked = (record for record in peers.records() if peers.mesh.find(record.id) is None)
    return any(serves_chip(record.instance, record.certificate.public_key) for record in unlinked)
