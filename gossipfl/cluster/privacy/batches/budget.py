"""When a batch is due, what it pays, and how far its steps go. All follows from public numbers."""

import math
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.ledger import BATCH, SUMS, Book, Budget, Span, earlier_lines
from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.data.transforms.statistics import COUNT_MIN

# A later batch has this many rows, and this share of the earlier ones. The noise of a batch is the
# same for any size, so a model of many rows would lose by small ones.
ROWS_MIN: Final = 100
GROWTH: Final = 0.05
# The share of the cost that pays for sums. Classes get more in a small batch, or the noise would
# hide a rare one: the most up to FEW_ROWS.
SUMS_SHARE: Final = 0.25
SUMS_SHARE_MAX: Final = 0.6
FEW_ROWS: Final = 300
# The share of the cost that counts a batch's usable rows. The deviation is 14 rows with epsilon 3.
USABLE_SHARE: Final = 0.01
# That count replaces the public one if they differ by this many deviations.
CLEAR_DIFFERENCE: Final = 4.0
# Steps have their full length from this ratio of the rows to the noise that exchanges leave.
CLEAR_SIGNAL: Final = 50.0


def rows_needed(used: int) -> int:
    """The size at which the next batch begins.  used: the present rows without a budget."""
    return max(ROWS_MIN, math.ceil(GROWTH * used)) if used else COUNT_MIN


def estimate_usable(usable: int, counted: int, cost: float, random_bytes: RandomBytes) -> int:
    """The size of a batch for its steps, by a Gaussian mechanism of this cost.

    counted: with blank rows. If most rows were blank, steps of that size would be mostly noise.
    """
    sigma = 1 / math.sqrt(cost)
    noised = float(blurred(np.array([usable], np.float64), sigma, random_bytes)[0])
    if abs(noised - counted) < CLEAR_DIFFERENCE * sigma:
        return counted
    return max(COUNT_MIN, round(noised))


def share_of_sums(rows: int, *, has_classes: bool) -> float:
    if not has_classes:
        return SUMS_SHARE
    return max(SUMS_SHARE, SUMS_SHARE_MAX * math.sqrt(min(1, FEW_ROWS / rows)))


def pay_for_batch(
    book: Book, cost: float, of_sums: float, reader: str, span: Span, kind: str = BATCH
) -> int:
    """Enter a batch, and return the place of its steps in the ledger. Raises StateError.

    cost: for each row, as mu squared.  of_sums: the part of it that the steps do not get.
    """
    with book.lock:
        line = len(book.account.entries)
        book.enter(f"{kind}{line}", cost - of_sums, reader, span)
        if of_sums:
            book.enter(f"{SUMS}{line}", of_sums, reader, span)
    return line


class BatchBudget(Budget):
    """The steps of one batch. They are paid already, so its line in the ledger only counts them.

    sigma: the noise of each step.  cost: of steps and sums, as mu squared.
    devices: the number of those whose exchanges average the noise.
    elsewhere: the most that one of its rows has spent before, such as on the scales.
    """

    def __init__(self, book: Book, line: int, devices: int = 1) -> None:
        entry = book.account.entries[line]
        each = entry.spent / STEPS
        super().__init__(book, course=entry.course, most=entry.spent, each=each, steps_max=STEPS)
        self.sigma = 1 / math.sqrt(each)
        self.cost = entry.spent + book.account.spent_in(f"{SUMS}{line}")
        self.devices = devices
        self.elsewhere = 0.0
        self._line = line
        # A ledger that a reboot has set back can lack steps of this batch.
        self._is_in_doubt = bool(earlier_lines(book.account.entries[line:]))

    @property
    def steps(self) -> int:
        return self.book.account.entries[self._line].number - 1  # the payment has the number 1

    @property
    def planned(self) -> int:
        return self.steps if self._is_in_doubt else STEPS

    @property
    def epsilon(self) -> float:
        unspent = (STEPS - self.steps) * self._each
        return epsilon_of(math.sqrt(max(0.0, self.elsewhere + self.cost - unspent)))

    @property
    def is_spent(self) -> bool:
        return self.steps >= STEPS or self._is_in_doubt

    def take(self, rows_min: int = 0) -> int | None:
        if self.is_spent:
            return None
        self.book.count(self._line)
        return self.steps

    def pace(self, rows: int, present: int, rehearsed: float) -> float:
        """The factor of the learning rate for a batch of this size, among all present rows.

        rehearsed: the share of a step that drawn rows take. They need no noise.
        """
        noise = (1 - rehearsed) * self.sigma / math.sqrt(self.devices)
        clarity = min(1.0, rows / noise / CLEAR_SIGNAL)
        return clarity * math.sqrt(rows / max(rows, present))
