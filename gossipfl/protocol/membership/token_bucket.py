"""A rate limit."""

import math

from attrs import define


@define
class TokenBucket:
    """A token bucket: at most `most` tokens at once, refilled with `most` tokens per
    `interval_s`.
    """

    most: float
    interval_s: float
    noted_s: float
    left: float = math.inf  # `take` limits it to `most`

    def take(self, amount: float, now_s: float) -> bool:
        """Take `amount` tokens. Returns False, and takes none, if there are too few."""
        earned = self.most * (now_s - self.noted_s) / self.interval_s
        self.left = min(self.most, self.left + earned)
        self.noted_s = now_s
        if self.left < amount:
            return False
        self.left -= amount
        return True
