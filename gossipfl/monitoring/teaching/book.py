"""The labels of one device, and the rules for changing them. It does no I/O."""

from collections.abc import Iterable
from typing import Final, Self

from attrs import evolve, frozen

from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError
from gossipfl.fleet.words import stretch
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.labels import NORMAL, Label

LABELS_MAX: Final = 2000
LENGTH_MAX_S: Final = 31 * 86_400
# The label of an older lasting change has these last seconds, so that it can still grow.
NAMED_MAX_S: Final = 28 * 86_400
# Two labels whose starts differ by less name the same stretch. Pages and files round to seconds.
SAME_START_S: Final = 1.0
# A label grows in steps of this share of its length, and of at least these seconds. Each step
# costs a write and a message to all members.
GROWTH = 0.1
GROWTH_S = 600.0


@frozen(kw_only=True)
class KeptLabel:
    """A label with what the device has made of it.

    is_event: it was given for "the latest event".  grows: its event still lasts.
    signature: empty unless it teaches.  rows: those in its stretch, or None until they are read.
    columns: the names of the machine's columns when it was last studied. None: not yet.
    """

    label: Label
    is_event: bool = False
    grows: bool = False
    signature: bytes = b""
    rows: int | None = None
    columns: tuple[str, ...] | None = None

    @property
    def is_fault(self) -> bool:
        """Whether its word is not NORMAL."""
        return self.label.word != NORMAL

    @property
    def release_key(self) -> str:
        """See `Release`. Each change by a person gives another one, and so needs a new consent."""
        label = self.label
        return f"{label.number} {label.given_s} {label.since_s} {label.word}"

    def changing(self, **fields: object) -> Self:
        """With other fields of the label."""
        return evolve(self, label=evolve(self.label, **fields))  # type: ignore[arg-type]


@frozen(kw_only=True)
class Book:
    """edition: rises with each change. It numbers the list that the device signs.

    last_number: the highest that a label ever had.
    entries: by the start of their stretch. Those of one machine do not overlap.
    taken_back: former labels NORMAL whose machines have yet to undo them.
    """

    edition: int = 0
    last_number: int = 0
    entries: tuple[KeptLabel, ...] = ()
    taken_back: tuple[Label, ...] = ()

    def of(self, machine: str) -> list[KeptLabel]:
        """The entries of one machine."""
        return [each for each in self.entries if each.label.machine == machine]

    def get(self, number: int) -> KeptLabel | None:
        """The entry whose label has this number."""
        return next((each for each in self.entries if each.label.number == number), None)

    def find(self, number: int, machine: str | None = None) -> KeptLabel:
        """The same, but it raises ConfigError if there is none, or if it is of another machine."""
        entry = self.get(number)
        if entry is None or machine not in (None, entry.label.machine):
            raise ConfigError(
                f"{machine or 'this device'} has no label {number}: `gossipfl label --list` shows "
                "the numbers"
            )
        return entry

    def putting(self, entry: KeptLabel) -> Self:
        """With this entry in the place of the one with its number. It checks nothing."""
        number = entry.label.number
        entries = [entry, *(each for each in self.entries if each.label.number != number)]
        entries.sort(key=lambda each: (each.label.since_s, each.label.number))
        return evolve(self, entries=tuple(entries), last_number=max(self.last_number, number))

    def removing(self, entry: KeptLabel) -> Self:
        """Without this entry."""
        was_accepted = not entry.is_fault and entry.columns is not None
        return evolve(
            self,
            entries=tuple(each for each in self.entries if each.label.number != entry.label.number),
            taken_back=(*self.taken_back, entry.label) if was_accepted else self.taken_back,
        )

    def adding(
        self, new: KeptLabel, now_s: float, *, has_end: bool = False
    ) -> tuple[Self, KeptLabel, list[KeptLabel]]:
        """The book with this entry, the entry as it is there, and those that it replaces.

        A row has one word. So a label joins overlapping ones with its word, and corrects one with
        another word and the same start. NORMAL is split around faults, whichever came first, and
        its first part is returned. Raises ConfigError for any other overlap.
        new: with the number 0 if it is not a correction.
        has_end: a person gave its end, which corrects that of a label with the same start.
        """
        label = new.label
        book = self
        others = [
            each
            for each in self.of(label.machine)
            if each.is_fault != new.is_fault
            and _overlap(each.label, label)
            and (label.number or not _start_together(each.label, label))
        ]
        parts = [new]
        for each in others if new.is_fault else ():
            book = book.removing(each)
            parts += _around(each, [new])
        if others and not new.is_fault:
            parts = _around(new, others) or parts  # within a fault, it is refused
        has_end &= _start_together(parts[0].label, label)
        book, entry, replaced = book._adding(parts[0], now_s, has_end=has_end)
        for each in parts[1:]:
            book, _, joined = book._adding(each, now_s)
            replaced += joined
        return book, entry, replaced

    def _adding(
        self, new: KeptLabel, now_s: float, *, has_end: bool = False
    ) -> tuple[Self, KeptLabel, list[KeptLabel]]:
        label = new.label
        touched = [each for each in self.of(label.machine) if _overlap(each.label, label)]
        alike = [each for each in touched if key_of(each.label.word) == key_of(label.word)]
        for each in touched:
            other = each.label
            if each not in alike and (label.number or not _start_together(other, label)):
                raise ConfigError(
                    f"this overlaps label {other.number}, “{other.word}” "
                    f"{stretch(other.since_s, other.until_s, now_s)}: choose other times, or "
                    "correct or withdraw that label. Two faults at once need a word of their own"
                )
        since_s = min(each.label.since_s for each in (new, *alike))
        joined = (each for each in alike if not (has_end and _start_together(each.label, label)))
        last = max((new, *joined), key=lambda each: (each.label.until_s, each.grows))
        new = evolve(new, grows=last.grows).changing(since_s=since_s, until_s=last.label.until_s)
        if new.label.until_s - since_s > LENGTH_MAX_S:
            raise ConfigError(
                f"a label lasts at most {LENGTH_MAX_S // 86_400} days, not "
                f"{stretch(since_s, new.label.until_s, now_s)}: check the dates, or label a part"
            )
        if not label.number:
            if len(touched) == 1 and alike and _span(alike[0]) == _span(new):
                return self, alike[0], []
            if not touched and len(self.entries) >= LABELS_MAX:
                raise ConfigError(f"a device keeps at most {LABELS_MAX} labels: withdraw some")
            numbers = (each.label.number for each in touched)
            new = new.changing(number=min(numbers, default=self.last_number + 1))
        book = self
        for each in touched:
            is_within = each.label.until_s <= new.label.until_s
            if each.signature and new.is_fault and is_within:
                new = evolve(new, signature=each.signature, rows=each.rows)  # rows can be gone
            book = book.removing(each)
        return book.putting(new), new, touched

    def moving(self, entry: KeptLabel, machine: str) -> Self:
        """With this entry, if it is still here, for another machine. Raises as `adding` does."""
        if self.get(entry.label.number) != entry:
            return self
        return self.removing(entry).adding(entry.changing(machine=machine), entry.label.given_s)[0]

    def grown(self, entry: KeptLabel, episodes: Iterable[Episode], now_s: float) -> KeptLabel:
        """An entry that grows, with the present end of its event. It stops at the next label."""
        label = entry.label
        ends = event_ends(label, episodes)
        later = (each.label.since_s for each in self.of(label.machine))
        limit_s = min([label.since_s + LENGTH_MAX_S, *(x for x in later if x > label.since_s)])
        if None not in ends:
            end_s = max((x for x in ends if x and x >= label.since_s), default=label.until_s)
            return evolve(entry, grows=False).changing(until_s=min(end_s, limit_s))
        if now_s - label.until_s < max(GROWTH_S, GROWTH * (label.until_s - label.since_s)):
            return entry
        return evolve(entry, grows=now_s < limit_s).changing(until_s=min(now_s, limit_s))

    def recovering(self, edition: int, lessons: Iterable[tuple[int, str, bytes]]) -> Self:
        """With the lessons of a list that this device signed before it lost its labels.

        They have no machine and no times. They go on teaching, and can be withdrawn.
        """
        book = evolve(self, edition=max(self.edition, edition))
        signatures = {each.signature for each in self.entries}
        named = {(each.label.number, each.label.word) for each in self.entries}
        for number, word, signature in lessons:
            if signature not in signatures and (number, word) not in named:
                label = Label(
                    number=max(number, book.last_number + 1),
                    machine="",
                    word=word,
                    since_s=0.0,
                    until_s=0.0,
                    given_s=0.0,
                )
                book = book.putting(KeptLabel(label=label, signature=signature, columns=()))
        return book


def _around(normal: KeptLabel, faults: Iterable[KeptLabel]) -> list[KeptLabel]:
    """The parts of an entry outside of these, which are in order. The first keeps its number."""
    label = normal.label
    parts = list[KeptLabel]()
    starts = [label.since_s]
    ends = list[float]()
    for fault in (each.label for each in faults):
        ends.append(fault.since_s)
        starts.append(max(fault.until_s, fault.since_s + SAME_START_S))
    for since_s, until_s in zip(starts, [*ends, label.until_s], strict=True):
        if until_s - since_s >= SAME_START_S:
            number = 0 if parts else label.number
            part = evolve(label, number=number, since_s=since_s, until_s=until_s)
            parts.append(KeptLabel(label=part, is_event=normal.is_event))
    return parts


def _span(entry: KeptLabel) -> tuple[float, float, bool]:
    return entry.label.since_s, entry.label.until_s, entry.grows


def _start_together(one: Label, other: Label) -> bool:
    return abs(one.since_s - other.since_s) < SAME_START_S


def _overlap(one: Label, other: Label) -> bool:
    """A label may begin at the moment at which another one ends."""
    is_inside = one.since_s < other.until_s and other.since_s < one.until_s
    return is_inside or _start_together(one, other)


def event_ends(label: Label, episodes: Iterable[Episode]) -> list[float | None]:
    """The ends of the events that a label is about. None for one that lasts.

    A label that starts with an event is not about an earlier one that overlaps it. A lasting
    change counts only if it starts within the label, or if the label is as long as it can be.
    """
    met = [x for x in episodes if x.since_s <= label.until_s]
    first_s = label.since_s - SAME_START_S
    if any(abs(each.since_s - label.since_s) < SAME_START_S for each in met):
        met = [each for each in met if each.since_s > first_s]
    is_long = label.until_s - label.since_s >= NAMED_MAX_S - GROWTH_S
    changes = [each for each in met if each.is_change and (is_long or each.since_s > first_s)]
    # `until_s` of a change is the end of its alarm, so the label keeps its own.
    ends = [None if each.is_lasting else label.until_s for each in changes]
    return ends + [each.until_s for each in met]
