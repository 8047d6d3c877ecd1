"""Limits on what a node sends: bytes per message and bytes per day.

It is a token account as in Danner and Hegedűs, "Token account algorithms: the best of the proactive
and reactive worlds" (2018, doi:10.1109/ICDCS.2018.00090), with bytes as tokens. If the balance is
low, messages are shorter instead of fewer, because a short delta still contains the most important
entries.

An ignored request costs acknowledgements and probes. So a node with a low daily limit answers
briefly, or ends the link.
"""

import math
from typing import Final

from attrs import frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError
from gossipfl.protocol.wire.messages import HALF_OVERHEAD_MAX

MESSAGE_MIN: Final = 64
DAY_MIN: Final = 10_000
# Unused bytes are saved for later, up to the income of this time.
SAVINGS_S: Final = 3600
# A message uses at most this share of the balance, so that all rounds of a day get some.
SHARE: Final = 1 / 8
# A node opens an exchange only if it can also answer some. Otherwise nodes with a low limit would
# spend it on requests that no node can answer.
RESERVE: Final = 4
# Shorter messages consist mainly of headers. The node waits for more balance instead.
SENSIBLE: Final = 128


@frozen
class Limits:
    """The limits that the owner of a node sets. None means no limit.

    bytes_per_day: everything that the node sends in any 24 hours, with the headers of packets.
    max_message_bytes: one message of an exchange, encryption included.
    Raises ConfigError for a limit that is too low for gossip.
    """

    bytes_per_day: int | None = None
    max_message_bytes: int | None = None

    def __attrs_post_init__(self) -> None:
        for name, least in (("bytes_per_day", DAY_MIN), ("max_message_bytes", MESSAGE_MIN)):
            value = getattr(self, name)
            if value is not None and value < least:
                raise ConfigError(
                    f"{name} must be at least {least}, not {value}; omit it for no limit"
                )

    def __bool__(self) -> bool:
        return self.bytes_per_day is not None or self.max_message_bytes is not None


class Allowance:
    """The byte account of one node. It starts empty, so a restart gains nothing.

    The income per day is slightly below `bytes_per_day`, by the amount that can be saved. So no
    period of 24 hours exceeds the limit.
    """

    def __init__(self, limits: Limits, now_s: float = 0.0) -> None:
        """now_s: from any clock that never goes back. `note` needs the same clock."""
        day_bytes = limits.bytes_per_day
        self.is_endless = day_bytes is None
        self.balance = math.inf if self.is_endless else 0.0
        self._message_max = limits.max_message_bytes or math.inf
        self.income = math.inf if day_bytes is None else day_bytes / (DAY_S + SAVINGS_S)
        self._noted_s = now_s
        self._noted_bytes = 0

    def note(self, now_s: float, sent_bytes: int) -> None:
        """Add the income since the last call, and subtract what was sent.

        sent_bytes: total since the start, with the headers of packets.
        """
        if math.isfinite(self.income):
            earned = self.income * (now_s - self._noted_s)
            kept = min(self.balance + earned, self.income * SAVINGS_S)
            spent = sent_bytes - self._noted_bytes
            self.balance = kept - spent
        self._noted_s = now_s
        self._noted_bytes = sent_bytes

    @property
    def affords_message(self) -> bool:
        """Whether the balance allows a message of a sensible length, such as a reply."""
        return self.balance >= min(SENSIBLE, self._message_max)

    def refresh(self) -> None:
        """Add the income until now, in an account that has a clock."""

    @property
    def affords_reply(self) -> bool:
        """Whether to answer a request."""
        return self.affords_message

    def affords_extra(self, size: int) -> bool:
        """Whether to send this number of bytes for others, besides exchanges."""
        return self.balance >= size

    @property
    def reserve(self) -> float:
        """The balance that a request needs. A low limit would never save all of RESERVE."""
        return min(RESERVE * SENSIBLE, self.income * SAVINGS_S * 3 / 4)

    @property
    def affords_exchange(self) -> bool:
        """Whether the balance allows a request, and leaves the reserve for replies."""
        return self.affords_message and self.balance >= self.reserve

    def payload_bytes(self, overhead: int = 0) -> float:
        """The maximum length of the next payload.  overhead: bytes of an envelope around it."""
        self.refresh()
        affordable = max(SENSIBLE, self.balance * SHARE)
        message_bytes = min(self._message_max, affordable)
        return message_bytes - HALF_OVERHEAD_MAX - overhead
