"""Settings of failure detection and of the exchange of member records."""

import math
from typing import Final

import attrs
from attrs.validators import ge, gt

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError
from gossipfl.protocol.wire.messages import NUMBER_MAX

# Mean bytes that a node sends for one probe and for one shuffle, with encryption, headers and
# acknowledgements.
PROBE_BYTES: Final = 2 * 22 + 3 * 52
SHUFFLE_BYTES: Final = 2 * 280 + 3 * 52
# The largest share of a traffic limit that membership may use. The rest is for deltas.
SHARE: Final = 1 / 5
# A short reply, and the share of a limit with which a node answers neighbours that have more.
REPLY_BYTES: Final = 200
REPLY_SHARE: Final = 1 / 3


@attrs.frozen(kw_only=True)
class Settings:
    """Times are in seconds. Shorter intervals detect failures sooner and need more traffic.

    probe_interval_s: time between two liveness probes; SWIM's protocol period.
    probe_timeout_s: time to wait for a reply before other members are asked to probe. A good value
        is the 99th percentile of the slowest link.
    relays: number of members that are asked.
    suspicion: minimum time that a suspected member has to answer, in probe intervals times
        log10(members). suspicion_max: factor for this time as long as no relay has failed to reach
        the member.
    health_max: largest factor for probe intervals while this node itself is slow.
    shuffle_interval_s: time between two shuffles, in which a node and one neighbour compare their
        known members.
    members_max: maximum number of other members in the table. view: number of links to keep.
    """

    probe_interval_s: float = attrs.field(default=5.0, validator=gt(0))
    probe_timeout_s: float = attrs.field(default=2.0, validator=gt(0))
    relays: int = attrs.field(default=3, validator=ge(0))
    suspicion: int = attrs.field(default=4, validator=ge(1))
    suspicion_max: int = attrs.field(default=6, validator=ge(1))
    health_max: int = attrs.field(default=8, validator=ge(1))
    shuffle_interval_s: float = attrs.field(default=60.0, validator=gt(0))
    members_max: int = attrs.field(default=1024, validator=ge(1))
    view: int = attrs.field(default=4, validator=ge(1))
    # Seconds that this node wants between the requests of each neighbour. 0 without a limit.
    spacing_s: int = 0

    def __attrs_post_init__(self) -> None:
        if self.probe_timeout_s >= self.probe_interval_s:
            raise ConfigError("probe_timeout_s must be shorter than probe_interval_s")

    def within(self, bytes_per_day: float) -> Settings:
        """The same settings with longer intervals, if membership would exceed its SHARE of
        `bytes_per_day`.
        """
        bytes_per_s = PROBE_BYTES / self.probe_interval_s + SHUFFLE_BYTES / self.shuffle_interval_s
        stretch = max(1.0, bytes_per_s * DAY_S / (SHARE * bytes_per_day))
        spacing_s = self.view * REPLY_BYTES * DAY_S / (REPLY_SHARE * bytes_per_day)
        return attrs.evolve(
            self,
            probe_interval_s=self.probe_interval_s * stretch,
            shuffle_interval_s=self.shuffle_interval_s * stretch,
            spacing_s=min(math.ceil(spacing_s), NUMBER_MAX),
        )
