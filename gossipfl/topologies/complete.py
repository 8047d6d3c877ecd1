"""All pairs of members: the fastest consensus, with n - 1 links per node."""

from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import Adjacency


class Complete(Topology):
    """Each member exchanges models with all others."""

    def adjacency(self, members: tuple[str, ...], epoch: int) -> Adjacency:
        # The rows share these int objects, because thousands of members have millions of pairs.
        indexes = list(range(len(members)))
        return [indexes[:i] + indexes[i + 1 :] for i in indexes]
