"""Peer selection: prefer the neighbour whose model differs most.

    gossipfl simulate 8 --data watch --sweep selection=random,own_selection.py:MostDifferent
    gossipfl swarm 8 --data watch --selection own_selection.py:MostDifferent

The same class runs in the simulator and on real nodes.
"""

import math

from gossipfl.plugins import Selection


class MostDifferent(Selection):
    def choose(self, peers, rng):
        most = max(peers, key=lambda peer: peer.delta_norm)
        if most.delta_norm == math.inf:  # nothing is known of its model yet
            return most
        # A delta gets stale, because models drift apart. So the score grows
        # with time, and even a neighbour whose delta was zero gets a turn.
        floor = 0.1 * most.delta_norm
        return max(peers, key=lambda peer: (peer.delta_norm + floor) * peer.idle_s)
