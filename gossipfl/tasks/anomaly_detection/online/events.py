"""Events: stretches of time in which the rows of a device are anomalous."""

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from typing import Any, Final, NamedTuple

from attrs import define, evolve, field, frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.anomaly_detection.detectors.earlier_fault import (
    PAUSE_MAX_S,
    RECURRING_S,
    RECURRING_SHARE,
)
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts, decode_forecasts
from gossipfl.tasks.live.predictions import Stretch

# Events are kept for this time, and at least the newest EVENTS_MIN.
KEPT_S: Final = 31 * DAY_S
EVENTS_MIN = 32
EVENTS_MAX = 1000
# Bytes of the rows by which older events can still be called normal.
PEAKS_BYTES_MAX: Final = 2**20
# A column continues an event that recurs if it has this share of its scores.
MAIN_SHARE: Final = 0.2
# An event is a labelled fault if such labels cover this share of its time.
LABELLED_SHARE: Final = 0.5
# The row that stands for a recurring event has about this multiple of the mean score, because the
# rows at the edges of each return show little.
TYPICAL: Final = 1.2
# Columns that are named, those that contribute most first.
COLUMNS_MAX: Final = 3
# Columns that deviate within this time after the start of an event are part of it. Later, a column
# begins an event of its own from this score on, without the columns of the events that last.
FOLLOWING_S: Final = 2700.0
APART_SCORE: Final = 1.5
LASTING_MAX: Final = 3
# A change lasts if it has shown within this time, which is longer than a weekend.
SHOWN_S: Final = 2.5 * DAY_S


class Explained(NamedTuple):
    """What was expected of a column in a row, and its reading. See `Event` for `total`."""

    expected: float | None
    measured: float | None
    total: float | None = None


class Typical(NamedTuple):
    """The number and the summed scores of a cause's rows, and the score of the one to show."""

    rows: int = 0
    total: float = 0.0
    score: float = math.inf


NO_ROWS: Final = Typical()
# Unix time and column with which an event has begun.
Origin = tuple[float, int, Explained]


@frozen(kw_only=True, eq=False)
class ScoredRow:
    """time_s: Unix time of the row.  column: the place of the one that contributes most.

    rows: the row and those before it, by which it is scored.
    frozen_s: seconds for which that column has been frozen at a normal `reading`, or 0.
    still: the columns that have not moved either during that time, with their readings.
    without: gives the same row, as if these columns had no sensors.
    """

    time_s: float
    is_anomaly: bool
    score: float
    column: int
    rows: Forecasts
    frozen_s: float = 0.0
    reading: float = math.nan
    still: tuple[tuple[int, float], ...] = ()
    without: Callable[[frozenset[int]], ScoredRow] | None = None

    def beside(self, events: Iterable[Event]) -> ScoredRow:
        """The row without the columns of these events."""
        columns = frozenset(place for each in events for place in (each.cause, *each.involved))
        if not (columns and self.is_anomaly):
            return self
        if self.without is None:
            return evolve(self, is_anomaly=False, score=0.0) if self.column in columns else self
        return self.without(columns)


@define(eq=False)
class Event:
    """since_s, until_s: Unix time of the first and the last anomalous row. None while it lasts.

    cause, expected, measured: the column that made the first row anomalous, its forecast, and its
        reading. Later forecasts follow from anomalous rows, so they mean little. If the event
        recurs, they are of a typical row of its worst column. If it follows from a `Departure`,
        they and `since_s` are of that.
    newest_s: of the last anomalous row so far.  columns: the sum of the scores by column.
    score, peak: the highest score, and the rows that reached it.
    pause_s, held_s: if it recurs, the seconds that it outlasts an anomalous row, and the time
        until which it therefore lasts.
    onset: the rows with which it began. Only they have the jump that no forecast expects.
    way: see `LastingChange`, if it has become one. Drift is one from its start.
    shown_s: Unix time of the last day that has shown this change.
    told_s: Unix time of the newest row when it was reported. 0 if it ended under the thresholds
        of release 0.4.0 or earlier, which say little about a real machine.
    begun_s: Unix time at which a drift or a frozen run began, if that was before the event.
    stuck: the reading of its cause, if that has been frozen since before the event.
    still: see `ScoredRow`. They have frozen with it, as when a logger repeats its last row.
    is_repaired: whether its change has gone, and is no longer normal.
    total: if `expected` and `measured` are what a meter adds in one row, its reading in that row.
    latest: the newest anomalous rows, while it lasts.  typical: of its rows since it recurs.
    involved: the columns that have deviated together with its cause.
    """

    since_s: float
    cause: int
    newest_s: float
    expected: float | None = None
    until_s: float | None = None
    score: float = 0.0
    peak: Forecasts | None = None
    columns: dict[int, float] = field(factory=dict)
    is_accepted: bool = False
    measured: float | None = None
    pause_s: float = 0.0
    held_s: float = 0.0
    onset: Forecasts | None = None
    way: str = ""
    shown_s: float = 0.0
    told_s: float = 0.0
    begun_s: float | None = None
    involved: tuple[int, ...] = ()
    stuck: float | None = None
    still: tuple[tuple[int, float], ...] = ()
    is_repaired: bool = False
    total: float | None = None
    latest: Forecasts | None = None
    typical: Typical = NO_ROWS

    @property
    def stretch(self) -> Stretch:
        """The time of its rows, with those of the change that it has become."""
        return self.begun_s or self.since_s, max(self.until_s or math.inf, self.shown_s)

    def overlaps(self, from_s: float, until_s: float) -> bool:
        """Whether it lasted at some time between these."""
        return self.stretch[0] <= until_s and self.stretch[1] >= from_s

    def share_in(self, stretches: Iterable[Stretch]) -> float:
        """The share of its time so far within these stretches, which do not overlap."""
        end_s = max(self.newest_s, self.since_s + 1)
        inside = (
            min(end_s, until_s) - max(self.since_s, since_s) for since_s, until_s in stretches
        )
        return sum(max(0.0, each) for each in inside) / (end_s - self.since_s)

    def add(self, row: ScoredRow) -> None:
        """Take the next row. Within an event, few rows are not anomalous."""
        if row.score >= 1:
            self.newest_s, self.latest = max(self.newest_s, row.time_s), row.rows.copy()
            # A sensor that froze before the event explains what else has deviated.
            is_frozen = row.frozen_s > 0 and row.time_s - row.frozen_s <= self.since_s
            self.stuck, self.still = (row.reading, row.still) if is_frozen else (None, ())
            if is_frozen and row.column != self.cause:
                self.involved = ()
                self.blame(row.column, Explained(None, None))
            if is_frozen and self.begun_s is None:
                self.begun_s = row.time_s - row.frozen_s
            self.columns[row.column] = self.columns.get(row.column, 0.0) + row.score
            if self.pause_s and self.columns[row.column] >= MAIN_SHARE * sum(self.columns.values()):
                self.held_s = max(self.held_s, row.time_s + self.pause_s)
        if row.score > self.score:
            self.score, self.peak = row.score, row.rows.copy()

    def blame(self, column: int, explained: Explained) -> None:
        """Make a column the cause."""
        self.cause = column
        (self.expected, self.measured, self.total) = explained

    def blame_typical(self, row: ScoredRow, explain: Callable[[ScoredRow], Explained]) -> None:
        """Take a row of the worst column, and show it if it is the most typical one so far."""
        before = self.typical if row.column == self.cause else NO_ROWS
        rows = before.rows + 1
        total = before.total + row.score
        wanted = TYPICAL * total / rows
        is_nearer = abs(row.score - wanted) < abs(before.score - wanted)
        self.typical = Typical(rows, total, row.score if is_nearer else before.score)
        if is_nearer:
            self.blame(row.column, explain(row))

    def rewind(self, time_s: float) -> None:
        """Replace its times that are later than this Unix time."""
        for name in ("since_s", "newest_s", "until_s", "held_s", "shown_s", "told_s", "begun_s"):
            if (own_s := getattr(self, name)) is not None:
                setattr(self, name, min(own_s, time_s))

    def worst_column(self) -> int:
        """The place of the one with the largest sum of scores."""
        return max(self.columns, key=self.columns.__getitem__)

    def main_columns(self) -> list[int]:
        """The places of the columns to name, the cause first."""
        others = sorted(self.columns, key=lambda place: -self.columns[place])
        return [*dict.fromkeys((self.cause, *others))][:COLUMNS_MAX]


class Events:
    """The events of the last month, by their start. Those of different columns can overlap.

    newest_s: Unix time of the newest row that counts.
    reviews: number of times that `add_history` was due.
    readings: those of the newest row by column, if it has been scored in this run.
    """

    def __init__(self) -> None:
        self.known: list[Event] = []
        self.newest_s, self.reviews = -math.inf, 0
        self.readings: Mapping[int, float] = {}

    @property
    def lasting(self) -> list[Event]:
        """The events that have not ended."""
        return [each for each in self.known if each.until_s is None]

    @property
    def present(self) -> Event | None:
        """The newest event that lasts."""
        return next(reversed(self.lasting), None)

    def without(self, events: Sequence[Event]) -> Events:
        """A shallow copy that lacks these events."""
        others = copy(self)
        others.known = [event for event in self.known if event not in events]
        return others

    def has_changed(self, event: Event) -> bool:
        """Whether an event has become a change that still lasts."""
        is_shown = self.newest_s - event.shown_s <= SHOWN_S
        if event.stuck is not None:
            is_shown &= self.readings.get(event.cause, event.stuck) == event.stuck
        return bool(event.way) and event.until_s is not None and is_shown

    def add(
        self,
        rows: Iterable[ScoredRow],
        explain: Callable[[ScoredRow], Explained],
        trace: Callable[[ScoredRow], Origin | None] = lambda _: None,
        due_s: Callable[[], float] = lambda: math.inf,
    ) -> list[Event]:
        """Take new rows. Returns the events that have begun or ended with them.

        trace: finds what has led to the first row of an event.
        due_s: gives the Unix time of the next renewal, which an event can bring forward.
            Later rows are left.
        """
        changed: dict[int, Event] = {}
        before_s = self.newest_s
        lasting = self.lasting  # several new rows can have the same time
        for row in rows:
            if row.time_s <= before_s:
                continue
            can_be_due = changed or any(event.stuck is not None for event in lasting)
            if can_be_due and row.time_s >= due_s():
                break
            self.newest_s = row.time_s
            for event in [*lasting]:
                own = row.beside(each for each in lasting if each is not event)
                if row.time_s > event.held_s if event.pause_s else not own.is_anomaly:
                    event.until_s, event.latest, changed[id(event)] = event.newest_s, None, event
                    lasting.remove(event)
                elif own.is_anomaly:
                    event.add(own)
                    recurs = event.pause_s and not event.way
                    if recurs and own.score >= 1 and own.column == event.worst_column():
                        event.blame_typical(own, explain)
            if row.score >= 1 and (begun := self._begin(row, lasting, explain, trace)) is not None:
                changed[id(begun)], lasting = begun, self.lasting
        if changed:
            self._forget()
        return [each for each in changed.values() if each in self.known]

    def _begin(
        self,
        row: ScoredRow,
        lasting: Sequence[Event],
        explain: Callable[[ScoredRow], Explained],
        trace: Callable[[ScoredRow], Origin | None],
    ) -> Event | None:
        """The event that begins with an anomalous row, unless those that last explain the row."""
        if lasting:
            row = row.beside(lasting)
            newest = lasting[-1]
            if row.score >= 1 and row.time_s - max(newest.since_s, newest.told_s) <= FOLLOWING_S:
                newest.involved += (row.column,)
                return None
            if row.score < APART_SCORE or len(lasting) >= LASTING_MAX:
                return None
        event = None if lasting else self._join_recurring(row)
        origin = None if lasting or event else trace(row)
        if origin is not None:
            event = self._resume(origin)
        if event is None:
            since_s, cause, explained = origin or (row.time_s, row.column, explain(row))
            if self.known and since_s <= (self.known[-1].until_s or 0.0):
                since_s = row.time_s  # what has led to it was part of the event before
            event = Event(since_s, cause, row.time_s, onset=row.rows.copy(), told_s=row.time_s)
            event.blame(cause, explained)
            event.involved = (row.column,)
            self.known = [*self.known, event]
        event.add(row)
        return event

    def _resume(self, origin: Origin) -> Event | None:
        """Continue the last event if it has the same origin, such as a door that is still open."""
        since_s, cause, explained = origin
        last = self.known[-1] if self.known else None
        if last is None or last.since_s < since_s or last.is_accepted or last.way:
            return None
        last.until_s = None
        last.blame(cause, explained)
        return last

    def _join_recurring(self, row: ScoredRow) -> Event | None:
        """Make one event of the newest ones, if they recur and this row continues them."""
        chain: list[Event] = []
        pauses = list[float]()
        since_s = row.time_s
        for each in self.known[::-1]:
            if since_s - each.newest_s > PAUSE_MAX_S or each.is_accepted or each.way:
                break
            chain.append(each)
            pauses.append(max(0.0, since_s - each.newest_s))
            since_s = each.since_s
        span_s = row.time_s - since_s
        if span_s < RECURRING_S or sum(pauses) > (1 - RECURRING_SHARE) * span_s:
            return None
        columns = sum((Counter(each.columns) for each in chain), Counter[int]())
        if columns[row.column] < MAIN_SHARE * columns.total():
            return None
        first = chain[-1]
        worst = max(chain, key=lambda each: each.score)
        first.score, first.peak, first.columns = worst.score, worst.peak, dict(columns)
        first.pause_s = min(PAUSE_MAX_S, max(first.pause_s, 2 * max(pauses), PAUSE_MAX_S / 4))
        first.held_s = row.time_s + first.pause_s
        first.involved = (*{row.column, *(place for each in chain for place in each.involved)},)
        first.until_s, self.known = None, self.known[: len(self.known) - len(chain) + 1]
        return first

    def _forget(self) -> None:
        """`known` is replaced and not changed, because other threads read it."""
        is_old = (max(x.newest_s, x.shown_s) < self.newest_s - KEPT_S for x in self.known)
        old = next((place for place, each in enumerate(is_old) if not each), len(self.known))
        kept = min(max(len(self.known) - old, EVENTS_MIN), EVENTS_MAX)
        self.known, size = self.known[-kept:], 0
        for each in self.known[-EVENTS_MIN - 1 :: -1]:
            size += sum(rows.features.nbytes for rows in (each.peak, each.onset) if rows)
            if size > PEAKS_BYTES_MAX:
                each.peak = each.onset = None

    def add_history(self, found: Events) -> None:
        """Take the events in earlier rows. Of two that overlap, the longer one counts."""
        joined: list[Event] = []
        for each in found.lasting:
            each.told_s = found.newest_s
        for each in sorted([*self.known, *found.known], key=lambda each: each.since_s):
            if not joined or each.since_s > joined[-1].newest_s:
                joined.append(each)
            elif _rank(each) > _rank(joined[-1]):
                joined[-1] = each
        for each in joined[:-1]:
            each.until_s = each.until_s or each.newest_s
        self.known, self.newest_s = joined, max(self.newest_s, found.newest_s)
        self._forget()

    def held(self) -> list[tuple[float, float]]:
        """Start and end of the alarms. Their rows stay unusual, also in the pauses of an event."""
        found = (each for each in self.known if not each.is_accepted)
        return [(each.since_s, each.until_s or math.inf) for each in found]

    def note_scored(self, until_s: float) -> None:
        """Rows up to this Unix time were scored in an earlier run, and count no more.

        An event that lasts is not stored after each row, so it needs these rows again.
        """
        if not self.lasting:
            self.newest_s = max(self.newest_s, until_s)

    def rewind(self, time_s: float) -> None:
        """Continue at this Unix time, after the clock was ahead. Later events get this time."""
        self.newest_s = time_s
        for event in self.known:
            event.rewind(time_s)

    def accept(
        self, from_s: float | None, until_s: float = math.inf, faults: Sequence[Stretch] = ()
    ) -> list[Event]:
        """Mark and end the events between two Unix times. None: only the latest one.

        faults: the stretches that people have labelled as a fault. Their events stay.
        """
        found = [each for each in self.known if not each.is_accepted]
        if from_s is None:
            found = found[-1:]
        else:
            found = [each for each in found if each.overlaps(from_s, until_s)]
        found = [each for each in found if each.share_in(faults) < LABELLED_SHARE]
        for each in found:
            each.is_accepted, each.until_s = True, each.until_s or self.newest_s
        return found

    def take_back(self, from_s: float, until_s: float) -> list[Event]:
        """Remove the mark of `accept` from the events between two Unix times."""
        found = [each for each in self.known if each.is_accepted and each.overlaps(from_s, until_s)]
        for each in found:
            each.is_accepted = False
        return found

    def encode(self) -> tuple[Any, ...]:
        """Plain values for `restore`."""
        events = [
            (
                *(each.since_s, each.cause, each.newest_s, each.expected, each.until_s, each.score),
                [*each.columns.items()],
                None if each.peak is None else each.peak.encode(),
                *(each.is_accepted, each.measured, each.pause_s, each.held_s),
                None if each.onset is None else each.onset.encode(),
                *(each.way, each.shown_s, each.told_s, each.begun_s, each.involved),
                *(each.stuck, each.still, each.is_repaired, each.total),
                each.latest.encode() if each.latest and each.until_s is None else None,
                tuple(each.typical),
            )
            for each in self.known
        ]
        return self.newest_s, events, self.reviews

    def restore(self, stored: Any, inputs: int, columns: int) -> None:
        """Continue with what `encode` returned. Raises ValueError or TypeError for other values."""
        newest_s, events, reviews = stored
        found = [_decode_event(fields, inputs, columns) for fields in events]
        self.newest_s, self.known, self.reviews = float(newest_s), found, int(reviews)


def _decode_event(stored: Any, inputs: int, columns: int) -> Event:
    since_s, cause, newest_s, expected, until_s, score, sums, peak = stored[:8]
    is_accepted, measured, pause_s, held_s, onset, way, shown_s, told_s = stored[8:16]
    begun_s, involved, stuck, still, is_repaired, total, latest, typical = stored[16:]
    packed = peak, onset, latest
    peak, onset, latest = (rows and decode_forecasts(rows, inputs, columns) for rows in packed)
    if until_s is None:
        told_s = told_s or newest_s
    return Event(
        *(since_s, cause, newest_s, expected, until_s, score, peak, dict(sums)),
        *(is_accepted, measured, pause_s, held_s, onset, way, shown_s, told_s),
        *(begun_s, tuple(involved), stuck, (*map(tuple, still),), is_repaired, total, latest),
        Typical._make(typical),
    )


def _rank(event: Event) -> tuple[bool, float]:
    return event.is_accepted, event.newest_s - event.since_s
