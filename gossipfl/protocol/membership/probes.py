"""The state of liveness probes."""

from attrs import define

from gossipfl.protocol.membership.records import Id


@define
class Watched:
    """A neighbour: when its last frame arrived, when it was last probed, and its successive
    failed probes.

    spacing_s: see `Detector.spacing_s`.
    """

    heard_s: float
    probed_s: float
    failed_probes: int = 0
    spacing_s: float = 0.0


@define
class Probe:
    """A running probe of one neighbour.

    repeat_s: when the ping is repeated. relay_s: when other members are asked to probe. end_s: when
        the probe fails.
    relays: the members that were asked, and whether each has reported a failure. None before
        `relay_s`.
    """

    target: Id
    number: int
    repeat_s: float
    relay_s: float
    end_s: float
    repeated: bool = False
    relays: dict[Id, bool] | None = None

    @property
    def due_s(self) -> float:
        """When the next step is due."""
        if not self.repeated:
            return self.repeat_s
        return self.relay_s if self.relays is None else self.end_s

    def delay(self, by_s: float) -> None:
        """Postpone all steps, because this node was suspended meanwhile."""
        self.repeat_s += by_s
        self.relay_s += by_s
        self.end_s += by_s

    @property
    def silent_relays(self) -> int:
        """The number of relays that sent no result at all.

        If relays are silent as well, this node itself may be unreachable.
        """
        return sum(not failed for failed in (self.relays or {}).values())

    @property
    def witnesses(self) -> set[Id]:
        """The relays that reported a failure."""
        return {relay for relay, failed in (self.relays or {}).items() if failed}


@define
class RelayedProbe:
    """A probe for another member: `requester` wants to know whether `target` is alive.

    number: the requester's number for this probe.
    """

    requester: Id
    number: int
    target: Id
    until_s: float
