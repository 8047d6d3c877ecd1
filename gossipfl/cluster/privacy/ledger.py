"""The account of a device's private steps, as text with one line per step.

Each line has the id of the course, the number of the step in this course, the step's mu squared,
the reader of its task, the times of its oldest and its newest row, and a hash over this line and
all lines before it. Reports lack the reader and the times, and so do lines in the oldest stored
format. Nodes that protect their rows alone have no courses. They use the id of the task's manifest.

A batch pays for all its steps in one line, whose number then counts them from 2. So the ledger
stays short for years.
"""

import hashlib
import math
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final

from attrs import define, evolve, field, frozen

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.errors import StateError

if TYPE_CHECKING:
    from gossipfl.common.arrays import Mask

# The course of reports on releases. Only validation rows pay for them.
REPORTS: Final = "reports"
# The course of the lines of a first definition, and their reader if rows are the unit.
SCALES: Final = "scales"
# These begin the courses of a batch: of its steps, and of its noised sums.
BATCH: Final = "batch-"
SUMS: Final = "sums-"
# Takes the place of BATCH if all rows are blank. Other members cannot tell the difference.
BLANK: Final = "blank-"
# Begins the course of a line that stands for unknown steps; see earlier_rows.py.
EARLIER: Final = "earlier-"
# The same after a restored backup, when this very device can have made these steps.
OF_BACKUP: Final = f"{EARLIER}backup-"
HEADING: Final = "gossipfl privacy ledger 1"
# Begins the reader of a task that is from a definition.
DEFINED: Final = "+"
# Begins the reader of each line whose unit is the day.
OF_DAYS: Final = "days-"
LINES_MAX: Final = 100_000
LEDGER_MAX: Final = 160 * LINES_MAX  # bytes
# Rounding of the sum over all lines may exceed the budget by this share.
ROUNDING: Final = 1e-9

# The times of the oldest and the newest of some rows, in seconds as in their files.
Span = tuple[float, float]
ALWAYS: Final[Span] = -math.inf, math.inf
NEVER: Final[Span] = math.inf, -math.inf


@frozen
class Entry:
    """One step.  spent: its mu squared, which adds up over steps.

    reader, span: which rows it can have used; see spending.py.
    """

    course: str
    number: int
    spent: float
    reader: str = ""
    span: Span = ALWAYS


@define
class Account:
    """All private steps of a device, in all its tasks and also in other clusters.

    Budgets add up, because all steps can have used the same rows.
    """

    entries: list[Entry] = field(factory=list)

    @property
    def spent(self) -> float:
        """The sum of mu squared that training rows have spent."""
        return math.fsum(entry.spent for entry in self.entries if entry.course != REPORTS)

    @property
    def epsilon(self) -> float:
        """What has been spent on each row, as an epsilon."""
        return epsilon_of(math.sqrt(self.spent))

    def spent_in(self, course: str) -> float:
        """The sum of mu squared of one course."""
        return math.fsum(entry.spent for entry in self.entries if entry.course == course)

    def by_course(self) -> dict[str, float]:
        """The sum of mu squared of each course, without reports and unknown steps."""
        found: dict[str, float] = {}
        for entry in self.entries:
            if entry.course == REPORTS or entry.course.startswith(EARLIER):
                continue
            found[entry.course] = found.get(entry.course, 0.0) + entry.spent
        return found

    def steps(self, course: str) -> int:
        """The highest step number that was used in this course."""
        return max((entry.number for entry in self.entries if entry.course == course), default=0)

    @property
    def has_days(self) -> bool:
        return any(entry.reader.startswith(OF_DAYS) for entry in self.entries)

    def count_batches(self) -> int:
        return sum(entry.course.startswith((BATCH, BLANK)) for entry in self.entries)

    def allows(self, spent: float, budget: float) -> bool:
        """Whether a step that costs `spent` fits into the budget, both as mu squared."""
        return self.spent + spent <= budget * (1 + ROUNDING) and len(self.entries) < LINES_MAX

    def with_step(
        self, course: str, spent: float, reader: str = "", span: Span = ALWAYS
    ) -> Account:
        """The account after the next step of this course."""
        return Account([*self.entries, Entry(course, self.steps(course) + 1, spent, reader, span)])

    def encode(self) -> bytes:
        """The content of the file. A further line leaves the earlier ones as they are."""
        lines = [HEADING]
        hashed = ""
        for entry in self.entries:
            text = f"{entry.course} {entry.number} {entry.spent!r}"
            if entry.reader:
                text += f" {entry.reader} {entry.span[0]!r} {entry.span[1]!r}"
            hashed = _hash(hashed, text)
            lines.append(f"{text} {hashed}")
        return "".join(f"{line}\n" for line in lines).encode()


def earlier_lines(entries: Iterable[Entry]) -> list[Entry]:
    return [entry for entry in entries if entry.course.startswith(EARLIER)]


def decode_account(content: bytes, name: str) -> Account:
    """The account in a file. Raises StateError, with the file's name, if it is damaged."""
    entries: list[Entry] = []
    hashed = ""
    try:
        heading, *lines, end = content.decode("ascii").split("\n")
        if heading != HEADING or end:
            raise ValueError("it does not begin or end as it should")
        for line in lines:
            text, _, given = line.rpartition(" ")
            hashed = _hash(hashed, text)
            if given != hashed:
                raise ValueError(f"line {len(entries) + 2} was changed")
            entries.append(_read(text))
    except ValueError as error:
        raise StateError(
            f"{name} is damaged ({error}): restore a copy that is not older, or let the operator "
            "admit this device with a new key and use only new rows"
        ) from None
    return Account(entries)


def _read(text: str) -> Entry:
    course, number, spent, *more = text.split(" ")
    reader, first, last = more or ("", "-inf", "inf")
    entry = Entry(course, int(number), float(spent), reader, (float(first), float(last)))
    if entry.number < 1 or not 0 < entry.spent < math.inf or any(map(math.isnan, entry.span)):
        raise ValueError("a step has impossible numbers")
    return entry


def _hash(before: str, text: str) -> str:
    return hashlib.blake2b(f"{before} {text}".encode(), digest_size=8).hexdigest()


class Book:
    """The account of a device, and the file that keeps it. All tasks of a device share one.

    lock: held while a step is entered. Tasks in several threads need a reentrant one.
    """

    def __init__(
        self,
        account: Account,
        keep: Callable[[bytes], None],
        lock: AbstractContextManager[object] | None = None,
    ) -> None:
        """keep: stores the file's content durably. It can raise StateError."""
        self.account = account
        self.lock = lock or nullcontext()
        self._keep = keep

    def enter(self, course: str, spent: float, reader: str = "", span: Span = ALWAYS) -> int:
        """Reserve the next step of a course, and return its number from 1.

        The step is stored first. So after a crash no number is used twice, and at most one step is
        lost. Raises StateError if it cannot be stored.
        """
        with self.lock:
            account = self.account.with_step(course, spent, reader, span)
            self._keep(account.encode())
            self.account = account
        return account.steps(course)

    def count(self, line: int) -> None:
        """Like `enter`, for a step that the entry at this place has paid in advance."""
        with self.lock:
            entries = list(self.account.entries)
            entries[line] = evolve(entries[line], number=entries[line].number + 1)
            account = Account(entries)
            self._keep(account.encode())
            self.account = account


class Budget:
    """The private steps that a node may still make in one cluster or course, on all its rows.

    chosen: bool[n], the rows that have paid for the newest step. None if all have.
    """

    chosen: "Mask | None" = None

    def __init__(
        self,
        book: Book,
        *,
        course: str,
        most: float,
        each: float,
        steps_max: int | None = None,
    ) -> None:
        """most, each: the whole budget and the cost of a step, as mu squared.

        steps_max: largest number of steps in this course. With it, steps in other courses do not
            count.
        """
        self.book = book
        self.course = course
        self.steps_max = steps_max
        self._most = most
        self._each = each

    @property
    def steps(self) -> int:
        """Number of steps in this course so far."""
        return self.book.account.steps(self.course)

    @property
    def planned(self) -> int:
        """Number of steps in this course when the budget is spent.

        It is smaller if the device has made private steps in other clusters.
        """
        if self.steps_max is not None:
            return self.steps_max
        left = (self._most * (1 + ROUNDING) - self.book.account.spent) / self._each
        return self.steps + max(0, math.floor(left))

    def last_step_of(self, rows: int) -> int:
        """The number of the last step for which this many rows can pay."""
        return self.planned

    @property
    def waits(self) -> bool:
        """Whether the next step needs more rows."""
        return False

    @property
    def epsilon(self) -> float:
        """The most that has been spent on one row.

        It can be a little too high, because rows without a budget leave a course early.
        """
        if self.steps_max is not None:
            return epsilon_of(math.sqrt(self.steps * self._each))
        return self.book.account.epsilon

    @property
    def is_spent(self) -> bool:
        """Whether no further step is possible."""
        account = self.book.account
        if self.steps_max is not None:
            spent = account.spent_in(self.course) + self._each > self._most * (1 + ROUNDING)
            return spent or self.steps >= self.steps_max or len(account.entries) >= LINES_MAX
        return not account.allows(self._each, self._most)

    def take(self, rows_min: int = 0) -> int | None:
        """Reserve the next step and return its number, or None if the budget is spent.

        rows_min: also None if fewer rows can pay for it.
        Raises StateError if it cannot be stored.
        """
        return None if self.is_spent else self.book.enter(self.course, self._each)
