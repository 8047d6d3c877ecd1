"""How long a suspected member has to answer. The time gets shorter when relays fail to reach it as
well.

This is Lifeguard's suspicion timeout (Dadgar, Phillips and Currey, 2018, section IV.B).
"""

import math

from attrs import Factory, define

from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.membership.settings import Settings


def shortest_s(settings: Settings, members: int) -> float:
    """The minimum time in seconds. It grows with the logarithm of the number of members."""
    scale = max(1.0, math.log10(max(1, members)))
    return settings.suspicion * scale * settings.probe_interval_s


@define
class Suspicion:
    """One suspected member.

    since_s: when the suspicion began. shortest_s, longest_s: limits of the timeout.
    needed: number of witnesses that shorten the timeout to `shortest_s`.
    witnesses: the relays that failed to reach the member.
    """

    since_s: float
    shortest_s: float
    longest_s: float
    needed: int
    witnesses: set[Id] = Factory(set)

    @property
    def until_s(self) -> float:
        """When the member is declared dead, unless a frame from it arrives before."""
        if not self.needed:
            return self.since_s + self.shortest_s
        share = math.log(len(self.witnesses) + 1) / math.log(self.needed + 1)
        spread_s = self.longest_s - self.shortest_s
        return self.since_s + max(self.shortest_s, self.longest_s - spread_s * share)


def suspect(settings: Settings, members: int, now_s: float, relays: int) -> Suspicion:
    """A new suspicion.

    relays: how many other members were asked. A node that can ask none does not wait for witnesses.
    """
    least_s = shortest_s(settings, members)
    needed = min(max(0, settings.suspicion - 2), relays)
    return Suspicion(now_s, least_s, least_s * settings.suspicion_max, needed)
