"""The detectors that score the readings themselves. They do not depend on the model."""

from collections.abc import Sequence
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.averages import LONG
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    DETECTORS,
    FROZEN,
    LIMITS,
    RELATIONS,
    SCHEDULE,
    SILENT,
    STATES,
    STAYS,
    UNLIMITED,
    Observed,
    Scores,
    highest,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.frozen import Frozen, Repeats, measure_frozen
from gossipfl.tasks.anomaly_detection.detectors.limits import DROPOUT, Limits, measure_limits
from gossipfl.tasks.anomaly_detection.detectors.rare import RareReadings, find_rare
from gossipfl.tasks.anomaly_detection.detectors.relations import Relations, measure_relations
from gossipfl.tasks.anomaly_detection.detectors.schedule import Schedule, measure_schedule
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.detectors.state_search import STATES_MAX, find_states
from gossipfl.tasks.anomaly_detection.detectors.states import PATIENCE, Placed, State, States
from gossipfl.tasks.anomaly_detection.detectors.stays import Stays, measure_stays

# Fewer rows show too little of a machine's range.
ROWS_MIN: Final = 50
# Rows that are scored at a time, and earlier rows on which their scores depend.
BLOCK_ROWS: Final = 2048
CONTEXT_ROWS: Final = 2 * (SPAN + PATIENCE + LONG)
# A cause outside of its normal range makes the symptoms unknown. Their scores are divided by 1 plus
# this multiple of its largest distance from the range in the last LONG rows, in ranges. Relations
# follow a cause beyond its range, so they need less.
NOVEL: Final = 8.0
NOVEL_RELATED: Final = 1.0
NOVELTY_MAX: Final = 30.0
# A cause that moves in a smaller share of the rows has not shown how the machine follows it. So
# each of its steps is as new as can be.
SETTING_MOVES: Final = 0.002
# If two columns no longer fit together, the states know better which is wrong. So from this score
# on, they also name the column for the relations.
NAMING_SCORE: Final = 0.6
# The sensor of a cause has failed if it leaves the range by this number of ranges, and by its size.
CAUSE_MARGIN: Final = 5.0
# A camera's column is anomalous this number of sways outside of its range.
SWAY_MARGIN: Final = 2.0
# Forecasts count until an ignored column has left its range by this share of it.
IGNORED_MARGIN: Final = 0.5


@attrs.frozen(eq=False)
class ReadingsLayout:
    """What the w readings of a row are.

    changing: bool[c], for the columns that are forecast: whether they hold changes.
    scored: number of columns that can be blamed. Switches follow those that are forecast.
    clocks: the place of the sine of each clock. Its cosine follows.
    rare: see `Schema`.
    causes, ignored: places of columns, see `find_roles`.
    sways: `sway_of` each column that can be blamed, or none. The first fog would pass every fine
        test of a camera's column, and a real change is large. So only its range counts.
    weather: the causes that are such only by a name of weather.
    """

    changing: Mask
    scored: int
    clocks: tuple[int, ...] = ()
    rare: str = ""
    causes: tuple[int, ...] = ()
    ignored: tuple[int, ...] = ()
    sways: tuple[float, ...] = ()
    weather: tuple[int, ...] = ()

    def without_ignored(self, readings: Float32Array) -> Float32Array:
        """Rows f32[n, w] as if these columns had no sensors."""
        return _without(readings, self.ignored)

    def without_cameras(self, readings: Float32Array) -> Float32Array:
        """The same for the columns that sway."""
        return _without(readings, np.flatnonzero(self.sways).tolist())

    def rare_readings(self, readings: Float32Array) -> list[RareReadings]:
        """Those in rows f32[n, w] in the order of time."""
        count = len(self.changing)
        switches = min(self.clocks, default=readings.shape[1]) - count
        found = find_rare(self.without_ignored(readings), count, switches, self.rare)
        return [each for each in found if each.column not in self.causes]


@attrs.frozen(eq=False)
class NormalReadings:
    """seen: f32[2, k], the lowest and the highest reading that the model knows, in the columns that
    drift or are ignored, and in switches.
    schedule: None without a clock.
    relations: None if the rows cover too few days to calibrate them.
    causes, ignored: see `ReadingsLayout`.  settings: the causes that seldom change.
    """

    frozen: Frozen
    limits: Limits
    states: States
    stays: Stays
    seen: Float32Array = attrs.field(converter=vector)
    schedule: Schedule | None = None
    relations: Relations | None = None
    causes: tuple[int, ...] = ()
    ignored: tuple[int, ...] = ()
    settings: tuple[int, ...] = ()

    def __attrs_post_init__(self) -> None:
        if not self.states.columns <= self.columns <= len(self.limits) <= self.width:
            raise ValueError("detectors of different columns")
        if len(self.stays.cuts) != len(self.limits):
            raise ValueError("stays of other columns")
        if self.seen.shape != (2, len(self.limits)) or len(self.states.known) > STATES_MAX:
            raise ValueError("a range for each column, and few states")
        if self.schedule is not None and not (
            self.schedule.columns == self.states.columns
            and self.schedule.clocks.max() + 1 < self.width
        ):
            raise ValueError("a schedule of other columns")
        if self.relations is not None and self.relations.columns != self.states.columns:
            raise ValueError("relations of other columns")
        if not all(
            0 <= place < len(self.limits) for place in self.causes + self.ignored + self.settings
        ):
            raise ValueError("roles of other columns")

    @property
    def columns(self) -> int:
        """Number of columns that are forecast."""
        return len(self.frozen.rows)

    @property
    def width(self) -> int:
        """Number of readings in a row."""
        return self.columns + len(self.states.known[0].low)

    def each(self, rows: Observed, placed: Placed | None = None) -> dict[int, Scores]:
        """The scores by the number of each detector, in this order.  placed: see `States.place`."""
        found = {
            FROZEN: self.frozen.scores(rows),
            LIMITS: self.limits.scores(rows),
            STATES: self.states.scores(rows, placed),
            STAYS: self.stays.scores(rows),
        }
        if self.schedule is not None:
            found[SCHEDULE] = self.schedule.scores(rows)
        if self.relations is not None:
            states = found[STATES]
            for number, each in enumerate(self.relations.tests(rows.readings), RELATIONS.start):
                column = np.where(states.score >= NAMING_SCORE, states.column, each.column)
                found[number] = attrs.evolve(each, column=column)
        return self._explained(found, self.novelty(rows.readings))

    def novelty(self, readings: Float32Array, rows: int = LONG) -> Float32Array:
        """f32[n]: how far the causes have been outside of their range in the last rows."""
        found = np.zeros(len(readings) + rows - 1, np.float32)
        causes = list(self.causes)
        if not (causes and len(readings)):
            return found[rows - 1 :]
        widths = (self.limits.high - self.limits.low)[causes]
        beyond = np.nan_to_num(np.abs(self.limits.beyond(readings)[:, causes]))
        found[rows - 1 :] = (beyond / np.maximum(widths, 1 / UNLIMITED)).clip(0, NOVELTY_MAX).max(1)
        steps = np.nan_to_num(np.diff(readings[:, list(self.settings)], axis=0)) * (rows > 1)
        found[rows:][steps.any(axis=1)] = NOVELTY_MAX
        return np.asarray(np.lib.stride_tricks.sliding_window_view(found, rows).max(axis=1))

    def _explained(self, found: dict[int, Scores], novelty: Float32Array) -> dict[int, Scores]:
        """Without what new causes can explain. The failure of a cause's own sensor still counts."""
        if not novelty.any():
            return found
        divisors = 1 + NOVEL * novelty
        limits = found[LIMITS].columns
        is_cause = np.isin(np.arange(limits.shape[1]), self.causes)
        return {
            number: each.divided(1 + NOVEL_RELATED * novelty if number > SCHEDULE else divisors)
            for number, each in found.items()
        } | {
            **{number: each for number, each in found.items() if number == FROZEN},
            LIMITS: Scores.of_columns(np.where(is_cause, limits, limits / divisors[:, None])),
        }

    def scaled(self, factors: Float64Array) -> NormalReadings:
        """With thresholds that are higher by these factors f64[DETECTORS, k]."""
        return attrs.evolve(
            self,
            frozen=self.frozen.scaled(factors[FROZEN]),
            limits=self.limits.scaled(factors[LIMITS]),
            states=self.states.scaled(factors[STATES]),
            stays=self.stays.scaled(factors[STAYS]),
            schedule=self.schedule and self.schedule.scaled(factors[SCHEDULE]),
            relations=self.relations and self.relations.scaled(factors[RELATIONS]),
        )

    def related(self, readings: Float32Array, rare: Sequence[Float32Array] = ()) -> NormalReadings:
        """With the relations in normal rows f32[n, w].  rare: the rows of each rare state."""
        places = np.arange(self.states.columns)
        own = np.where(np.isin(places, self.ignored), np.nan, readings[:, : len(places)])
        is_cause = np.isin(places, self.causes)
        found = measure_relations(own, is_cause, rare)
        limits = np.where(is_cause, UNLIMITED, found.limits)
        return attrs.evolve(self, relations=attrs.evolve(found, limits=limits))

    def counted(self, readings: Float32Array) -> Float32Array:
        """f32[n, c + k]: the values of rows f32[n, w] whose repeats are counted."""
        return np.concatenate([readings[:, : self.columns], self.stays.sides(readings)], axis=1)

    def scores(self, readings: Float32Array) -> Scores:
        """The highest score of successive rows f32[n, w], without forecasts."""
        own = readings[:, : self.columns]
        flags = np.zeros(len(readings), np.bool_)
        counted = self.counted(readings)
        rows = Observed(own, readings, Repeats(counted.shape[1]).count(counted), ~flags, flags)
        found = []
        for first in range(0, max(1, len(rows)), BLOCK_ROWS):
            start = max(0, first - CONTEXT_ROWS)
            part = rows.take(slice(start, first + BLOCK_ROWS))
            scores = highest([*self.each(part).values()])
            found.append(scores.take(slice(first - start, None)))
        return Scores.joined(found)

    def single(self, readings: Float32Array) -> Scores:
        """The scores of rows f32[n, w] by the detectors that need no other rows."""
        found = {LIMITS: self.limits.single(readings), STATES: self.states.single(readings)}
        if self.schedule is not None:
            found[SCHEDULE] = self.schedule.single(readings)
        return highest([*self._explained(found, self.novelty(readings, 1)).values()])

    def including(self, rows: Observed, cause: int, *, is_brief: bool = False) -> NormalReadings:
        """Rows like these are normal, too. See `States.including` and `Relations.including`."""
        return attrs.evolve(
            self,
            frozen=self.frozen.including(rows),
            limits=self.limits.including(rows),
            states=self.states.including(rows, cause),
            stays=self.stays.including(rows),
            schedule=self.schedule and self.schedule.including(rows),
            relations=self.relations and self.relations.including(rows, cause, is_brief=is_brief),
        )

    def offsets(self, readings: Float32Array) -> Float64Array:
        """f64[n, k]: measured minus expected readings, for rows f32[n, w]."""
        found = self.limits.beyond(readings)
        found[:, : self.states.columns] = self.states.offsets(readings)
        if self.relations is not None:
            own = found[:, : self.states.columns]
            related = self.relations.offsets(readings)
            is_silent = self.states.known[0].limits[0] >= SILENT
            np.copyto(own, related, where=np.abs(related) > np.where(is_silent, 0, np.abs(own)))
        if self.schedule is not None:
            timed = self.schedule.offsets(readings)
            np.copyto(found[:, : self.schedule.columns], timed, where=~np.isnan(timed))
        return found

    def encode(self) -> list[Any]:
        """Plain values for `decode_normal`."""
        parts: list[Any] = [
            fields_of(self.frozen),
            fields_of(self.limits),
            [fields_of(state) for state in self.states.known],
            fields_of(self.stays),
            self.states.accepted,
            pack(self.seen),
        ]
        if self.schedule is not None:
            parts.append(fields_of(self.schedule))
        more = {
            "relations": self.relations and fields_of(self.relations),
            "causes": self.causes,
            "ignored": self.ignored,
            "settings": self.settings,
        }
        more = {name: part for name, part in more.items() if part}
        if more:
            parts.append(more)
        return parts


def measure_readings(
    readings: Float32Array,
    layout: ReadingsLayout,
    spacing: float = 1.0,
    changes: Sequence[IndexArray] = (),
) -> NormalReadings:
    """What is normal for rows f32[n, w] in the order of time, at least ROWS_MIN.

    spacing: number of rows for which each of these stands, if they are a sample.
    changes: the rows of each new way of working. They become states, however few they are.
    """
    count = len(layout.changing)
    inputs = layout.without_cameras(readings)[:, : layout.scored]
    whole = layout.without_ignored(readings)
    readings = layout.without_cameras(whole)
    scored = readings[:, : layout.scored]
    rare = [*changes, *(each.rows for each in layout.rare_readings(whole) if each.is_state)]
    states, drifts = find_states(readings, count, layout.scored, spacing, rare)
    found = NormalReadings(
        measure_frozen(readings[:, :count], layout.changing, spacing),
        _with_sways(measure_limits(whole[:, : layout.scored], drifts, rare), layout.sways),
        states,
        measure_stays(scored, layout.changing, spacing, layout.rare),
        _seen_range(inputs, drifts, layout),
        measure_schedule(readings, layout.clocks, drifts[: states.columns]),
        causes=layout.causes,
        ignored=layout.ignored,
    )
    return _without_blame(found, whole[:, : layout.scored]) if layout.causes else found


def _seen_range(readings: Float32Array, drifts: Mask, layout: ReadingsLayout) -> Float64Array:
    """`NormalReadings.seen` of rows f32[n, k].

    An ignored column is still an input of the model, and a counter leaves every range.
    """
    low = np.fmin.reduce(readings, axis=0)
    high = np.fmax.reduce(readings, axis=0)
    is_ignored = np.isin(np.arange(layout.scored), layout.ignored)
    margin = np.where(is_ignored, IGNORED_MARGIN * (high - low), 0)
    is_bound = is_ignored | np.pad(drifts, (0, layout.scored - len(drifts)), constant_values=True)
    is_bound &= ~np.isnan(low)
    return np.where(is_bound, [low - margin, high + margin], [[-UNLIMITED], [UNLIMITED]])


def _without(readings: Float32Array, places: Sequence[int]) -> Float32Array:
    if not places:
        return readings
    return np.where(np.isin(np.arange(readings.shape[1]), places), np.nan, readings)


def _with_sways(limits: Limits, sways: Sequence[float]) -> Limits:
    margins = SWAY_MARGIN * np.array(sways or 0)
    return attrs.evolve(limits, margin=np.where(margins, margins, limits.margin))


def _without_blame(found: NormalReadings, readings: Float32Array) -> NormalReadings:
    """A cause is anomalous only if its sensor is frozen or far off.  readings: f32[n, k]."""
    is_cause = np.isin(np.arange(len(found.limits)), found.causes)
    factors = np.ones((DETECTORS, len(is_cause)))
    factors[STATES:, is_cause] = UNLIMITED
    low = np.where(is_cause, np.fmin.reduce(readings, initial=UNLIMITED), found.limits.low)
    high = np.where(is_cause, np.fmax.reduce(readings, initial=-UNLIMITED), found.limits.high)
    low, high = np.minimum(low, high), np.maximum(low, high)
    far = np.maximum(CAUSE_MARGIN * (high - low), DROPOUT * np.maximum(np.abs(low), np.abs(high)))
    margin = np.where(is_cause, np.where(low < high, far, UNLIMITED), found.limits.margin)
    moves = (np.abs(np.diff(readings, axis=0)) > 0).mean(axis=0)
    settings = tuple(place for place in found.causes if moves[place] < SETTING_MOVES)
    return attrs.evolve(found.scaled(factors), limits=Limits(low, high, margin), settings=settings)


def decode_normal(stored: Any) -> NormalReadings:
    """The reverse of `encode`. Raises ValueError or TypeError for other values."""
    frozen, limits, states, stays, accepted, seen, *schedule = stored
    more = schedule.pop() if schedule and isinstance(schedule[-1], dict) else {}
    known = tuple(of_fields(State, each) for each in states)
    return NormalReadings(
        of_fields(Frozen, frozen),
        of_fields(Limits, limits),
        States(known, tuple((int(place), int(sign)) for place, sign in accepted)),
        of_fields(Stays, stays),
        unpack(seen),
        schedule=of_fields(Schedule, *schedule) if schedule else None,
        relations=of_fields(Relations, more["relations"]) if "relations" in more else None,
        **{x: tuple(map(int, more.get(x, ()))) for x in ("causes", "ignored", "settings")},
    )


def fields_of(part: attrs.AttrsInstance) -> list[Any]:
    """A record of arrays as plain values."""
    return [pack(each) for each in attrs.astuple(part, recurse=False)]


def of_fields(kind: Any, stored: Any) -> Any:
    """The reverse of `fields_of`. Raises ValueError or TypeError."""
    fields = zip(attrs.fields(kind), stored, strict=True)
    return kind(**{field.name: unpack(each) for field, each in fields})


def pack(values: Float32Array) -> tuple[tuple[int, ...], bytes]:
    """An array as plain values."""
    return np.shape(values), np.asarray(values, "<f4").tobytes()


def unpack(stored: Any) -> Float32Array:
    """The reverse of `pack`. Raises ValueError or TypeError, also for NaN and infinity."""
    shape, content = stored
    return vector(np.frombuffer(content, "<f4").reshape(shape))
