"""Decides which messages to one neighbour the budget pays, and when the link is too expensive."""

import math
from collections.abc import Callable
from functools import partial
from typing import Final

import trio
from attrs import evolve

from gossipfl.errors import Unreachable
from gossipfl.protocol.budget.budget import OVERDRAFT, Budget
from gossipfl.protocol.membership.settings import REPLY_BYTES
from gossipfl.protocol.wire.messages import (
    NUMBER_MAX,
    Half,
    Members,
    Message,
    MomentsUpdate,
    Ping,
    PingRequest,
    PingResult,
    Pong,
    Reply,
    Request,
    Resync,
    Vitals,
)
from gossipfl.protocol.wire.releases import PartsWanted
from gossipfl.protocol.wire.viewing import Report
from gossipfl.runtime.budget.metered import SPENT, TOO_OFTEN
from gossipfl.transports.base import HEADER_BYTES, PACKET_BYTES

# They recur for as long as the link lasts: at this node's pace, and at the neighbour's.
_QUESTIONS: Final = (Request, Ping, PingRequest)
_ANSWERS: Final = (Reply, Pong, PingResult, Vitals, Report)
# Their protocols repair a loss.
_CAN_WAIT: Final = (Members, PartsWanted)
# No exchange is possible without them, and they cannot be shortened.
_ESSENTIAL: Final = (Resync, MomentsUpdate)
# The share of its bytes that an overdrawn node plans for the answers to all neighbours.
ANSWERS: Final = 1 / 2
# Answers to hasty requests beyond the balance that a link survives. Two others make up for one.
UNPAID_MAX: Final = 2
# While bytes are short, a neighbour still gets this node's record and one more, to find the others.
# It chooses among OTHERS_MAX members.
INTRODUCTIONS: Final = 2
OTHERS_MAX: Final = 2
# Length, counter and tag of an encrypted frame.
SEALING_BYTES: Final = 21


class NeighbourAccount:
    """A neighbour whose answers this node cannot pay is told to ask less often.

    Viewers and the clients of a seed do not follow that, and even silence costs acknowledgements.
    So the only way to spend less on them is to end the link.
    """

    def __init__(self, budget: Budget, note_need: Callable[[int], None], spacing_s: int) -> None:
        """spacing_s: the seconds between requests that all neighbours are told at first."""
        self._budget = budget
        self._note_need = note_need
        self._spacing_s = spacing_s
        self._is_told = False
        self._is_exempt = False
        self._is_widened = False
        self._answered_s = -math.inf
        self._unpaid = 0.0
        self._introductions = INTRODUCTIONS

    def take_spacing_s(self) -> int | None:
        """The seconds between its requests that the neighbour has yet to be told, if any."""
        was_told = self._is_told
        self._is_told = True
        return None if was_told else self._spacing_s

    def note_limit(self) -> None:
        """The neighbour has a limit too. It can then ignore the first spacing."""
        self._is_exempt = not self._is_widened

    def shorten(self, message: Message) -> Message | None:
        """What to send of a message that can wait while bytes are short. Others are unchanged."""
        if not isinstance(message, _CAN_WAIT) or not self._budget.is_tight:
            return message
        if not (isinstance(message, Members) and message.records and self._introductions):
            return None
        self._introductions -= 1
        # The newest members, or all newcomers would dial the same first ones.
        others = message.known[1:][-OTHERS_MAX:]
        return evolve(message, known=message.known[:1] + others, records=message.records[:1])

    def pay(self, message: Message, length: int) -> None:
        """Pay for a message of this length. Raises Unreachable if the link has to end."""
        budget = self._budget
        packets = 1 + length // PACKET_BYTES
        if isinstance(message, Request | Ping):  # the answer has to be acknowledged
            packets += 1
        size = length + SEALING_BYTES + HEADER_BYTES * packets
        if isinstance(message, _ESSENTIAL):
            self._note_need(size)
        if not budget.has_room(size):  # a part of a long message would be wasted
            budget.note_unaffordable_link()
            raise Unreachable(SPENT)
        pay = budget.pay_from_balance if isinstance(message, Half) else budget.pay_probe
        if isinstance(message, _QUESTIONS):
            pay(size, OVERDRAFT)
        elif isinstance(message, _ANSWERS):
            self._pay_answer(partial(pay, size))

    def _pay_answer(self, pay: Callable[[int], bool]) -> None:
        """pay: takes the overdraft, and returns whether it was enough."""
        now_s = trio.current_time()
        is_hasty = not self._is_exempt and now_s - self._answered_s < self._spacing_s / 2
        self._answered_s = now_s
        is_paid = pay(0 if is_hasty else OVERDRAFT)
        if is_hasty and not is_paid:
            self._unpaid += 1
            if self._unpaid > UNPAID_MAX:
                self._budget.note_unaffordable_link()
                raise Unreachable(TOO_OFTEN)
            return
        self._unpaid = max(0.0, self._unpaid - 1 / 2)
        if not is_paid:
            self._widen_spacing()

    def _widen_spacing(self) -> None:
        budget = self._budget
        fair_s = math.ceil(budget.links * REPLY_BYTES / (ANSWERS * budget.rate))
        if self._is_exempt:  # it follows only a spacing above its own
            fair_s = max(fair_s, self._spacing_s + 1)
        self._is_exempt = False
        self._is_widened = True
        if fair_s > self._spacing_s:
            self._spacing_s = min(fair_s, NUMBER_MAX)
            self._is_told = False
