"""Gives, corrects and withdraws the labels of a device, also while its node is stopped."""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve

from gossipfl.common.listing import count_of
from gossipfl.common.suggestion import suggest
from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError
from gossipfl.fleet.words import moment, stretch
from gossipfl.monitoring.teaching.book import LENGTH_MAX_S, NAMED_MAX_S, Book, KeptLabel, event_ends
from gossipfl.monitoring.teaching.book_file import read_book, write_book
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.live.predictions import Episode, latest_episode
from gossipfl.tasks.teaching.labels import NORMAL, Label
from gossipfl.tasks.teaching.words import clean_word, near_word, spellings

if TYPE_CHECKING:
    from gossipfl.monitoring.machines.machine import Machine

UNSTUDIED: Final = "the node has not yet read its rows"
# Unix times that all clocks and calendars can show.
TIME_MAX_S: Final = 2.0**33
NAME_MAX: Final = 128
# The event of a failure lasted at most this long before its logged time, or began this soon after.
BEFORE_S = 6 * 3600.0
AFTER_S = 3600.0


class Labeller:
    """Implements `Labelling`. A change is on the disk before its answer is returned.

    Used alone, it serves a stopped node, which studies the labels at its next start.
    machines: empty then.
    """

    def __init__(
        self,
        directory: Path,
        machines: Mapping[str, "Machine"],
        observer: Observer,
        run_blocking: RunBlocking,
        wall_clock: Callable[[], float],
    ) -> None:
        self.machines, self._directory, self._observer = machines, directory, observer
        self._run_blocking = run_blocking
        self._wall_clock = wall_clock
        self._lock = trio.Lock()
        self.book, aside = read_book(directory)
        if aside:
            observer.emit("labels.damaged", aside=aside)

    @property
    def words(self) -> tuple[str, ...]:
        """All known words for faults, the most used first."""
        return tuple(spellings(word for _, word in self.uses()).values())

    def uses(self) -> Iterable[tuple[str, str]]:
        """The device, or "" for this one, and the word of each known label of a fault."""
        return [("", each.label.word) for each in self.book.entries if each.is_fault]

    def models(self, machine: str | None) -> list[dict[str, object]]:
        """See `TargetLabels.models`. Only a running node knows them."""
        return []

    def teaches_target(self, number: int) -> bool:
        """See `TargetLabels.teaches`. Only a running node knows it."""
        return False

    async def labels(self, machine: str | None = None) -> tuple[Label, ...]:
        """Those of a machine, or of all, the newest last."""
        entries = self.book.entries if machine is None else self.book.of(self._known(machine))
        return tuple(each.label for each in entries)

    async def label(
        self, machine: str, word: str, since_s: float | None = None, until_s: float | None = None
    ) -> str:
        """Name a stretch, or call it NORMAL. No start: the latest event. No end: until now."""
        machine = self._known(machine)
        _check_times(since_s, until_s)
        if sentence := await self._assign(machine, word, since_s, until_s):
            return sentence
        word = clean_word(word)
        known = self.words
        word = spellings(known).get(key_of(word), word)
        async with self._lock:
            new = await self._entry(0, machine, word, since_s, until_s)
            has_end = until_s is not None
            book, entry, replaced = self.book.adding(new, self._wall_clock(), has_end=has_end)
            if book is self.book:
                return f"Label {entry.label.number} says so already: {self._describe(entry)}"
            split = self._split(book, entry)
            await self._keep(book)
            label = entry.label
            self._about(label).emit("label.given", number=label.number, word=label.word)
        return await self._answer(entry, replaced, known) + split

    async def label_failure(
        self, machine: str, word: str, since_s: float, until_s: float, before_s: float | None
    ) -> str:
        """Name the event that led to a failure, of which a log has only the moment or the day.

        before_s: without an event, these seconds before it get the word.
        """
        _check_times(since_s, until_s, before_s)
        running = self.machines.get(self._known(machine))
        now_s = self._wall_clock()
        first_s = since_s - BEFORE_S
        last_s = until_s + AFTER_S

        def inside_s(event: Episode) -> float:
            return min(event.until_s or now_s, last_s) - max(event.since_s, first_s)

        event = max(running.episodes() if running else (), key=inside_s, default=None)
        if event is not None and inside_s(event) >= 0:
            return await self.label(machine, word, event.since_s, event.until_s)
        if before_s is None:
            why = (
                f"{running.name} has no unusual event at or just before this time"
                if running
                else "only a running node knows its events"
            )
            raise ConfigError(
                f"the line has no end, and {why}: say for how long faults show before they are "
                "logged, as in --before '6 h', or add a column 'end' if they begin at this time"
            )
        return await self.label(machine, word, since_s - before_s, until_s)

    async def correct(
        self,
        machine: str | None,
        number: int,
        word: str | None = None,
        since_s: float | None = None,
        until_s: float | None = None,
        *,
        to_machine: str | None = None,
    ) -> str:
        """Change what is given of a label."""
        if all(each is None for each in (word, since_s, until_s, to_machine)):
            raise ConfigError(f"nothing to correct in label {number}: give a word or a time")
        known = self.words
        async with self._lock:
            old = self._find(machine, number)
            was = old.label
            word = old.label.word if word is None else clean_word(word)
            book = self.book.removing(old)
            replaced = list[KeptLabel]()
            entry = old.changing(word=word, given_s=self._wall_clock())
            if (since_s, until_s, to_machine) != (None, None, None):
                machine = was.machine if to_machine is None else self._known(to_machine)
                since_s = was.since_s if since_s is None else since_s
                until_s = was.until_s if until_s is None and not old.grows else until_s
                new = await self._entry(was.number, machine, word, since_s, until_s)
                book, entry, replaced = book.adding(new, self._wall_clock())
            elif not (entry.is_fault and old.is_fault):
                entry = KeptLabel(
                    label=evolve(entry.label, unused=UNSTUDIED), is_event=old.is_event
                )
            split = self._split(book, entry)
            await self._keep(book.putting(entry))
            label = entry.label
            self._about(label).emit("label.corrected", number=label.number, word=label.word)
        known = tuple(each for each in known if each != was.word)
        return await self._answer(entry, replaced, known) + split

    async def withdraw(self, machine: str | None, number: int) -> str:
        """Remove a label, and all that it has taught."""
        async with self._lock:
            entry = self._find(machine, number)
            await self._keep(self.book.removing(entry))
            label = entry.label
            self._about(label).emit("label.withdrawn", number=label.number, word=label.word)
        await self._studied(number)
        return f"Label {number} is withdrawn: {self._describe(entry)}"

    async def rename(self, word: str, new: str) -> str:
        """Give all labels of this device that have one word another one."""
        word = clean_word(word)
        new = clean_word(new)
        if NORMAL in (word, new):
            raise ConfigError(f"“{NORMAL}” cannot be renamed: correct the labels one by one")
        others = sorted({by for by, each in self.uses() if by and key_of(each) == key_of(word)})
        elsewhere = f"Labels on {', '.join(others)} have “{word}” too: rename it there"
        async with self._lock:
            book = self.book
            found = [each for each in book.entries if key_of(each.label.word) == key_of(word)]
            if not found:
                advice = elsewhere.replace(" too", "") if others else suggest(word, self.words)
                raise ConfigError(f"no label of this device has “{word}”. {advice}")
            for each in found:
                book = book.putting(each.changing(word=new, given_s=self._wall_clock()))
            await self._keep(book)
            self._observer.emit("word.renamed", word=word, new=new)
        numbers = ", ".join(str(each.label.number) for each in found)
        done = f"“{word}” is now “{new}” in label{'s' * (len(found) > 1)} {numbers}"
        return f"{done}. {elsewhere}" if others else done

    async def update(self, change: Callable[[Book], Book]) -> None:
        """Store what the node has found out about its labels. Raises StateError."""
        async with self._lock:
            if (book := change(self.book)) != self.book:
                await self._keep(book)

    async def _keep(self, book: Book) -> None:
        # With the clock in it, the edition also rises above those of a lost file.
        book = evolve(book, edition=max(book.edition + 1, int(self._wall_clock())))
        with trio.CancelScope(shield=True):
            await self._run_blocking(write_book, self._directory, book)
        self.book = book
        self._note_change()

    async def _assign(
        self, machine: str, text: str, since_s: float | None, until_s: float | None
    ) -> str | None:
        """Learn a text such as "moisture=12.5". Returns a sentence, or None if it is a word."""
        return None

    def _note_change(self) -> None:
        """The book has changed."""

    async def _studied(self, number: int) -> None:
        """Returns when the node has acted on the change of this label, or after a few seconds."""

    def _effect(self, entry: KeptLabel) -> str:
        """A sentence about what a label does."""
        return "The node learns it at its next start"

    def _known(self, machine: str) -> str:
        """The name of the machine that a person means. Raises ConfigError."""
        if len(machine) > NAME_MAX or not machine.isprintable():
            raise ConfigError(f"{machine[:NAME_MAX]!a} is not the name of a machine")
        return machine

    def _find(self, machine: str | None, number: int) -> KeptLabel:
        return self.book.find(number, None if machine is None else self._known(machine))

    async def _entry(
        self, number: int, machine: str, word: str, since_s: float | None, until_s: float | None
    ) -> KeptLabel:
        """Raises ConfigError for times that make no stretch of the past."""
        _check_times(since_s, until_s)
        running = self.machines.get(machine)
        now_s = last_s = self._wall_clock()
        events = running.episodes() if running else ()
        if running is not None:  # the clock of a logger can be ahead
            last_s = max([now_s, *(await running.curves(now_s)).times[-1:].tolist()])
        if is_event := since_s is None:
            since_s, end_s = self._latest_event(machine, word)
            until_s = end_s if until_s is None else until_s
        if since_s > last_s:
            raise ConfigError(
                f"{moment(since_s, now_s)} is in the future: it is {moment(now_s, now_s)} on this "
                "device. Check the date and the time zone"
            )
        if until_s is not None and until_s < since_s:
            raise ConfigError(
                f"the end, {moment(until_s, now_s)}, is before the start, "
                f"{moment(since_s, now_s)}: swap them, or add the dates"
            )
        is_open = until_s is None or until_s > last_s
        until_s = max(last_s // 1, since_s) if until_s is None or is_open else until_s
        if is_event:
            until_s = min(until_s, since_s + LENGTH_MAX_S)
        label = Label(
            number=number,
            machine=machine,
            word=word,
            unused=UNSTUDIED,
            since_s=float(since_s),
            until_s=float(until_s),
            given_s=now_s,
        )
        lasts = None in event_ends(label, events) or any(each.until_s is None for each in events)
        return KeptLabel(label=label, is_event=is_event, grows=is_open and lasts and word != NORMAL)

    def _latest_event(self, machine: str, word: str) -> tuple[float, float | None]:
        running = self.machines.get(machine)
        if running is None:
            raise ConfigError("only a running node knows its latest event: give --since")
        # An accepted event is no episode any more. A second click must not reach the one before.
        found: list[tuple[float, float | None]] = [
            (each.label.since_s, each.label.until_s)
            for each in self.book.of(machine)
            if each.is_event and not each.is_fault
        ]
        if event := latest_episode(running.episodes()):
            if event.is_lasting and word != NORMAL:  # a fault goes on after the end of its alarm
                found.append((max(event.since_s, self._wall_clock() - NAMED_MAX_S), None))
            else:
                found.append((event.since_s, event.until_s))
        fault = running.fault  # it can be recognised without an event
        if fault is not None and all(end_s and end_s < fault.since_s for _, end_s in found):
            return fault.since_s, None
        if not found:
            raise ConfigError(
                f"{machine} has had no unusual event: give the times with --since and --until"
            )
        return max(found, key=lambda each: each[0])

    async def _answer(
        self, entry: KeptLabel, replaced: list[KeptLabel], known: Iterable[str]
    ) -> str:
        number = entry.label.number
        word = entry.label.word
        await self._studied(number)
        entry = self.book.get(number) or entry
        parts = [f"Label {number}: {self._describe(entry)}"]
        for label in (each.label for each in replaced):
            if key_of(label.word) != key_of(word):
                parts.append(f"It replaces “{label.word}”")
            elif label.number != number:
                parts.append(f"It includes the former label {label.number}")
        parts.append(self._effect(entry))
        known = list(known)
        if entry.is_fault and word not in known and (near := near_word(word, known)):
            parts.append(f"This is a new word. If you meant “{near}”, correct label {number}")
        return ". ".join(parts)

    def _split(self, book: Book, entry: KeptLabel) -> str:
        """Sentences about the labels that a change has made or moved beside its own."""
        old = {each.label for each in self.book.entries}
        now_s = self._wall_clock()
        found = (x.label for x in book.entries if x.label.number != entry.label.number)
        return "".join(
            f". Label {x.number} is “{x.word}” {stretch(x.since_s, x.until_s, now_s)}, beside the "
            "fault"
            for x in found
            if x not in old
        )

    def _describe(self, entry: KeptLabel) -> str:
        label = entry.label
        now_s = self._wall_clock()
        if not label.until_s:
            return f"“{label.word}”, recovered from the cluster"
        times = stretch(label.since_s, None if entry.grows else label.until_s, now_s)
        rows = "" if entry.rows is None else f" ({count_of(entry.rows, 'row')})"
        lasts = ", until the event ends" * entry.grows
        return f"{label.machine or 'this machine'}, “{label.word}” {times}{lasts}{rows}"

    def _about(self, label: Label) -> Observer:
        since_s = round(label.since_s)
        until_s = round(label.until_s)
        return self._observer.adding(machine=label.machine, since_s=since_s, until_s=until_s)


def _check_times(*times: float | None) -> None:
    if any(each is not None and not 0 <= each < TIME_MAX_S for each in times):
        raise ConfigError("a time is not between 1970 and 2240: give Unix times in seconds")
