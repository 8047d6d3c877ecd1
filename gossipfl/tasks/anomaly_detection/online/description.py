"""Describes the newest row to the owner: its level, its event, and the changes that last."""

from collections.abc import Mapping, Sequence
from typing import Final

import attrs

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.schema import Schema
from gossipfl.tasks.anomaly_detection.detectors.normal import NormalReadings
from gossipfl.tasks.anomaly_detection.online.events import (
    COLUMNS_MAX,
    Event,
    Events,
)
from gossipfl.tasks.anomaly_detection.online.normal_rows import (
    Forecasts,
)
from gossipfl.tasks.anomaly_detection.online.stretch import explained
from gossipfl.tasks.anomaly_detection.readings import scored_names
from gossipfl.tasks.live.predictions import LastingChange, Prediction

# The newest row shows an event if it is off by this share of what the first row was.
SHOWS: Final = 0.25


@attrs.frozen(kw_only=True, eq=False)
class Newest:
    """What scoring has found in the newest row.

    rows: it and those before it, by which it was scored.
    offsets: of its anomalous columns, worst first.  suspects: those that can be the cause.
    """

    score: float | None = None
    rows: Forecasts | None = None
    offsets: Mapping[int, float] = attrs.Factory(dict)
    suspects: Sequence[int] = ()


@attrs.frozen(kw_only=True, eq=False)
class Description:
    """readings: of the newest row, by column.  shared: see `Together`.

    normal: None if only the forecasts of the readings are scored.
    """

    schema: Schema
    events: Events
    newest: Newest
    readings: Mapping[str, float]
    shared: int | None
    normal: NormalReadings | None

    def added_to(self, prediction: Prediction) -> Prediction:
        """The prediction for the newest row with all of this."""
        event = self.events.present
        prediction = attrs.evolve(
            prediction, level=self.newest.score, changes=self._changes(), note=self._note(event)
        )
        if event is None:
            return prediction
        expected, measured = self._compare(event)
        return attrs.evolve(
            prediction,
            since_s=event.stretch[0],
            column=scored_names(self.schema)[event.cause],
            expected=expected,
            measured=measured,
        )

    def _name(self, place: int) -> str:
        return without_unit(scored_names(self.schema)[place])

    def _changes(self) -> tuple[LastingChange, ...]:
        """The newest one of each column."""
        by_column = {
            event.cause: event
            for event in self.events.known
            if self.events.has_changed(event) and not event.is_accepted
        }
        return tuple(
            LastingChange(column=self._name(place), way=event.way, since_s=event.stretch[0])
            for place, event in by_column.items()
        )

    def _note(self, event: Event | None) -> str:
        notes = []
        # If columns no longer fit together, the readings cannot tell which one is wrong.
        others = [place for place in self.newest.suspects if event and place != event.cause]
        if others:
            names = ", ".join(map(self._name, others[:COLUMNS_MAX]))
            notes.append(f"also unusual, and perhaps the cause: {names}")
        if self.shared is not None:
            notes.append(f"most other machines deviate in {self._name(self.shared)}, too")
        return "; ".join(notes)

    def _compare(self, event: Event) -> tuple[float | None, float | None]:
        """The expected and the measured reading: of the newest row if it shows the event.

        What is expected changes with the load, so both numbers have to be of one row.
        """
        if event.pause_s:  # in a pause, the newest reading shows nothing
            return event.expected, event.measured
        if self.normal is None or event.expected is None or event.measured is None:
            return event.expected, self.readings.get(scored_names(self.schema)[event.cause])
        offset = self.newest.offsets.get(event.cause, 0.0)
        if abs(offset) > SHOWS * abs(event.measured - event.expected):
            return explained(self.schema, self.normal, event.cause, self.readings, offset)[:2]
        return event.expected, event.measured
