"""Divides the bytes of a day between learning and all else.

1. Each byte is in the ledger. Nothing is sent for which the last 24 hours have no room.
2. Exchanges and probes are paid from the balance, which gets most of a steady income. It never gets
   more than the ledger has room for all day, so a burst slows a node down instead of muting it.
3. All else, such as a handshake, is a debt. A share of the income repays it. After its start, a
   linked node dials only when it has repaid. A high debt stops what can wait, and then new links.
   A nearly full ledger also stops what can wait.
4. Bytes that bring no link, such as failed dials and mDNS, are followed by a pause that earns them.
"""

import math
from collections.abc import Callable
from typing import Final

from attrs import define

from gossipfl.common.time_units import DAY_S
from gossipfl.protocol.budget.ledger import Ledger
from gossipfl.protocol.gossip.allowance import SAVINGS_S, SENSIBLE, Allowance, Limits

# Shares of the limit. The margin is for packets that the system has sent before they are counted.
MARGIN: Final = 1 / 50
DEBT_LOW: Final = 1 / 8
DEBT_HIGH: Final = 1 / 2
# Up to this debt a node accepts links, because it can be the only peer that others know.
DEBT_MAX: Final = 3 / 4
# The ledger is stored ahead by this share, so a crash loses bytes and never gains any.
STORED_AHEAD: Final = 1 / 64
# The share of the limit that is earned in a day. With savings and margin, it fits into the ledger.
INCOME: Final = 0.92
# Shares of the income: to repay a low and a high debt, for each kind of search, and for the dials
# of a node that has no link.
REPAYMENT_LOW: Final = 1 / 4
REPAYMENT_HIGH: Final = 1 / 2
SEARCH: Final = 1 / 20
SEARCH_ALONE: Final = 1 / 2
# The share of the income that probes may take, and the bytes and seconds by which they may lead it.
PROBES: Final = 1 / 3
PROBES_AHEAD_BYTES: Final = 400
PROBES_AHEAD_S: Final = 60.0
# Usual bytes of a new link: connection, handshake, greetings and a first exchange.
LINK_BYTES: Final = 2500
# Seconds of income that a linked node may owe when it dials.
CREDIT_S: Final = 600.0
# Answers may overdraw the balance by these bytes, since requests come in clusters by chance.
OVERDRAFT: Final = 1024
# The share of the income with which a node searches and answers even if the ledger is nearly full.
LEAST_RATE: Final = 1 / 8
# Below this share of the income, the room in the ledger is kept for answers, so that links last.
TIGHT_RATE: Final = 1 / 2
# The least that makes learning worthwhile: links and short exchanges in a day.
LINKS_A_DAY: Final = 4
EXCHANGES_A_DAY: Final = 24
# Nodes often start together, so searches need no pauses in these seconds.
START_S: Final = 15.0
# Searches without a pause, after a start or a new link.
FREE_SEARCHES: Final = 2
# Seconds after which a node without room looks again.
RECHECK_S: Final = 300.0
# An ignored request brings probes and repetitions. This income, in bytes a second, pays for them.
IGNORING_INCOME: Final = 50.0


@define
class _Search:
    """One kind of search: when the next may begin, and how many need no pause."""

    due_s: float = -math.inf
    free: int = FREE_SEARCHES


class Budget(Allowance):
    """The account of a real node.

    links: number of open connections.
    needed: the least limit with which the node can learn.
    """

    def __init__(
        self,
        limits: Limits,
        clock: Callable[[], float],
        ledger: Ledger,
        debt: float,
        store: Callable[[int], None],
    ) -> None:
        """store: writes ledger and debt, as if this number of further bytes had been sent."""
        assert limits.bytes_per_day is not None
        super().__init__(limits, clock())
        self.limit = limits.bytes_per_day
        self.ledger = ledger
        self.debt = debt
        self.links = 0
        self.needed = 0
        self.income = INCOME * self.limit / DAY_S
        self._clock = clock
        self._store = store
        self._stored_ahead = 0
        self._promised = 0
        self._even_rate = 0.0
        self._start_ends_s = math.inf
        self._probes_earned_s = -math.inf
        self._dials = _Search()
        self._accepts = _Search()
        self._answers = _Search()
        self._queries = _Search(free=0)
        self._absent_until_s = -math.inf
        self._visits_until_s = -math.inf

    @property
    def sent(self) -> int:
        """The bytes of the last 24 hours."""
        return self.ledger.total(self._clock())

    def has_room(self, size: float) -> bool:
        return self.sent + size <= (1 - MARGIN) * self.limit

    def spend(self, size: int) -> None:
        """Count bytes that leave the device."""
        self.refresh()
        self.debt += size
        self._stored_ahead -= size
        self._promised = max(0, self._promised - size)
        is_new_slot = self.ledger.add(size, self._clock())
        if is_new_slot or self._stored_ahead < 0:
            self._stored_ahead = round(STORED_AHEAD * self.limit)
            self._store(self._stored_ahead)

    def open(self) -> None:
        """The node begins to use the network."""
        self._start_ends_s = self._clock() + START_S

    def close(self) -> None:
        """Store the exact count."""
        self.refresh()
        self._stored_ahead = 0
        self._store(0)

    def refresh(self) -> None:
        now_s = self._clock()
        passed_s = now_s - self._noted_s
        self._noted_s = now_s
        # Room is kept for the savings, and for a link that has to be replaced.
        bound = (1 - MARGIN) * self.limit - LINK_BYTES - max(self.balance, 0.0)
        self._even_rate = self.ledger.even_rate(bound, now_s)
        earned = self.income * passed_s
        share = REPAYMENT_HIGH if self.debt > DEBT_LOW * self.limit else REPAYMENT_LOW
        debt = max(self.debt, 0.0)
        saved = min(
            earned - min(share * earned, debt),
            self._even_rate * passed_s,
            max(0.0, self.income * SAVINGS_S - self.balance),
        )
        self.balance += saved
        self.debt -= min(earned - saved, debt)

    @property
    def rate(self) -> float:
        """The bytes a second to plan with. They are fewer than the income after a burst."""
        return min(self.income, max(self._even_rate, LEAST_RATE * self.income))

    def pay_from_balance(self, size: int, overdraft: int) -> bool:
        """Pay for bytes that are about to be spent. Returns False if some of them remain a debt."""
        self.refresh()
        paid = min(size, max(0.0, self.balance + overdraft))
        self.balance -= paid
        self.debt -= paid
        return paid == size

    def pay_probe(self, size: int, overdraft: int) -> bool:
        """Like `pay_from_balance`, within a share. Otherwise probes could leave no exchange."""
        now_s = self._clock()
        rate = PROBES * self.income
        if self._probes_earned_s > now_s + PROBES_AHEAD_S + PROBES_AHEAD_BYTES / rate:
            return False
        self._probes_earned_s = max(self._probes_earned_s, now_s) + size / rate
        return self.pay_from_balance(size, overdraft)

    @property
    def affords_reply(self) -> bool:
        """With a low income, a short reply is cheaper than what the peer does without one."""
        return self.income < IGNORING_INCOME or self.balance >= self.reserve - SENSIBLE

    def has_spare(self, size: int) -> bool:
        """Whether these bytes could be sent besides exchanges. It reserves nothing."""
        return self.has_low_debt and self.has_room(2 * size)

    def affords_extra(self, size: int) -> bool:
        wanted = self._promised + size
        if not self.has_spare(wanted):
            return False
        if self._promised and wanted > DEBT_LOW * self.limit:
            return False
        self._promised = wanted
        return True

    @property
    def has_low_debt(self) -> bool:
        self.refresh()
        return self.debt <= DEBT_LOW * self.limit

    @property
    def is_tight(self) -> bool:
        """Whether news of members and requests for a release's parts have to wait.

        The debt alone does not show that: a repaid burst stays in the ledger for a day.
        """
        return not self.has_low_debt or self._even_rate < TIGHT_RATE * self.income

    @property
    def has_repaid(self) -> bool:
        self.refresh()
        return self.debt <= self.income * CREDIT_S

    def note_need(self, size: int) -> None:
        """Learning needs this number of bytes in one piece. They must fit into the debt."""
        learning = max(size, EXCHANGES_A_DAY * 2 * SENSIBLE)
        needed = (LINKS_A_DAY * LINK_BYTES + learning) / DEBT_HIGH
        self.needed = max(self.needed, 10_000 * math.ceil(needed / 10_000))

    def note_neighbour(self) -> None:
        """Lend the bytes for a first exchange, without which the handshake would be wasted."""
        self.refresh()
        lent = max(0.0, self.reserve - self.balance)
        self.balance = max(self.balance, self.reserve)
        self.debt += lent
        for search in (self._dials, self._accepts, self._answers):
            search.free = FREE_SEARCHES
        self._dials.due_s = -math.inf
        if self._clock() < self._visits_until_s:
            self._absent_until_s = self._clock() + self._absence_s

    def note_unaffordable_link(self) -> None:
        """From now on the node visits: it saves, spends that on one link, and leaves again."""
        self._absent_until_s = self._clock() + self._absence_s
        self._visits_until_s = self._absent_until_s + self._absence_s

    @property
    def _absence_s(self) -> float:
        """The time in which a link is repaid. With full savings, all income does that."""
        link_s = LINK_BYTES / self.income
        return min(link_s / REPAYMENT_LOW, SAVINGS_S + link_s)

    def note_failed_link(self, size: int, *, dialled: bool) -> None:
        """A connection of this cost has brought no neighbour."""
        if dialled:
            self._pause(self._dials, size, SEARCH if self.links else SEARCH_ALONE)
        else:
            self._pause(self._accepts, size, SEARCH)

    def link_wait_s(self, *, dialled: bool) -> float:
        """0 if a new link may begin now. Otherwise the seconds after which to ask again."""
        if not self._affords_link(self._dial_debt_max() if dialled else DEBT_MAX):
            return RECHECK_S
        search = self._dials if dialled else self._accepts
        due_s = max(search.due_s, self._absent_until_s)
        return math.ceil(max(0.0, due_s - self._clock()))

    def _dial_debt_max(self) -> float:
        """As a share of the limit."""
        if not self.links:
            return DEBT_HIGH
        if self._clock() < self._start_ends_s:
            return DEBT_LOW
        return self.income * CREDIT_S / self.limit

    def pay_discovery(self, size: int, is_query: bool) -> bool:
        """Spend the bytes of an mDNS packet, if it may be sent."""
        search = self._queries if is_query else self._answers
        now_s = self._clock()
        is_starting = now_s < self._start_ends_s and self.has_low_debt
        if not self._affords_link(DEBT_HIGH) or not (is_starting or now_s >= search.due_s):
            return False
        self.spend(size)
        if is_query:  # those of the start are earned afterwards
            search.due_s = max(search.due_s, now_s) + size / (SEARCH * self.rate)
        else:
            self._pause(search, size, SEARCH)
        return True

    def _affords_link(self, debt_max: float) -> bool:
        self.refresh()
        return self.debt <= debt_max * self.limit and self.has_room(LINK_BYTES)

    def _pause(self, search: _Search, size: int, share: float) -> None:
        now_s = self._clock()
        if search.free:
            search.free -= 1
        elif now_s >= self._start_ends_s or not self.has_low_debt:
            search.due_s = max(search.due_s, now_s) + size / (share * self.rate)
