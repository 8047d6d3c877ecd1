"""The budget of a node with its file, its reports and its transport."""

import math
import struct
from typing import Final

import trio

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.errors import StateError
from gossipfl.protocol.budget.budget import INCOME, Budget
from gossipfl.protocol.budget.ledger import Ledger
from gossipfl.runtime.budget.metered import MeteredTransport
from gossipfl.runtime.budget.neighbour_account import NeighbourAccount
from gossipfl.runtime.environment import Environment

FILE: Final = "sent"
# Unix time and bytes. The first entry is the debt, and the others are the slots of the ledger.
_ENTRY: Final = struct.Struct("<qQ")


class DailyLimit:
    """transport: that of the environment, but it sends only what the budget allows."""

    def __init__(self, config: NodeConfig, environment: Environment, exchange_bytes: int) -> None:
        assert config.bytes_per_day is not None
        self._path = config.state / FILE
        self._wall_clock = environment.wall_clock
        self._observer = environment.observer
        self._error = ""
        self._spacing_s = config.membership.spacing_s
        ledger, debt = self._load(config.bytes_per_day)
        self.budget = Budget(config.limits, trio.current_time, ledger, debt, self._store)
        self.transport = MeteredTransport(environment.transport, self.budget)
        if environment.discovery is not None:
            environment.discovery.pay = self.budget.pay_discovery
        self._note_need(exchange_bytes)

    def open_account(self) -> NeighbourAccount:
        """The account of a new neighbour or viewer."""
        return NeighbourAccount(self.budget, self._note_need, self._spacing_s)

    def _note_need(self, size: int) -> None:
        budget = self.budget
        known = max(budget.needed, budget.limit)
        budget.note_need(size)
        if budget.needed > known:
            advice = (
                f"--bytes-per-day {budget.limit} is too small for learning with others: "
                f"raise it to at least {budget.needed}"
            )
            self._observer.emit(
                "budget.too_small", limit=budget.limit, needed=budget.needed, advice=advice
            )

    def _load(self, limit: int) -> tuple[Ledger, float]:
        """Times in the future, after a clock was set back, count as now."""
        if not self._path.exists():
            return Ledger(), 0.0
        try:
            (stored_s, debt), *slots = _ENTRY.iter_unpack(read_bytes(self._path))
        except StateError, struct.error, ValueError:
            self._report(f"{self._path} is damaged or unreadable")
            return Ledger(), 0.0
        wall_s = self._wall_clock()
        offset_s = trio.current_time() - wall_s
        ledger = Ledger((min(began_s, wall_s) + offset_s, count) for began_s, count in slots)
        earned = INCOME * limit * max(0.0, wall_s - stored_s) / DAY_S
        return ledger, max(0.0, min(debt, limit) - earned)

    def _store(self, ahead: int) -> None:
        """It blocks, because the bytes must not leave earlier. That is under 100 times a day."""
        wall_s = self._wall_clock()
        offset_s = wall_s - trio.current_time()
        entries = [(wall_s, max(0, round(self.budget.debt)))]
        entries += [(began_s + offset_s, count) for began_s, count in self.budget.ledger.slots]
        newest_s, count = entries.pop()
        entries.append((newest_s, count + ahead))
        content = b"".join(_ENTRY.pack(math.ceil(time_s), count) for time_s, count in entries)
        try:
            write_private(self._path, content)
        except StateError as error:
            self._report(str(error))

    def _report(self, error: str) -> None:
        if error != self._error:
            self._error = error
            self._observer.emit("budget.not_stored", error=error)
