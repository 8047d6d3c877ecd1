"""Runs the arithmetic of teaching on the rows of one machine. Nodes without words never load it."""

import math
import shlex
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.common.time_units import DAY_S
from gossipfl.data.streaming.curves import Curves
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.teaching.book import KeptLabel
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.teaching.baseline import KNEE, Baseline, select
from gossipfl.tasks.teaching.labels import Fault, Label, Recognised
from gossipfl.tasks.teaching.lasting import lasting
from gossipfl.tasks.teaching.recogniser import RECENT_S, Lesson, Recogniser
from gossipfl.tasks.teaching.renewal import HISTORY_S, Marks, Renewal
from gossipfl.tasks.teaching.signature import Signature, TeachesNothing, make_signature
from gossipfl.tasks.teaching.stretches import as_labelled, earliest_start, runs_of

# Name under which the store keeps the `Renewal`.
KEPT: Final = "baseline of words"
# Windows reach beyond the ends of a stretch.
MARGIN_S: Final = DAY_S / 4
# Seconds without a row after which a machine has no fault any more. Predictions become "was" then.
STALE_S: Final = DAY_S
NO_ROWS: Final = "the node has no dated rows of this machine; it tries again when there are some"
# A column lacks readings in a stretch only if it usually has at least this number in as many rows.
READINGS_MIN: Final = 10

# The word, the member id of its teacher, the signature, and the machine if it is of this device.
Taught = tuple[str, bytes, bytes, str | None]


class Recognising:
    """Studies the labels of a machine, and compares its rows with all lessons."""

    def __init__(self, machine: Machine) -> None:
        self._past: tuple[Recognised, ...] = ()
        self._machine = machine
        self._context = machine.context
        self._recogniser: Recogniser | None = None
        self._renewal = Renewal(self._context.saved.kept.get(KEPT))
        self._stored = self._renewal.encode()
        self._taught: Sequence[Taught] = ()
        self._lessons: Sequence[Lesson] = ()
        self._marked = Marks()
        self._seen: object = None
        self._verdict: tuple[str, bool] | None = None  # about the newest rows alone
        self._labels: list[Label] = []
        self._run = -math.inf, -math.inf  # the times of the rows since their last pause

    @property
    def recognised(self) -> tuple[Recognised, ...]:
        """The stretches of the last month that have a word, the newest last."""
        fault = self._machine.fault
        (first_s, last_s) = self._run
        if fault is None:
            found = [evolve(each, until_s=each.until_s or last_s) for each in self._past]
        else:
            since_s = max(fault.since_s, first_s)
            found = [each for each in self._past if (each.until_s or math.inf) <= since_s]
            found.append(
                Recognised(word=fault.word, is_sure=fault.is_sure, since_s=since_s, until_s=None)
            )
        return as_labelled(found, self._labels)

    async def study(self, entry: KeptLabel, entries: Sequence[KeptLabel]) -> KeptLabel:
        """The entry with its signature, or with the reason why it has none.

        A signature stays if its rows have been deleted since.  entries: all of this machine.
        """
        label = entry.label
        curves = self._same_view(await self._around(label.since_s, label.until_s), label.until_s)
        rows = len(curves.between(label.since_s, label.until_s).times)
        entry = evolve(entry, columns=curves.names)
        if entry.signature and rows < (entry.rows or 0):
            return entry.changing(unused="")
        signature = entry.signature
        unused = "" if entry.signature else NO_ROWS
        try:
            if curves.names:
                marks = self._marks(entries)
                baseline = Baseline(curves, marks.without, marks.accepted)
                made = curves, baseline, label.since_s, label.until_s
                signature = (await self._run_alone(_signature, *made)).encode()
                unused = ""
        except TeachesNothing as error:
            unused = "" if signature else str(error)
        return evolve(entry, signature=signature, rows=rows).changing(unused=unused)

    async def _around(self, since_s: float, until_s: float) -> Curves:
        """The rows of a stretch, and those to compare it with."""
        month = await self._machine.curves()
        if not len(month.times) or month.times[0] <= since_s - MARGIN_S:
            return month
        older = await self._machine.curves(since_s - HISTORY_S, until_s + MARGIN_S)
        has_history = len(older.times) and older.times[0] <= since_s - RECENT_S
        return older if has_history else older.updated(month)

    def _same_view(self, curves: Curves, time_s: float) -> Curves:
        """The rows in which cameras had the region of this time. Other rows are no baseline."""
        changed_s = framing.changed_s if (framing := self._machine.framing) else 0.0
        if not changed_s:
            return curves
        return curves.between(*((0, changed_s) if time_s < changed_s else (changed_s, math.inf)))

    async def look(self, taught: Sequence[Taught], entries: Sequence[KeptLabel]) -> None:
        """Set the machine's fault and `recognised` from its newest rows."""
        machine = self._machine
        now_s = self._context.environment.wall_clock()
        if not taught:
            self._recogniser = self._seen = None
            self._renewal = Renewal()
            self._keep()
            self._note_past(())
            self._note(None)
            return
        month = await machine.curves()
        newest_s = float(month.times[-1]) if len(month.times) else -math.inf
        month = self._same_view(month, newest_s)
        marks = self._marks(entries)
        episodes = machine.episodes()
        is_stale = newest_s < now_s - STALE_S
        seen = taught, marks, newest_s, episodes, is_stale
        if seen == self._seen:
            return
        run = self._context.run_blocking
        self._seen = seen
        self._labels = [each.label for each in entries]
        last_s = self._run[1]
        self._run = (runs_of(month.times) or [self._run])[-1]
        recogniser = await self._renew(month, taught, marks)
        recent = month.between(newest_s - RECENT_S, newest_s)
        fault = None if is_stale else await run(recogniser.look, recent, episodes)
        verdict = None if fault is None else (fault.word, fault.is_sure)
        is_due = (recogniser, verdict, marks) != (self._recogniser, self._verdict, self._marked)
        is_due |= self._run[0] > last_s
        if not is_due and np.count_nonzero(recent.times > last_s) > 1:
            is_due = await run(recogniser.has_changed, recent, episodes, last_s)
        self._recogniser = recogniser
        self._verdict = verdict
        self._marked = marks
        if is_due:
            self._note_past(await self._run_alone(recogniser.findings, month, episodes))
        if fault is not None:
            starts = [each.since_s for each in self._past if each.until_s is None]
            limit_s = min([earliest_start(newest_s, episodes), *starts])
            fault = evolve(fault, since_s=max(fault.since_s, limit_s, self._run[0]))
        self._note(None if is_stale else lasting(fault, self._past, episodes, newest_s))

    async def _run_alone(self, function: Callable[..., Any], *arguments: object) -> Any:
        async with self._context.bulk:
            return await self._context.run_blocking(function, *arguments)

    async def _renew(self, month: Curves, taught: Sequence[Taught], marks: Marks) -> Recogniser:
        if taught != self._taught:
            self._taught = taught
            self._lessons = [*lessons_of(taught, self._machine.name)]
        follow = self._renewal.follow
        recogniser: Recogniser = await self._run_alone(follow, month, self._lessons, marks)
        self._keep()
        return recogniser

    def _keep(self) -> None:
        """The write can wait, because the renewals after an older one are repeated."""
        stored = self._renewal.encode()
        if stored != self._stored:
            self._stored = stored
            self._context.journal.put(Kept(KEPT, stored, can_wait=True))

    def _marks(self, entries: Sequence[KeptLabel]) -> Marks:
        events = [(each.since_s, each.until_s or math.inf) for each in self._machine.episodes()]
        faults = [(each.label.since_s, each.label.until_s) for each in entries if each.is_fault]
        normal = [(each.label.since_s, each.label.until_s) for each in entries if not each.is_fault]
        return Marks((*events, *faults, *self._machine.beyond), tuple(normal))

    def _note_past(self, findings: Iterable[Recognised]) -> None:
        self._past = tuple(findings)
        ended = [(x.since_s, x.until_s) for x in self._past if x.is_sure and x.until_s is not None]
        self._machine.note_recognised(tuple((float(a), float(b)) for a, b in ended))

    def _note(self, fault: Fault | None) -> None:
        machine = self._machine
        observer = self._context.observer
        before = machine.fault
        if before and fault and (before.word, before.is_sure) == (fault.word, fault.is_sure):
            # A new baseline moves the start a little, and RECENT_S cuts it off.
            return
        machine.note_fault(fault)
        if before is not None and fault is None:
            observer.emit("fault.ended", machine=machine.name, word=before.word)
        elif before is not None and fault is not None and fault.word != before.word:
            observer.emit("fault.renamed", machine=machine.name, word=before.word, new=fault.word)
        if fault is not None and fault.is_sure:
            since_s = round(fault.since_s)
            observer.emit("fault.seen", machine=machine.name, word=fault.word, since_s=since_s)
        elif fault is not None:
            since_s = round(fault.since_s)
            observer.emit("fault.suspected", machine=machine.name, word=fault.word, since_s=since_s)


def _signature(curves: Curves, baseline: Baseline, since_s: float, until_s: float) -> Signature:
    """Like `make_signature`, but a stretch in which a column lacks readings must clearly differ.

    Its word probably names the failed sensor, and a faint pattern in the others is then chance.
    """
    own = select(curves, baseline.names)
    marked = np.isfinite(own.between(since_s, until_s).values)
    found = marked.sum(axis=0)
    others = len(own.times) - len(marked)
    usual = (np.isfinite(own.values).sum(axis=0) - found) * len(marked) / max(others, 1)
    lacks = (usual >= READINGS_MIN) & (2 * found <= usual)
    if not lacks.any():
        return make_signature(curves, baseline, since_s, until_s)
    with suppress(TeachesNothing):
        signature = make_signature(curves, baseline, since_s, until_s)
        if any(np.abs(each.departures).max() >= KNEE for each in signature.patterns):
            return signature
    name = own.names[lacks.argmax()][:60]
    raise TeachesNothing(
        f"{name} lacks readings in this stretch, and words are recognised only from readings; if "
        f"its numbers are taken for an error code, start all nodes with --missing "
        f"{shlex.quote(f'{name}=')}"
    )


def lessons_of(taught: Iterable[Taught], machine: str) -> Iterable[Lesson]:
    """Signatures of a later version, or of a bad member, are skipped."""
    for word, teacher, signature, taught_on in taught:
        with suppress(ValueError):
            yield Lesson(word, teacher, Signature.decode(signature), taught_on == machine)
