"""The rule that paces all periodic work of a node, after the Trickle algorithm (RFC 6206)."""

import attrs


@attrs.define
class Trickle:
    """A pause that doubles while there is no news, up to a limit, and falls back on news."""

    shortest_s: float
    longest_s: float
    pause_s: float = attrs.field(init=False)

    def __attrs_post_init__(self) -> None:
        if not 0 < self.shortest_s <= self.longest_s:
            raise ValueError(f"pauses from {self.shortest_s} to {self.longest_s} s are no range")
        self.reset()

    def double(self) -> None:
        self.pause_s = min(2 * self.pause_s, self.longest_s)

    def reset(self) -> None:
        self.pause_s = self.shortest_s
