"""Turns the labels of a running node into lessons, and applies all lessons to its machines."""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve

from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError, StateError
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.teaching.book import Book, KeptLabel
from gossipfl.monitoring.teaching.labeller import Labeller
from gossipfl.monitoring.teaching.lists import LESSONS_MAX, Lesson, choose_lessons
from gossipfl.monitoring.teaching.queries import label_queries
from gossipfl.monitoring.teaching.targets import TargetLabels
from gossipfl.monitoring.teaching.word_store import WordStore
from gossipfl.protocol.membership.records import id_of
from gossipfl.runtime.service import run_together
from gossipfl.runtime.status_socket import Query
from gossipfl.tasks.teaching.labels import Label, Recognised
from gossipfl.tasks.teaching.words import spellings

if TYPE_CHECKING:
    from gossipfl.monitoring.teaching.recognising import Recognising, Taught

# Seconds that an answer waits for the study of its label.
ANSWER_S: Final = 3.0
# Least seconds between two studies of the labels that teach nothing yet.
RETRY_S: Final = 600.0
# The share of the time that recognising may take, and that such studies may take.
WORK_SHARE: Final = 0.05
# The same while lessons change all the time, and the most seconds that a change waits for it.
CHANGES_SHARE = 0.25
PAUSE_MAX_S = 20.0
FULL: Final = f"a device teaches with at most {LESSONS_MAX} labels, the newest of each word"


class Teaching(Labeller):
    """The labels of a running node. Without labels and lists it only waits."""

    def __init__(
        self, context: JobContext, machines: Machines, jobs: Sequence[RunningJob] = ()
    ) -> None:
        clock = context.environment.wall_clock
        directory = context.config.state
        super().__init__(directory, machines, context.observer, context.run_blocking, clock)
        self._context = context
        self._machines = machines
        self._targets = TargetLabels(jobs)
        self.word_store = WordStore(context, on_change=self._note_change)
        self._recognising: dict[str, Recognising] = {}
        self._protected: dict[str, list[tuple[float, float]]] = {}
        self._accepted = 0, ""  # the last label that accepted events, and the sentence about it
        self._changed = trio.Event()
        self._lessons: tuple[Lesson, ...] = ()
        self._taught: list[Taught] = []
        self._words: set[str] = {key_of(each) for each in self.words}
        self._note_change()

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled. Links may come up once this has started."""
        services = self.word_store, self._study_labels, self._recognise
        await run_together(*services, task_status=task_status)

    def queries(self) -> dict[str, Query]:
        """Those of the status socket."""
        return label_queries(self, self._context.name)

    async def changed(self) -> None:
        """Returns after the next change of labels, words or recognised stretches."""
        await self._changed.wait()

    def recognised(self, machine: str) -> tuple[Recognised, ...]:
        """The stretches of a machine's last month that have a word, the newest last."""
        found = self._recognising.get(machine)
        return () if found is None else found.recognised

    def uses(self) -> list[tuple[str, str]]:
        return [*super().uses(), *self.word_store.lists.uses()]

    def models(self, machine: str | None) -> list[dict[str, object]]:
        return self._targets.models(self._known(machine) if machine else self._machines.first.name)

    def teaches_target(self, number: int) -> bool:
        return self._targets.teaches(number)

    def zone_of_result(self, machine: str, text: str) -> str | None:
        """The zone of a text's times, for `in_zone`. None unless it is TARGET=VALUE."""
        late = self._targets.find_taker(machine, text)
        return None if late is None else late.time_zone or ""

    async def labels(self, machine: str | None = None) -> tuple[Label, ...]:
        left_out = self._left_out()
        found = await super().labels(machine)
        return tuple(evolve(x, unused=FULL) if x.number in left_out else x for x in found)

    def _left_out(self) -> set[int]:
        numbers = {each.label.number for each in self.book.entries if each.signature}
        return numbers - {number for number, _, _ in self._lessons}

    def _known(self, machine: str) -> str:
        return self._machines.find(machine or None).name

    async def _assign(
        self, machine: str, text: str, since_s: float | None, until_s: float | None
    ) -> str | None:
        return await self._targets.assign(machine, text, since_s, until_s, self._wall_clock())

    def _effect(self, entry: KeptLabel) -> str:
        return ". ".join([self._effect_of_word(entry), *self._targets.describe(entry.label)])

    def _effect_of_word(self, entry: KeptLabel) -> str:
        unused = FULL if entry.label.number in self._left_out() else entry.label.unused
        if entry.columns is None:
            return "The node is reading its rows: `gossipfl label --list` shows whether it teaches"
        if unused and self.teaches_target(entry.label.number):
            return f"It teaches only the target, and no fault: {unused}"
        if unused:
            return f"It is kept, but teaches nothing now: {unused}"
        if not entry.is_fault:
            number, sentence = self._accepted
            is_its = number == entry.label.number
            return sentence if is_its else "Rows like these count as normal on this machine"
        rules = self._context.protection.rules("signatures", entry.release_key)
        if "plain" in rules:
            return "It teaches all machines of the cluster"
        return (
            f"It teaches only this device, because {' and '.join(rules.values())}. "
            f"`gossipfl disclose label {entry.label.number}` releases it to the others"
        )

    async def publish_again(self) -> None:
        """The owner has released a label, or taken one back."""
        async with self._lock:
            try:
                await self._keep(self.book)  # the next list needs a higher edition
            except StateError:
                self._note_change()

    async def _studied(self, number: int) -> None:
        with trio.move_on_after(ANSWER_S):
            while self.book.taken_back or ((x := self.book.get(number)) and x.columns is None):
                await self.changed()
            await self._teach_targets()

    async def _teach_targets(self) -> None:
        for name in self._machines:
            await self._targets.follow(self.book, name)

    def _note_change(self) -> None:
        """Derive all that follows from the book and the lists."""
        book = self.book
        lists = self.word_store.lists
        taught = [each for each in book.entries if each.signature]
        self._lessons = choose_lessons((x.label.number, x.label.word, x.signature) for x in taught)
        if not self._is_behind():
            is_plain = self._context.protection.is_plain
            shared = {x.label.number for x in taught if is_plain("signatures", x.release_key)}
            self.word_store.publish(book.edition, tuple(x for x in self._lessons if x[0] in shared))
        uses = self.uses()
        words = spellings(word for _, word in uses)
        machines = {each.label.number: each.label.machine for each in taught}
        own_id = id_of(self._context.own_key)
        self._taught = [
            (words[key_of(word)], teacher, signature, machines[n] if teacher == own_id else None)
            for teacher, lessons in (
                (own_id, self._lessons),
                *((each.id, each.lessons) for each in lists if each.id != own_id),
            )
            for n, word, signature in lessons
        ]
        teachers = {key_of(word): teacher for teacher, word in uses if teacher}
        for key in (each for each in words if each in teachers and each not in self._words):
            self._observer.emit("word.learnt", word=words[key], peer=teachers[key])
        self._words = set(words)
        self._machines.note_words(tuple(words.values()))
        own_words = {word for word, teacher, *_ in self._taught if teacher == own_id}
        from_others = tuple(sorted({word for word, *_ in self._taught} - own_words))
        for name, machine in self._machines.items():
            for predictions in machine.predictions:
                predictions.words_from_others = from_others
            faults = (each.label for each in book.of(name) if each.is_fault)
            machine.note_faulty([(each.since_s, each.until_s) for each in faults])
        self._announce()

    def _announce(self) -> None:
        self._changed.set()
        self._changed = trio.Event()

    def _is_behind(self) -> bool:
        """Whether this device has signed a later list than its labels know, as after a restore."""
        own = self.word_store.lists.own
        return own is not None and own.edition > self.book.edition

    def _of(self, machine: str) -> "Recognising":
        from gossipfl.monitoring.teaching.event_recognising import EventRecognising
        from gossipfl.monitoring.teaching.recognising import Recognising

        if machine not in self._recognising:
            kind = EventRecognising if self._has_only_events(machine) else Recognising
            self._recognising[machine] = kind(self._machines[machine])
        return self._recognising[machine]

    def _has_only_events(self, machine: str) -> bool:
        jobs = self._machines[machine].predictions
        return any(each.task.has_departures for each in jobs)

    async def _recognise(self) -> None:
        while True:
            changed = self._changed
            start_s = trio.current_time()
            for name in self._machines if self._taught else tuple(self._recognising):
                before = self.recognised(name)
                await self._of(name).look(self._taught, self.book.of(name))
                if self.recognised(name) != before:
                    self._announce()
            took_s = trio.current_time() - start_s
            await trio.sleep(min(took_s / CHANGES_SHARE, PAUSE_MAX_S))
            pause_s = max(self._context.config.folder_interval_s, min(took_s / WORK_SHARE, RETRY_S))
            with trio.move_on_after(pause_s if self._taught else math.inf):
                await changed.wait()

    async def _study_labels(self) -> None:
        retry_s = -math.inf
        while True:
            changed = self._changed
            start_s = trio.current_time()
            with suppress(StateError):  # the disk refuses writes: the next pass tries again
                await self._settle(is_retry=start_s >= retry_s)
            if start_s >= retry_s:
                retry_s = start_s + max(RETRY_S, (trio.current_time() - start_s) / WORK_SHARE)
            is_idle = not (self.book.entries or self.book.taken_back or self._is_behind())
            with trio.move_on_after(
                math.inf if is_idle else self._context.config.folder_interval_s
            ):
                await changed.wait()

    async def _settle(self, *, is_retry: bool) -> None:
        """Do what is left to do for each label, the most recently given first."""
        if (own := self.word_store.lists.own) is not None and self._is_behind():
            before = len(self.book.entries)
            await self.update(lambda book: book.recovering(own.edition, own.lessons))
            if count := len(self.book.entries) - before:
                self._observer.emit("labels.recovered", labels=count)
        for item, key in self._context.protection.released:
            if item == "signatures" and all(x.release_key != key for x in self.book.entries):
                await self._context.disclosures.end((item, key), "it was changed or withdrawn")
        for label in self.book.taken_back:
            if label.machine in self._machines:
                await self._machines[label.machine].take_back(label.since_s, label.until_s)
            await self.update(lambda book: evolve(book, taken_back=book.taken_back[1:]))
        await self._protect_rows()
        await self._teach_targets()
        for entry in sorted(self.book.entries, key=lambda each: -each.label.given_s):
            is_due = entry.columns is None or (is_retry and await self._is_outdated(entry))
            if (is_due or entry.grows) and self.book.get(entry.label.number) == entry:
                await self._settle_one(entry, is_due=is_due)

    async def _is_outdated(self, entry: KeptLabel) -> bool:
        """Whether later rows, other columns or a later model can change what a label does."""
        label = entry.label
        if (machine := self._machines.get(label.machine)) is None:
            return False
        if entry.is_fault and self._has_only_events(label.machine):
            return not entry.signature
        if entry.is_fault:
            return not entry.signature or entry.columns != (await machine.curves()).names
        return bool(label.unused) or any(
            label.since_s <= each.since_s <= label.until_s for each in machine.episodes()
        )

    async def _protect_rows(self) -> None:
        """Keep recordings from deleting the days that have labels."""
        for name, machine in self._machines.items():
            stretches = [(each.label.since_s, each.label.until_s) for each in self.book.of(name)]
            recorder = machine.context.job.recorder
            if (
                recorder is not None
                and self.book.edition
                and self._protected.get(name) != stretches
            ):
                self._protected[name] = stretches
                with suppress(StateError):  # the recorder reports such a card
                    await self._run_blocking(recorder.protect, stretches)

    async def _settle_one(self, entry: KeptLabel, *, is_due: bool) -> None:
        label = entry.label
        found = entry
        try:
            machine = self._machines.find(label.machine or None)
            if machine.name != label.machine:  # it was given while the node was stopped
                await self.update(lambda book: book.moving(entry, machine.name))
                return
            if entry.grows:
                found = self.book.grown(entry, machine.episodes(), self._wall_clock())
            if entry.is_fault and (is_due or found != entry):
                found = await self._of(machine.name).study(found, self.book.of(machine.name))
            elif not entry.is_fault:
                with suppress(ConfigError):  # it has no event, and still belongs to the baseline
                    self._accepted = (
                        label.number,
                        await machine.accept(label.since_s, label.until_s),
                    )
                count = len((await machine.curves(label.since_s, label.until_s)).times)
                rows = None if self._has_only_events(machine.name) else count
                unused = "the machine has no rows in this stretch; check the times" * (rows == 0)
                found = evolve(entry, columns=(), rows=rows).changing(unused=unused)
        except ConfigError as error:
            unused = "" if entry.signature else str(error)
            found = evolve(entry, columns=(), grows=False).changing(unused=unused)

        def replace(book: Book) -> Book:
            """A person can have changed the label meanwhile."""
            if book.get(label.number) == entry:
                return book.putting(found)
            return book if entry.is_fault else evolve(book, taken_back=(*book.taken_back, label))

        await self.update(replace)
        if found.label.unused not in ("", label.unused) and not self.teaches_target(label.number):
            self._about(label).emit("label.unused", number=label.number, reason=found.label.unused)
